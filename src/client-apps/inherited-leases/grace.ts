import { type ByteString, EMPTY_BYTES, utf8ToByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isExclusive, mayBeExclusive, useOf } from '../survey/leased-keys.ts';
import { readValue, sampleOf } from '../survey/sample-values.ts';

/*
 * Decides which leases get --lease-grace. A grace keeps all of a lease's keys, and a lock that outlives
 * its holder stops every waiter. So one lock takes the grace from its whole lease, unless
 * --lease-grace-prefix names that lock.
 */

/** gRPC waits up to 120 s plus 20% of jitter before it reconnects, after an attempt of up to 20 s. */
export const SUGGESTED_GRACE_SECONDS = 180;
/** After this long, gRPC's delay exceeds the 10 s that many registrations last. */
const LONG_OUTAGE_MS = 15_000;

export interface GraceOptions {
  readonly leaseGrace: number;
  readonly leaseGracePrefixes?: readonly string[] | undefined;
}

/** A lease with its keys, as the standby names them. */
export interface KeyedLease {
  readonly id: bigint;
  readonly keys: readonly ByteString[];
}

type Client = Pick<EtcdClient, 'range'>;

/** @param read is called only for keys whose names could be a lock's */
export function hasGrace(
  options: GraceOptions,
  lease: KeyedLease,
  read: (key: ByteString) => Uint8Array | undefined,
): boolean {
  return (
    isSelected(options, lease) &&
    !possibleLocks(options, lease).some(key => isLock(key, lease, read(key)))
  );
}

/** Like `hasGrace`, with the cluster's values. */
export async function readHasGrace(
  client: Client,
  options: GraceOptions,
  lease: KeyedLease,
): Promise<boolean> {
  return isSelected(options, lease) && !(await holdsUnnamedLock(client, options, lease));
}

export async function holdsUnnamedLock(
  client: Client,
  options: GraceOptions,
  lease: KeyedLease,
): Promise<boolean> {
  for (const key of possibleLocks(options, lease))
    if (isLock(key, lease, await readValue(client, key))) return true;
  return false;
}

/** True if the grace is for every lease that holds no lock. */
export function selectsAll({ leaseGrace, leaseGracePrefixes = [] }: GraceOptions): boolean {
  return leaseGrace > 0 && leaseGracePrefixes.length === 0;
}

function isSelected(options: GraceOptions, { keys }: KeyedLease): boolean {
  return selectsAll(options) || (options.leaseGrace > 0 && keys.some(namedBy(options)));
}

function possibleLocks(options: GraceOptions, { id, keys }: KeyedLease): ByteString[] {
  const isNamed = namedBy(options);
  return keys.filter(key => !isNamed(key) && mayBeExclusive({ key, lease: id }));
}

function namedBy({ leaseGracePrefixes = [] }: GraceOptions): (key: ByteString) => boolean {
  const prefixes = leaseGracePrefixes.map(utf8ToByteString);
  return key => prefixes.some(prefix => key.startsWith(prefix));
}

function isLock(key: ByteString, { id }: KeyedLease, value: Uint8Array = EMPTY_BYTES): boolean {
  return isExclusive(useOf({ key, lease: id }, sampleOf(key, value)));
}

/** True if --lease-grace-prefix names some or all of the keys under `prefix`. */
export function isNamedForGrace(options: GraceOptions, prefix: string): boolean {
  return (options.leaseGracePrefixes ?? [])
    .map(utf8ToByteString)
    .some(each => prefix.startsWith(each) || each.startsWith(prefix));
}

/** Returns what is left of a grace that began at this Unix time. A wrong clock cannot lengthen it. */
export function remainingGrace(
  { leaseGrace, leaseGracePrefixes }: GraceOptions,
  startedMs: number,
): GraceOptions {
  const elapsed = Math.max(0, Date.now() - startedMs) / 1_000;
  return { leaseGrace: elapsed < leaseGrace ? leaseGrace - elapsed : 0, leaseGracePrefixes };
}

/**
 * Returns the advice for a failover's dry run.
 *
 * @param outageMs undefined if it is not known how long the source has been down
 */
export function suggestGrace(
  { dryRun, leaseGrace }: GraceOptions & { readonly dryRun: boolean },
  outageMs = Number.POSITIVE_INFINITY,
): string[] {
  if (!dryRun || leaseGrace > 0 || outageMs < LONG_OUTAGE_MS) return [];
  return [
    `after a long outage, clients may take longer to reconnect than their leases last: to keep their registrations, add --lease-grace=${SUGGESTED_GRACE_SECONDS}`,
  ];
}
