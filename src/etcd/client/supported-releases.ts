import { SyncerError } from '../../base/errors/errors.ts';
import { NEWEST_MINOR, NEWEST_MINOR_VERSION } from '../../base/model/versions.ts';

/**
 * 3.5.0 to 3.5.2 can corrupt a member after a crash, and versions before 3.4 have no learner
 * support.
 */
const UNSUPPORTED = /^3\.5\.[012]$|^3\.[0-3]\.|^2\./;
/** The first 3.5 patch that repairs incorrectly stored membership at startup. */
const MEMBERSHIP_FIX_PATCH = 26;

/** Returns true if a member's `/version` (N.N.N) is a release that can be replicated. */
export function isSupported(version: string): boolean {
  return !UNSUPPORTED.test(version);
}

export function isNewerThanKnown(version: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  return major > 3 || (major === 3 && minor > NEWEST_MINOR);
}

/** Returns a warning if a member runs a version whose writes may mean something else. */
export function checkNewest(versions: readonly string[]): SyncerError | undefined {
  const newer = versions.find(isNewerThanKnown);
  if (newer === undefined) return undefined;
  const text = `a member runs etcd ${newer}, and this etcd-syncer only knows versions up to ${NEWEST_MINOR_VERSION}`;
  return new SyncerError('SOURCE_UNSUPPORTED_VERSION', text);
}

/**
 * Returns SOURCE_PATCH_FIRST ("install a later patch before upgrading to 3.6") if a member runs a
 * 3.5 release older than MEMBERSHIP_FIX_PATCH. Such a member may still store a promoted member as a
 * learner, without reporting it. After an upgrade, 3.6 trusts that record, counts etcd-syncer as a
 * second learner, and refuses to start.
 */
export function checkPatchLevel(versions: readonly string[]): SyncerError | undefined {
  const old = versions.find(
    version => Number(/^3\.5\.(\d+)/.exec(version)?.[1]) < MEMBERSHIP_FIX_PATCH,
  );
  if (old === undefined) return undefined;
  const text = `a member runs ${old}: before upgrading to 3.6, upgrade all members to 3.5.${MEMBERSHIP_FIX_PATCH} or a later 3.5 patch, or run \`leave\``;
  return new SyncerError('SOURCE_PATCH_FIRST', text);
}
