import {
  compareVersions,
  MINOR_VERSIONS,
  type MinorVersion,
  NEWEST_MINOR,
  NEWEST_MINOR_VERSION,
  versionNumbers,
} from '../base/model/versions.ts';
import type { GoVersion, Reading, Semantics, SourceProfile } from './types.ts';

/*
 * etcd releases differ in how they apply some entries, and etcd-syncer must get the same results as
 * the source's members. This file maps a version to its behavior (`Semantics`), and lists the
 * readings for a source. Each behavior in the tables below is described at `Semantics` in types.ts.
 */

/**
 * The newest release of each minor version that the tables cover. These are the readings while no
 * member's version is known, so the likeliest comes first.
 */
export const NEWEST_KNOWN_RELEASES: readonly string[] = ['3.6.18', '3.7.5', '3.5.37', '3.4.45'];

/**
 * A patch number for each minor version. 0 is its first release, and undefined means no release.
 */
type Patches = Readonly<Record<MinorVersion, number | undefined>>;

const never = undefined;

/**
 * The first patch that has each behavior. These tables are derived from etcd's source code, up to
 * `NEWEST_KNOWN_RELEASES`. A later patch is assumed to behave like the one before it.
 */
const SINCE = {
  nestedTxnAuth: { '3.4': 42, '3.5': 28, '3.6': 9, '3.7': 0 },
  putInTxnAuth: { '3.4': 44, '3.5': 30, '3.6': 11, '3.7': 0 },
  adminLeaseShortcut: { '3.4': 27, '3.5': 10, '3.6': 0, '3.7': 0 },
  permissionsSortedByEnd: { '3.4': never, '3.5': never, '3.6': never, '3.7': 0 },
  invalidPermissionRefused: { '3.4': 25, '3.5': 8, '3.6': 0, '3.7': 0 },
  nospaceCountsNestedPuts: { '3.4': never, '3.5': 33, '3.6': 14, '3.7': 1 },
  updateNodeKeepsLearner: { '3.4': never, '3.5': 31, '3.6': 12, '3.7': 0 },
  longPasswordRefused: { '3.4': 28, '3.5': 10, '3.6': 0, '3.7': 0 },
} as const satisfies Partial<Record<keyof Semantics, Patches>>;

/** The first patch that no longer has each behavior. */
const UNTIL = {
  stripTopLevelRanges: { '3.4': never, '3.5': never, '3.6': never, '3.7': 0 },
  alarmReplacesApplier: { '3.4': never, '3.5': never, '3.6': 0, '3.7': 0 },
  alarmDropsAuth: { '3.4': never, '3.5': 36, '3.6': 0, '3.7': 0 },
  storesNoneAlarm: { '3.4': never, '3.5': 0, '3.6': 0, '3.7': 0 },
  authStatusNeedsAdmin: { '3.4': never, '3.5': never, '3.6': never, '3.7': 0 },
  plaintextPasswords: { '3.4': never, '3.5': 0, '3.6': 0, '3.7': 0 },
  v2Requests: { '3.4': never, '3.5': never, '3.6': never, '3.7': 0 },
} as const satisfies Partial<Record<keyof Semantics, Patches>>;

/** The first patch that has a behavior of `UNTIL` again. */
const RESTORED = {
  v2Requests: { '3.4': never, '3.5': never, '3.6': never, '3.7': 4 },
} as const satisfies Partial<Record<keyof typeof UNTIL, Patches>>;

/** The first patch whose official release was built with each Go version. */
const BUILT_WITH = {
  '1.19': { '3.4': 25, '3.5': 8, '3.6': 0, '3.7': 0 },
  '1.20': { '3.4': 28, '3.5': 10, '3.6': 0, '3.7': 0 },
} as const satisfies Partial<Record<GoVersion, Patches>>;
/** Debian 12 ships this release, built with Go 1.19. It is assumed instead of the official build. */
const DEBIAN_12_RELEASE = '3.4.23';

/**
 * Returns how a member of this version applies entries. An unknown later version is treated as the
 * newest known one.
 */
export function semanticsOf(version: string): Semantics {
  const reached = (patches: Patches): boolean => hasReached(version, patches);
  return {
    stripTopLevelRanges: !reached(UNTIL.stripTopLevelRanges),
    alarmReplacesApplier: !reached(UNTIL.alarmReplacesApplier),
    alarmDropsAuth: !reached(UNTIL.alarmDropsAuth),
    nestedTxnAuth: reached(SINCE.nestedTxnAuth),
    putInTxnAuth: reached(SINCE.putInTxnAuth),
    adminLeaseShortcut: reached(SINCE.adminLeaseShortcut),
    permissionsSortedByEnd: reached(SINCE.permissionsSortedByEnd),
    invalidPermissionRefused: reached(SINCE.invalidPermissionRefused),
    nospaceCountsNestedPuts: reached(SINCE.nospaceCountsNestedPuts),
    storesNoneAlarm: !reached(UNTIL.storesNoneAlarm),
    updateNodeKeepsLearner: reached(SINCE.updateNodeKeepsLearner),
    maxLearners: DEFAULT_MAX_LEARNERS,
    authStatusNeedsAdmin: !reached(UNTIL.authStatusNeedsAdmin),
    goVersion: usualGoVersion(version),
    plaintextPasswords: !reached(UNTIL.plaintextPasswords),
    longPasswordRefused: reached(SINCE.longPasswordRefused),
    v2Requests: !reached(UNTIL.v2Requests) || reached(RESTORED.v2Requests),
  };
}

function hasReached(version: string, patches: Patches): boolean {
  const { minorVersion, patch } = parseVersion(version);
  const first = patches[minorVersion];
  return first !== undefined && patch >= first;
}

function usualGoVersion(version: string): GoVersion {
  if (hasReached(version, BUILT_WITH['1.20'])) return '1.20';
  return hasReached(version, BUILT_WITH['1.19']) || version === DEBIAN_12_RELEASE ? '1.19' : '1.18';
}

/**
 * For the minor versions among `versions`, returns one release for each range of patches with the
 * same semantics. Together they cover a member whose patch release is unknown.
 */
export function representativeReleases(versions: readonly string[]): string[] {
  const minorVersions = MINOR_VERSIONS.filter(minorVersion =>
    versions.some(version => version.startsWith(`${minorVersion}.`)),
  );
  const thresholds: readonly Patches[] = [SINCE, UNTIL, RESTORED, BUILT_WITH].flatMap(
    Object.values,
  );
  return minorVersions.flatMap(minorVersion => {
    const patches = new Set([0, ...thresholds.map(first => first[minorVersion] ?? 0)]);
    const releases = [...patches].map(patch => `${minorVersion}.${patch}`);
    return minorVersion === '3.4' ? [...releases, DEBIAN_12_RELEASE] : releases;
  });
}

const AFTER_ALL_PATCHES = Number.MAX_SAFE_INTEGER;

/**
 * Splits a version into minor version and patch. Anything before 3.4 counts as 3.4.0, and anything
 * after the newest minor version as its last patch.
 */
function parseVersion(version: string): { minorVersion: keyof Patches; patch: number } {
  const [major = 0, minor = 0, patch = 0] = versionNumbers(version);
  if (major < 3 || (major === 3 && minor < 4)) return { minorVersion: '3.4', patch: 0 };
  if (major > 3 || minor > NEWEST_MINOR)
    return { minorVersion: NEWEST_MINOR_VERSION, patch: AFTER_ALL_PATCHES };
  return { minorVersion: `3.${minor}` as keyof Patches, patch };
}

/**
 * Lists the possible readings of an entry, given the members' versions. The default comes first: a
 * member that runs the most common version (the newest, in a tie), has not restarted since an alarm
 * was raised, and did not propose the entry.
 *
 * The proposer differs because it has a client to answer. Up to 3.6, a member without a waiting
 * client drops a transaction's top-level reads, so a read that fails rejects the transaction only
 * on the proposer. A single voter proposes every entry, so there the proposer's reading comes
 * first. It has no waiting client only when it replays its log after a crash.
 *
 * @param versions the etcdserver version of each voter that responded; if empty, every minor
 *   version is possible
 * @param voters the number of voting members in the source
 * @param minLeaseTtl in seconds; see SourceProfile
 * @param maxLearners the source's --max-learners (3.6 and later)
 */
export function sourceProfile(
  versions: readonly string[],
  voters: number,
  minLeaseTtl: number,
  maxLearners = DEFAULT_MAX_LEARNERS,
): SourceProfile {
  const known = versions.length === 0 ? NEWEST_KNOWN_RELEASES : sortByFrequency(versions);
  const readings = known.flatMap(version => readingsOf(version, voters, maxLearners));
  const isNewer = versions.some(version => parseVersion(version).patch === AFTER_ALL_PATCHES);
  return { readings, minLeaseTtl, ...(isNewer && { isNewer }) };
}

const DEFAULT_MAX_LEARNERS = 1;

/**
 * Restricts `profile` to the named reading. An entry that is replayed, for example after a restart,
 * then has the same result as the first time, even if the members have been upgraded since. Returns
 * `profile` unchanged if no release has that reading.
 */
export function restrictToReading(name: string, profile: SourceProfile): SourceProfile {
  // Every name starts with the version.
  const [version = ''] = name.split(' ');
  const { maxLearners = DEFAULT_MAX_LEARNERS } = profile.readings[0]?.semantics ?? {};
  const found = readingsOf(version, ANY_VOTER_COUNT, maxLearners).find(
    reading => reading.name === name,
  );
  return found === undefined ? profile : { ...profile, readings: [found] };
}

/** Any number will do, since the number of voters affects only the order of readings. */
const ANY_VOTER_COUNT = 3;

function readingsOf(version: string, voters: number, maxLearners: number): Reading[] {
  const semantics = { ...semanticsOf(version), maxLearners: learnerLimit(version, maxLearners) };
  let readings: Reading[] = [{ name: version, semantics }];
  if (semantics.stripTopLevelRanges) {
    const pair: Reading[] = [
      { name: `${version} as a follower`, semantics },
      {
        name: `${version} as the proposer`,
        semantics: { ...semantics, stripTopLevelRanges: false },
      },
    ];
    readings = voters === 1 ? pair.reverse() : pair;
  }
  if (isBefore36(version)) readings.push(...otherBuilds(version, semantics));
  if (!semantics.alarmReplacesApplier) return readings;
  const restarted = readings.map(reading => ({
    name: `${reading.name}, restarted under the alarm`,
    semantics: restartedUnderAlarm(reading.semantics),
  }));
  return [...readings, ...restarted];
}

/** A member that starts during an alarm builds its whole stack from the stored alarms. */
export function restartedUnderAlarm(semantics: Semantics): Semantics {
  return { ...semantics, alarmReplacesApplier: false, alarmDropsAuth: false };
}

/** A distribution may have built the release with another Go, which the version does not reveal. */
function otherBuilds(version: string, semantics: Semantics): Reading[] {
  const builtWith = (goVersion: GoVersion, name = `Go ${goVersion}`): Reading => ({
    name: `${version} built with ${name}`,
    semantics: { ...semantics, goVersion },
  });
  const usual = semantics.goVersion;
  const another = builtWith(usual === '1.20' ? '1.19' : '1.20', 'another Go');
  if (hasReached(version, BUILT_WITH['1.19'])) return [another];
  return [another, builtWith(usual === '1.18' ? '1.19' : '1.18')];
}

function learnerLimit(version: string, configured: number): number {
  return isBefore36(version) ? DEFAULT_MAX_LEARNERS : configured;
}

function isBefore36(version: string): boolean {
  const { minorVersion } = parseVersion(version);
  return minorVersion === '3.4' || minorVersion === '3.5';
}

/** Returns the distinct versions, most common first, and newest first in a tie. */
export function sortByFrequency(versions: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const version of versions) counts.set(version, (counts.get(version) ?? 0) + 1);
  return [...counts]
    .sort(([a, m], [b, n]) => n - m || compareVersions(b, a))
    .map(([version]) => version);
}
