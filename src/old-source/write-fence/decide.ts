import { decidePrimary, type PairView, standbyState } from '../../clusters/primary/decide.ts';

/*
 * Decides whether the old source's writes are stopped. Stopping a primary that is in use is worse
 * than leaving two writable clusters, so whatever is unknown counts against it. Pure.
 */

/**
 * A stored time of contact is stale at an instance that was down, and the members may have had a
 * rolling restart since. So only the restarts that are later than this before the promotion count.
 */
const BEFORE_PROMOTION_MS = 600_000;

/** What has become of the old source's voters since contact was lost. */
export type Outage =
  /** A member has kept running, so the cluster may never have stopped serving its own site. */
  | { readonly kind: 'survived' }
  | { readonly kind: 'restarted'; readonly firstStartMs: number }
  | { readonly kind: 'unknown' };

/** What an instance knows without asking the promoted cluster. */
export interface LocalEvidence {
  readonly outage: Outage;
  readonly isPromotedWritten: boolean;
}

/**
 * Compares durations only, so the hosts' clocks need not agree.
 *
 * @param uptimesMs for each voter, an upper bound that was read after `nowMs`; undefined if unknown
 */
export function assessOutage(
  uptimesMs: readonly (number | undefined)[],
  lostMs: number,
  nowMs: number,
): Outage {
  const known = uptimesMs.filter(each => each !== undefined);
  if (known.some(each => each >= nowMs - lostMs)) return { kind: 'survived' };
  if (known.length === 0 || known.length < uptimesMs.length) return { kind: 'unknown' };
  return { kind: 'restarted', firstStartMs: nowMs - Math.max(...known) };
}

/** Each function below returns a clause that says why the writes are not stopped, if that is so. */
export function findLocalObjection({
  outage,
  isPromotedWritten,
}: LocalEvidence): string | undefined {
  if (outage.kind === 'survived') return 'it has kept running, so it may have live clients';
  if (outage.kind === 'unknown') return 'not all of its members are known to have restarted';
  return isPromotedWritten ? undefined : 'no client is known to have written to the new primary';
}

/** Not even the operator overrules this. The pair's source is the cluster that would be stopped. */
export function findRoleObjection(pair: PairView): string | undefined {
  if (standbyState(pair, 'source')) return 'it is a standby';
  if (standbyState(pair, 'destination')) return 'the other cluster has not been promoted';
  const { primary, conflict } = decidePrimary(pair);
  return conflict ?? (primary === 'destination' ? undefined : 'it is the primary');
}

/** The whole rule by which the service acts on its own. */
export function findObjection(local: LocalEvidence, pair: PairView): string | undefined {
  const objection = findLocalObjection(local) ?? findRoleObjection(pair);
  if (objection !== undefined) return objection;
  const { record, isOpen } = decidePrimary(pair);
  if (!isOpen) return 'the new primary is closed to clients';
  // An epoch is the time of its promotion. The margin is far wider than any difference of clocks.
  const earliestMs = (record?.epoch ?? 0) - BEFORE_PROMOTION_MS;
  const isRecent = local.outage.kind === 'restarted' && local.outage.firstStartMs >= earliestMs;
  return isRecent
    ? undefined
    : 'it was running long before the promotion, so it may have live clients';
}
