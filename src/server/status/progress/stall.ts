import { SyncerError } from '../../../base/errors/errors.ts';
import type { Side } from '../../../base/model/side.ts';
import { formatSeconds } from '../../../base/util/units.ts';

const STALL_MS = 20_000;
/**
 * A longer limit applies while a snapshot is copied, because some steps, such as verifying a large
 * file, report no progress.
 */
const SNAPSHOT_STALL_MS = 120_000;

/** A period in which the source is ahead and the destination makes no progress. */
export interface Stall {
  /** Seconds since the last progress. */
  readonly seconds: number;
  readonly side: Side;
}

export interface StallSample {
  /** undefined = the destination has everything that the source is known to have. */
  readonly waitingFor: Side | undefined;
  /** The last entry that the destination has. */
  readonly confirmed: number;
  /**
   * A value that changes whenever the destination confirms other work, such as one part of a large
   * entry.
   */
  readonly work: number;
  /** The current step and progress of a snapshot that is being copied. */
  readonly snapshot: { readonly step: string; readonly done: number } | undefined;
}

/** Detects that replication has stalled, whatever the source and the cause. Call `sample` about once a second. Pure. */
export class StallDetector {
  #last: StallSample | undefined;
  #progressMs = 0;
  #stall: Stall | undefined;
  /**
   * The furthest point reached in each snapshot step. A copy that keeps restarting counts as
   * progress only once it gets further.
   */
  readonly #furthest = new Map<string, number>();

  /** undefined = replication is not stalled. */
  get stall(): Stall | undefined {
    return this.#stall;
  }

  sample(sample: StallSample, nowMs: number): void {
    const { waitingFor, snapshot } = sample;
    if (this.#hasProgressed(sample) || waitingFor === undefined) {
      this.#progressMs = nowMs;
      this.#stall = undefined;
      return;
    }
    const waitedMs = nowMs - this.#progressMs;
    const limitMs = snapshot === undefined ? STALL_MS : SNAPSHOT_STALL_MS;
    if (this.#stall === undefined && waitedMs < limitMs) return;
    this.#stall = { seconds: Math.floor(waitedMs / 1_000), side: waitingFor };
  }

  #hasProgressed(sample: StallSample): boolean {
    const { confirmed, work, snapshot } = sample;
    const last = this.#last;
    this.#last = sample;
    if (confirmed !== last?.confirmed) this.#furthest.clear();
    const hasAdvanced =
      snapshot !== undefined && snapshot.done > (this.#furthest.get(snapshot.step) ?? -1);
    if (hasAdvanced) this.#furthest.set(snapshot.step, snapshot.done);
    return hasAdvanced || confirmed !== last?.confirmed || work !== last.work;
  }
}

export function describeStall({ seconds, side }: Stall): string {
  const why =
    side === 'source'
      ? 'the primary is ahead, but its changes are not arriving'
      : 'changes have arrived, but the standby is not confirming them';
  return `Replication has been stalled for ${formatSeconds(seconds)}: ${why}`;
}

/** @param cause the latest error, if there was one during the stall */
export function stallError(
  stall: Stall,
  cause: { readonly code: string; readonly message: string } | undefined,
): SyncerError {
  const text = describeStall(stall) + (cause ? ` (${cause.code}: ${cause.message})` : '');
  return new SyncerError('REPLICATION_STALLED', text, { side: stall.side });
}
