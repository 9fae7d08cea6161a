import { versionNumbers } from '../base/model/versions.ts';

/** The known watch bugs of an etcd version. */
export interface WatchBugs {
  /**
   * Events can be lost silently when a compaction overtakes a watch (etcd #17529, #18089, #19179).
   */
  readonly losesEvents: boolean;
  /** A requested progress notification may overtake events (etcd #15220). */
  readonly progressOvertakes: boolean;
}

const EVENT_LOSS_FIXED_IN = ['3.4.36', '3.5.18'];
const PROGRESS_ORDER_FIXED_IN = ['3.4.25', '3.5.8'];

/**
 * @param version of the watched member; undefined = it denies Status to the source user, which only
 *   versions with all fixes do
 */
export function watchBugsOf(version: string | undefined): WatchBugs {
  return {
    losesEvents: isBefore(version, EVENT_LOSS_FIXED_IN),
    progressOvertakes: isBefore(version, PROGRESS_ORDER_FIXED_IN),
  };
}

/**
 * Returns true when a version predates the fix for its minor version. Minor versions after the last
 * one listed have the fix.
 */
function isBefore(version: string | undefined, fixes: readonly string[]): boolean {
  if (version === undefined) return false;
  const [major = 0, minor = 0, patch = 0] = versionNumbers(version);
  const fix = fixes.map(versionNumbers).find(([, fixMinor]) => fixMinor === minor);
  if (major !== 3) return major < 3;
  return fix === undefined ? minor < 4 : patch < (fix[2] ?? 0);
}
