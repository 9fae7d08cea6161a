import type { Side } from '../../base/model/side.ts';
import { SIDES } from '../../base/model/side.ts';
import type { PrimaryRecord, Roles } from './record.ts';

/* Decides from what two clusters say which one is the primary. Pure. */

/** Evidence that a cluster is another's standby. */
export interface Following {
  readonly source: bigint;
  readonly state: 'following' | 'rehearsing' | 'promoting';
  /** Set if it has virtual members, but would not tell the reader whether one of them leads. */
  readonly isAssumed?: true;
  /**
   * Set if only some of its keys come from that source. The cluster may then be a primary that
   * receives those keys from a copier.
   */
  readonly isPartial?: true;
}

export interface PairFacts {
  readonly records: readonly PrimaryRecord[];
  /** The pairs whose record cannot be decoded. Their IDs are in no particular order. */
  readonly unreadable: readonly Roles[];
  readonly follows: readonly Following[];
}

/** What one cluster says, about all pairs that it is part of or has copied. */
export interface ClusterView extends PairFacts {
  /** undefined if the cluster has never responded. */
  readonly clusterId: bigint | undefined;
  /** The facts that come from keys, by their checkpoint prefix. */
  readonly pairs?: ReadonlyMap<string, PairFacts>;
  /** Its raft term, if it has responded. */
  readonly term?: number;
  /** The revision at which its keys were read. */
  readonly revision?: number;
}

export type PairView = Readonly<Record<Side, ClusterView>>;

/** A primary record, and the side of the pair that it names as the primary. */
export interface NamedPrimary {
  readonly primary: Side;
  readonly record: PrimaryRecord;
}

export interface PrimaryDecision {
  /** undefined in a conflict, during which clients stay where they are. */
  readonly primary: Side | undefined;
  /** The winning record; undefined in a conflict, or if the pair has none. */
  readonly record: PrimaryRecord | undefined;
  /** True if clients may be sent to the primary: its record is open, and it is no standby. */
  readonly isOpen: boolean;
  readonly conflict?: string;
}

/** The view of a cluster that does not respond. */
export function unseen(clusterId?: bigint): ClusterView {
  return { clusterId, records: [], unreadable: [], follows: [] };
}

export function otherSide(side: Side): Side {
  return side === 'source' ? 'destination' : 'source';
}

/** Returns how a cluster follows the other one, or any cluster if the other's ID is unknown. */
export function standbyState(pair: PairView, side: Side): Following['state'] | undefined {
  return pair[side].follows.find(({ source }) => mayBe(pair[otherSide(side)], source))?.state;
}

/**
 * The source's address may have been switched to the promoted cluster, which then answers for both
 * sides. Unlike one of two clusters with equal IDs, it has no record of a pair with its own ID.
 */
export function withoutSwitchedSource(pair: PairView): PairView {
  const { clusterId, records, unreadable, follows } = pair.destination;
  if (pair.source.clusterId !== clusterId || follows.length > 0) return pair;
  const [only, another] = records.filter(({ primary }) => primary === clusterId);
  const isClone = [...records, ...unreadable].some(ids => fits(pair, 'source', ids));
  if (only === undefined || another !== undefined || isClone) return pair;
  return { ...pair, source: unseen(only.standby) };
}

/**
 * @param remembered the result of an earlier call. It competes with the records that were read, so
 * that an unreachable or restored cluster cannot make an older record win.
 */
export function decidePrimary(pair: PairView, remembered?: NamedPrimary): PrimaryDecision {
  const candidates = SIDES.flatMap(side => namedPrimariesAt(pair, side));
  if (remembered && fits(pair, remembered.primary, remembered.record)) candidates.push(remembered);
  const epoch = Math.max(0, ...candidates.map(({ record }) => record.epoch));
  const latest = candidates.filter(({ record }) => record.epoch === epoch);
  const conflict = findConflict(pair, latest);
  if (conflict !== undefined)
    return { primary: undefined, record: undefined, isOpen: false, conflict };
  const { primary = 'source', record } = latest[0] ?? {};
  const isOpen = record?.isOpen !== false && standbyState(pair, primary) === undefined;
  return { primary, record, isOpen };
}

function namedPrimariesAt(pair: PairView, holder: Side): NamedPrimary[] {
  const state = standbyState(pair, holder);
  const other = otherSide(holder);
  return pair[holder].records.flatMap(record => {
    const hasEqualIds = record.primary === record.standby;
    const namesHolder = hasEqualIds
      ? !record.isAtStandby
      : record.primary === pair[holder].clusterId;
    // A record that names the cluster which holds it does not count during an unfinished promotion.
    // If both clusters have the same ID, it does not count at any standby, which may have
    // replicated it.
    const isVoid = namesHolder && (hasEqualIds ? state !== undefined : state === 'promoting');
    const primary = namesHolder ? holder : other;
    return !isVoid && fits(pair, primary, record) ? [{ primary, record }] : [];
  });
}

function findConflict(
  pair: PairView,
  [first, ...others]: readonly NamedPrimary[],
): string | undefined {
  const isOfPair = (ids: Roles): boolean => SIDES.some(side => fits(pair, side, ids));
  const damaged = SIDES.find(side => pair[side].unreadable.some(isOfPair));
  if (damaged !== undefined)
    return `the primary record at the ${damaged} is damaged, or is from a newer release`;
  if (first === undefined) return findReplacedCluster(pair);
  const agrees = ({ primary, record }: NamedPrimary): boolean =>
    primary === first.primary && record.isOpen === first.record.isOpen;
  if (others.every(agrees)) return undefined;
  return `two different primary records have epoch ${first.record.epoch}`;
}

/** A restore can give a cluster a new ID. That must not make a promoted pair look like a new one. */
function findReplacedCluster({ source, destination }: PairView): string | undefined {
  const wasPromoted = destination.records.some(
    ({ primary, standby }) => primary === destination.clusterId || standby === source.clusterId,
  );
  if (!wasPromoted || destination.follows.length > 0) return undefined;
  return 'the standby was promoted, but its primary record has other cluster IDs than this pair';
}

function fits(pair: PairView, side: Side, { primary, standby }: Roles): boolean {
  return mayBe(pair[side], primary) && mayBe(pair[otherSide(side)], standby);
}

function mayBe({ clusterId }: ClusterView, id: bigint): boolean {
  return clusterId === undefined || clusterId === id;
}
