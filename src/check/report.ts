import type { ByteString } from '../base/model/bytes.ts';
import { formatCountOf } from '../base/util/units.ts';
import type { ComparedMember } from '../clusters/compared-member.ts';
import { describeMember } from '../status/compared-member.ts';
import type { AlignedPair, Difference, DifferenceKind } from './types.ts';
import { DIFFERENCE_KINDS } from './types.ts';

/* The results of a check. */

/** Something that a check should have compared, and has not. */
export interface Omission {
  readonly kind: 'changed keys' | 'unread member' | 'leases' | 'password';
  /** Has the reason, and any remedy. */
  readonly text: string;
}

/** Why a check without a difference does not pass. Each needs a row in test/invariants/checks.ts. */
export type Doubt = 'changes in flight' | 'standby behind' | Omission['kind'];

/** The results of comparing leases, users, roles and logins. */
export interface NonKeyResults {
  readonly leases: number;
  readonly users: number;
  readonly roles: number;
  /** Number of users that could log in at the source. */
  readonly logins: number;
  /** Number of leases that exist only at the destination, and are allowed to. */
  readonly foreignLeases: number;
  /**
   * Users that exist only at the destination. This can include a user that was deleted at the
   * source, and can still log in at the destination.
   */
  readonly foreignUsers: readonly ByteString[];
  readonly foreignRoles: readonly ByteString[];
  readonly skipped?: readonly Omission[];
}

export interface CheckReport extends NonKeyResults {
  /** Set if the source is a ZooKeeper ensemble, whose revisions are zxids. Undefined for etcd. */
  readonly kind?: 'zookeeper';
  readonly clusterId: bigint;
  readonly pairs: readonly AlignedPair[];
  /**
   * The source's revision at the end of the check. It shows how far the source is ahead of the
   * compared data.
   */
  readonly sourceRevision: number;
  /**
   * True if the source was ahead when the check started, and the destination made no progress
   * during it.
   */
  readonly isStale: boolean;
  /** True if equal hashes made it unnecessary to read the keys. */
  readonly isByHash?: boolean;
  /** Absent if only the member that answered was read, and empty for a standby of one member. */
  readonly members?: readonly ComparedMember[];
  readonly keys: number;
  readonly values: number;
  /** Number of keys that exist only at the destination, and are allowed to. */
  readonly foreignKeys: number;
  /**
   * Number of keys that could not be compared, because they changed between the compared revision
   * and the snapshot's, or during every attempt to read them.
   */
  readonly unknownKeys: number;
  /** Number of differences. */
  readonly total: number;
  readonly counts: Readonly<Record<DifferenceKind, number>>;
  /** The first few differences. */
  readonly first: readonly Difference[];
  /** Number of differences that may only be changes in flight. Not included in `total`. */
  readonly unsettled: number;
  readonly firstUnsettled: readonly Difference[];
  readonly seconds: number;
}

/** The message for `isStale`. */
export const STALE_MESSAGE =
  'the primary was ahead when the check started, and the checkpoint has not advanced since';

/** The defaults of a report when only keys were compared. */
const KEYS_ONLY_DEFAULTS = {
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

/**
 * Builds a report from the results of a key comparison.
 *
 * @param rest the remaining fields, of which those of NonKeyResults are optional
 */
export function buildCheckReport(
  { compared, values, foreign, unknown, pairs }: KeyCheckProgress,
  { total, counts, first }: Findings,
  rest: Pick<CheckReport, 'clusterId' | 'sourceRevision' | 'seconds'> & Partial<CheckReport>,
): CheckReport {
  return {
    ...KEYS_ONLY_DEFAULTS,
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

/**
 * Returns `unknown` if every difference may be a change in flight, if replication has stalled, or if
 * something could not be compared.
 */
export function resultOf(report: CheckReport): 'equal' | 'different' | 'unknown' {
  const { total, members = [] } = report;
  if (total > 0 || members.some(({ result }) => result === 'differs')) return 'different';
  return findDoubt(report) === undefined ? 'equal' : 'unknown';
}

function findDoubt(report: CheckReport): Doubt | undefined {
  if (report.unsettled > 0) return 'changes in flight';
  return report.isStale ? 'standby behind' : omissionsIn(report)[0]?.kind;
}

/** Describes what the check should have compared, and has not. */
export function unconfirmedIn(report: CheckReport): readonly string[] {
  return omissionsIn(report).map(({ text }) => text);
}

function omissionsIn(report: CheckReport): readonly Omission[] {
  const { kind, unknownKeys, members = [], skipped = [] } = report;
  const why =
    kind === undefined
      ? "changed between that revision and the snapshot's"
      : 'kept changing during the check, or was attached to a lease by an unknown writer';
  const text = `${formatCountOf(unknownKeys, 'more key')} could not be compared: each ${why}`;
  return [
    ...(unknownKeys > 0 ? [{ kind: 'changed keys', text } as const] : []),
    ...members
      .filter(({ result }) => result === 'unread')
      .map((member): Omission => ({ kind: 'unread member', text: describeMember(member) })),
    ...skipped,
  ];
}

/** Counts differences by kind, and keeps the first few. */
export class Findings {
  readonly #limit: number;
  readonly #counts = new Map<DifferenceKind, number>();
  readonly #first: Difference[] = [];

  /** @param limit how many differences to keep */
  constructor(limit: number) {
    this.#limit = limit;
  }

  add(found: Iterable<Difference>): void {
    for (const difference of found) {
      this.#counts.set(difference.kind, (this.#counts.get(difference.kind) ?? 0) + 1);
      if (this.#first.length < this.#limit) this.#first.push(difference);
    }
  }

  /** Restores the findings of an interrupted check. */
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

  /** The count for every kind of difference, in report order. */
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
  /** Keys that exist in either cluster. */
  readonly compared: number;
  /** Keys whose values were compared. */
  readonly values: number;
  /** Keys that exist only at the destination, and are allowed to. */
  readonly foreign: number;
  /** Keys whose state at the pair's source revision is not known. */
  readonly unknown: number;
  /** Number of source keys under the compared prefixes, or 0 if they were not counted. */
  readonly total: number;
  /** The pairs used so far. Each compaction during the check adds one. */
  readonly pairs: readonly AlignedPair[];
}
