import type { Command } from 'commander';

/**
 * Commands are imported on demand, because loading all of them takes half a second. Only help and
 * completion need the full set.
 */
export const COMMANDS: Readonly<Record<string, () => Promise<(parent: Command) => void>>> = {
  run: async () => (await import('./run.ts')).runCommand,
  preflight: async () => (await import('./preflight.ts')).preflightCommand,
  config: async () => (await import('./config.ts')).configCommand,
  bootstrap: async () => (await import('./bootstrap.ts')).bootstrapCommand,
  adopt: async () => (await import('./adopt.ts')).adoptCommand,
  status: async () => (await import('./status.ts')).statusCommand,
  'log-level': async () => (await import('./log-level.ts')).logLevelCommand,
  check: async () => (await import('./check.ts')).checkCommand,
  probe: async () => (await import('./probe.ts')).probeCommand,
  resync: async () => (await import('./resync.ts')).resyncCommand,
  lift: async () => (await import('./lift.ts')).liftCommand,
  leave: async () => (await import('./leave.ts')).leaveCommand,
  log: async () => (await import('./log-dump.ts')).logDumpCommand,
  snapshot: async () => (await import('./snapshot.ts')).snapshotCommand,
  explain: async () => (await import('./explain.ts')).explainCommand,
  auth: async () => (await import('./auth.ts')).authCommand,
  promote: async () => (await import('./promote.ts')).promoteCommand,
  switchover: async () => (await import('./switchover.ts')).switchoverCommand,
  failback: async () => (await import('./failback.ts')).failbackCommand,
  release: async () => (await import('./release.ts')).releaseCommand,
  history: async () => (await import('./history.ts')).historyCommand,
  undo: async () => (await import('./undo.ts')).undoCommand,
  restore: async () => (await import('./restore.ts')).restoreCommand,
  completion: async () => (await import('./completion.ts')).completionCommand,
  version: async () => (await import('./version.ts')).versionCommand,
};
