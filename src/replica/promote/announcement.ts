import { errorText } from '../../base/errors/errors.ts';
import {
  readHighestEpoch,
  storePromotedEpoch,
  withdrawEpoch,
} from '../../clusters/primary/highest-epoch.ts';
import { nextEpoch, type PrimaryRecord, type Roles } from '../../clusters/primary/record.ts';
import type { Context } from '../../config/context.ts';
import type { PromotionIssue } from '../../contract/promotion/issues.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { txnAsRoot } from '../core/skip-revisions.ts';
import { readPromotionFacts, storePromotionFacts } from '../records/promotion-facts.ts';
import type { ReplicaSession } from '../session/session.ts';
import {
  detectKubernetes,
  detectKubernetesOffline,
  encodePrimaryTxn,
  nextStandbyEpoch,
  warnIfClosed,
} from './primary-entry.ts';

/** The primary record that a session writes when it promotes its standby. Only an abort makes a method reject. */
export class Announcement {
  readonly #context: Context;
  readonly #session: ReplicaSession;
  #highestEpoch = 0;
  #promotedEpoch = 0;
  /** The data directory's, before `check` has raised it. */
  #storedEpoch = 0;
  #isMarked = false;
  #commonRevision: number | undefined;
  #isKubernetes: boolean | undefined;

  constructor(context: Context, session: ReplicaSession) {
    this.#context = context;
    this.#session = session;
  }

  /** Learns the current epoch from the standby. Call it before clients have to wait. */
  async prepare(): Promise<void> {
    this.#raise(await nextStandbyEpoch(this.#context, this.#session.clientPorts, this.#roles));
  }

  /** Notes, also for a later process, that clients may keep revisions or watches of the source. */
  async markMisleading(): Promise<void> {
    this.#isMarked = true;
    await storePromotionFacts(this.#context, stored => ({ ...stored, mayMislead: true }));
  }

  /** Puts it in the record, for a failback from an empty data directory. */
  noteCommonRevision(revision: number): void {
    this.#commonRevision = Math.max(revision, this.#commonRevision ?? 0);
  }

  /** Reads what earlier processes have stored. */
  async load(): Promise<void> {
    const { config, logger } = this.#context;
    this.#storedEpoch = await readHighestEpoch(this.#context);
    this.#raise(this.#storedEpoch);
    try {
      const facts = await readPromotionFacts(config.dataDir);
      this.#isMarked ||= facts.mayMislead === true;
      this.#commonRevision ??= facts.commonRevision;
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not read how the promotion began');
      this.#isMarked = true;
    }
  }

  /** Searches for Kubernetes' keys if the record depends on them. That is known after `load` and the watch reset. */
  async inspectData(signal: AbortSignal): Promise<void> {
    if (this.#mayMislead) await this.hasKubernetesData(signal);
  }

  async hasKubernetesData(signal: AbortSignal): Promise<boolean> {
    const { isDisconnected, link, node, clientPorts } = this.#session;
    // A login goes through the source's log. A source that returns during a failover is too late.
    const isReplicating = node.servesReads && !node.leader.hasEndedReplication;
    const hasSource = isReplicating && !isDisconnected && link.hasLeaderContact;
    const detect = hasSource ? detectKubernetes : detectKubernetesOffline;
    const found = await detect(this.#context, clientPorts, signal);
    this.#isKubernetes ||= found ?? this.#isKubernetes;
    return this.#isKubernetes === true;
  }

  nextEpoch(): number {
    return nextEpoch(Date.now(), this.#highestEpoch);
  }

  /** Returns the raft entry. */
  encode(cause: PrimaryRecord['cause'], epoch = this.nextEpoch()): Uint8Array {
    const commonRevision = cause === 'promotion' ? this.#commonRevision : undefined;
    const record = { ...this.#roles, epoch, cause, commonRevision };
    if (cause === 'promotion') this.#promotedEpoch = epoch;
    const mayMislead = cause !== 'switchover' && this.#mayMislead;
    const txn = encodePrimaryTxn(
      this.#context.config.checkpointPrefix,
      record,
      mayMislead,
      this.#isKubernetes,
    );
    return txnAsRoot(txn, requestId(this.#session.cluster.virtual[0].id));
  }

  /** Call this once the standby has its own leader. Returns a warning if the members have closed the record. */
  async check(): Promise<readonly PromotionIssue[]> {
    await storePromotedEpoch(this.#context, this.#promotedEpoch);
    if (!this.#mayMislead) return [];
    return await warnIfClosed(
      this.#context,
      this.#session.clientPorts,
      this.#roles,
      this.#isKubernetes,
    );
  }

  /**
   * Call this if the promoted standby has an alarm, under which the members reject the record. The
   * status probe then writes it. If they have accepted it after all, the probe stores its epoch again.
   */
  async withdraw(): Promise<void> {
    if (this.#promotedEpoch > this.#storedEpoch)
      await withdrawEpoch(this.#context, this.#promotedEpoch, this.#storedEpoch);
  }

  get #roles(): Roles {
    return { primary: this.#session.cluster.clusterId, standby: this.#session.learner.clusterId };
  }

  get #mayMislead(): boolean {
    const { watchReset, node } = this.#session;
    return (
      this.#isMarked || watchReset.outcome.failure !== undefined || node.leader.skip.hasMissedJump
    );
  }

  #raise(epoch: number): void {
    this.#highestEpoch = Math.max(this.#highestEpoch, epoch);
  }
}
