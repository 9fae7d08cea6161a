import { isSourceFailure } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import type { PromotionRequest, Standing, Verdict } from '../../server/promotion/types.ts';
import { readCheckpoint } from '../writer/checkpoint.ts';
import { mayCompact } from '../writer/may-compact.ts';
import { neededSeeding } from '../writer/on-nonempty.ts';
import { PromotedMark } from './promoted-mark.ts';
import type { CutOverPipeline } from './promotion-pipeline.ts';
import { judge } from './verdict.ts';

/** How long the source may take to say where it stands. */
const ASK_MS = 5_000;
/** How long the source is watched for writes by clients. */
const LOOK_MS = 1_000;
/** The source is asked again before the mark when its last answer is older than this. */
const FRESH_MS = 10_000;
const POLL_MS = 20;
/** A source that was not heard for so long sends nothing more. */
const SILENT_MS = 5_000;

const NOWHERE: Standing = {
  isSourceAnswering: false,
  isWriting: false,
  lateWrites: 0,
  silentMs: undefined,
  sinceLevelMs: undefined,
  sourceCommitted: 0,
  received: 0,
  committed: 0,
  endedAt: undefined,
  missed: undefined,
  confirmed: 0,
  revision: 0,
  destinationRevision: 0,
  isWhole: true,
  differences: undefined,
  held: [],
  leasesRaised: 0,
  leasesCutShort: 0,
};

interface OutlookContext {
  readonly config: Pick<DestinationConfig, 'checkpointPrefix'>;
  readonly logger: Logger;
}

interface OutlookOptions {
  readonly request: PromotionRequest;
  /** True when the promotion had to wait before asking the source, whose state when loss was accepted is thus unknown. */
  readonly isLate?: boolean;
  readonly clusterId: bigint;
  /** Repeats a request while the destination is away. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>, signal: AbortSignal) => Promise<T>;
}

/** Finds out where both sides of a cut-over stand, by asking and waiting. It writes nothing. */
export class Outlook {
  readonly #context: OutlookContext;
  readonly #options: OutlookOptions;
  #standing: Standing = NOWHERE;
  /** Time of the last question to the source, and the index after which all entries are newer than that question. */
  #asked = { atMs: 0, index: 0 };
  /** True when the source answered at the time of the request; undefined = it was not asked yet. */
  #hasAnswered: boolean | undefined;

  constructor(context: OutlookContext, options: OutlookOptions) {
    this.#context = context;
    this.#options = options;
    if (options.isLate === true) this.#hasAnswered = false;
  }

  get standing(): Standing {
    return this.#standing;
  }

  /**
   * Decides whether the cut-over can be done. --accept-loss was given for a source that was dead or being written to. A
   * source that has come back since may have clients nobody knew of, so it is judged as without --accept-loss.
   */
  judge(): Verdict {
    const { request } = this.#options;
    const isBack = this.#hasAnswered === false && this.#standing.isSourceAnswering;
    const acceptLoss = request.acceptLoss && !isBack;
    return judge(this.#standing, { ...request, acceptLoss });
  }

  /** Errors: PROMOTE_... when something is in the way. */
  requireReady(): void {
    const { hindrances } = this.judge();
    const [first] = hindrances;
    if (first === undefined) return;
    const text = hindrances.map(hindrance => hindrance.text).join('; ');
    throw new SyncerError(first.code ?? 'INTERNAL', text);
  }

  /** Records facts that were found out elsewhere. */
  note(change: Partial<Standing>): void {
    this.#standing = { ...this.#standing, ...change };
  }

  /** Records the current positions of the replication. */
  look(replication: CutOverPipeline, change: Partial<Standing> = {}): void {
    const { state } = replication.storage;
    const { checkpoint } = replication.destination.writer;
    this.note({
      silentMs: replication.silentMs,
      sinceLevelMs: replication.sinceLevelMs,
      sourceRate: replication.sourceRate,
      received: replication.received,
      committed: replication.committed,
      confirmed: Math.max(state.confirmed.index, checkpoint?.index ?? 0),
      revision: Math.max(state.confirmedReader.revision, checkpoint?.revision ?? 0),
      isWriting: checkpoint !== undefined,
      isWhole: replication.destination.writer.consistent,
      held: replication.destination.auth?.held ?? [],
      ...change,
    });
  }

  /** Asks the source for an index that is committed by now; undefined when it tells none in time. */
  async ask(replication: CutOverPipeline, signal: AbortSignal): Promise<number | undefined> {
    // The indexes of a source with another history can't be compared with ours.
    const isOther = this.#standing.diverged !== undefined;
    const barrier = isOther ? undefined : await this.#readIndex(replication, signal);
    this.#asked = { atMs: performance.now(), index: barrier ?? replication.committed };
    this.#hasAnswered ??= barrier !== undefined;
    const sourceCommitted = barrier ?? replication.sourceCommitted;
    this.look(replication, { isSourceAnswering: barrier !== undefined, sourceCommitted });
    return barrier;
  }

  /** With --accept-loss, a source that refuses us counts as one that does not answer. */
  async #readIndex(replication: CutOverPipeline, signal: AbortSignal): Promise<number | undefined> {
    const { logger } = this.#context;
    const { request } = this.#options;
    try {
      return await replication.readIndex(ASK_MS, signal);
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (!request.acceptLoss || !isSourceFailure(code)) throw error;
      logger.warn({ code, reason: message }, 'promoting without an answer from the source');
      return undefined;
    }
  }

  /**
   * Waits until the destination has what the source had when it was asked, and looks whether anybody writes there. Errors:
   * the signal's reason.
   *
   * @param barrier the index that `ask` returned
   */
  async drain(
    replication: CutOverPipeline,
    barrier: number | undefined,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#drainTo(replication, barrier ?? replication.committed, limitMs, signal);
    if (barrier === undefined) return;
    const before = replication.writes;
    await pause(LOOK_MS, signal);
    const target = await this.ask(replication, signal);
    const isSent = await this.#drainTo(
      replication,
      target ?? replication.committed,
      limitMs,
      signal,
    );
    // A source that died after answering may not have sent all entries up to that index.
    const isSourceAnswering = target !== undefined && isSent;
    const lateWrites = replication.writes - before;
    const lateKeys = lateWrites === 0 ? [] : replication.writtenKeys(lateWrites);
    this.look(replication, { isSourceAnswering, lateWrites, lateKeys });
  }

  /**
   * Asks the source once more when that was long ago: the destination may have been waited for, for hours. Errors: the
   * signal's reason.
   */
  async lookAgain(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    const { atMs, index } = this.#asked;
    if (performance.now() - atMs < FRESH_MS) return;
    const barrier = await this.ask(replication, signal);
    if (barrier === undefined) return;
    // Committed entries may still be on their way here.
    const untilMs = performance.now() + MISSING_MS;
    while (replication.committed < barrier && performance.now() < untilMs) {
      await pause(POLL_MS, signal);
    }
    // Entries that can't be counted any more were many: a snapshot takes their place, perhaps just now.
    const lateWrites = (await replication.writesAfter(index).catch(() => undefined)) ?? 1;
    this.look(replication, { lateWrites, lateKeys: [] });
  }

  /**
   * Waits until the destination has everything up to `target`, or all that came of a source that is silent or sends
   * nothing more, and looks all the while. False when the source fell silent with a part of it. Errors: the signal's reason.
   */
  async #drainTo(
    replication: CutOverPipeline,
    target: number,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    // A dry run in a standalone process has not started the writer.
    if (replication.destination.writer.checkpoint === undefined) return true;
    const { state } = replication.storage;
    const untilMs = performance.now() + limitMs;
    // After a crash the destination may be ahead of the local state, which then never reaches the target.
    const there = (): number =>
      Math.max(state.confirmed.index, replication.destination.writer.checkpoint?.index ?? 0);
    const hasCome = (): boolean => there() >= target && replication.isReady;
    const isLost = (): boolean =>
      replication.isDrained && (replication.silentMs ?? SILENT_MS) >= SILENT_MS;
    const arrivals = new Arrivals(replication, performance.now());
    const isMissing = (): boolean => arrivals.haveStopped(replication, target, performance.now());
    while (!hasCome() && !isLost() && !isMissing() && performance.now() < untilMs) {
      this.look(replication);
      await pause(POLL_MS, signal);
    }
    this.look(replication);
    return hasCome() || !isLost();
  }

  /**
   * Reads the checkpoint directly, since the writer may not have claimed it. Errors: DEST_CHECKPOINT_LOST,
   * DEST_NOT_EMPTY, permanent ones of the client, the signal's reason.
   */
  async readCheckpoint(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    const { client } = replication.destination;
    const { config } = this.#context;
    const { clusterId, retry } = this.#options;
    const { key } = new PromotedMark(client, config.checkpointPrefix, clusterId);
    const { checkpoint } = await retry(
      'read the checkpoint',
      () => readCheckpoint(client, key),
      signal,
    );
    if (checkpoint === undefined) {
      throw new SyncerError(
        'DEST_CHECKPOINT_LOST',
        'the destination has no checkpoint of this source',
      );
    }
    // A dry run has to report the errors that would refuse a real promotion.
    await neededSeeding(checkpoint, client, replication.destination.filter, 'refuse');
    const { revision, isWhole } = this.#standing;
    const confirmed = Math.max(this.#standing.confirmed, checkpoint.index);
    const isHalf = checkpoint.seeding !== undefined || checkpoint.partsDone > 0;
    this.note({
      confirmed,
      revision: Math.max(revision, checkpoint.revision),
      // A destination that was claimed but has received nothing yet is as good as empty.
      isWhole: isWhole && !isHalf && confirmed > 0,
    });
  }

  /** Asks before the mark whether our user may compact, which later steps need. Errors: those of readRevision. */
  async readRights(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const ask = (): Promise<boolean> => mayCompact(client);
    this.note({ mayCompact: await this.#options.retry('ask for our rights', ask, signal) });
  }

  /** Errors: permanent ones of the client, the signal's reason. */
  async readRevision(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { config } = this.#context;
    const { retry } = this.#options;
    const prefix = utf8ToByteString(config.checkpointPrefix);
    const ask = (): ReturnType<typeof readHeader> => readHeader(client, prefix);
    const { revision } = await retry('ask the destination', ask, signal);
    this.note({ destinationRevision: revision });
  }
}

/** Entries that did not come for so long do not come by themselves. */
const MISSING_MS = 10_000;

type Arriving = Pick<CutOverPipeline, 'committed' | 'isSnapshotComing' | 'isDrained'>;

/** Detects that entries which the source has committed have stopped arriving. Pure. */
export class Arrivals {
  #committed: number;
  #sinceMs: number;

  constructor({ committed }: Arriving, nowMs: number) {
    this.#committed = committed;
    this.#sinceMs = nowMs;
  }

  /** @param target an index that the source has committed */
  haveStopped(replication: Arriving, target: number, nowMs: number): boolean {
    const { committed, isSnapshotComing, isDrained } = replication;
    // While the destination lacks entries that are here, the log may be full: more arrive once it has them.
    if (committed > this.#committed || committed >= target || isSnapshotComing || !isDrained) {
      this.#committed = committed;
      this.#sinceMs = nowMs;
    }
    return nowMs - this.#sinceMs >= MISSING_MS;
  }
}
