import { numbersOf } from '../../base/model/versions.ts';

/** The known faults of a release's watches. */
export interface ReleaseFaults {
  /** The release can lose events silently, when a compaction overtakes a watch (etcd #17529, #18089, #19179). */
  readonly losesEvents: boolean;
  /** A requested progress notification may overtake events (etcd #15220). */
  readonly progressOvertakes: boolean;
}

const EVENTS_KEPT_FROM = ['3.4.36', '3.5.18'];
const PROGRESS_TRUE_FROM = ['3.4.25', '3.5.8'];

/**
 * @param version of the member that we watch; undefined = it does not tell our user, as only releases with all fixes do
 */
export function faultsOf(version: string | undefined): ReleaseFaults {
  return {
    losesEvents: isBefore(version, EVENTS_KEPT_FROM),
    progressOvertakes: isBefore(version, PROGRESS_TRUE_FROM),
  };
}

/** Returns true when a release is older than its line's patch with the fix. Lines after the last listed have it. */
function isBefore(version: string | undefined, fixes: readonly string[]): boolean {
  if (version === undefined) return false;
  const [major = 0, minor = 0, patch = 0] = numbersOf(version);
  const fix = fixes.map(numbersOf).find(([, line]) => line === minor);
  if (major !== 3) return major < 3;
  return fix === undefined ? minor < 4 : patch < (fix[2] ?? 0);
}
