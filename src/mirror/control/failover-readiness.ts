import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { PairAccess } from '../../clusters/primary/pair-access.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { findOptionBlockers } from '../../promotion/option-blockers.ts';
import { failoverWith, storedOptions } from '../../promotion/options.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import {
  blockedBy,
  CAN_FAIL_OVER,
  type FailoverStatus,
  undecided,
} from '../../status/failover-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import { Poll } from '../../server/status/probes/poll.ts';
import { requireRoomForRecords } from '../../storage/data-dir/write-check.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import {
  assessCopy,
  assessSource,
  assessUndo,
  findAlarm,
  readStandby,
  requireCheckpoint,
  sampleCopy,
} from '../promote/standby-facts.ts';
import { findChainBlocker, findFailoverBlocker } from '../promote/verdict.ts';
import { type InspectedRehearsal, inspectRehearsal } from '../rehearsal/inspect.ts';

const POLL_MS = 3_000;
/** Longer, because each check is an entry in the standby's raft log. */
const PERMISSION_POLL_MS = 15_000;

interface ReadinessHost {
  readonly pipeline: () => Pipeline | undefined;
  /** Names the role while the standby has to be read, because nothing is written to it. */
  readonly idleRole: () => string | undefined;
  /** Why a request for a failover would not be admitted. */
  readonly refusal: () => SyncerError | undefined;
  /** Why a rehearsing standby cannot be read, with the remedy. */
  readonly rehearsalBlocker: () => SyncerError | undefined;
}

/** Runs a failover's checks in the background, so that /status can say whether one would work. */
export class FailoverReadiness {
  /** Why the rehearsal could not have been ended when the standby was last read. */
  undoBlocker: string | undefined;
  readonly #context: ModeContext;
  readonly #host: ReadinessHost;
  readonly #poll: Poll<FailoverStatus>;
  /** The failover with the stored options. */
  readonly #request: PromotionRequest;
  readonly #mayCompact: Poll<boolean>;
  /** Kept between polls, because each login costs the standby a password hash. */
  #client: EtcdClient | undefined;

  constructor(context: ModeContext, host: ReadinessHost) {
    this.#context = context;
    this.#host = host;
    this.#poll = new Poll({
      subject: () => host.idleRole() ?? (this.#writing?.isBlocked ? 'blocked' : undefined),
      read: () => this.#inspect(),
      release: () => {
        this.#client?.close();
        this.#client = undefined;
      },
      intervalMs: POLL_MS,
    });
    this.#request = failoverWith(storedOptions(context.config));
    const access = new PairAccess(context);
    this.#mayCompact = new Poll({
      subject: () =>
        this.#needsToCompact && (this.#writing || host.idleRole()) ? 'standby' : undefined,
      read: (_, signal) => access.use('destination', client => client.mayCompact(), signal),
      release: () => access[Symbol.dispose](),
      intervalMs: PERMISSION_POLL_MS,
    });
  }

  get status(): FailoverStatus {
    const found = this.#answer;
    if (found.answer !== 'yes') return found;
    const refusal = this.#host.refusal();
    return refusal === undefined ? this.#answerForOptions : blockedBy(refusal);
  }

  start(): AsyncDisposable {
    const polls = [this.#poll.start(), this.#mayCompact.start()];
    return {
      [Symbol.asyncDispose]: async () => {
        await Promise.all(polls.map(poll => poll[Symbol.asyncDispose]()));
      },
    };
  }

  /** See `Mode.confirmFailover`. */
  async confirm(): Promise<void> {
    const { config } = this.#context;
    const sourceId = await this.#readSourceId();
    const pipeline = this.#writing;
    // On the writer's connection, a request would wait behind a backlog.
    const client = pipeline?.isDrained ? pipeline.destination.client : await this.#connect();
    const rehearsal = pipeline ? undefined : await this.#inspectRehearsal(client, sourceId);
    if (rehearsal?.blocker !== undefined) throw rehearsal.blocker;
    if (rehearsal !== undefined) return;
    const [alarm] = await Promise.all([
      findAlarm(client, config.checkpointPrefix),
      requireCheckpoint(client, keyFilterOf(config), sourceId),
    ]);
    if (alarm !== undefined) throw new SyncerError(alarm.code ?? 'INTERNAL', alarm.text);
  }

  get #writing(): Pipeline | undefined {
    const pipeline = this.#host.pipeline();
    return pipeline?.isWriting ? pipeline : undefined;
  }

  get #needsToCompact(): boolean {
    return findOptionBlockers(this.#request, { mayCompact: false }).length > 0;
  }

  get #answerForOptions(): FailoverStatus {
    const { value, error } = this.#mayCompact.result ?? {};
    if (this.#needsToCompact && value === undefined)
      return undecided(
        `the permission to compact has not been checked${error ? `: ${error.message}` : ' yet'}`,
      );
    return answerTo(findOptionBlockers(this.#request, { mayCompact: value })[0]);
  }

  get #answer(): FailoverStatus {
    const pipeline = this.#writing;
    const checkpoint = pipeline?.destination.writer.checkpoint;
    // Each write proves the checkpoint, the quorum and the absence of alarms, so nothing is read.
    if (checkpoint && !pipeline.isBlocked) {
      const blocker = findFailoverBlocker({
        ...assessCopy(checkpoint, sampleCopy(pipeline)),
        ...assessUndo(checkpoint, pipeline.committed),
      });
      if (blocker === undefined) {
        const source = assessSource(pipeline, this.#context.config.checkpointPrefix, checkpoint);
        return answerTo(findChainBlocker(source));
      }
      return pipeline.phase === 'replicating' && pipeline.confirmed > 0
        ? undecided('a large transaction is only partly applied, which normally takes a moment')
        : answerTo(blocker);
    }
    const { value, error } = this.#poll.result ?? {};
    if (error !== undefined) return blockedBy(this.#host.rehearsalBlocker() ?? error);
    // What was read from the standby explains a failing write better, if it found a blocker.
    if (pipeline && value?.answer !== 'no')
      return answerTo(findFailoverBlocker(sampleCopy(pipeline)));
    return value ?? undecided('the standby has not been checked yet');
  }

  async #connect(): Promise<EtcdClient> {
    if (this.#client !== undefined) return this.#client;
    const client = await destinationCluster(this.#context).connect();
    // The poll and `confirm` may both have been connecting.
    this.#client ??= client;
    if (this.#client !== client) client.close();
    return this.#client;
  }

  async #readSourceId(): Promise<bigint> {
    const sourceId = await this.#context.config.dataDir.clusterId();
    if (sourceId === undefined)
      throw new SyncerError('PROMOTE_INCONSISTENT', 'this instance has no data of the primary yet');
    return sourceId;
  }

  async #inspectRehearsal(
    client: EtcdClient,
    sourceId: bigint,
  ): Promise<InspectedRehearsal | undefined> {
    const context = this.#context;
    const found = await inspectRehearsal({ context, client, signal: context.signal }, sourceId);
    this.undoBlocker = found?.blocker?.message;
    return found;
  }

  async #inspect(): Promise<FailoverStatus> {
    const { config } = this.#context;
    const sourceId = await this.#readSourceId();
    const client = await this.#connect();
    const rehearsal = await this.#inspectRehearsal(client, sourceId);
    if (rehearsal?.blocker !== undefined) return blockedBy(rehearsal.blocker);
    const alarm = rehearsal ? undefined : await findAlarm(client, config.checkpointPrefix);
    if (alarm !== undefined) return answerTo(alarm);
    const checkpoint =
      rehearsal?.checkpoint ?? (await readStandby(client, keyFilterOf(config), sourceId));
    const { openMs } = promotionOf(checkpoint) ?? {};
    // After a failback that this instance has missed, a failover would promote the other cluster.
    if (openMs !== undefined && this.#host.pipeline() === undefined)
      return blockedBy({
        code: 'DEST_PROMOTED',
        message: 'the standby has already been promoted',
      });
    const committed = this.#host.pipeline()?.committed ?? Number.POSITIVE_INFINITY;
    const blocker = findFailoverBlocker({
      ...assessCopy(checkpoint),
      ...assessUndo(checkpoint, committed),
    });
    if (blocker !== undefined || committed <= checkpoint.index) return answerTo(blocker);
    // The promotion's records go to the standby, so only a backlog needs the disk.
    return await requireRoomForRecords(config.dataDir.path).then(
      () => CAN_FAIL_OVER,
      error => undecided(`applying a backlog may need disk space, but ${errorText(error)}`),
    );
  }
}

function answerTo(blocker: PromotionIssue | undefined): FailoverStatus {
  return blocker ? blockedBy({ code: blocker.code, message: blocker.text }) : CAN_FAIL_OVER;
}
