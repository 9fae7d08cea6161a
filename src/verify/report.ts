import type { ByteString } from '../model/bytes.ts';
import type { AlignedPair, Difference, DifferenceKind } from './types.ts';
import { DIFFERENCE_KINDS } from './types.ts';

/** What is compared beside keys. */
export interface BesideKeys {
  readonly leases: number;
  readonly users: number;
  readonly roles: number;
  /** Users who logged in at the source. */
  readonly logins: number;
  /** What only the destination has and may have. */
  readonly foreignLeases: number;
  /** By name: one that was deleted at the source may be among them, and can log in. */
  readonly foreignUsers: readonly ByteString[];
  readonly foreignRoles: readonly ByteString[];
}

export interface CheckReport extends BesideKeys {
  /** The source is a ZooKeeper ensemble, whose revisions are zxids; undefined = an etcd. */
  readonly kind?: 'zookeeper';
  readonly clusterId: bigint;
  readonly pairs: readonly AlignedPair[];
  /** Revision of the source at the end: how far it is beyond what was compared. */
  readonly sourceRevision: number;
  /** The source had written more before the check began, and none of it was seen to arrive. */
  readonly isStale: boolean;
  readonly keys: number;
  readonly values: number;
  /** Keys that only the destination has and may have. */
  readonly foreignKeys: number;
  /** Keys that changed between the pair and a snapshot, or at each look: nothing can be told of them. */
  readonly unknownKeys: number;
  readonly total: number;
  readonly counts: Readonly<Record<DifferenceKind, number>>;
  readonly first: readonly Difference[];
  /** What differs though it may only be on its way: counted apart. */
  readonly unsettled: number;
  readonly firstUnsettled: readonly Difference[];
  readonly seconds: number;
}

/** What `isStale` means, for people. */
export const STALE =
  'the source had written more before the check began, and the checkpoint has not moved since';

/** A report as it is when keys alone were compared. */
const NOTHING_BESIDE = {
  leases: 0,
  users: 0,
  roles: 0,
  logins: 0,
  foreignLeases: 0,
  foreignUsers: [],
  foreignRoles: [],
  unsettled: 0,
  firstUnsettled: [],
  isStale: false,
};

/** @param rest what the comparison of keys does not tell; what was compared beside them may be missing */
export function reportOf(
  { compared, values, foreign, unknown, pairs }: KeyCheckProgress,
  { total, counts, first }: Findings,
  rest: Pick<CheckReport, 'clusterId' | 'sourceRevision' | 'seconds'> & Partial<CheckReport>,
): CheckReport {
  return {
    ...NOTHING_BESIDE,
    pairs,
    keys: compared,
    values,
    foreignKeys: foreign,
    unknownKeys: unknown,
    total,
    counts,
    first,
    ...rest,
  };
}

/** `unknown` when all that differs may be on its way still, or replication does not go on. */
export function resultOf({
  total,
  unsettled,
  isStale,
}: Pick<CheckReport, 'total' | 'unsettled' | 'isStale'>): 'equal' | 'different' | 'unknown' {
  if (total > 0) return 'different';
  return unsettled > 0 || isStale ? 'unknown' : 'equal';
}

/** Counts differences by kind and keeps the first ones. */
export class Findings {
  readonly #limit: number;
  readonly #counts = new Map<DifferenceKind, number>();
  readonly #first: Difference[] = [];

  /** @param limit how many are kept */
  constructor(limit: number) {
    this.#limit = limit;
  }

  add(found: Iterable<Difference>): void {
    for (const difference of found) {
      this.#counts.set(difference.kind, (this.#counts.get(difference.kind) ?? 0) + 1);
      if (this.#first.length < this.#limit) this.#first.push(difference);
    }
  }

  /** Takes over what was found before. */
  restore({
    counts,
    first,
  }: {
    readonly counts: Readonly<Partial<Record<DifferenceKind, number>>>;
    readonly first: readonly Difference[];
  }): void {
    for (const kind of DIFFERENCE_KINDS) this.#counts.set(kind, counts[kind] ?? 0);
    this.#first.push(...first.slice(0, this.#limit));
  }

  /** Differences of every kind, in the order of reports. */
  get counts(): Readonly<Record<DifferenceKind, number>> {
    const entries = DIFFERENCE_KINDS.map(kind => [kind, this.#counts.get(kind) ?? 0] as const);
    return Object.fromEntries(entries) as Record<DifferenceKind, number>;
  }

  get total(): number {
    let total = 0;
    for (const count of this.#counts.values()) total += count;
    return total;
  }

  get first(): readonly Difference[] {
    return this.#first;
  }
}

/** What was gone through so far. */
export interface KeyCheckProgress {
  /** Keys that either side has. */
  readonly compared: number;
  /** Keys of which the values were compared. */
  readonly values: number;
  /** Keys that only the destination has and may have. */
  readonly foreign: number;
  /** Keys of which it can't be told what the source held at the pair. */
  readonly unknown: number;
  /** Keys of the source where it looks; 0 = not counted. */
  readonly total: number;
  /** The pairs that were used; one more each time a side had been compacted. */
  readonly pairs: readonly AlignedPair[];
}
