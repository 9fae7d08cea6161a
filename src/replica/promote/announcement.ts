import { errorText } from '../../base/errors/errors.ts';
import { idsOf } from '../../clusters/differing-members.ts';
import {
  readHighestEpoch,
  storePromotedEpoch,
  withdrawEpoch,
} from '../../clusters/primary/highest-epoch.ts';
import { nextEpoch, type PrimaryRecord, type Roles } from '../../clusters/primary/record.ts';
import type { Context } from '../../config/context.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { txnAsRoot } from '../core/skip-revisions.ts';
import {
  type PromotionFacts,
  readPromotionFacts,
  storePromotionFacts,
} from '../records/promotion-facts.ts';
import type { ReplicaSession } from '../session/session.ts';
import { membersNamedIn } from './differing-members.ts';
import {
  detectKubernetes,
  detectKubernetesOffline,
  encodePrimaryTxn,
  type Hazards,
  nextStandbyEpoch,
  warnIfClosed,
} from './primary-entry.ts';

const NO_HAZARDS: Hazards = { mayMislead: false, isKubernetes: undefined };

type Failover = Pick<PromotionFacts, 'isFailover' | 'mayMislead' | 'revisionToPass'>;

/** The primary record that a session writes when it promotes its standby. Only an abort makes a method reject. */
export class Announcement {
  readonly #context: Context;
  readonly #session: ReplicaSession;
  #highestEpoch = 0;
  #promotedEpoch = 0;
  /** The data directory's, before `check` has raised it. */
  #storedEpoch = 0;
  #failover: Failover = {};
  #isBelowSource = false;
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

  /** Notes, also for a later process, that the promotion may lose writes. */
  async markFailover(risks: Omit<Failover, 'isFailover'>): Promise<void> {
    this.#failover = { ...risks, isFailover: true };
    await storePromotionFacts(this.#context, stored => ({ ...stored, ...this.#failover }));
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
      const { isFailover, mayMislead, revisionToPass } = facts;
      this.#failover = { isFailover, mayMislead, revisionToPass, ...this.#failover };
      this.#commonRevision ??= facts.commonRevision;
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not read how the promotion began');
      this.#failover = { isFailover: true, ...this.#failover, mayMislead: true };
    }
  }

  /** Reads what the record depends on, if anything. That is known after `load` and the watch reset. */
  async inspectData(readRevision: () => Promise<number>, signal: AbortSignal): Promise<void> {
    if (!this.#mayMislead) return;
    await this.hasKubernetesData(signal);
    const { revisionToPass = 0 } = this.#failover;
    this.#isBelowSource = revisionToPass > 0 && (await readRevision()) < revisionToPass;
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
    const isFailover = cause === 'promotion' && this.#failover.isFailover;
    const { readiness, cluster } = this.#session;
    const differingMembers = idsOf(membersNamedIn(readiness.problems, cluster.real));
    const record = { ...this.#roles, epoch, cause, commonRevision, isFailover, differingMembers };
    if (cause === 'promotion') this.#promotedEpoch = epoch;
    const hazards = cause === 'switchover' ? NO_HAZARDS : this.#hazards;
    const txn = encodePrimaryTxn(this.#context.config.checkpointPrefix, record, hazards);
    return txnAsRoot(txn, requestId(cluster.virtual[0].id));
  }

  /** Call this once the standby has its own leader. Returns a warning if the members have closed the record. */
  async check(): Promise<readonly PromotionIssue[]> {
    await storePromotedEpoch(this.#context, this.#promotedEpoch);
    if (!this.#mayMislead) return [];
    return await warnIfClosed(this.#context, this.#session.clientPorts, this.#roles, this.#hazards);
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

  get #hazards(): Hazards {
    return {
      mayMislead: this.#mayMislead,
      isKubernetes: this.#isKubernetes,
      isBelowSource: this.#isBelowSource,
    };
  }

  get #mayMislead(): boolean {
    const { watchReset, node } = this.#session;
    return (
      this.#failover.mayMislead === true ||
      watchReset.outcome.failure !== undefined ||
      node.leader.skip.hasMissedJump
    );
  }

  #raise(epoch: number): void {
    this.#highestEpoch = Math.max(this.#highestEpoch, epoch);
  }
}
