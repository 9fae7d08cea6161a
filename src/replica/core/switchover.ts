import type { Position } from '../../base/model/position.ts';

/** Where replication changes direction: the same data, at its position in each cluster's log. */
export interface Cut {
  readonly source: Position;
  readonly standby: Position;
}

/** How far a switchover has got. Each step is recorded before it is taken. */
export type SwitchoverProgress =
  | { readonly step: 'adopting' | 'fencing' | 'rolling-back' }
  | { readonly step: 'claiming' | 'promoting'; readonly cut: Cut };

export type SwitchoverOutcome = 'completed' | 'rolled-back';

/**
 * The effects of a switchover. "Source" and "standby" are the clusters' roles before it. Steps
 * without a signal wait for as long as it takes, and may be repeated after a crash.
 */
export interface SwitchoverSteps {
  record(progress: SwitchoverProgress): Promise<void>;
  /** Adds virtual members to the source until they are its majority (adoption.ts). */
  adopt(signal: AbortSignal): Promise<void>;
  /** Stops the source, and returns the end of its log (fence.ts). */
  fence(signal: AbortSignal): Promise<Position>;
  /** Brings the standby up to the source's last entry, and returns that entry's position there. */
  drain(end: Position, signal: AbortSignal): Promise<Position>;
  /**
   * Becomes the source's leader, and commits an entry there that makes the fence permanent. Returns
   * false if the source's log has continued beyond the cut.
   */
  claim(cut: Cut): Promise<boolean>;
  /** Promotes the standby, and follows it from the cut. */
  promote(cut: Cut): Promise<void>;
  /** Lifts the fence, and removes the virtual members from the source. */
  release(): Promise<void>;
  /** Records the outcome, and with it the direction of replication. */
  finish(outcome: SwitchoverOutcome): Promise<void>;
}

/**
 * Swaps the roles of source and standby, or leaves them as they were. The standby is promoted only
 * after the source has committed the fence, so the two never accept writes at the same time.
 *
 * The record only says which way to go after a crash: back before `claiming`, and forward from then
 * on. If two processes disagree, the source's own raft decides: it either commits the claim or
 * elects one of its members, and each excludes the other.
 */
export class Switchover {
  readonly #steps: SwitchoverSteps;
  readonly #cancellation = new AbortController();
  #progress: SwitchoverProgress;
  #failure: unknown;

  /** @param interrupted the record of a switchover that an earlier process did not finish */
  constructor(steps: SwitchoverSteps, interrupted?: SwitchoverProgress) {
    this.#steps = steps;
    if (interrupted === undefined) this.#progress = { step: 'adopting' };
    else this.#progress = 'cut' in interrupted ? interrupted : { step: 'rolling-back' };
  }

  get step(): SwitchoverProgress['step'] {
    return this.#progress.step;
  }

  /** What made this process roll back; undefined if nothing failed before the claim. */
  get failure(): unknown {
    return this.#failure;
  }

  /** Makes the switchover roll back. Returns false after the point of no return. */
  abort(reason: unknown): boolean {
    if ('cut' in this.#progress) return false;
    this.#cancellation.abort(reason);
    return true;
  }

  /** Rejects only if a record cannot be written or the process is stopping. */
  async run(): Promise<SwitchoverOutcome> {
    const cut = 'cut' in this.#progress ? this.#progress.cut : await this.#prepare();
    const isClaimed = cut !== undefined && (this.step === 'promoting' || (await this.#claim(cut)));
    if (isClaimed) {
      await this.#enter({ step: 'promoting', cut });
      await this.#steps.promote(cut);
    } else {
      await this.#enter({ step: 'rolling-back' }).catch((error: unknown) => {
        // Before the claim, the stored step already means a rollback. A full disk must not keep the
        // source fenced, and `finish` fails on it afterwards.
        if (cut !== undefined) throw error;
        this.#failure ??= error;
      });
      await this.#steps.release();
    }
    const outcome = isClaimed ? 'completed' : 'rolled-back';
    await this.#steps.finish(outcome);
    return outcome;
  }

  /** Takes the steps that can be undone. Returns undefined if they must be. */
  async #prepare(): Promise<Cut | undefined> {
    if (this.step === 'rolling-back') return undefined;
    const { signal } = this.#cancellation;
    await this.#enter({ step: 'adopting' });
    try {
      await this.#steps.adopt(signal);
      await this.#enter({ step: 'fencing' });
      signal.throwIfAborted();
      const source = await this.#steps.fence(signal);
      const cut = { source, standby: await this.#steps.drain(source, signal) };
      signal.throwIfAborted();
      // The point of no return. It is set here so that no abort is accepted after the last check.
      this.#progress = { step: 'claiming', cut };
      return cut;
    } catch (error) {
      this.#failure = signal.aborted ? signal.reason : error;
      return undefined;
    }
  }

  async #claim(cut: Cut): Promise<boolean> {
    await this.#enter({ step: 'claiming', cut });
    return await this.#steps.claim(cut);
  }

  async #enter(progress: SwitchoverProgress): Promise<void> {
    this.#progress = progress;
    await this.#steps.record(progress);
  }
}
