import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, withTimeout } from '../../base/util/pause.ts';
import { formatCount } from '../../base/util/units.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { ClientStreams } from '../../mirror/source/database-sizes.ts';
import type { Promotion } from '../../server/promotion/queue.ts';
import type {
  PromotionRequest,
  PromotionStatus,
  Remark,
  Step,
} from '../../server/promotion/types.ts';
import type { Phase } from '../../server/status/phase.ts';
import type { DirectWrite } from './direct-writes.ts';
import type { LostRevisions } from './raise-revision.ts';

const ASK_MS = 5_000;
const ALARM_MS = 2_000;
/** The source has to be without writes of its own clients for this long. */
const QUIET_MS = 1_000;
/** A direct write this recent counts as a client that still uses the source. An idle kube-apiserver writes every 10 s. */
export const LOOK_BACK_MS = 30_000;
const KEY_CHARACTERS = 80;
/** How long members may need to come level before clients are kept waiting. */
const LEVEL_MS = 30_000;
/** How long members that are behind are waited for when a majority has all. */
const STRAGGLER_MS = 10_000;
/** The wait for members that are behind, while clients' writes are held. */
const HELD_MS = 200;
/** How long the source may take to remove our seat. */
const LEAVE_MS = 15_000;
/** The wait for that when the source has just been silent for ASK_MS: operators move their clients when `promote` ends. */
const SILENT_LEAVE_MS = 1_000;

/** The standby and the source as a promotion uses them; the methods are in the order of use. */
export interface LedStandby {
  readonly clusterId: bigint;
  /** Peer URLs of the real members. */
  readonly members: readonly string[];
  readonly silentMs: number | undefined;
  readonly received: number;
  readonly committed: number;
  /** The last entry of the source that a majority of the standby has. */
  readonly confirmed: number;
  /** The same for all connected members. */
  readonly confirmedByAll: number;
  /** True with --forward-writes. */
  readonly forwardsWrites: boolean;
  /** The standby's revision before revisions were skipped; undefined = none were, by this process. */
  readonly revisionAtEnd: number | undefined;
  /** False = we need an answer of the source before we can lead the standby, or most of its members are away. */
  readonly isLeading: boolean;
  /** True when our data directory has all entries of the source that the standby's log refers to. */
  readonly isWhole: boolean;
  /** True when a majority of the members has all known entries. */
  readonly isSafe: boolean;
  /** True when all connected members have all known entries, too. */
  readonly isLevel: boolean;
  /** True when the standby has stopped following the source for good, in this process or an earlier one. */
  readonly hasEnded: boolean;
  /** The last entry of the source that the standby gets; undefined = the standby still follows. */
  readonly endedAt: number | undefined;
  /** Why the watches that were open at the standby could not be cancelled after a loss. */
  readonly watchResetFailure: string | undefined;
  readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** Counts clients' writes to the source after `index`, except those through the standby; undefined = not known. */
  writesAfter(index: number): Promise<number | undefined>;
  lastDirectWrite(): Promise<DirectWrite | undefined>;
  clientStreams(): Promise<ClientStreams>;
  sourceRevision(): Promise<number>;
  /** Members may read all their keys to answer this. */
  standbyRevision(): Promise<number>;
  /** Rejects when the standby's client ports are unreachable. */
  hasCorruptAlarm(): Promise<boolean>;
  /** Resolves when the positions and the members' progress may have changed, or at the timeout. */
  nextStep(timeoutMs: number, signal: AbortSignal): Promise<void>;
  holdWrites(): void;
  releaseWrites(): void;
  /** @param isSourceLost true = the source may have given out revisions that never came: they are skipped, and returned */
  end(isSourceLost: boolean, signal: AbortSignal): Promise<LostRevisions | undefined>;
  /** Resolves when a real member leads, and ours are gone. */
  giveAway(signal: AbortSignal): Promise<void>;
  /** Gives up the seat at the source, and notes that all is done; false = the seat was not seen to go. */
  leave(timeoutMs: number, signal: AbortSignal): Promise<boolean>;
}

export interface StandbyCutOverOptions {
  readonly request: PromotionRequest;
  readonly standby: LedStandby;
  readonly logger: Logger;
}

/**
 * Promotes the standby: the source is asked for its commit index, writes wait until the standby has all entries, and a
 * real member leads. Clients that already use the standby wait for some tenths of a second.
 */
export class StandbyCutOver implements Promotion {
  readonly request: PromotionRequest;
  readonly #options: StandbyCutOverOptions;
  readonly #startedMs = performance.now();
  readonly #calledOff = new AbortController();
  #step: Step = 'asking the source';
  #isSourceAnswering = false;
  /** Undefined = clients are not let in yet. */
  #promotedAt: Date | undefined;
  #seconds: number | undefined;
  /** True when the source's own clients still write, and the loss was accepted. */
  #isSourceWritten = false;
  /** Writes that the source took between the end of replication and the removal of our seat; undefined = not known. */
  #missed: number | undefined;
  #lost: LostRevisions | undefined;
  /** The source's last revision that the standby has, and the standby's own revision; 0 = not known. */
  #revision = 0;
  #standbyRevision = 0;
  readonly #notes: string[] = [];
  #seat: string | undefined;
  #hindrances: readonly Remark[] = [];
  #error: SyncerError | undefined;

  constructor(options: StandbyCutOverOptions) {
    this.#options = options;
    this.request = options.request;
  }

  get hasEnded(): boolean {
    return this.#step === 'done' || this.#step === 'refused';
  }

  get isMarked(): boolean {
    return this.#step === 'ending replication' || this.#promotedAt !== undefined;
  }

  /** The phase to show in the status; undefined = the standby's own phase. */
  get phase(): Phase | undefined {
    if (this.#step === 'refused' || this.request.dryRun) return undefined;
    return this.#promotedAt === undefined ? 'promoting' : 'promoted';
  }

  get status(): PromotionStatus {
    const { standby } = this.#options;
    const { received, committed, confirmed, silentMs, clusterId } = standby;
    const isComplete = this.#missed === 0 && !this.#isSourceWritten;
    return {
      step: this.#step,
      dry_run: this.request.dryRun,
      cluster_id: clusterId.toString(16),
      destination: standby.members.join(),
      ready: this.#hindrances.length === 0,
      hindrances: this.#hindrances,
      warnings: this.#warnings,
      source_answers: this.#isSourceAnswering,
      ...(silentMs === undefined ? {} : { source_silent_seconds: Math.round(silentMs) / 1_000 }),
      received,
      committed,
      confirmed,
      // After a complete promotion the only later entries are no writes, such as the removal of our learner.
      unapplied: isComplete ? 0 : Math.max(0, received - confirmed),
      revision: this.#revision,
      highest_revision: this.#revision + (this.#missed ?? 0),
      destination_revision: this.#standbyRevision,
      ...(this.#promotedAt === undefined
        ? {}
        : {
            promoted_at: this.#promotedAt.toISOString(),
            complete: isComplete,
          }),
      ...(this.#seat === undefined ? {} : { seat: this.#seat }),
      ...(this.#seconds === undefined ? {} : { seconds: this.#seconds }),
      ...(this.#error === undefined
        ? {}
        : { error: { code: this.#error.code, message: this.#error.message } }),
    };
  }

  get #warnings(): readonly Remark[] {
    const { skipped = 0, beyond = 0 } = this.#lost ?? {};
    const { watchResetFailure } = this.#options.standby;
    const texts = [
      this.#isSourceWritten && 'the source is still written to: what comes from now on is lost',
      (this.#missed ?? 0) > 0 &&
        `the source took ${this.#missed} more writes before the seat was given up: they are not here`,
      beyond > 0 &&
        `only ${formatCount(skipped)} revisions were left out, and a source that went on serving may have given out ${formatCount(skipped + beyond)}: restart clients that kept revisions of it`,
      watchResetFailure !== undefined &&
        `watches that were open at the standby could not be cancelled (${watchResetFailure}), and may have seen lost writes: restart its clients, API servers first`,
      ...this.#notes,
    ];
    return texts.filter(text => text !== false).map(text => ({ text }));
  }

  /** Calls the promotion off. Returns false when the standby has a history of its own, or the promotion is over. */
  callOff(): boolean {
    if (this.hasEnded || this.#step === 'ending replication') return false;
    const text = 'called off before the standby went its own way';
    this.#calledOff.abort(new SyncerError('PROMOTE_CALLED_OFF', text));
    return true;
  }

  /** Runs the promotion. Never rejects: the outcome is in the status. */
  async run(until: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    const signal = AbortSignal.any([until, this.#calledOff.signal]);
    try {
      let leaveMs = LEAVE_MS;
      if (!standby.hasEnded) {
        await this.#level(signal);
        if (!this.#isSourceAnswering) leaveMs = SILENT_LEAVE_MS;
        if (this.request.dryRun) {
          // A real promotion calls this one off, and must not wait for the members to read all their keys.
          const read = (): Promise<number> => orAborted(standby.standbyRevision(), signal);
          if (!this.#isSourceAnswering) await this.#readRevision(read);
          await this.#checkAlarm(signal);
          this.#step = 'done';
          return;
        }
        signal.throwIfAborted();
        this.#step = 'ending replication';
        standby.holdWrites();
        this.#lost = await standby.end(!this.#isSourceAnswering || this.#isSourceWritten, until);
        // If we die now, the process that finishes the promotion does not know of these.
        for (const { text } of this.#warnings) logger.warn(text);
      }
      this.#step = 'ending replication';
      await standby.giveAway(until);
      await this.#countMissed();
      this.#promotedAt = new Date();
      this.#seconds = (performance.now() - this.#startedMs) / 1_000;
      logger.info({ seconds: this.#seconds }, 'the standby leads itself: clients may come');
      const checking = this.#checkAlarm(until);
      await this.#verifySkip();
      this.#seat = await this.#leave(leaveMs, until);
      await this.#countMissed();
      await checking;
      this.#step = 'done';
    } catch (error) {
      standby.releaseWrites();
      this.#error = toSyncerError(error);
      if (!standby.hasEnded) this.#step = 'refused';
      logger.warn({ code: this.#error.code, reason: this.#error.message }, 'not promoted');
    }
  }

  /** Reads the revision for the report, which must not hold up a promotion by failing. */
  async #readRevision(read: () => Promise<number>): Promise<void> {
    try {
      this.#revision = await read();
      this.#standbyRevision = this.#revision;
    } catch (error) {
      this.#options.logger.warn({ reason: errorText(error) }, 'could not read the revision');
    }
  }

  /** Checks that the skipped revisions took effect: under a CORRUPT alarm of the source, members refuse every write. */
  async #verifySkip(): Promise<void> {
    const { standby, logger } = this.#options;
    const { revisionAtEnd } = standby;
    if (revisionAtEnd === undefined) return;
    this.#revision = revisionAtEnd;
    const wanted = revisionAtEnd + (this.#lost?.skipped ?? 1);
    let problem: string;
    try {
      this.#standbyRevision = await standby.standbyRevision();
      if (this.#standbyRevision >= wanted) return;
      problem = `the standby is at revision ${this.#standbyRevision} instead of ${wanted}, probably because of a CORRUPT alarm of the source (\`etcdctl alarm list\`)`;
    } catch (error) {
      problem = `the skipped revisions could not be verified (${errorText(error)})`;
    }
    const text = `${problem}: revisions of the source may be given out again, so restart all clients that keep revisions`;
    logger.warn(text);
    this.#notes.push(text);
  }

  /** A CORRUPT alarm is not cleared: the standby may have been seeded from the corrupt member. */
  async #checkAlarm(signal: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    try {
      const deadline = withTimeout(signal, ALARM_MS);
      if (!(await orAborted(standby.hasCorruptAlarm(), deadline))) return;
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not read the alarms of the standby');
      return;
    }
    const text =
      'the standby has inherited a CORRUPT alarm, and refuses reads and writes: check its data, then run `etcdctl alarm disarm` there';
    logger.warn(text);
    this.#notes.push(text);
  }

  /** Counts the source's writes that the standby did not get. Never rejects: the standby leads itself by now. */
  async #countMissed(): Promise<void> {
    const { standby, logger } = this.#options;
    if (!this.#isSourceAnswering || standby.endedAt === undefined) return;
    this.#missed = await standby.writesAfter(standby.endedAt).catch((error: unknown) => {
      logger.warn({ reason: errorText(error) }, 'late writes of the source could not be counted');
      return undefined;
    });
  }

  /** Gives up our seat in the source, and says how that went. Never rejects: clients are at the standby by now. */
  async #leave(timeoutMs: number, until: AbortSignal): Promise<string> {
    const { standby, logger } = this.#options;
    try {
      if (await standby.leave(timeoutMs, until)) return 'given up';
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'the end of the promotion was not noted');
    }
    return 'not seen to go: `etcd-syncer leave` gives it up';
  }

  /**
   * Waits until the standby has all that the source has, with nobody writing there. Errors: PROMOTE_..., the signal's
   * reason.
   */
  async #level(signal: AbortSignal): Promise<void> {
    const { standby } = this.#options;
    const { acceptLoss, dryRun } = this.request;
    const first = await standby.readIndex(ASK_MS, signal);
    this.#isSourceAnswering = first !== undefined;
    if (first === undefined && !acceptLoss) {
      const text = 'the source does not say where it stands';
      throw this.#refused(new SyncerError('PROMOTE_SOURCE_SILENT', text));
    }
    this.#step = 'draining';
    if (first === undefined) {
      await this.#levelAlone(signal);
      return;
    }
    await pause(QUIET_MS, signal);
    // Writes through the standby continue, so its members may never be level with the newest entry.
    const isEnough = (isLate: boolean): boolean => isLate || standby.confirmedByAll >= first;
    await this.#reach(first, STRAGGLER_MS, signal, isEnough);
    const quietUpTo = standby.committed;
    await this.#refuseWritten(first);
    await this.#refuseSourceInUse();
    // From here on clients of the standby wait.
    if (!dryRun) standby.holdWrites();
    const second = await standby.readIndex(ASK_MS, signal);
    if (second !== undefined) await this.#reach(second, HELD_MS, signal);
    const reading = this.#readRevision(() => standby.sourceRevision());
    const last = await standby.readIndex(ASK_MS, signal);
    if (second === undefined || last === undefined) {
      // The source may have acknowledged writes since its first answer.
      this.#isSourceAnswering = false;
      const text = 'the source has fallen silent while it was asked where it stands';
      if (!acceptLoss) throw this.#refused(new SyncerError('PROMOTE_SOURCE_SILENT', text));
      await this.#levelAlone(signal);
      return;
    }
    await this.#reach(last, HELD_MS, signal);
    await this.#refuseWritten(quietUpTo);
    // Clients are waiting: the source's client port may be unreachable while its peer port works.
    await Promise.race([reading, pause(HELD_MS, signal)]);
  }

  /**
   * Errors: PROMOTE_SOURCE_WRITTEN when the source's own clients have written after `index`, unless the loss is
   * accepted.
   */
  async #refuseWritten(index: number): Promise<void> {
    // Entries that can't be counted any more were many.
    const writes = (await this.#options.standby.writesAfter(index)) ?? 'many';
    if (writes === 0) return;
    this.#isSourceWritten = this.request.acceptLoss;
    if (this.#isSourceWritten) return;
    const last = describeWrite(await this.#options.standby.lastDirectWrite());
    const text = `the source is still receiving writes (${writes}, last: ${last}): stop its clients first, or move them to the standby`;
    throw this.#refused(new SyncerError('PROMOTE_SOURCE_WRITTEN', text));
  }

  /** Refuses while clients use the source in ways that one second of its log does not show. With --accept-loss it warns. */
  async #refuseSourceInUse(): Promise<void> {
    const { standby } = this.#options;
    const [write, streams] = await Promise.all([
      standby.lastDirectWrite(),
      standby.clientStreams(),
    ]);
    const reasons: string[] = [];
    const agoMs = performance.now() - (write?.atMs ?? Number.NEGATIVE_INFINITY);
    if (agoMs < LOOK_BACK_MS && !this.#isSourceWritten) {
      const text = `a client wrote directly to the source ${Math.round(agoMs / 1_000)} s ago (${describeWrite(write)})`;
      // Without forwarding, clients have to use the source until just before the promotion, and are down while it waits.
      if (!standby.forwardsWrites) this.#notes.push(`${text}: make sure that it has stopped`);
      else
        reasons.push(
          `${text}: move it to the standby, and try again ${LOOK_BACK_MS / 1_000} s after its last write`,
        );
    }
    if (streams.isPartial) {
      this.#notes.push(
        'a member of the source does not serve /metrics here, so its open client streams are unknown: stop the source after the promotion',
      );
    }
    if (streams.keepalives > 0) {
      reasons.push(
        `clients still renew leases at the source (open keepalive streams: ${streams.keepalives}), so a lock could get a second holder: close their connections`,
      );
    } else if (streams.watches > 0) {
      this.#notes.push(
        `clients still watch the source (open streams: ${streams.watches}), and will miss all later changes: close their connections, or stop the source`,
      );
    }
    if (reasons.length === 0) return;
    if (!this.request.acceptLoss) {
      throw this.#refused(new SyncerError('PROMOTE_SOURCE_WRITTEN', reasons.join('; ')));
    }
    this.#notes.push(...reasons);
    // These clients will keep creating revisions at the source, which the standby has to skip.
    this.#isSourceWritten = true;
  }

  /** Brings members level with our log while the source is silent. If we do not lead, that is done after `end`. */
  async #levelAlone(signal: AbortSignal): Promise<void> {
    const { standby } = this.#options;
    const isEnough = (isLate: boolean): boolean => !standby.isLeading || this.#isLevel(isLate);
    if (standby.isLeading) await this.#reach(standby.committed, STRAGGLER_MS, signal, isEnough);
    if (!(standby.isLeading || standby.isWhole)) {
      const text =
        'the data directory does not know all that the standby has: make one of its members a cluster of its own, with `etcd --force-new-cluster`';
      throw this.#refused(new SyncerError('PROMOTE_INCONSISTENT', text));
    }
  }

  /**
   * Waits until all members have the source's entry `index`. Once a majority has it, the others get no more than
   * `patienceMs` in all: they may hang, or need a database that nobody can give them.
   */
  async #reach(
    index: number,
    patienceMs: number,
    signal: AbortSignal,
    isEnough = this.#isLevel,
  ): Promise<void> {
    const { standby } = this.#options;
    const startedMs = performance.now();
    for (;;) {
      const waitedMs = performance.now() - startedMs;
      if (standby.confirmed >= index && isEnough(waitedMs >= patienceMs)) return;
      if (waitedMs >= LEVEL_MS) {
        const text = `members of the standby lack entries that the source had at ${index}`;
        throw this.#refused(new SyncerError('PROMOTE_INCONSISTENT', text));
      }
      await standby.nextStep(LEVEL_MS - waitedMs, signal);
    }
  }

  readonly #isLevel = (isLate: boolean): boolean => {
    const { isLevel, isSafe } = this.#options.standby;
    return isLevel || (isSafe && isLate);
  };

  #refused(error: SyncerError): SyncerError {
    this.#hindrances = [{ code: error.code, text: error.message }];
    return error;
  }
}

function describeWrite(write: DirectWrite | undefined): string {
  if (write?.key === undefined) return write?.kind ?? 'not known';
  return `key ${quote(write.key.slice(0, KEY_CHARACTERS))}`;
}
