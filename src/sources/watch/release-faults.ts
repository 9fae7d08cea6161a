import { numbersOf } from '../../base/model/versions.ts';

/** The known watch bugs of an etcd version. */
export interface ReleaseFaults {
  /**
   * Events can be lost silently when a compaction overtakes a watch (etcd #17529, #18089, #19179).
   */
  readonly losesEvents: boolean;
  /** A requested progress notification may overtake events (etcd #15220). */
  readonly progressOvertakes: boolean;
}

const EVENTS_KEPT_FROM = ['3.4.36', '3.5.18'];
const PROGRESS_TRUE_FROM = ['3.4.25', '3.5.8'];

/**
 * @param version of the watched member; undefined = it denies Status to the source user, which only
 *   versions with all fixes do
 */
export function faultsOf(version: string | undefined): ReleaseFaults {
  return {
    losesEvents: isBefore(version, EVENTS_KEPT_FROM),
    progressOvertakes: isBefore(version, PROGRESS_TRUE_FROM),
  };
}

/**
 * Returns true when a version predates the fix for its minor version. Minor versions after the last
 * one listed have the fix.
 */
function isBefore(version: string | undefined, fixes: readonly string[]): boolean {
  if (version === undefined) return false;
  const [major = 0, minor = 0, patch = 0] = numbersOf(version);
  const fix = fixes.map(numbersOf).find(([, line]) => line === minor);
  if (major !== 3) return major < 3;
  return fix === undefined ? minor < 4 : patch < (fix[2] ?? 0);
}
