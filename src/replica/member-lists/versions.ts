import { semanticsOf } from '../../apply/semantics.ts';
import type { Semantics } from '../../apply/types.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { compareVersions, NEWEST_MINOR, versionNumbers } from '../../base/model/versions.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { VersionCache } from '../../transport/version-cache.ts';

/*
 * Version rules for replica mode. The standby's members apply the source's raft entries themselves,
 * so both clusters must run etcd versions that give each entry the same effect.
 */

/** Replica mode supports etcd from 3.5 to the newest known minor version. */
const FIRST_MINOR = 5;
/**
 * Earlier releases restore only part of their auth state from a raft snapshot (auth/store.go,
 * Recover). 3.5.5 then rejects every write by a user other than root, and 3.5.4 issues no tokens.
 */
const FIRST_TO_RESTORE_AUTH = '3.5.6';

/**
 * Version-dependent behaviours that `mayDiffer` ignores, because they do not change the standby's
 * keys. They concern reads in a transaction, learners, the AuthStatus request and the v2 API.
 */
const IRRELEVANT_SEMANTICS: ReadonlySet<string> = new Set<keyof Semantics>([
  'stripTopLevelRanges',
  'updateNodeKeepsLearner',
  'maxLearners',
  'authStatusNeedsAdmin',
  'v2Requests',
]);

/** Returns the oldest minor version among `versions`, as major.minor, capped at `NEWEST_MINOR`. */
export function oldestMinorVersion(versions: readonly string[]): string {
  return `3.${Math.min(NEWEST_MINOR, ...versions.map(minorOf))}`;
}

/**
 * Throws STANDBY_VERSION unless the standby can apply the source's log. Its members must run the
 * same minor version as the source, or the next one, as they do during an upgrade that starts with
 * the standby.
 *
 * @param source the versions of the source's members; empty while they are unknown
 */
export function requireCompatibleVersions(
  source: readonly string[],
  standby: readonly string[],
): void {
  const rule = findBrokenRule(source.map(minorOf), standby.map(minorOf));
  if (rule === undefined) return;
  const text = `the primary runs ${source.join(', ')} and the standby runs ${standby.join(', ')}, but ${rule}`;
  throw new SyncerError('STANDBY_VERSION', text);
}

/** Takes the minor numbers of each cluster's members. */
function findBrokenRule(source: readonly number[], standby: readonly number[]): string | undefined {
  const range = `etcd 3.${FIRST_MINOR} to 3.${NEWEST_MINOR}`;
  if (Math.min(...source, ...standby) < FIRST_MINOR) return `replica mode needs ${range}`;
  if (Math.max(...source, ...standby) > NEWEST_MINOR)
    return `this etcd-syncer supports replica mode only with ${range}: upgrade etcd-syncer, which must always precede a new minor version of etcd`;
  const isNotOlder = Math.min(...standby) >= Math.max(...source);
  const isWithinOneMinor = Math.max(...standby) <= Math.min(...source) + 1;
  if (isNotOlder && isWithinOneMinor) return undefined;
  return "the standby needs the primary's minor version or the next one";
}

/**
 * Returns the reason why members with these versions must not be sent a snapshot, if there is one.
 *
 * @param hasAuth whether the source has auth enabled. It is called only if that matters.
 */
export async function findSeedingProblem(
  standby: readonly string[],
  hasAuth: () => Promise<boolean>,
): Promise<string | undefined> {
  const old = standby.find(version => compareVersions(version, FIRST_TO_RESTORE_AUTH) < 0);
  if (old === undefined || !(await hasAuth())) return undefined;
  return `a member that runs etcd ${old} cannot be seeded while auth is enabled, because it would then reject valid requests: upgrade it to ${FIRST_TO_RESTORE_AUTH} or later`;
}

/**
 * Returns true if these versions might apply some requests differently, which matters when auth is
 * enabled or the source is out of space.
 */
export function mayDiffer(source: readonly string[], standby: readonly string[]): boolean {
  const behaviours = [...source, ...standby].map(version =>
    JSON.stringify(
      Object.entries(semanticsOf(version)).filter(([name]) => !IRRELEVANT_SEMANTICS.has(name)),
    ),
  );
  return new Set(behaviours).size > 1;
}

/**
 * Returns true if the versions of all `count` members are known, and all check permissions in
 * nested transactions.
 */
export function allAuthorizeNestedTxns(versions: readonly string[], count: number): boolean {
  return versions.length >= count && versions.every(each => semanticsOf(each).nestedTxnAuth);
}

/**
 * Returns the cluster version that the standby's leader should raise it to; undefined if the
 * current one is already the highest that all members support.
 *
 * @param current the cluster version as the members report it, major.minor.patch
 */
export function newClusterVersion(current: string, standby: readonly string[]): string | undefined {
  const oldest = Math.min(...standby.map(minorOf));
  return Number.isFinite(oldest) && oldest > minorOf(current) ? `3.${oldest}.0` : undefined;
}

export function downgradeRefused(): SyncerError {
  const text =
    'rejected `etcdctl downgrade` at the standby: reseed its members on the older release instead, as in "Roll back an upgrade" in docs/3-operate/maintenance.md';
  return new SyncerError('STANDBY_DOWNGRADE', text);
}

/** InternalRaftRequest: 100 header { 1 ID }, 1300 cluster_version_set { 1 ver }. */
export function clusterVersionRequest(version: string, id: bigint): Uint8Array {
  return new Writer()
    .bytesField(100, new Writer().int64Field(1, id).finish())
    .bytesField(1300, new Writer().textField(1, version).finish())
    .finish();
}

/**
 * Returns the minor number of a version. For a major version other than 3 it returns 0, which no
 * check accepts.
 */
function minorOf(version: string): number {
  const [major, minor = 0] = versionNumbers(version);
  return major === 3 ? minor : 0;
}

/** Returns the distinct etcd versions that the members run. */
export async function versionsOf(
  http: PeerHttp,
  members: readonly Member[],
): Promise<readonly string[]> {
  const cache = new VersionCache(http, () => members, { onVersions: () => undefined });
  await cache.poll();
  return [...new Set(members.flatMap(({ id }) => cache.versionOf(id) ?? []))];
}
