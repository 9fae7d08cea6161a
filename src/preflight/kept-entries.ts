import { type Finding, notice } from '../base/errors/finding.ts';
import { compareVersions } from '../base/model/versions.ts';
import { formatCount, formatSeconds } from '../base/util/units.ts';
import type { WriteRate } from './write-rate.ts';

/* Compares the source's write rate with the raft entries that it keeps for a learner that is down. Pure. */

/** etcd's default. No member reports the value that it runs with. */
const DEFAULT_ENTRIES = 5_000;
/** Enough for a restart of the service or a takeover, with room to spare. */
const OUTAGE_SECONDS = 60;

/** @param versions of the source's members */
export function evaluateKeptEntries(
  rate: WriteRate | undefined,
  versions: readonly string[],
): readonly Finding[] {
  const perSecond = rate?.entriesPerSecond ?? 0;
  if (perSecond * OUTAGE_SECONDS <= DEFAULT_ENTRIES) return [];
  const wanted = 1_000 * Math.ceil((perSecond * OUTAGE_SECONDS) / 1_000);
  const [oldest = '3.6.0'] = versions.toSorted(compareVersions);
  const text = `at ${formatCount(Math.round(perSecond))} entries/s, the ${formatCount(DEFAULT_ENTRIES)} that the primary keeps by default cover an outage of ${formatSeconds(DEFAULT_ENTRIES / perSecond)}, and a longer one can cost a snapshot. ${describeSetting(oldest, wanted)}`;
  return [notice('source log', 'SNAPSHOT_ROUNDS', text)];
}

function describeSetting(version: string, entries: number): string {
  if (compareVersions(version, '3.5.14') < 0)
    return `etcd ${version} has no setting for that, but 3.5.14 and later have`;
  const setting =
    compareVersions(version, '3.6.0') < 0
      ? `--experimental-snapshot-catchup-entries=${entries} (in a configuration file, experimental-snapshot-catch-up-entries)`
      : `--snapshot-catchup-entries=${entries}`;
  return `To cover a minute, its members need ${setting}`;
}
