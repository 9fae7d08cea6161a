import { SyncerError } from '../ops/errors.ts';

/** 3.5.0 to 3.5.2 can corrupt members after a crash; lines before 3.4 have no learners that we know. */
const UNSUPPORTED = /^3\.5\.[012]$|^3\.[0-3]\.|^2\./;
/** The patch of 3.5 from which on members mend at their start what they have kept wrongly. */
const HEALED_PATCH = 26;

/** Whether a member's `/version` (N.N.N) names a release that can be followed. */
export function isSupported(version: string): boolean {
  return !UNSUPPORTED.test(version);
}

/**
 * SOURCE_PATCH_FIRST, where a member runs a 3.5 before the last of these patches: it may keep one that was promoted as a
 * learner, without showing it. 3.6 goes by that, counts our seat beside it, and does not start.
 */
export function patchFirst(versions: readonly string[]): SyncerError | undefined {
  const old = versions.find(version => Number(/^3\.5\.(\d+)/.exec(version)?.[1]) < HEALED_PATCH);
  if (old === undefined) return undefined;
  const text = `a member runs ${old}: before it goes to 3.6 bring all to 3.5.${HEALED_PATCH} or a later 3.5, or run \`leave\``;
  return new SyncerError('SOURCE_PATCH_FIRST', text);
}
