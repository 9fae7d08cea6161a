import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { formatBytes } from '../../base/util/units.ts';
import type { DatabaseSize, DatabaseSizes } from '../../mirror/source/database-sizes.ts';
import {
  assumedQuota,
  judgeTransfer,
  type TransferSample,
  unseenSample,
} from '../../mirror/source/transfer-limit.ts';
import type { SnapshotTransfer } from '../../transport/types.ts';

/** Delay before the first look at the sender's database. A transfer that ends sooner has done no harm. */
const FIRST_LOOK_MS = 100;
const LOOK_MS = 1_000;
const ASK_MS = 10_000;
/** Error codes for snapshots that we could take, but refuse in order to spare the source. */
const SPARED: ReadonlySet<ErrorCode> = new Set(['SOURCE_SPACE', 'SNAPSHOT_ROUNDS']);

interface SnapshotGuardOptions {
  readonly sizes: Pick<DatabaseSizes, 'read'>;
  readonly members: () => readonly Member[];
  /** How many entries the source has committed, as far as is known. */
  readonly committed: () => number;
  readonly received: () => number;
  readonly untilReceived: BacklogOptions['untilReceived'];
  /** When part of an append came last, by performance.now(). */
  readonly arrivedMs: () => number;
  /** An index that was committed when this was called; undefined = none was told in time. */
  readonly askCommitted: (timeoutMs: number) => Promise<number | undefined>;
  readonly signal: AbortSignal;
  /** Milliseconds since all that the source had committed was here; undefined = never. */
  readonly sinceLevelMs: () => number | undefined;
  readonly report: (error: SyncerError) => void;
}

/**
 * Keeps the source from harm by its own snapshots. While one is sent, its database grows: the transfer is broken off before that
 * reaches the quota. And where one snapshot follows another since the log between them comes too slowly, pauses are made.
 */
export class SnapshotGuard {
  readonly #options: SnapshotGuardOptions;
  /** Snapshots that were taken since we were level with the source. */
  #rounds = 0;
  #takenMs = Number.NEGATIVE_INFINITY;
  /** How long the transfer of the last snapshot took. */
  #tookMs = 0;

  constructor(options: SnapshotGuardOptions) {
    this.#options = options;
  }

  /** Watches a transfer that a member has just begun. Resolves when it has ended. */
  async watch(transfer: SnapshotTransfer): Promise<void> {
    const startMs = performance.now();
    if (this.#wasLevel(startMs)) this.#rounds = 0;
    const restMs = restBefore(this.#rounds, this.#tookMs) - (startMs - this.#takenMs);
    if (restMs > 0) {
      transfer.breakOff(goesRound(this.#rounds), restMs);
      return;
    }
    transfer.ended.addEventListener('abort', () => {
      this.#tookMs = performance.now() - startMs;
    });
    await this.#watchRoom(transfer);
  }

  /** The last snapshot was taken whole. Resolves when the leader need not keep its log for us any more. */
  async taken(): Promise<void> {
    const { askCommitted, received, untilReceived, arrivedMs, signal } = this.#options;
    this.#rounds += 1;
    this.#takenMs = performance.now();
    const committed = (): Promise<number | undefined> => askCommitted(ASK_MS);
    await backlogReceived({ committed, received, untilReceived, arrivedMs, signal });
  }

  #wasLevel(nowMs: number): boolean {
    const sinceMs = this.#options.sinceLevelMs();
    return sinceMs !== undefined && nowMs - sinceMs > this.#takenMs;
  }

  async #watchRoom(transfer: SnapshotTransfer): Promise<void> {
    const { committed } = this.#options;
    const first = committed();
    let samples: TransferSample[] = [];
    let isSeen = false;
    let waitMs = FIRST_LOOK_MS;
    while (await hasPassed(waitMs, transfer.ended)) {
      waitMs = LOOK_MS;
      const size = await this.#senderSize(transfer.from);
      const [atMs, receivedBytes] = [performance.now(), transfer.receivedBytes()];
      if (size !== undefined) {
        if (!isSeen) samples = [];
        if (!isSeen && size.quotaBytes === undefined) this.#options.report(quotaUnknown(size));
        isSeen = true;
        samples.push({ atMs, receivedBytes, size });
      } else if (!isSeen) {
        if (samples.length === 0) this.#options.report(sizeUnknown(transfer.from));
        samples.push(unseenSample(atMs, receivedBytes, committed() - first));
      }
      const reason = judgeTransfer(samples, performance.now());
      if (reason !== undefined) transfer.breakOff(noRoom(transfer.from, reason));
    }
  }

  async #senderSize(sender: bigint): Promise<DatabaseSize | undefined> {
    const { sizes, members } = this.#options;
    const [size] = await sizes.read(members().filter(({ id }) => id === sender));
    return size;
  }
}

/** Waits `ms` milliseconds; false when the signal came first. */
function hasPassed(ms: number, signal: AbortSignal): Promise<boolean> {
  if (signal.aborted) return Promise.resolve(false);
  return new Promise(resolve => {
    const done = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve(!signal.aborted);
    };
    const timer = setTimeout(done, ms);
    signal.addEventListener('abort', done);
  });
}

const OTHER_WAY =
  'raise --quota-backend-bytes there, or seed from a backup file with `bootstrap --snapshot`';

function noRoom(sender: bigint, reason: string): SyncerError {
  const text = `broke off the snapshot of member ${sender.toString(16)}: ${reason}; ${OTHER_WAY}`;
  return new SyncerError('SOURCE_SPACE', text);
}

function goesRound(rounds: number): SyncerError {
  const text = `the source sends one snapshot after another: ${rounds} in a row came, and each time the log behind them was gone before it was here`;
  return new SyncerError('SNAPSHOT_ROUNDS', text);
}

function quotaUnknown(size: DatabaseSize): SyncerError {
  const text = `member ${size.memberId.toString(16)} does not tell its --quota-backend-bytes: ${formatBytes(assumedQuota(size))} are assumed`;
  return new SyncerError('SOURCE_SPACE_UNKNOWN', text);
}

function sizeUnknown(sender: bigint): SyncerError {
  const text = `member ${sender.toString(16)}, which sends its snapshot, does not tell how large its database is: how much it grows is estimated from the source's writes`;
  return new SyncerError('SOURCE_SPACE_UNKNOWN', text);
}

/** The error that tells why a snapshot was not taken. */
export function snapshotRefused(cause: unknown, waitMs: number): SyncerError {
  if (cause instanceof SyncerError && SPARED.has(cause.code)) {
    const text = `${cause.message}; the next one is taken in ${Math.ceil(waitMs / 1_000)} s`;
    return new SyncerError(cause.code, text, { wait_ms: waitMs });
  }
  const reason =
    cause instanceof SyncerError ? `${cause.code}: ${cause.message}` : errorText(cause);
  const text = `a snapshot of the leader could not be taken: ${reason}`;
  return new SyncerError('SNAPSHOT_REFUSED', text, { wait_ms: waitMs }, { cause });
}

/** Snapshots in a row that are nothing unusual: the leader may have changed, or the log was short. */
const USUAL_ROUNDS = 2;
const MAX_REST_MS = 60 * 60_000;
/** Longest time that we keep the leader from trimming its log, which it holds in memory. */
const MAX_HOLD_MS = 20 * 60_000;
/**
 * The log counts as stalled when no part of an append has come for this long. Longer than it takes to notice and mend a
 * broken stream or lost answers; the time that an append takes over the link does not count.
 */
const STALL_MS = 30_000;

/**
 * The pause before the next snapshot, after `rounds` in a row did not bring us level with the source: as long as the last
 * transfer took, and doubled with each further round.
 */
export function restBefore(rounds: number, tookMs: number): number {
  if (rounds < USUAL_ROUNDS) return 0;
  return Math.min(tookMs * 2 ** (rounds - USUAL_ROUNDS), MAX_REST_MS);
}

interface BacklogOptions {
  /** An index that was committed when this was called; undefined = no leader tells. */
  readonly committed: () => Promise<number | undefined>;
  readonly received: () => number;
  /** Waits until `received` reaches `index`; false at the timeout. Rejects when the signal is aborted. */
  readonly untilReceived: (
    index: number,
    timeoutMs: number,
    signal: AbortSignal,
  ) => Promise<boolean>;
  /** When part of an append came last, by performance.now(): entries may wait long for one that was lost before them. */
  readonly arrivedMs: () => number;
  readonly signal: AbortSignal;
}

/**
 * Resolves when the entries after a snapshot are here, or waiting is futile: they have stopped coming, or the source
 * writes them as fast as they come. The leader trims no log until 30 s after its snapshot request is answered. Over a
 * slow link an immediate answer would be too early, and the next, larger snapshot would follow.
 */
export async function backlogReceived(options: BacklogOptions): Promise<void> {
  const { committed, received, signal } = options;
  let beforeMs = Number.POSITIVE_INFINITY;
  const endMs = performance.now() + MAX_HOLD_MS;
  while (!signal.aborted && performance.now() < endMs) {
    const target = await committed();
    if (target === undefined) {
      // The answer may be stuck in a full link, behind the entries.
      if (await hasCome(received() + 1, options)) continue;
      return;
    }
    if (target <= received()) return;
    const startMs = performance.now();
    if (!(await hasCome(target, options))) return;
    const tookMs = performance.now() - startMs;
    // The backlog does not shrink: this round took as long as the one before.
    if (tookMs >= beforeMs) return;
    beforeMs = tookMs;
  }
}

async function hasCome(target: number, options: BacklogOptions): Promise<boolean> {
  const { received, untilReceived, arrivedMs, signal } = options;
  let lastMs = performance.now();
  while (received() < target) {
    const leftMs = Math.max(lastMs, arrivedMs()) + STALL_MS - performance.now();
    if (signal.aborted || leftMs <= 0) return false;
    // The wait rejects only on abort, which the next round checks.
    const hasAdvanced = await untilReceived(received() + 1, leftMs, signal).catch(() => false);
    if (hasAdvanced) lastMs = performance.now();
  }
  return true;
}
