import { rename } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import { makeDirectory } from '../../base/util/files.ts';
import type { RunContext } from '../../config/context.ts';
import { AtomicFile, TEXT_FORMAT } from '../../storage/data-dir/atomic-file.ts';
import { directedConfig } from './direction.ts';
import type { KnownClusters } from './known-clusters.ts';
import {
  cutOf,
  NO_SWITCHOVER,
  type SwitchoverPlan,
  type SwitchoverRecord,
  switchoverFile,
} from './switchover-record.ts';

/** Holds the switchover record of a running process, and derives the directions from it. */
export class DirectionStore {
  readonly #context: RunContext;
  readonly #known: () => KnownClusters;
  readonly #file: AtomicFile<SwitchoverRecord>;
  #record = NO_SWITCHOVER;

  /** @param context with the configuration as the operator wrote it */
  constructor(context: RunContext, known: () => KnownClusters) {
    this.#context = context;
    this.#known = known;
    this.#file = switchoverFile(context.config.dataDir);
  }

  get record(): SwitchoverRecord {
    return this.#record;
  }

  /** The context of the recorded direction. */
  get current(): RunContext {
    return this.#contextFor(this.#record);
  }

  /** The leader's record in the next direction; undefined before a switchover's point of no return. */
  get nextLeaderRecord(): AtomicFile<string> | undefined {
    const { standby } = this.#context.config.dataDir.afterSwitchovers(this.#record.count + 1);
    return cutOf(this.#record) && new AtomicFile(standby, TEXT_FORMAT);
  }

  /** Returns the context of the direction that a plan leads to. */
  after(plan: SwitchoverPlan): RunContext {
    return this.#contextFor(this.reversedBy(plan));
  }

  reversedBy(plan: SwitchoverPlan): SwitchoverRecord {
    return { count: this.#record.count + 1, last: plan, grace: this.#record.grace };
  }

  async load(): Promise<void> {
    this.#use((await this.#file.read()) ?? NO_SWITCHOVER);
  }

  async write(record: SwitchoverRecord): Promise<void> {
    if (this.#record.undo?.promotion) await this.#context.config.dataDir.ballast.makeRoom();
    await this.#file.write(record);
    this.#use(record);
  }

  /** Returns the count for a reversal whose record was lost; undefined if it would cost a direction's files. */
  async countToRecover(): Promise<number | undefined> {
    const [count = 1, another] = await this.#context.config.dataDir.directionCounts();
    return count % 2 === 1 && another === undefined ? count : undefined;
  }

  /** Gives the current direction another count, and keeps its files. They must be closed. */
  async renumber(count: number): Promise<void> {
    const { dataDir } = this.current.config;
    await this.deleteOtherDirections();
    await makeDirectory(dataDir.path);
    await rename(dataDir.path, dataDir.afterSwitchovers(count).path);
    await this.write({ ...this.#record, count });
  }

  /** Never rejects: a failure only wastes disk space, so it must not stop replication. */
  async deleteOtherDirections(): Promise<void> {
    const { config, logger } = this.#context;
    // Without a record, nothing says which direction is in use.
    if (this.#record === NO_SWITCHOVER) return;
    await config.dataDir.removeDirectionsExcept(this.#record.count).catch((error: unknown) => {
      logger.warn({ reason: errorText(error) }, 'could not delete the files of an old direction');
    });
  }

  #use(record: SwitchoverRecord): void {
    this.#record = record;
    const cut = cutOf(record);
    if (cut === undefined || record.pending === undefined) return;
    const { source, standby } = record.pending.plan;
    this.#context.history?.noteSwitchover({
      from: { ...cut.source, clusterId: source.clusterId },
      to: { ...cut.standby, clusterId: standby.clusterId },
      members: [...standby.real, ...standby.virtual],
    });
  }

  #contextFor(record: SwitchoverRecord): RunContext {
    const { config, environment, logger, errors, metrics, history, recorderWatches } =
      this.#context;
    return {
      config: directedConfig(config, record, this.#known),
      environment,
      logger,
      errors,
      metrics,
      history,
      recorderWatches,
    };
  }
}
