import { link } from 'node:fs/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import { digestOf, readKeysAt } from '../../clusters/majority/key-reads.ts';
import { newestWrites, readsOf } from '../../clusters/majority/newest-keys.ts';
import { type Answer, failedRead, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';
import type { RunContext } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isComputed, isExactBase } from '../../history/replay/carried.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { fetchBase } from './base-route.ts';

/* Where an instance finds a base during a rehearsal, without a download from the source. */

/** A supplier is making progress towards a base, only expects one, or expects none. */
export type Prospect = 'working' | 'soon' | 'none';

/** Creates `file` with the source's data at `minIndex` or later, and returns its position, if it can. */
export type BaseSupplier = (file: string, minIndex: number) => Promise<Position | Prospect>;

/** The history makes a base for each quarter of --log-max-size, so it has one before the log fills. */
export function fromHistory(
  { history, logger }: RunContext,
  log: SegmentedLog,
  source: EtcdClient | undefined,
): BaseSupplier {
  return async (file, minIndex) => {
    const { base, isNextDue, isWorking } = (await history?.latestBaseOf(log)) ?? {};
    const term = base && base.index >= minIndex ? log.termAt(base.index) : undefined;
    const prospect = isNextDue ? 'soon' : 'none';
    if (base === undefined || term === undefined) return isWorking ? 'working' : prospect;
    // The next one is computed from this one, so work on it may be in vain.
    await using snapshot = await SnapshotFile.open(base.path, 'known');
    if (!(await isExactBase(snapshot))) return prospect;
    if (source !== undefined && (await isComputed(snapshot))) {
      const match = await matchesSource(snapshot, source);
      if (match.is === 'no')
        throw new SyncerError('HISTORY_DAMAGED', `the history's base is wrong: ${match.reason}`);
      if (match.is === 'unknown' && match.cause === 'failed-read') return 'soon';
      if (match.is === 'unknown')
        logger.info({ reason: match.reason }, "could not check the history's base");
    }
    await link(base.path, file);
    return { index: base.index, term };
  };
}

export function fromOwner(
  context: RunContext,
  owner: { readonly url: string; readonly sourceId: bigint; readonly signal: AbortSignal },
): BaseSupplier {
  return async (file, minIndex) => {
    try {
      return await fetchBase(context, { ...owner, file, minIndex });
    } catch (error) {
      owner.signal.throwIfAborted();
      context.logger.info({ reason: errorText(error) }, "could not copy the owner's snapshot");
      return 'soon';
    }
  };
}

/**
 * Compares the last writes of a base that the history has computed with the source. An entry that was
 * wrongly accepted or refused has shifted their revisions. Never rejects.
 */
export async function matchesSource(
  base: SnapshotFile,
  source: Pick<EtcdClient, 'readRanges'>,
): Promise<Answer> {
  const { revision } = base.meta;
  try {
    const rows = await newestWrites(base);
    if (rows.length === 0) return noEvidence('the base has no write after its compaction');
    const answer = await readKeysAt(source, rows.flatMap(readsOf), 0);
    if (answer === 'compacted') return noEvidence(`the primary has compacted revision ${revision}`);
    if (answer === 'future') return no(`the primary has not reached its revision ${revision}`);
    const isSame = rows.every((row, i) => {
      const [, read] = readsOf(row);
      return answer.digests[2 * i + 1] === digestOf(read, row.record ? 1 : 0, row.record);
    });
    return isSame ? YES : no(`it differs from the primary at revision ${revision}`);
  } catch (error) {
    return failedRead(errorText(error));
  }
}
