import { errorText } from '../../base/errors/errors.ts';
import { createLogger } from '../../base/logger.ts';
import { startRepeating } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { type OpenDestination, PairAccess } from './pair-access.ts';

/** Runs a poll beside replication, and owns its connections. It is quiet, since replication logs their errors. */
export class PairPoller {
  readonly #context: Context;
  readonly #task: string;
  readonly #openDestination: OpenDestination | undefined;
  #access: PairAccess | undefined;

  /** @param task completes "could not" */
  constructor(context: Context, task: string, openDestination?: OpenDestination) {
    this.#context = context;
    this.#task = task;
    this.#openDestination = openDestination;
  }

  start(poll: (signal: AbortSignal) => Promise<void>, delayMs: number): AsyncDisposable {
    const polling = startRepeating(signal => poll(signal).catch(this.logFailure), delayMs);
    return {
      [Symbol.asyncDispose]: async () => {
        await polling[Symbol.asyncDispose]();
        this.disconnect();
      },
    };
  }

  /** A changed configuration applies only after `disconnect`. */
  access(config: Config): PairAccess {
    this.#access ??= new PairAccess(
      { ...this.#context, config, logger: createLogger({ level: 'silent', format: 'json' }) },
      this.#openDestination,
    );
    return this.#access;
  }

  disconnect(): void {
    this.#access?.[Symbol.dispose]();
    this.#access = undefined;
  }

  readonly logFailure = (error: unknown): undefined =>
    void this.#context.logger.debug({ reason: errorText(error) }, `could not ${this.#task}`);
}
