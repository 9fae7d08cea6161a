import type { Config } from '../../config/options.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { Feed } from '../ha/feed.ts';
import type { InstanceGroup } from '../ha/instance.ts';
import { Replication, type ReplicationStart } from './replication.ts';

/**
 * Starts and stops `Replication`s. There is one, except during a switchover, when the new direction
 * starts before the old one has ended.
 */
export class Supervisor {
  readonly #context: ModeContext;
  readonly #group: InstanceGroup;
  readonly #failed = new AbortController();
  readonly #running = new Map<Replication, { abort: AbortController; done: Promise<void> }>();
  #last: Replication | undefined;

  constructor(context: ModeContext, group: InstanceGroup) {
    this.#context = context;
    this.#group = group;
  }

  /** The oldest running replication. */
  get running(): Replication | undefined {
    const [oldest] = this.#running.keys();
    return oldest;
  }

  /** The oldest running replication or, if none is running, the last one that was. */
  get current(): Replication | undefined {
    return this.running ?? this.#last;
  }

  /** See `Instance.feedOf`. */
  feedOf(sourceId: bigint): Feed | undefined {
    return [...this.#running.keys()].map(each => each.feedOf(sourceId)).find(Boolean);
  }

  /** Aborted with the first error that ends the process. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  fail(error: unknown): void {
    this.#failed.abort(error);
  }

  /** @param config the configuration for one direction (records/direction.ts) */
  start(config: Config, start: ReplicationStart = {}): Replication {
    const { environment, logger, errors, metrics, promotions } = this.#context;
    const abort = new AbortController();
    const { signal } = abort;
    const context = { config, environment, logger, errors, metrics, promotions, signal };
    const replication = new Replication(context, this.#group, start);
    const done = replication.run().catch((error: unknown) => {
      if (!signal.aborted || error !== signal.reason) this.fail(error);
    });
    this.#running.set(replication, { abort, done });
    return replication;
  }

  /** Never rejects. */
  async stop(replication: Replication): Promise<void> {
    const running = this.#running.get(replication);
    running?.abort.abort();
    await running?.done;
    this.#running.delete(replication);
    this.#last = replication;
  }

  async stopAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map(replication => this.stop(replication)));
  }
}
