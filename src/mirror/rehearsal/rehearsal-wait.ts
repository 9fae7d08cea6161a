import { SyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { readCheckpoint } from '../../checkpoint/checkpoint.ts';
import type { Checkpoint, OpenedCheckpoint } from '../../checkpoint/types.ts';
import type { RunContext } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { RehearsalStatus } from '../../server/status/fields/rehearsal-status.ts';
import { PromotionRecordStore } from '../promote/promotion-record-store.ts';
import { readRehearsal, statusOf } from './record.ts';
import { discardRehearsal } from './take-back.ts';

const POLL_MS = 250;

export interface RehearsalEvents {
  readonly onRehearsing: () => void;
  /** Returns true if an operator has asked for a real failover. */
  readonly isFailoverWaiting: () => boolean;
}

interface RehearsalWaitOptions extends RehearsalEvents {
  readonly client: EtcdClient;
  readonly clusterId: bigint;
  /** Lets the source check that it continues the checkpoint. */
  readonly verify: (checkpoint: Checkpoint) => Promise<void>;
  readonly onEnded: () => void;
  readonly signal: AbortSignal;
}

/**
 * Holds a pipeline back from the checkpoint while that records a rehearsal. The source is open
 * meanwhile, so its entries wait as they would for a destination that is down.
 */
export class RehearsalWait {
  /** The rehearsal in progress, or the last one. */
  status: RehearsalStatus | undefined;
  /** True if a failover has ended the rehearsal. */
  wasDiscarded = false;
  readonly #context: RunContext;
  readonly #options: RehearsalWaitOptions;
  readonly #store: PromotionRecordStore;
  #isWaiting = false;

  constructor(context: RunContext, options: RehearsalWaitOptions) {
    this.#context = context;
    this.#options = options;
    const { client, clusterId } = options;
    this.#store = new PromotionRecordStore(client, context.config.checkpointPrefix, clusterId);
  }

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Runs `claim` once no rehearsal is in progress. */
  async claimAfter(claim: () => Promise<Checkpoint>): Promise<Checkpoint> {
    for (;;) {
      try {
        return await claim();
      } catch (error) {
        if (!(error instanceof SyncerError && error.details.isRehearsal === true)) throw error;
      }
      await this.#waitForEnd().finally(() => {
        this.#isWaiting = false;
      });
      this.#options.onEnded();
    }
  }

  /** Reads the last rehearsal into `status`. */
  async refresh(): Promise<void> {
    const record = await this.#retry(() => readRehearsal(this.#options.client, this.#store.key));
    this.status = record && statusOf(record);
  }

  async #waitForEnd(): Promise<void> {
    const { client, verify, onRehearsing, isFailoverWaiting, signal } = this.#options;
    let checkpoint = await this.#findRehearsal();
    if (checkpoint === undefined) return;
    await this.refresh();
    const started_at = new Date(checkpoint.opening.atMs).toISOString();
    if (this.status?.started_at !== started_at) this.status = { started_at };
    this.#isWaiting = true;
    onRehearsing();
    this.#context.logger.warn({ started_at }, 'replication waits for the end of a rehearsal');
    await verify(checkpoint);
    for (; checkpoint !== undefined; checkpoint = await this.#findRehearsal()) {
      if (isFailoverWaiting()) {
        const standby = { context: this.#context, client, checkpoint, signal };
        await this.#retry(() => discardRehearsal(standby));
        this.wasDiscarded = true;
      } else await pause(POLL_MS, signal);
    }
  }

  async #findRehearsal(): Promise<OpenedCheckpoint | undefined> {
    const { client } = this.#options;
    const { checkpoint } = await this.#retry(() => readCheckpoint(client, this.#store.key));
    return checkpoint?.opening?.kind === 'rehearsing'
      ? (checkpoint as OpenedCheckpoint)
      : undefined;
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    const { logger, errors } = this.#context;
    return retry(attempt, {
      logger,
      signal: this.#options.signal,
      what: 'follow the rehearsal at the destination',
      maxDelayMs: 2_000,
      onRetry: error => errors.record(error),
    });
  }
}
