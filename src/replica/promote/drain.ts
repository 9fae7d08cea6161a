import { suggestGrace } from '../../client-apps/inherited-leases/grace.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { startTask } from '../../base/tasks.ts';
import { pause } from '../../base/util/pause.ts';
import { whileAdvancing } from '../../base/util/while-advancing.ts';
import type { PromotionRun } from '../../server/operations/promotion-run.ts';
import { SOURCE_TIMEOUT_MS, sourceWaitMs } from '../../promotion/source-wait.ts';
import { describeProblems, type Problem } from '../core/readiness.ts';
import {
  FAILOVER_BLOCKERS,
  type FailoverBlocker,
  findFailoverBlocker,
  isUnseeded,
} from './failover-blocker.ts';
import type { Promotable, StandbyFacts } from './promotable.ts';
import { describeRehearsedWatches } from './rehearsed-watches.ts';
import { assessSourceUse, describeWrite } from './source-use.ts';

/** How long the source must go without direct writes before a switchover. */
const QUIET_MS = 1_000;
/** The promotion is refused once the members have made no progress for this long. */
const STALLED_MS = 30_000;
/** How long to wait for lagging members once a majority has caught up. */
const STRAGGLER_MS = 10_000;
/**
 * The same wait while writes from the standby's clients are paused. It is short because those
 * clients are waiting.
 */
const HELD_STRAGGLER_MS = 200;

/** Brings the standby up to date before replication ends, and finds out whether writes may be lost. */
export class Drain {
  /** The source's revision, and the standby's once it has caught up; 0 unless the source has answered. */
  revisions = { source: 0, standby: 0 };
  readonly #standby: Promotable;
  readonly #run: PromotionRun;
  readonly #logger: Logger;
  #isSourceReachable = false;
  #hasDirectWrites = false;

  constructor(standby: Promotable, run: PromotionRun, logger: Logger) {
    this.#standby = standby;
    this.#run = run;
    this.#logger = logger;
  }

  get isSourceReachable(): boolean {
    return this.#isSourceReachable;
  }

  /** True if clients still write directly to the source, and the loss was accepted. */
  get hasDirectWrites(): boolean {
    return this.#hasDirectWrites;
  }

  /**
   * Waits until the standby has everything that the source has committed, and checks that no client
   * still writes directly to the source. Throws PROMOTE_SOURCE_SILENT, PROMOTE_SOURCE_WRITTEN or
   * PROMOTE_INCONSISTENT.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { acceptLoss, dryRun } = this.#run.request;
    const first = await this.#askSource(signal);
    this.#isSourceReachable = first !== undefined;
    if (first === undefined && !acceptLoss) {
      const text =
        'the primary did not respond with its commit index; if it is down for good, use --accept-loss';
      throw new SyncerError('PROMOTE_SOURCE_SILENT', text);
    }
    this.#run.enter('draining');
    if (first === undefined) {
      await this.#drainOffline(signal);
      return;
    }
    await pause(QUIET_MS, signal);
    // Forwarded writes continue, so the members may never have the very latest entry.
    const isDone = (isStragglerWaitOver: boolean): boolean =>
      isStragglerWaitOver || this.#facts.confirmedByAll >= first;
    await this.#waitForIndex(first, STRAGGLER_MS, signal, isDone);
    const quietUpTo = this.#facts.committed;
    await this.#requireNoWritesAfter(first);
    await this.#requireSourceUnused();
    if (!acceptLoss) this.#requireReady(await this.#standby.proveReady(signal));
    // From here on, writes from the standby's clients are held.
    if (!dryRun) this.#standby.holdWrites();
    const second = await this.#standby.readIndex(SOURCE_TIMEOUT_MS, signal);
    if (second !== undefined) await this.#waitForIndex(second, HELD_STRAGGLER_MS, signal);
    const reading = this.#readRevisions();
    const last = await this.#standby.readIndex(SOURCE_TIMEOUT_MS, signal);
    if (second === undefined || last === undefined) {
      // The source may have acknowledged more writes since its first response.
      this.#isSourceReachable = false;
      const text = 'the primary stopped responding while its commit index was being read';
      if (!acceptLoss) throw new SyncerError('PROMOTE_SOURCE_SILENT', text);
      await this.#drainOffline(signal);
      return;
    }
    await this.#waitForIndex(last, HELD_STRAGGLER_MS, signal);
    await this.#requireNoWritesAfter(quietUpTo);
    // Clients are waiting, so limit this wait: the source's client port may be unreachable even
    // though its peer port works.
    await Promise.race([reading, pause(HELD_STRAGGLER_MS, signal)]);
    // At an idle source, a dead standby still counts as caught up.
    this.#requireQuorum();
  }

  /** The source's clients keep writing. Their entries wait in the log. */
  async runForRehearsal(signal: AbortSignal): Promise<void> {
    const { dryRun } = this.#run.request;
    const askSource = async (): Promise<number> => {
      const index = await this.#standby.readIndex(SOURCE_TIMEOUT_MS, signal);
      this.#isSourceReachable = index !== undefined;
      if (index !== undefined) return index;
      throw new SyncerError('PROMOTE_SOURCE_SILENT', 'a rehearsal needs a primary that responds');
    };
    await askSource();
    this.#run.enter('checking');
    // A comparison of hashes would pause the writes of a source member.
    this.#requireReady(await this.#standby.checkReady(signal));
    this.#run.warn(...(await this.#standby.prepareRehearsal(dryRun, signal)));
    this.#run.warn(...describeRehearsedWatches(this.#run.request));
    // A real failover needs no base, so its download does not count.
    this.#run.restartClock();
    this.#run.enter('draining');
    const index = await askSource();
    const isDone = (isWaitOver: boolean): boolean =>
      isWaitOver || this.#facts.confirmedByAll >= index;
    await this.#waitForIndex(index, STRAGGLER_MS, signal, isDone);
    this.#standby.requireNoForwarding();
    this.#requireQuorum();
  }

  get #facts(): StandbyFacts {
    return this.#standby.facts();
  }

  /** They are only for the report, so this never rejects. */
  async #readRevisions(): Promise<void> {
    try {
      const source = await this.#standby.sourceRevision();
      // A standby that has caught up is at the source's revision, unless it has refused some entries.
      const differs = this.#facts.problems.some(({ code }) => code === 'STANDBY_DIFFERS');
      this.revisions = { source, standby: differs ? 0 : source };
      if (differs) this.revisions = { source, standby: await this.#standby.standbyRevision() };
    } catch (error) {
      this.#logger.warn({ reason: errorText(error) }, 'could not read the revision');
    }
  }

  #requireSnapshot(): void {
    if (this.#facts.lacksSnapshot) throw this.#block('lacksSnapshot');
  }

  #requireQuorum(): void {
    if (this.#facts.hasQuorum) return;
    const text = this.#isSourceReachable
      ? "the primary is running, but most of the standby's members are not connected: start them, and keep the clients at the primary"
      : FAILOVER_BLOCKERS.noQuorum;
    throw new SyncerError('PROMOTE_INCONSISTENT', text);
  }

  /**
   * Returns the source's commit index, or undefined if it is down. A failover counts earlier silence
   * towards the timeout, unless the source shows that it may be about to respond.
   */
  async #askSource(signal: AbortSignal): Promise<number | undefined> {
    if (!this.#run.request.acceptLoss)
      return await this.#standby.readIndex(SOURCE_TIMEOUT_MS, signal);
    const waitMs = sourceWaitMs(this.#facts.waitingMs);
    // Members that have just returned send nothing until they have reconnected and elected a leader.
    const isRunning = this.#standby.isSourceRunning(waitMs, signal);
    const index = await this.#standby.readIndex(waitMs, signal);
    if (index !== undefined) return index;
    const mayRespond = this.#facts.waitingMs < waitMs || (await isRunning);
    return mayRespond ? await this.#standby.readIndex(sourceWaitMs(waitMs), signal) : undefined;
  }

  /** Throws PROMOTE_INCONSISTENT unless the standby has the source's data, and can serve it. */
  #requireReady(problems: readonly Problem[]): void {
    const { blockers } = describeProblems(problems);
    if (blockers.length > 0) throw new SyncerError('PROMOTE_INCONSISTENT', blockers.join('; '));
  }

  /** Throws PROMOTE_SOURCE_WRITTEN if the source has received direct writes after `index`, unless
   * the loss is accepted.
   */
  async #requireNoWritesAfter(index: number): Promise<void> {
    // If the entries can no longer be counted, there were many.
    const writes = (await this.#standby.writesAfter(index)) ?? 'many';
    if (writes === 0) return;
    this.#hasDirectWrites = this.#run.request.acceptLoss;
    if (this.#hasDirectWrites) return;
    const last = describeWrite(await this.#standby.lastDirectWrite());
    const text = `the primary is still receiving writes (${writes}, last: ${last}): stop its clients first, or move them to the standby`;
    throw new SyncerError('PROMOTE_SOURCE_WRITTEN', text);
  }

  /**
   * Looks for clients that still use the source, although they wrote nothing during QUIET_MS:
   * recent writes, and open keepalive or watch streams. Throws PROMOTE_SOURCE_WRITTEN if they block
   * the promotion; with --accept-loss, only warns.
   */
  async #requireSourceUnused(): Promise<void> {
    const [write, streams] = await Promise.all([
      this.#standby.lastDirectWrite(),
      this.#standby.clientStreams(),
    ]);
    const { reasons, warnings } = assessSourceUse({
      // Writes during QUIET_MS have a warning of their own.
      write: this.#hasDirectWrites ? undefined : write,
      streams,
      forwardsWrites: this.#facts.forwardsWrites,
      acceptLoss: this.#run.request.acceptLoss,
      nowMs: performance.now(),
    });
    this.#run.warn(...warnings);
    if (reasons.length === 0) return;
    if (!this.#run.request.acceptLoss) {
      throw new SyncerError('PROMOTE_SOURCE_WRITTEN', reasons.join('; '));
    }
    this.#run.warn(...reasons);
    // These clients will keep creating revisions at the source, which the standby has to skip.
    this.#hasDirectWrites = true;
  }

  /**
   * Waits for the members to catch up with the local log while the source is unreachable. If
   * etcd-syncer is not the leader yet, or their reseeding waits for a comparison with the source,
   * they catch up after `endReplication` instead.
   */
  async #drainOffline(signal: AbortSignal): Promise<void> {
    // A real failover waits for members, which the operator may be starting.
    const blocker = this.#run.request.dryRun ? findFailoverBlocker(this.#facts) : undefined;
    if (blocker !== undefined) throw this.#block(blocker);
    if (isUnseeded(this.#facts)) throw this.#block('unseeded');
    this.#run.warn(...suggestGrace(this.#run.request, this.#facts.silentMs));
    const isDone = (isStragglerWaitOver: boolean): boolean =>
      !this.#facts.isLeading || this.#isCaughtUp(isStragglerWaitOver);
    const isFutile = (): boolean => this.#facts.awaitsReseeding;
    if (this.#facts.isLeading)
      await this.#waitForIndex(this.#facts.committed, STRAGGLER_MS, signal, isDone, isFutile);
    if (!(this.#facts.isLeading || this.#facts.hasCompleteLog)) throw this.#block('incompleteLog');
  }

  /**
   * Waits until all members have source entry `index`. Once a majority has it, the others get at
   * most `stragglerMs` from the start of the wait: they may hang, or need a snapshot that is not
   * available.
   */
  async #waitForIndex(
    index: number,
    stragglerMs: number,
    signal: AbortSignal,
    isDone = this.#isCaughtUp,
    isFutile = (): boolean => false,
  ): Promise<void> {
    const startedMs = performance.now();
    const from = Math.min(this.#facts.confirmed, index);
    using task = startTask('sending the standby its last entries', 'entries', index - from);
    const progress = (): string | undefined =>
      this.#facts.hasQuorum && this.#facts.confirmed < index
        ? `${this.#facts.confirmed} ${this.#facts.snapshotBytes}`
        : undefined;
    const text = `the standby members did not catch up with the primary's index ${index}, and made no progress for ${STALLED_MS / 1_000} s`;
    const stall = new SyncerError('PROMOTE_INCONSISTENT', text);
    const wait = async (until: AbortSignal): Promise<void> => {
      const hasArrived = (): boolean =>
        this.#facts.confirmed >= index && isDone(performance.now() - startedMs >= stragglerMs);
      while (!(hasArrived() || isFutile())) {
        until.throwIfAborted();
        task.report(Math.max(0, Math.min(this.#facts.confirmed, index) - from));
        await this.#standby.waitForProgress(STALLED_MS, until);
      }
    };
    try {
      await whileAdvancing({ progress, stallMs: STALLED_MS, stalled: () => stall, signal }, wait);
    } catch (error) {
      if (error !== stall) throw error;
      this.#requireQuorum();
      if (!this.#isSourceReachable) this.#requireSnapshot();
      throw stall;
    }
  }

  readonly #isCaughtUp = (isStragglerWaitOver: boolean): boolean => {
    const { areAllCaughtUp, isMajorityCaughtUp } = this.#facts;
    return areAllCaughtUp || (isMajorityCaughtUp && isStragglerWaitOver);
  };

  #block(blocker: FailoverBlocker): SyncerError {
    return new SyncerError('PROMOTE_INCONSISTENT', FAILOVER_BLOCKERS[blocker]);
  }
}
