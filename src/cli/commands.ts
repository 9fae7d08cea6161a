import { Command, Help } from 'commander';
import type { CommandName } from '../base/model/commands.ts';

type Loader = () => Promise<(parent: Command) => void>;

/**
 * Commands are imported on demand, because loading all of them takes half a second. Only help and
 * completion need the full set.
 */
export const COMMANDS: Readonly<Record<string, Loader>> = {
  init: async () => (await import('./setup/init.ts')).initCommand,
  run: async () => (await import('./setup/run.ts')).runCommand,
  preflight: async () => (await import('./setup/preflight.ts')).preflightCommand,
  config: async () => (await import('./setup/config.ts')).configCommand,
  bootstrap: async () => (await import('./setup/bootstrap.ts')).bootstrapCommand,
  adopt: async () => (await import('./setup/adopt.ts')).adoptCommand,
  gateway: async () => (await import('./gateway.ts')).gatewayCommand,
  status: async () => (await import('./inspect/status.ts')).statusCommand,
  'log-level': async () => (await import('./maintain/log-level.ts')).logLevelCommand,
  check: async () => (await import('./check/check.ts')).checkCommand,
  probe: async () => (await import('./inspect/probe.ts')).probeCommand,
  resync: async () => (await import('./maintain/resync.ts')).resyncCommand,
  lift: async () => (await import('./maintain/lift.ts')).liftCommand,
  leave: async () => (await import('./maintain/leave.ts')).leaveCommand,
  reset: async () => (await import('./maintain/reset.ts')).resetCommand,
  log: async () => (await import('./inspect/log-dump.ts')).logDumpCommand,
  snapshot: async () => (await import('./inspect/snapshot.ts')).snapshotCommand,
  explain: async () => (await import('./explain.ts')).explainCommand,
  auth: async () => (await import('./maintain/auth.ts')).authCommand,
  promote: async () => (await import('./promote/promote.ts')).promoteCommand,
  fence: async () => (await import('./fence/fence.ts')).fenceCommand,
  rehearse: async () => (await import('./promote/rehearse.ts')).rehearseCommand,
  switchover: async () => (await import('./switchover/switchover.ts')).switchoverCommand,
  failback: async () => (await import('./failback/failback.ts')).failbackCommand,
  release: async () => (await import('./maintain/release.ts')).releaseCommand,
  history: async () => (await import('./history/history.ts')).historyCommand,
  undo: async () => (await import('./history/undo.ts')).undoCommand,
  restore: async () => (await import('./history/restore.ts')).restoreCommand,
  completion: async () => (await import('./completion.ts')).completionCommand,
  version: async () => (await import('./version.ts')).versionCommand,
} satisfies Record<CommandName, Loader>;

/** The commands by task, in the order of the program's help. */
export const COMMAND_GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Set up:': ['init', 'preflight', 'run', 'config', 'bootstrap', 'adopt', 'gateway'],
  'Monitor:': ['status', 'check', 'probe', 'explain'],
  'Fail over and back:': ['rehearse', 'fence', 'promote', 'switchover', 'failback'],
  'Recover from a bad write:': ['history', 'undo', 'restore'],
  'Maintain:': ['auth', 'resync', 'lift', 'leave', 'release', 'reset'],
  'Other:': ['log-level', 'log', 'snapshot', 'completion', 'version', 'help'],
};

/** The commands that --help shows. */
const EVERYDAY_COMMANDS: readonly string[] = [
  ...['init', 'preflight', 'run', 'gateway', 'status', 'check', 'explain'],
  ...['rehearse', 'fence', 'promote', 'switchover', 'failback', 'history', 'undo'],
];

/** Call after adding the commands, which would otherwise inherit this layout. */
export function groupCommands(program: Command): void {
  let showsAll = false;
  // Commander would take this flag away from a command, which has its own.
  if (program.commands.length > 1)
    program.option('--help-all', 'display every command').on('option:help-all', () => {
      showsAll = true;
      program.help();
    });
  program.configureHelp({
    subcommandTerm: command => command.name(),
    groupItems: (all, visible, groupOf) => {
      if (!visible.some(item => item instanceof Command))
        return new Help().groupItems(all, visible, groupOf);
      const named = (name: string): typeof visible =>
        visible.filter(
          item => item.name() === name && (showsAll || EVERYDAY_COMMANDS.includes(name)),
        );
      const groups = Object.entries(COMMAND_GROUPS).map(
        ([heading, names]) => [heading, names.flatMap(named)] as const,
      );
      return new Map(groups.filter(([, items]) => items.length > 0));
    },
  });
}
