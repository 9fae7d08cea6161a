import { SyncerError } from '../../base/errors/errors.ts';

/** 3.5.0 to 3.5.2 can corrupt members after a crash; lines before 3.4 have no learners that we know. */
const UNSUPPORTED = /^3\.5\.[012]$|^3\.[0-3]\.|^2\./;
/** The first patch of 3.5 whose members repair wrongly stored membership at their start. */
const HEALED_PATCH = 26;

/** Returns true when a member's `/version` (N.N.N) names a release that can be followed. */
export function isSupported(version: string): boolean {
  return !UNSUPPORTED.test(version);
}

/**
 * Returns SOURCE_PATCH_FIRST when a member runs a 3.5 before HEALED_PATCH: it may still store a promoted member as a
 * learner, without showing it. 3.6 goes by that record, counts our seat as another learner, and does not start.
 */
export function patchFirst(versions: readonly string[]): SyncerError | undefined {
  const old = versions.find(version => Number(/^3\.5\.(\d+)/.exec(version)?.[1]) < HEALED_PATCH);
  if (old === undefined) return undefined;
  const text = `a member runs ${old}: before it goes to 3.6 bring all to 3.5.${HEALED_PATCH} or a later 3.5, or run \`leave\``;
  return new SyncerError('SOURCE_PATCH_FIRST', text);
}
