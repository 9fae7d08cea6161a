import { formatCount, formatCountOf } from '../../base/util/units.ts';

/** What happened to leases after the promotion. */
export interface LeaseCounts {
  /** The leases that are being tracked. The other counts are subsets of this one. */
  readonly watched: number;
  /** Refreshed by their owners, and so kept. */
  readonly alive: number;
  /** Not refreshed, and so expired or revoked with their keys. */
  readonly revoked: number;
  /** Already gone, recreated by a client, or Kubernetes' own, which are meant to expire. */
  readonly gone: number;
  /**
   * Left to expire, because they have another writer's keys attached, or because a leader change at
   * the destination reset all TTLs.
   */
  readonly unknown: number;
}

export interface NamedLease {
  /** In hex, as etcdctl takes it. */
  readonly id: string;
  readonly ttl: number;
  /** The first few keys, shortened and escaped. */
  readonly keys: readonly string[];
  readonly more_keys: boolean;
}

/** The fields of a promotion's status that change after clients can switch. */
export interface LeaseReport {
  readonly leases?: LeaseCounts | undefined;
  /** Present while the grace lasts. */
  readonly lease_grace?: { readonly leases: number; readonly seconds_left: number } | undefined;
  /** The first of the leases that `leases.revoked` counts. */
  readonly unrenewed_leases?: readonly NamedLease[] | undefined;
}

export const MAX_NAMED_LEASES = 20;

export function describeLease({ id, ttl, keys, more_keys }: NamedLease): string {
  const names = keys.map(key => `"${key}"`).join(', ') || 'no known keys';
  return `${id} (TTL ${ttl} s, ${names}${more_keys ? ' and more' : ''})`;
}

export function describeGrace({ lease_grace: grace }: LeaseReport): string | undefined {
  if (grace === undefined) return undefined;
  return `keeping ${formatCountOf(grace.leases, 'lease')} alive for another ${grace.seconds_left} s`;
}

/** Returns the rows that `promote` and `status` print. */
export function leaseRows(report: LeaseReport): (readonly [string, string | undefined])[] {
  const named = (report.unrenewed_leases ?? []).map(describeLease);
  const more = (report.leases?.revoked ?? 0) - named.length;
  const lines = named.length > 0 && more > 0 ? [...named, `and ${formatCount(more)} more`] : named;
  return [['grace', describeGrace(report)], ...lines.map(line => ['not renewed', line] as const)];
}
