import { type Finding, ok, skipped, warning } from '../base/errors/finding.ts';
import { formatBytes, formatSeconds } from '../base/util/units.ts';
import { isArchiveOnly } from '../config/configuration.ts';
import type { Config } from '../config/options.ts';
import { KEPT_BASES, KEPT_PERIODS } from '../history/store/retention.ts';
import { describeRate, isSample, type WriteRate } from './write-rate.ts';

/* Computes the disk and the limit that a source needs, as docs/2-set-up/sizing.md describes. It does no I/O. */

export const DISK_SPACE_CHECK = 'disk space';
export const HISTORY_CHECK = 'history';
const GIB = 1024 ** 3;
/** A state takes up to twice the size of the database. */
const STATE = 2;
/** One backup of a failback, and one save of what the service has replaced at the standby. */
const SAVED = 2;
/** How often the database can be on disk at once. */
const COPIES = {
  /** The state, a snapshot, and the state that is built from it. */
  mirror: STATE + 1 + STATE + SAVED,
  /** A rehearsal's snapshot, its successor, and a compact copy. */
  replica: 3 + SAVED,
  /** The bases, and the state from which the newest is written. */
  history: KEPT_BASES + STATE,
  /** The file of a proof, and its sealed copy. */
  archive: 2,
};
const RESERVE_BYTES = GIB;
/** More than KEPT_PERIODS, so that the write rate can grow by a third. */
const SUGGESTED_PERIODS = 2;

/** Each is undefined if the source does not tell. */
export interface SourceLoad {
  readonly databaseBytes: number | undefined;
  readonly writeRate: WriteRate | undefined;
}

type Limits = Pick<Config, 'mode' | 'logMaxSize' | 'historyRetention'> &
  Partial<Pick<Config, 'archive' | 'destEndpoints'>>;

/** Returns a --log-max-size with which the retention holds, or undefined if the present one does. */
export function raisedLogSize(limits: Omit<Limits, 'mode'>, rate: WriteRate): string | undefined {
  const bytes = suggestedBytes(limits, rate);
  return bytes > limits.logMaxSize ? `${Math.ceil(bytes / GIB)}GiB` : undefined;
}

/** @param availableBytes the free space, and what the data directory already uses */
export function evaluateDisk(limits: Limits, load: SourceLoad, availableBytes: number): Finding {
  const { mode, logMaxSize, historyRetention, archive } = limits;
  const { databaseBytes, writeRate } = load;
  // The figure is for the limit that `evaluateRetention` asks for.
  const logBytes =
    writeRate === undefined || holdsRetention(limits, writeRate)
      ? logMaxSize
      : GIB * Math.ceil(suggestedBytes(limits, writeRate) / GIB);
  const copies =
    (isArchiveOnly({ ...limits, source: 'raft' }) ? 0 : COPIES[mode]) +
    (historyRetention > 0 ? COPIES.history : 0) +
    (archive === undefined ? 0 : COPIES.archive);
  const needed = logBytes + copies * (databaseBytes ?? 0) + RESERVE_BYTES;
  const [total, data] =
    databaseBytes === undefined
      ? [`more than ${formatBytes(needed)}`, 'the replicated data, whose size is not known']
      : [formatBytes(needed), `the database of ${formatBytes(databaseBytes)}`];
  const parts = `${formatBytes(logBytes)} of writes, ${copies} times ${data}, and a reserve`;
  const text = `--data-dir needs ${total} and has ${formatBytes(availableBytes)}: ${parts}`;
  return availableBytes < needed
    ? warning(DISK_SPACE_CHECK, 'DISK_SPACE', text)
    : ok(DISK_SPACE_CHECK, text);
}

/** Checks that --log-max-size does not shorten the history, if there is one. */
export function evaluateRetention(
  limits: Limits,
  rate: WriteRate | undefined,
  isDiskShort = false,
): readonly Finding[] {
  if (limits.historyRetention === 0) return [];
  if (rate === undefined)
    return [
      skipped(HISTORY_CHECK, "the primary's write rate is not known from its members' /metrics"),
    ];
  const load = `the primary wrote ${describeRate(rate)}`;
  const period = `a history of ${formatSeconds(limits.historyRetention)}`;
  const ofDisk = isDiskShort ? ', but the lack of disk space can shorten or prevent it' : '';
  const ofSample = isSample(rate) ? '; check again under its usual load' : '';
  if (holdsRetention(limits, rate))
    return [
      ok(HISTORY_CHECK, `${load}, so ${period} fits into --log-max-size${ofDisk}${ofSample}`),
    ];
  const text = `${load}, so ${period} needs --log-max-size=${raisedLogSize(limits, rate)}`;
  return [warning(HISTORY_CHECK, 'HISTORY_SHORTENED', text)];
}

function holdsRetention({ historyRetention, logMaxSize }: Limits, rate: WriteRate): boolean {
  return KEPT_PERIODS * historyRetention * rate.bytesPerSecond <= logMaxSize;
}

function suggestedBytes({ historyRetention }: Omit<Limits, 'mode'>, rate: WriteRate): number {
  return SUGGESTED_PERIODS * historyRetention * rate.bytesPerSecond;
}
