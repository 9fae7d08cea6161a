import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { type GivenFlags, loadConfig } from '../../config/load.ts';
import { nameOf } from './effects.ts';

const NEED_STANDBY = [
  ...['bootstrap', 'adopt', 'probe', 'lift', 'release', 'auth held', 'auth settle'],
  ...['rehearse', 'fence', 'promote', 'switchover', 'failback'],
];

export function noStandbyError(): SyncerError {
  const text =
    'this command needs a standby, and the service has only an archive. To recover data from the archive, use `etcd-syncer restore` or `etcd-syncer undo`';
  return new SyncerError('CONFIG_INVALID', text);
}

/**
 * Refuses a command for a standby in the data directory of an archive alone. The options prove
 * nothing, because a command for a running pair needs no --dest-endpoints.
 */
export function refuseWithoutStandby(command: Command): void {
  const flags = command.opts();
  if (!NEED_STANDBY.includes(nameOf(command)) && flags.releaseStandby !== true) return;
  const { httpUrl, dataDir } = loadConfig(flags as GivenFlags, process.env);
  if (httpUrl === undefined && existsSync(dataDir.archiveOnly.path)) throw noStandbyError();
}
