import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { formatBytes } from '../../base/util/units.ts';
import type { DatabaseSize, DatabaseSizes } from '../../download/database-sizes.ts';
import {
  assumedQuota,
  estimatedSample,
  type TransferSample,
  transferAbortReason,
} from '../../download/transfer-limit.ts';
import type { SnapshotTransfer } from '../../transport/types.ts';

/**
 * Delay before the first poll of the sender's database size. A transfer that ends sooner does no
 * harm.
 */
const FIRST_POLL_MS = 100;
const POLL_MS = 1_000;
const READ_INDEX_TIMEOUT_MS = 10_000;
/** Error codes for valid snapshots that are refused to protect the source or the standby. */
const PROTECTIVE_CODES: ReadonlySet<ErrorCode> = new Set([
  'SOURCE_SPACE',
  'SNAPSHOT_ROUNDS',
  'STANDBY_SOURCE_DIVIDED',
]);

export type GuardedTransfer = Omit<SnapshotTransfer, 'observe' | 'dismiss'>;

interface SnapshotGuardOptions {
  readonly sizes: Pick<DatabaseSizes, 'read'>;
  readonly members: () => readonly Member[];
  /** The source's last known commit index. */
  readonly committed: () => number;
  readonly received: () => number;
  readonly untilReceived: BacklogOptions['untilReceived'];
  /** When part of an append last arrived, by performance.now(). */
  readonly arrivedMs: () => number;
  /** Reads the source's current commit index. Returns undefined on timeout. */
  readonly readCommitIndex: (timeoutMs: number) => Promise<number | undefined>;
  readonly signal: AbortSignal;
  /**
   * Milliseconds since the learner was last caught up with the source; undefined if it never was.
   */
  readonly msSinceCaughtUp: () => number | undefined;
  readonly report: (error: SyncerError) => void;
}

/**
 * Protects the source from the cost of sending snapshots to the learner. While a member sends one,
 * its database cannot reuse freed pages and grows, so the guard aborts the transfer before the
 * database reaches its quota (SOURCE_SPACE).
 *
 * If the leader trims the entries after a snapshot before they have arrived, it must send another.
 * The guard counts these "rounds" and backs off (SNAPSHOT_ROUNDS).
 */
export class SnapshotGuard {
  readonly #options: SnapshotGuardOptions;
  /** Snapshots received since the learner was last caught up. */
  #rounds = 0;
  #lastSnapshotMs = Number.NEGATIVE_INFINITY;
  /** Duration of the last snapshot transfer. */
  #transferMs = 0;

  constructor(options: SnapshotGuardOptions) {
    this.#options = options;
  }

  /** Monitors a transfer that a member has just started. Resolves when it ends. */
  async watch(transfer: GuardedTransfer): Promise<void> {
    const startMs = performance.now();
    if (this.#caughtUpSinceSnapshot(startMs)) this.#rounds = 0;
    const remainingMs =
      snapshotBackoffMs(this.#rounds, this.#transferMs) - (startMs - this.#lastSnapshotMs);
    if (remainingMs > 0) {
      transfer.abort(repeatedSnapshotsError(this.#rounds), remainingMs);
      return;
    }
    transfer.ended.addEventListener('abort', () => {
      this.#transferMs = performance.now() - startMs;
    });
    await this.#watchQuota(transfer);
  }

  /**
   * Call after a complete snapshot was received. Resolves once the leader no longer needs to retain
   * its log for the learner.
   */
  async waitForBacklog(): Promise<void> {
    const { readCommitIndex, received, untilReceived, arrivedMs, signal } = this.#options;
    this.#rounds += 1;
    this.#lastSnapshotMs = performance.now();
    const committed = (): Promise<number | undefined> => readCommitIndex(READ_INDEX_TIMEOUT_MS);
    await backlogReceived({ committed, received, untilReceived, arrivedMs, signal });
  }

  #caughtUpSinceSnapshot(nowMs: number): boolean {
    const sinceMs = this.#options.msSinceCaughtUp();
    return sinceMs !== undefined && nowMs - sinceMs > this.#lastSnapshotMs;
  }

  async #watchQuota(transfer: GuardedTransfer): Promise<void> {
    const { committed } = this.#options;
    const first = committed();
    let samples: TransferSample[] = [];
    let isSizeKnown = false;
    let waitMs = FIRST_POLL_MS;
    while (await sleepUnlessAborted(waitMs, transfer.ended)) {
      waitMs = POLL_MS;
      const size = await this.#senderSize(transfer.from);
      const [atMs, receivedBytes] = [performance.now(), transfer.receivedBytes()];
      if (size !== undefined) {
        if (!isSizeKnown) samples = [];
        if (!isSizeKnown && size.quotaBytes === undefined) this.#options.report(quotaUnknown(size));
        isSizeKnown = true;
        samples.push({ atMs, receivedBytes, size });
      } else if (!isSizeKnown) {
        if (samples.length === 0) this.#options.report(sizeUnknown(transfer.from));
        samples.push(estimatedSample(atMs, receivedBytes, committed() - first));
      }
      const reason = transferAbortReason(samples, performance.now());
      if (reason !== undefined) transfer.abort(quotaError(transfer.from, reason));
    }
  }

  async #senderSize(sender: bigint): Promise<DatabaseSize | undefined> {
    const { sizes, members } = this.#options;
    const [size] = await sizes.read(members().filter(({ id }) => id === sender));
    return size;
  }
}

/** Sleeps for `ms` milliseconds. Returns false if the signal was aborted first. */
function sleepUnlessAborted(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, true, { signal }).catch(() => false);
}

const QUOTA_ADVICE =
  'raise --quota-backend-bytes on the primary, or seed from a backup file with `bootstrap --snapshot`';

function quotaError(sender: bigint, reason: string): SyncerError {
  const text = `aborted the snapshot transfer from member ${sender.toString(16)}: ${reason}; ${QUOTA_ADVICE}`;
  return new SyncerError('SOURCE_SPACE', text);
}

function repeatedSnapshotsError(rounds: number): SyncerError {
  const text = `the primary sent ${rounds} snapshots in a row: each time, the leader discarded the following entries before the learner received them`;
  return new SyncerError('SNAPSHOT_ROUNDS', text);
}

function quotaUnknown(size: DatabaseSize): SyncerError {
  const text = `member ${size.memberId.toString(16)} does not report its --quota-backend-bytes; assuming ${formatBytes(assumedQuota(size))}`;
  return new SyncerError('SOURCE_SPACE_UNKNOWN', text);
}

function sizeUnknown(sender: bigint): SyncerError {
  const text = `member ${sender.toString(16)} is sending a snapshot but does not report its database size; estimating its growth from the primary's writes`;
  return new SyncerError('SOURCE_SPACE_UNKNOWN', text);
}

/** Builds the error that explains why a snapshot was refused. */
export function snapshotRefused(cause: unknown, waitMs: number): SyncerError {
  if (cause instanceof SyncerError && PROTECTIVE_CODES.has(cause.code)) {
    const text = `${cause.message}; the next snapshot will be accepted in ${Math.ceil(waitMs / 1_000)} s`;
    return new SyncerError(cause.code, text, { wait_ms: waitMs });
  }
  const reason =
    cause instanceof SyncerError ? `${cause.code}: ${cause.message}` : errorText(cause);
  const text = `could not accept a snapshot from the leader: ${reason}`;
  return new SyncerError('SNAPSHOT_REFUSED', text, { wait_ms: waitMs }, { cause });
}

/** This many snapshots in a row are normal: the leader may have changed, or its log was short. */
const USUAL_ROUNDS = 2;
const MAX_BACKOFF_MS = 60 * 60_000;
/** Limit on how long the leader is kept from trimming its log, which it holds in memory. */
const MAX_HOLD_MS = 20 * 60_000;
/**
 * The log counts as stalled when no part of an append has arrived for this long. That is longer
 * than it takes to recover from a broken stream or lost responses. The transfer time of a large
 * append does not count.
 */
const STALL_MS = 30_000;

/**
 * Returns the delay before accepting another snapshot, after `rounds` in a row failed to catch the
 * learner up. It starts at the duration of the last transfer and doubles with each further round.
 */
export function snapshotBackoffMs(rounds: number, durationMs: number): number {
  return backoffMs(rounds - USUAL_ROUNDS + 1, { firstMs: durationMs, maxMs: MAX_BACKOFF_MS });
}

interface BacklogOptions {
  /** Reads the source's current commit index. Returns undefined if no leader answers. */
  readonly committed: () => Promise<number | undefined>;
  readonly received: () => number;
  /**
   * Waits until `received` reaches `index`. Returns false on timeout, and rejects if the signal is
   * aborted.
   */
  readonly untilReceived: (
    index: number,
    timeoutMs: number,
    signal: AbortSignal,
  ) => Promise<boolean>;
  /**
   * When part of an append last arrived, by performance.now(). `received` can stand still for a
   * long time while entries wait for an earlier one that was lost.
   */
  readonly arrivedMs: () => number;
  readonly signal: AbortSignal;
}

/**
 * Resolves when the entries after a snapshot have arrived, or when waiting is futile because they
 * have stopped or the source writes as fast as they arrive.
 *
 * The leader does not trim its log until 30 s after its snapshot request is answered, so the answer
 * is delayed until then. On a slow link an immediate answer would let it trim too early, and
 * another, larger snapshot would follow.
 */
export async function backlogReceived(options: BacklogOptions): Promise<void> {
  const { committed, received, signal } = options;
  let previousMs = Number.POSITIVE_INFINITY;
  const endMs = performance.now() + MAX_HOLD_MS;
  while (!signal.aborted && performance.now() < endMs) {
    const target = await committed();
    if (target === undefined) {
      // On a saturated link, the response may be queued after the entries.
      if (await waitForIndex(received() + 1, options)) continue;
      return;
    }
    if (target <= received()) return;
    const startMs = performance.now();
    if (!(await waitForIndex(target, options))) return;
    const durationMs = performance.now() - startMs;
    // The backlog is not shrinking: this round took at least as long as the previous one.
    if (durationMs >= previousMs) return;
    previousMs = durationMs;
  }
}

async function waitForIndex(target: number, options: BacklogOptions): Promise<boolean> {
  const { received, untilReceived, arrivedMs, signal } = options;
  let lastMs = performance.now();
  while (received() < target) {
    const remainingMs = Math.max(lastMs, arrivedMs()) + STALL_MS - performance.now();
    if (signal.aborted || remainingMs <= 0) return false;
    // The wait rejects only on abort, which the next iteration checks.
    const hasAdvanced = await untilReceived(received() + 1, remainingMs, signal).catch(() => false);
    if (hasAdvanced) lastMs = performance.now();
  }
  return true;
}
