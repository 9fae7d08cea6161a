import { existsSync } from 'node:fs';
import { SyncerError } from '../base/errors/errors.ts';
import { isArchiveOnly } from './configuration.ts';
import type { Config } from './options.ts';

/**
 * Throws DATA_DIR if another kind of service has used the data directory. An archive alone trims its
 * log without applying it, which would leave a standby without those entries. An archive alone in
 * a pair's directory most likely means that --dest-endpoints was forgotten.
 */
export function requireSameUse(config: Config): void {
  const problem = findOtherUse(config);
  if (problem === undefined) return;
  const text = `${config.dataDir} ${problem}, stop the service, run \`etcd-syncer reset\`, and start it again. The history and the archive are kept`;
  throw new SyncerError('DATA_DIR', text);
}

function findOtherUse(config: Config): string | undefined {
  const { archiveOnly, log, state, watchRecord, members, switchover, direction } = config.dataDir;
  const wasArchiveOnly = existsSync(archiveOnly.path);
  if (!isArchiveOnly(config))
    return wasArchiveOnly ? 'belongs to an archive without a standby. To add one' : undefined;
  if (!wasArchiveOnly) {
    const isUsed = [log, state, members, switchover, direction.path].some(existsSync);
    return isUsed
      ? 'belongs to a service with a standby: set --dest-endpoints. To drop the standby instead'
      : undefined;
  }
  if (config.source === 'watch' && existsSync(log))
    return 'was used with --source=raft. To change that, remove the learner with `etcd-syncer leave`';
  return config.source === 'raft' && existsSync(watchRecord)
    ? 'was used with --source=watch. To change that'
    : undefined;
}
