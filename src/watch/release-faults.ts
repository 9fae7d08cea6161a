import { numbersOf } from '../model/versions.ts';

/** The known faults of a release's watches. */
export interface ReleaseFaults {
  /** It can lose events without a word, when a compaction overtakes a watch (etcd #17529, #18089, #19179). */
  readonly losesEvents: boolean;
  /** A progress that was asked for may overtake events (etcd #15220). */
  readonly progressOvertakes: boolean;
}

const EVENTS_KEPT_FROM = ['3.4.36', '3.5.18'];
const PROGRESS_TRUE_FROM = ['3.4.25', '3.5.8'];

/**
 * @param version of the member that we watch; undefined = it does not tell ours, as releases do that have all this mended
 */
export function faultsOf(version: string | undefined): ReleaseFaults {
  return {
    losesEvents: isBefore(version, EVENTS_KEPT_FROM),
    progressOvertakes: isBefore(version, PROGRESS_TRUE_FROM),
  };
}

/** Whether a release is older than the patch of its line that has a fix. Lines behind the last one have it. */
function isBefore(version: string | undefined, fixes: readonly string[]): boolean {
  if (version === undefined) return false;
  const [major = 0, minor = 0, patch = 0] = numbersOf(version);
  const fix = fixes.map(numbersOf).find(([, line]) => line === minor);
  if (major !== 3) return major < 3;
  return fix === undefined ? minor < 4 : patch < (fix[2] ?? 0);
}
