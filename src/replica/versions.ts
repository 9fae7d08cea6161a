import { semanticsOf } from '../apply/semantics.ts';
import type { Semantics } from '../apply/types.ts';
import { SyncerError } from '../base/errors/errors.ts';
import { numbersOf } from '../base/model/versions.ts';
import { Writer } from '../etcd/wire/cursor.ts';

/** Minor releases whose members were seen to follow. */
const FIRST_MINOR = 5;
const LAST_MINOR = 7;

/** Semantics in which standby and source may differ: the standby's members don't decide them, or no key changes. */
const NO_MATTER: ReadonlySet<string> = new Set<keyof Semantics>([
  'stripTopLevelRanges',
  'updateNodeKeepsLearner',
  'maxLearners',
  'authStatusNeedsAdmin',
  'v2Requests',
]);

/** Returns the oldest minor release among these versions, as N.N. */
export function oldestLine(versions: readonly string[]): string {
  return `3.${Math.min(LAST_MINOR, ...versions.map(minorOf))}`;
}

/**
 * Ensures that members of the standby can apply the source's log: they must run the same minor release, or the next
 * one, as during an upgrade that begins with the standby. Errors: STANDBY_VERSION.
 *
 * @param source the releases of the source's members; empty while they are not known
 */
export function refuseVersions(source: readonly string[], standby: readonly string[]): void {
  const [theirs, ours] = [source, standby].map(versions => versions.map(minorOf)) as [
    number[],
    number[],
  ];
  const isKnown = [...theirs, ...ours].every(minor => minor >= FIRST_MINOR && minor <= LAST_MINOR);
  const isNotOlder = Math.min(...ours) >= Math.max(...theirs);
  const isNear = Math.max(...ours) <= Math.min(...theirs) + 1;
  if (isKnown && isNotOlder && isNear) return;
  const text = `the source runs ${source.join(', ')}, the standby ${standby.join(', ')}`;
  throw new SyncerError('STANDBY_VERSION', text);
}

/**
 * Returns true when some requests may end differently at the standby: with auth on, and when the source is out of
 * space.
 */
export function mayDiffer(source: readonly string[], standby: readonly string[]): boolean {
  const ways = [...source, ...standby].map(version =>
    JSON.stringify(Object.entries(semanticsOf(version)).filter(([name]) => !NO_MATTER.has(name))),
  );
  return new Set(ways).size > 1;
}

/** True when the releases of all `count` members are known, and check permissions in nested transactions. */
export function allCheckNested(versions: readonly string[], count: number): boolean {
  return versions.length >= count && versions.every(each => semanticsOf(each).nestedTxnAuth);
}

/**
 * Returns the cluster version that the members of a standby can have, when it is above their current one: their leader
 * has to raise it. undefined = nothing is to be done.
 *
 * @param current N.N.N, as members tell it
 */
export function newClusterVersion(current: string, standby: readonly string[]): string | undefined {
  const least = Math.min(...standby.map(minorOf));
  return Number.isFinite(least) && least > minorOf(current) ? `3.${least}.0` : undefined;
}

/** InternalRaftRequest: 100 header { 1 ID }, 1300 cluster_version_set { 1 ver }. */
export function clusterVersionRequest(version: string, id: bigint): Uint8Array {
  return new Writer()
    .bytesField(100, new Writer().int64Field(1, id).finish())
    .bytesField(1300, new Writer().textField(1, version).finish())
    .finish();
}

/** The minor number of a release; 0, which nothing accepts, where the major one is not 3. */
function minorOf(version: string): number {
  const [major, minor = 0] = numbersOf(version);
  return major === 3 ? minor : 0;
}
