import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { RecorderWatches } from '../../base/recorder-watches.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import type { Change } from '../change.ts';
import { ChangeReader } from '../change-reader.ts';
import type { OpenCluster } from '../client-writes.ts';
import { appendDeletions, type Deletion } from './deletion-log.ts';

const POLL_MS = 1_000;
const RETRY_MS = 10_000;
/** etcd refuses a watch both for a token that it has forgotten, and for a lack of permission. */
const MAX_REFUSALS = 3;

export interface RecorderOptions {
  readonly path: string;
  /** Returns the revision that the log has reached, and creates the log if need be. */
  readonly resume: (client: EtcdClient) => Promise<number>;
  readonly open: OpenCluster;
  readonly prefixes: readonly ByteString[];
  readonly watches: RecorderWatches | undefined;
  /** True if each read closes its watch. A compaction between two reads may then end the log. */
  readonly watchesBriefly?: boolean;
  /** Recording ends once this is false. */
  readonly isWanted: () => boolean;
  readonly logger: Logger;
}

/**
 * Appends a cluster's deletions to a log, until the log can no longer be continued. Never rejects,
 * because a shorter log only makes `undo --saved` skip more keys.
 */
export async function recordDeletions(
  options: RecorderOptions,
  signal: AbortSignal,
): Promise<void> {
  const { path, open, isWanted, logger } = options;
  let lastFailure: string | undefined;
  for (let refusals = 0; !signal.aborted && isWanted();) {
    try {
      using access = await open();
      const onRecorded = (): void => {
        refusals = 0;
      };
      const reason = await follow(access.client, { ...options, onRecorded }, signal);
      if (reason !== undefined) logger.info({ path, reason }, 'stopped recording deletions');
      return;
    } catch (error) {
      if (signal.aborted || !isWanted()) return;
      const reason = errorText(error);
      if (reason !== lastFailure) logger.info({ path, reason }, 'could not record deletions');
      lastFailure = reason;
      if (toSyncerError(error).code === 'SOURCE_REFUSED') refusals += 1;
      if (refusals === MAX_REFUSALS)
        return logger.info({ path, reason }, 'stopped recording deletions');
      await pause(RETRY_MS, signal).catch(() => undefined);
    }
  }
}

/** Returns why the log ends, unless it is no longer wanted. */
async function follow(
  client: EtcdClient,
  options: RecorderOptions & { readonly onRecorded: () => void },
  signal: AbortSignal,
): Promise<string | undefined> {
  const { path, resume, prefixes, watches, watchesBriefly, isWanted, onRecorded } = options;
  const anyKey = required(prefixes[0], 'a prefix');
  const keepsWatching = (): boolean => !watchesBriefly && !watches?.isSuspended;
  let after = await orAborted(resume(client), signal);
  for (; isWanted(); await pause(POLL_MS, signal)) {
    using reader = new ChangeReader(client, prefixes, after);
    using _ = watches?.track(prefixes.length);
    for (; isWanted(); await pause(POLL_MS, signal)) {
      const { revision } = await orAborted(readHeader(client, anyKey), signal);
      if (revision < after) return 'the primary was restored';
      if (revision === after && !keepsWatching()) break;
      const deletions = await orAborted(readDeletions(reader, revision, signal), signal);
      if (deletions === undefined) return `revision ${after + 1} is compacted, or too far back`;
      // The reader has passed these deletions, so the log cannot continue without them.
      if (!isWanted()) return undefined;
      if (revision > after) {
        if (!(await appendDeletions(path, { after, revision }, deletions)))
          return 'the file is full';
        after = revision;
        onRecorded();
      }
      if (!keepsWatching()) break;
    }
  }
  return undefined;
}

/** Returns undefined if some are missing. */
async function readDeletions(
  reader: ChangeReader,
  upTo: number,
  signal: AbortSignal,
): Promise<Deletion[] | undefined> {
  const deletions: Deletion[] = [];
  const visit = (change: Change): void => {
    if (change.value === undefined) deletions.push(change);
  };
  return (await reader.read(upTo, visit, signal)) ? deletions : undefined;
}
