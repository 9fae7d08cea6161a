import type { Side } from '../base/model/side.ts';
import { SIDES } from '../base/model/side.ts';
import {
  type ClusterView,
  decidePrimary,
  otherSide,
  type PairFacts,
  type PairView,
  standbyState,
} from '../clusters/primary/decide.ts';
import { bySide } from './memory.ts';

/*
 * A cluster may be part of several pairs, each with its own checkpoint prefix or its own partner. This
 * file selects what concerns the gateway's two clusters. Pure.
 */

const NO_FACTS: PairFacts = { records: [], unreadable: [], follows: [] };

export interface Selection {
  readonly pair: PairView;
  /** Present if some pairs between the two clusters name one primary, and some the other. */
  readonly disagreement?: string;
}

/**
 * Leaves out the checkpoints of services that only copy some keys into a cluster. Cluster IDs normally
 * tell those apart, but a new gateway does not know the ID of a cluster that is down.
 */
export function withoutCopiers(pair: PairView): PairView {
  return bySide(side => {
    const view = pair[side];
    if (pair[otherSide(side)].clusterId !== undefined) return view;
    const partners = view.records.flatMap(({ primary, standby }) => [primary, standby]);
    const follows = view.follows.filter(each => !each.isPartial || partners.includes(each.source));
    return { ...view, follows };
  });
}

/**
 * A connection carries the requests for all keys, so it can move only when every pair has moved. Until
 * then, the pairs that have left `current` are ignored, unless the operator has confirmed a primary.
 */
export function selectPairs(pair: PairView, current: Side): Selection {
  const prefixes = [...new Set(SIDES.flatMap(side => [...(pair[side].pairs?.keys() ?? [])]))];
  const naming = bySide(side => prefixes.filter(prefix => primaryOf(pair, prefix) === side));
  if (SIDES.some(side => naming[side].length === 0)) return { pair };
  const { primary, record } = decidePrimary(pair);
  if (primary !== undefined && record?.cause === 'confirmation')
    return { pair: without(pair, naming[otherSide(primary)]) };
  const [source, destination] = SIDES.map(side => naming[side].sort().join(', '));
  return {
    pair: without(pair, naming[otherSide(current)]),
    disagreement: `the pairs between the two clusters disagree: the primary is the source for ${source}, and the destination for ${destination}`,
  };
}

/** Returns true if the clusters show that they are a pair whose promotion the gateway would see. */
export function isPaired(pair: PairView): boolean {
  return decidePrimary(pair).record !== undefined || followerIn(pair) !== undefined;
}

export function followerIn(pair: PairView): Side | undefined {
  return SIDES.find(side => standbyState(pair, side) !== undefined);
}

/** Returns undefined if the keys under this prefix do not concern these two clusters. */
function primaryOf(pair: PairView, prefix: string): Side | undefined {
  const own = bySide((side): ClusterView => {
    const { records, unreadable, follows } = pair[side].pairs?.get(prefix) ?? NO_FACTS;
    const isKept = (each: (typeof follows)[number]): boolean => pair[side].follows.includes(each);
    return { ...pair[side], records, unreadable, follows: follows.filter(isKept) };
  });
  const { primary, record } = decidePrimary(own);
  const follower = followerIn(own);
  return record ? primary : follower && otherSide(follower);
}

function without(pair: PairView, prefixes: readonly string[]): PairView {
  return bySide(side => {
    const view = pair[side];
    const ignored = new Set<object>(
      prefixes.flatMap(prefix => Object.values(view.pairs?.get(prefix) ?? NO_FACTS).flat()),
    );
    const isKept = (fact: object): boolean => !ignored.has(fact);
    return {
      ...view,
      records: view.records.filter(isKept),
      unreadable: view.unreadable.filter(isKept),
      follows: view.follows.filter(isKept),
    };
  });
}
