import { Command, Help } from 'commander';
import type { CommandName } from '../base/model/commands.ts';

interface CommandRow {
  readonly description: string;
  /** Imports the function that adds the command. Importing all of them takes half a second. */
  readonly load: () => Promise<(parent: Command) => void>;
}

export const COMMANDS: Readonly<Record<string, CommandRow>> = {
  init: {
    description: 'write a configuration file for a standby, an archive or both',
    load: async () => (await import('./setup/init.ts')).initCommand,
  },
  run: {
    description: 'replicate from the primary to a standby, an archive or both, until stopped',
    load: async () => (await import('./setup/run.ts')).runCommand,
  },
  preflight: {
    description: 'check everything that `run` depends on, and print what needs attention',
    load: async () => (await import('./setup/preflight.ts')).preflightCommand,
  },
  config: {
    description: 'validate the settings, and print each value with its origin',
    load: async () => (await import('./setup/config.ts')).configCommand,
  },
  bootstrap: {
    description: 'seed a standby from a snapshot, or build the database file for a new one',
    load: async () => (await import('./setup/bootstrap.ts')).bootstrapCommand,
  },
  adopt: {
    description: 'make a cluster that has data the standby, after saving that data (replica mode)',
    load: async () => (await import('./setup/adopt.ts')).adoptCommand,
  },
  gateway: {
    description: "forward clients' connections to whichever cluster is the primary",
    load: async () => (await import('./gateway.ts')).gatewayCommand,
  },
  status: {
    description:
      'show the status of a running etcd-syncer or gateway, of an emergency kit, or of an archive',
    load: async () => (await import('./inspect/status.ts')).statusCommand,
  },
  'log-level': {
    description: 'show or change the log level of a running etcd-syncer',
    load: async () => (await import('./maintain/log-level.ts')).logLevelCommand,
  },
  check: {
    description: 'compare the standby and the archive with the primary',
    load: async () => (await import('./check/check.ts')).checkCommand,
  },
  probe: {
    description: 'measure replication latency by writing test keys to the primary',
    load: async () => (await import('./inspect/probe.ts')).probeCommand,
  },
  resync: {
    description:
      'resynchronize the standby or archive after the primary was restored from a backup or rebuilt',
    load: async () => (await import('./maintain/resync.ts')).resyncCommand,
  },
  lift: {
    description: "print the commands that raise the standby's revision far above the primary's",
    load: async () => (await import('./maintain/lift.ts')).liftCommand,
  },
  leave: {
    description: "remove etcd-syncer's learner from the primary; a running etcd-syncer then exits",
    load: async () => (await import('./maintain/leave.ts')).leaveCommand,
  },
  reset: {
    description: "empty a stopped etcd-syncer's data directory, except for the history",
    load: async () => (await import('./maintain/reset.ts')).resetCommand,
  },
  log: {
    description: 'inspect the local log',
    load: async () => (await import('./inspect/log-dump.ts')).logDumpCommand,
  },
  snapshot: {
    description: 'inspect etcd database files',
    load: async () => (await import('./inspect/snapshot.ts')).snapshotCommand,
  },
  explain: {
    description: 'explain an error code or alert, and what to do about it',
    load: async () => (await import('./explain.ts')).explainCommand,
  },
  auth: {
    description: 'list and resolve user and role changes that could not be replicated',
    load: async () => (await import('./maintain/auth.ts')).authCommand,
  },
  promote: {
    description: 'make the standby the primary and end replication, or take that back',
    load: async () => (await import('./promote/promote.ts')).promoteCommand,
  },
  fence: {
    description:
      'print nftables rules that keep clients away from the cluster that a failover leaves',
    load: async () => (await import('./fence/fence.ts')).fenceCommand,
  },
  rehearse: {
    description: 'test a failover while the primary keeps its clients, or end that test',
    load: async () => (await import('./promote/rehearse.ts')).rehearseCommand,
  },
  switchover: {
    description: 'swap the roles of primary and standby, and keep replicating (replica mode)',
    load: async () => (await import('./switchover/switchover.ts')).switchoverCommand,
  },
  failback: {
    description: 'after a promotion, save the old primary and make it the standby',
    load: async () => (await import('./failback/failback.ts')).failbackCommand,
  },
  release: {
    description: 'make a primary that is stuck in a switchover writable again (replica mode)',
    load: async () => (await import('./maintain/release.ts')).releaseCommand,
  },
  history: {
    description: "list the primary's past writes, with their revision, time, user and keys",
    load: async () => (await import('./history/history.ts')).historyCommand,
  },
  undo: {
    description: 'take back the selected writes in the live cluster; only plans without --apply',
    load: async () => (await import('./history/undo.ts')).undoCommand,
  },
  restore: {
    description:
      'write a snapshot of the primary as it was at a past revision or time, by default the latest',
    load: async () => (await import('./history/restore.ts')).restoreCommand,
  },
  completion: {
    description: 'print a shell completion script',
    load: async () => (await import('./completion.ts')).completionCommand,
  },
  version: {
    description: 'print the version and commit of etcd-syncer, and the version of Node.js',
    load: async () => (await import('./version.ts')).versionCommand,
  },
} satisfies Record<CommandName, CommandRow>;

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

/**
 * Adds the commands that a command line needs: the one that it runs, or else enough of each for the
 * program's help. Without a command line, all are complete.
 */
export async function addCommands(program: Command, args?: readonly string[]): Promise<void> {
  const first = args?.[args[0] === 'help' ? 1 : 0] ?? '';
  const needsAll = args === undefined || (first === 'completion' && !args.includes('--names'));
  for (const [name, { description, load }] of Object.entries(COMMANDS)) {
    if (!needsAll && name !== first && Object.hasOwn(COMMANDS, first)) continue;
    if (needsAll || args.includes(name)) (await load())(program);
    else program.command(name);
    program.commands.at(-1)?.description(description);
  }
}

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
