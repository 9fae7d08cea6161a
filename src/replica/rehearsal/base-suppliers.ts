import { link } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import type { RunContext } from '../../config/context.ts';
import { readCarried } from '../../history/replay/carried.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { fetchBase, lacksBaseRoute } from './base-route.ts';

/* Where an instance finds a base during a rehearsal, without asking the source. */

/**
 * Creates `file` with the source's data at `minIndex` or later, and returns its position. Otherwise it
 * says whether it expects to have such a snapshot soon.
 */
export type BaseSupplier = (file: string, minIndex: number) => Promise<Position | 'soon' | 'none'>;

/** The history makes a base for each quarter of --log-max-size, so it has one before the log fills. */
export function fromHistory({ history }: RunContext, log: SegmentedLog): BaseSupplier {
  return async (file, minIndex) => {
    const { base, isNextDue } = (await history?.latestBaseOf(log)) ?? {};
    const term = base && base.index >= minIndex ? log.termAt(base.index) : undefined;
    if (base === undefined || term === undefined || !(await isExact(base.path)))
      return isNextDue ? 'soon' : 'none';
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
      return (await fetchBase(context, { ...owner, file, minIndex })) ?? 'soon';
    } catch (error) {
      owner.signal.throwIfAborted();
      context.logger.info({ reason: errorText(error) }, "could not copy the owner's snapshot");
      return lacksBaseRoute(error) ? 'none' : 'soon';
    }
  };
}

/** A computed base lacks alarms, which decide the outcome of later entries, and may rest on a guess. */
async function isExact(path: string): Promise<boolean> {
  await using snapshot = await SnapshotFile.open(path, 'known');
  const carried = await readCarried(snapshot);
  if (carried === undefined) return true;
  const { alarms, runtimeApplier } = carried.alarms;
  return alarms.length === 0 && runtimeApplier === 'normal' && carried.uncertain.count === 0;
}
