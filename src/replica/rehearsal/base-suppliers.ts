import { link } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import type { RunContext } from '../../config/context.ts';
import { isExactBase } from '../../history/replay/carried.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { fetchBase, lacksBaseRoute } from './base-route.ts';

/* Where an instance finds a base during a rehearsal, without asking the source. */

/** A supplier is making progress towards a base, only expects one, or expects none. */
export type Prospect = 'working' | 'soon' | 'none';

/** Creates `file` with the source's data at `minIndex` or later, and returns its position, if it can. */
export type BaseSupplier = (file: string, minIndex: number) => Promise<Position | Prospect>;

/** The history makes a base for each quarter of --log-max-size, so it has one before the log fills. */
export function fromHistory({ history }: RunContext, log: SegmentedLog): BaseSupplier {
  return async (file, minIndex) => {
    const { base, isNextDue, isWorking } = (await history?.latestBaseOf(log)) ?? {};
    const term = base && base.index >= minIndex ? log.termAt(base.index) : undefined;
    const prospect = isNextDue ? 'soon' : 'none';
    if (base === undefined || term === undefined) return isWorking ? 'working' : prospect;
    // The next one is computed from this one, so work on it may be in vain.
    await using snapshot = await SnapshotFile.open(base.path, 'known');
    if (!(await isExactBase(snapshot))) return prospect;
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
      return lacksBaseRoute(error) ? 'none' : 'soon';
    }
  };
}
