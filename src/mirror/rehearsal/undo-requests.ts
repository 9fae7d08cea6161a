import { setTimeout as sleep } from 'node:timers/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { admitIn, WHILE_PROMOTING } from '../../base/errors/state-table.ts';
import { startTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { untilAborted } from '../../base/util/pause.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { requireEndpoints } from '../../config/required.ts';
import { realPromotionError, type UndoPlan } from '../../promotion/undo.ts';
import type { UndoStatus } from '../../status/rehearsal-status.ts';
import { readHeader } from '../../etcd/client/header.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { UndoApi } from '../../server/operations/api.ts';
import type { OperationSlot } from '../../server/operations/controller.ts';
import { inCurrentDirection } from '../failback/reverse-options.ts';
import type { Source } from '../source-api/source.ts';
import { acceptLeftovers } from './accept-leftovers.ts';
import { keyOf } from './evidence.ts';
import { type CheckedUndo, checkUndo, describeUndo } from './plan.ts';
import { findResumeBlocker, type UndoRecord, undoFile } from './undo-record.ts';
import { type UndoOptions, type UndoStep, UndoSteps } from './undo-steps.ts';

/** Long enough for a command that polls /status to see the result. */
const LINGER_MS = 1_000;

/**
 * Admits a mirror's undo, and resumes it after a crash. The undo works only with the clusters, so it
 * needs no role: each instance notices the result at the standby, whichever process has run it.
 */
export class UndoRequests implements UndoApi {
  readonly #context: ModeContext;
  readonly #source: Source;
  readonly #slot: OperationSlot<UndoStep, UndoSteps>;
  #isService = false;
  /** Settles a while after the latest attempt has ended. */
  #reported: Promise<unknown> | undefined;

  /** @param context in the configured direction */
  constructor(context: ModeContext, source: Source) {
    this.#context = context;
    this.#source = source;
    this.#slot = context.operations.slot();
  }

  get status(): UndoStatus | undefined {
    const { latest } = this.#slot;
    if (latest === undefined) return undefined;
    const { step, started_at, interrupted, error } = latest.status;
    const { saved } = latest.steps;
    const copy = saved && 'unsaved' in saved ? saved : { saved };
    return { step, started_at, interrupted, error, ...copy };
  }

  async check(): Promise<UndoPlan | undefined> {
    using _ = startTask('planning the undo');
    const checked = await this.#admit();
    using _client = checked?.standby.client;
    return checked && (await describeUndo(checked));
  }

  async begin(
    overwrite: bigint,
    isConfirmed: boolean,
    isRehearsal = false,
  ): Promise<UndoStatus | undefined> {
    const checked = await this.#admit();
    if (checked === undefined) throw refused('the standby is not promoted');
    using stack = new DisposableStack();
    const { standby, standbyId, blockers } = checked;
    stack.use(standby.client);
    if (isRehearsal && !isRehearsing(standby.checkpoint)) throw realPromotionError();
    if (standbyId !== overwrite)
      throw refused(
        `the standby is cluster ${standbyId.toString(16)}, not ${overwrite.toString(16)}`,
      );
    if (standby.confirmedId !== undefined && !isConfirmed)
      throw refused(
        `the standby does not prove that it is in the rehearsal: add --cluster-id=${standby.confirmedId}`,
      );
    if (blockers.length > 0) throw refused(blockers.join('; '));
    const progress = await this.#findProgress(checked);
    if (this.#slot.running === undefined) {
      this.#start({ ...progress, check: async () => checked });
      stack.move();
    }
    return this.status;
  }

  async confirmCleanup(): Promise<boolean> {
    const context = await this.#currentContext();
    using client = await destinationCluster(context).connect();
    return await acceptLeftovers(context.config, client);
  }

  /** Resumes the service's interrupted undo. Dispose of the result when replication has ended. */
  async serve(): Promise<AsyncDisposable> {
    const { signal } = this.#context;
    this.#isService = true;
    const record = await this.#readRecord();
    if (record?.by_service && this.#slot.latest === undefined)
      this.#start({ record, isResumed: true, check: until => this.#check(until) });
    return {
      // Replication may fail during an undo, or because of it if the source has lost its history.
      [Symbol.asyncDispose]: async () => {
        await Promise.race([this.#reported, untilAborted(signal)]);
      },
    };
  }

  /** A failover during a rehearsal takes the same steps, but does not wait for a slow save. */
  async yieldToFailover(): Promise<void> {
    const { running } = this.#slot;
    const text = 'a failover has overtaken this undo: see `etcd-syncer status`';
    running?.steps.cancel(new SyncerError('PROMOTE_UNDER_WAY', text));
    await running?.done;
  }

  #start(options: Omit<UndoOptions, 'halt'>): void {
    const { done } = this.#slot.start({
      create: halt => new UndoSteps(this.#context, { ...options, halt }),
      interrupted: options.isResumed ? options.record.step : undefined,
    });
    if (this.#isService) this.#reported = done.then(() => sleep(LINGER_MS));
  }

  /** Returns the record of an interrupted undo if that can continue, and otherwise a new one. */
  async #findProgress(checked: CheckedUndo): Promise<Pick<UndoOptions, 'record' | 'isResumed'>> {
    const { client, checkpoint } = checked.standby;
    const by_service = this.#isService;
    const earlier = await this.#readRecord();
    if (earlier !== undefined && (await findResumeBlocker(earlier, checked)) === undefined)
      return { record: { ...earlier, by_service }, isResumed: true };
    const record: UndoRecord = {
      step: 'saving',
      started_ms: Date.now(),
      recorded_ms: Date.now(),
      by_service,
      source_id: checkpoint.clusterId,
      standby_id: checked.standbyId,
      promoted_ms: checkpoint.stage.atMs,
      revision: (await readHeader(client, keyOf(checked.standby))).revision,
    };
    return { record, isResumed: false };
  }

  /** An undo can always start over, so a damaged record stops neither it nor the service. */
  async #readRecord(): Promise<UndoRecord | undefined> {
    const { config, logger } = this.#context;
    try {
      return await undoFile(config.dataDir).read();
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not read the record of an unfinished undo');
      return undefined;
    }
  }

  async #admit(): Promise<CheckedUndo | undefined> {
    const { promotions, signal } = this.#context;
    if (promotions.current?.phase === 'promoting') admitIn(WHILE_PROMOTING, 'promote --undo');
    return await this.#check(signal);
  }

  /** The caller closes the result's client. */
  async #check(signal: AbortSignal): Promise<CheckedUndo | undefined> {
    const context = await this.#currentContext();
    using stack = new DisposableStack();
    const client = stack.use(await destinationCluster(context).connect());
    const checked = await orAborted(checkUndo(context, client, this.#source, signal), signal);
    if (checked !== undefined) stack.move();
    return checked;
  }

  /** An undo may begin before the roles have found the direction, so this reads the stored one. */
  async #currentContext(): Promise<Context> {
    const config = await inCurrentDirection(this.#context.config);
    requireEndpoints('dest', config);
    return { ...this.#context, config };
  }
}

function refused(reason: string): SyncerError {
  return new SyncerError('PROMOTE_UNDER_WAY', `the undo has not begun: ${reason}`);
}
