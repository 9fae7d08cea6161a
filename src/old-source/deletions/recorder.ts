import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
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
  /** True in replica mode, where an open watch keeps a promotion from being undone. */
  readonly watchesBriefly: boolean;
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
      const reason = errorText(error);
      if (reason !== lastFailure && !signal.aborted)
        logger.info({ path, reason }, 'could not record deletions');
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
  const { path, resume, prefixes, watchesBriefly, isWanted, onRecorded } = options;
  const anyKey = required(prefixes[0], 'a prefix');
  let after = await orAborted(resume(client), signal);
  using lasting = watchesBriefly ? undefined : new ChangeReader(client, prefixes, after);
  const read = async (upTo: number): Promise<Deletion[] | undefined> => {
    using brief = new ChangeReader(client, prefixes, after);
    const deletions: Deletion[] = [];
    const visit = (change: Change): void => {
      if (change.value === undefined) deletions.push(change);
    };
    const isComplete = await orAborted((lasting ?? brief).read(upTo, visit, signal), signal);
    return isComplete ? deletions : undefined;
  };
  for (; isWanted(); await pause(POLL_MS, signal)) {
    const { revision } = await orAborted(readHeader(client, anyKey), signal);
    if (revision < after) return 'the primary was restored';
    if (revision === after && lasting === undefined) continue;
    const deletions = await read(revision);
    if (deletions === undefined) return `revision ${after + 1} is compacted, or too far back`;
    if (revision === after || !isWanted()) continue;
    if (!(await appendDeletions(path, { after, revision }, deletions))) return 'the file is full';
    after = revision;
    onRecorded();
  }
  return undefined;
}
