import { errorText } from '../base/errors/errors.ts';
import { pause, startRepeating } from '../base/util/pause.ts';
import { completeEtcdctl } from '../clusters/etcdctl-commands.ts';
import type { Context } from '../config/context.ts';
import {
  describeOldSource,
  findOldSourceProblem,
  type OldSourceStatus,
} from '../status/old-source-status.ts';
import { SaveRecorders } from './deletions/since-save.ts';

const FIND_MS = 500;
const SAVES_POLL_MS = 2_000;

/** Observes the source that one promotion has left behind. */
export interface OldSourceObserver extends Disposable {
  /** False once the process has left that promotion behind, as after a failback. */
  isCurrent(): boolean;
  observe(signal: AbortSignal): Promise<Observation>;
}

export interface Observation {
  readonly status: OldSourceStatus;
  /** The time until the next observation. */
  readonly delayMs: number;
}

/** Returns undefined unless the destination is promoted. It is polled, so that must be cheap. */
export type FindOldSource = (signal: AbortSignal) => Promise<OldSourceObserver | undefined>;

/**
 * Runs beside a mode. It watches the old source after each promotion, and keeps the evidence of recent
 * saves current. It never ends the process.
 */
export class OldSourceMonitor {
  readonly #context: () => Context;
  readonly #find: FindOldSource;
  #observer: OldSourceObserver | undefined;
  #status: OldSourceStatus | undefined;
  #observedMs = 0;
  #logged = '';

  /** @param context returns the current direction's */
  constructor(context: () => Context, find: FindOldSource) {
    this.#context = context;
    this.#find = find;
  }

  get status(): OldSourceStatus | undefined {
    if (this.#status === undefined || this.#observer?.isCurrent() === false) return undefined;
    const seconds = Math.round(performance.now() - this.#observedMs) / 1_000;
    return { ...this.#status, seconds };
  }

  /** Disposing of the result waits for any write to the data directory. */
  start(): AsyncDisposable {
    const recorders = new SaveRecorders(this.#context);
    const loops = [
      startRepeating(signal => this.#watch(signal), FIND_MS),
      startRepeating(signal => recorders.poll(signal), SAVES_POLL_MS),
    ];
    return {
      [Symbol.asyncDispose]: async () => {
        await Promise.all(loops.map(loop => loop[Symbol.asyncDispose]()));
        await recorders.ended();
      },
    };
  }

  async #watch(signal: AbortSignal): Promise<void> {
    try {
      using observer = await this.#find(signal);
      this.#observer = observer;
      while (observer?.isCurrent()) {
        const { status, delayMs } = await observer.observe(signal);
        if (observer.isCurrent()) this.#report(status);
        await pause(delayMs, signal);
      }
      this.#status = undefined;
      this.#logged = '';
    } catch (error) {
      if (!signal.aborted) this.#report({ state: 'unknown', reason: errorText(error) });
    } finally {
      this.#observer = undefined;
    }
  }

  #report(status: OldSourceStatus): void {
    this.#status = status;
    this.#observedMs = performance.now();
    const problem = findOldSourceProblem(status, Date.now());
    const situation = `${status.state} ${problem?.state} ${status.save_error === undefined}`;
    if (situation === this.#logged) return;
    this.#logged = situation;
    const { config, logger } = this.#context();
    const text = completeEtcdctl(`the old primary ${describeOldSource(status)}`, config, false);
    if (problem === undefined) logger.info(text);
    else logger.warn({ code: problem.code }, text);
  }
}
