import type { ByteString } from '../../base/model/bytes.ts';
import type { AlignedPair, Difference, DifferenceKind } from './types.ts';
import { DIFFERENCE_KINDS } from './types.ts';

/** The results of comparing leases, users, roles and logins. */
export interface BesideKeys {
  readonly leases: number;
  readonly users: number;
  readonly roles: number;
  /** Users who logged in at the source. */
  readonly logins: number;
  /** Number of leases that only the destination has, and is allowed to have. */
  readonly foreignLeases: number;
  /** Names of users that only the destination has. One that was deleted at the source may be among them, and can log in. */
  readonly foreignUsers: readonly ByteString[];
  readonly foreignRoles: readonly ByteString[];
}

export interface CheckReport extends BesideKeys {
  /** The source is a ZooKeeper ensemble, whose revisions are zxids; undefined = an etcd. */
  readonly kind?: 'zookeeper';
  readonly clusterId: bigint;
  readonly pairs: readonly AlignedPair[];
  /** The source's revision at the end of the check, which shows how far it is ahead of what was compared. */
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
  /** Number of differences that may only be changes still on their way; not part of `total`. */
  readonly unsettled: number;
  readonly firstUnsettled: readonly Difference[];
  readonly seconds: number;
}

/** Explains `isStale` to people. */
export const STALE =
  'the source had written more before the check began, and the checkpoint has not moved since';

/** The defaults of a report when only keys were compared. */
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

/** @param rest the fields that the comparison of keys does not supply; those of BesideKeys are optional */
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

/** Counts of the keys that a check has compared so far. */
export interface KeyCheckProgress {
  /** Keys that either side has. */
  readonly compared: number;
  /** Keys of which the values were compared. */
  readonly values: number;
  /** Keys that only the destination has and may have. */
  readonly foreign: number;
  /** Keys whose state at the pair's source revision is not known. */
  readonly unknown: number;
  /** Number of source keys under the compared prefixes; 0 = not counted. */
  readonly total: number;
  /** The pairs that were used; one more each time a side had been compacted. */
  readonly pairs: readonly AlignedPair[];
}
