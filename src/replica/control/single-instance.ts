import { needsNewLearner } from '../../base/errors/codes/learner.ts';
import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { Condition } from '../../base/util/condition.ts';
import { pause } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { acquireLearner } from '../../learner/membership/acquire-learner.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import {
  pauseBeforeRejoining,
  removeLostLearner,
} from '../../learner/membership/remove-learner.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { Identity } from '../../storage/data-dir/identity.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import type { LeadingRole, Outcome } from '../core/role.ts';
import { FAST_POLL_MS } from '../observe/standby-members.ts';
import { checkListenUrls } from '../peer/listen-check.ts';
import type { RecordSummary } from '../records/leader-record.ts';
import { findStandby } from './find-standby.ts';
import { formerMembership, verifySourceHistory } from './former-membership.ts';
import type { DirectionParts, Instance, SessionStart } from './instance.ts';

/** How long a join may fail before the source counts as down. It may just be electing a leader. */
const OFFLINE_AFTER_MS = 3_000;
/**
 * The same for a join that has not failed yet, because at a lost site each endpoint takes 5 s to
 * time out. It allows for one such endpoint.
 */
const SILENT_AFTER_MS = 6_000;
/** Lets `rehearse --end` read its result, before a join that may end the process. */
const UNDO_REPORT_MS = 1_000;

/**
 * The roles of a direction that no other instance follows. The attempt to join the source continues
 * during the `offline` role, and ends that role when the source responds.
 */
export class SingleInstance implements Instance {
  readonly #context: ModeContext;
  readonly #parts: DirectionParts;
  /** The learner through which the standby received its entries. */
  readonly #formerId: bigint | undefined;
  readonly #joinEnded = new AbortController();
  readonly #changed = new Condition();
  #cluster: StandbyCluster;
  /** Until the join succeeds, the former learner; undefined if this directory has never led. */
  #learner: LearnerMembership | undefined;
  #joining: Promise<LearnerMembership> | undefined;
  #joiningSinceMs = 0;
  /** How often a learner could not be resumed. Each later join replaces the learner. */
  #replacements = 0;
  /** Exists during the `offline` role, and is aborted to end it. */
  #offline: AbortController | undefined;

  constructor(
    context: ModeContext,
    parts: DirectionParts,
    summary: RecordSummary | undefined,
    identity: Identity | undefined,
  ) {
    this.#context = context;
    this.#parts = parts;
    this.#cluster = parts.cluster;
    this.#formerId = summary?.learner ?? identity?.memberId;
    this.#learner =
      parts.start.planned?.learner ??
      (identity && summary && formerMembership(identity, summary.members));
  }

  async wait(): Promise<Outcome> {
    this.#joiningSinceMs = performance.now();
    this.#offline = undefined;
    this.#changed.notify();
    this.#joining ??= this.#join();
    const timer = setTimeout(() => this.#goOffline(), SILENT_AFTER_MS);
    const offline = this.#changed.until(() => this.#offline !== undefined);
    await Promise.race([this.#joining, offline]).finally(() => clearTimeout(timer));
    if (this.#offline !== undefined) return { kind: 'source-unreachable' };
    this.#learner = await this.#joining;
    return { kind: 'joined' };
  }

  async lead(_: LeadingRole, runSession: (start: SessionStart) => Promise<void>): Promise<Outcome> {
    const { logger, signal: stopping } = this.#context;
    const learner = required(this.#learner, 'the learner');
    const signal = this.#offline ? AbortSignal.any([stopping, this.#offline.signal]) : stopping;
    try {
      await runSession({ learner, cluster: this.#cluster, signal }).finally(() => {
        this.#cluster = this.#parts.opened()?.session.cluster ?? this.#cluster;
      });
    } catch (error) {
      const { code } = toSyncerError(error);
      if (code === 'STANDBY_LED' || code === 'STANDBY_REMOVED') return await this.#awaitPromotion();
      if (!needsNewLearner(code) || this.#parts.opened()?.session.hasEndedReplication) throw error;
      this.#replacements += 1;
      this.#joining = undefined;
      return { kind: 'log-lost' };
    }
    stopping.throwIfAborted();
    const session = this.#parts.opened()?.session;
    if (session?.nextCluster === undefined) return { kind: 'source-reachable' };
    this.#cluster = session.nextCluster;
    this.#learner = { ...learner, others: session.link.members };
    const names = this.#cluster.real.map(({ peerUrls }) => peerUrls.join());
    logger.info({ names }, "the standby's membership has changed; starting a new session");
    return { kind: 'members-changed' };
  }

  async close(): Promise<void> {
    this.#joinEnded.abort();
    // `wait` has reported its failure, unless the learner was no longer needed.
    await Promise.allSettled([this.#joining]);
  }

  /**
   * Waits while another process promotes the standby, and then throws STANDBY_REMOVED. Returns if the
   * member list does not show that promotion yet.
   */
  async #awaitPromotion(): Promise<Outcome> {
    const { standbyPeers, sourceId, dispatch } = this.#parts;
    const { signal } = this.#context;
    await pause(FAST_POLL_MS, signal);
    await dispatch({ kind: 'leadership-lost' });
    this.#cluster = await findStandby(this.#context, {
      tls: standbyPeers.tls,
      sourceId,
      hasEndedReplication: false,
      seen: this.#cluster,
      signal,
    });
    return { kind: 'members-changed' };
  }

  /** Retries indefinitely. */
  async #join(): Promise<LearnerMembership> {
    const { config, logger } = this.#context;
    const { source, standbyPeers } = this.#parts;
    const signal = AbortSignal.any([this.#context.signal, this.#joinEnded.signal]);
    const onRetry = (error: SyncerError): void => this.#onRetry(error);
    // A cluster usually allows only one learner, so join only if the learner can be used.
    const checkReady = async (): Promise<void> => {
      await this.#leaveOffline(signal);
      await checkListenUrls(config.standbyListenPeerUrls, standbyPeers.tls, logger);
    };
    try {
      if (this.#parts.state().undo?.isOffline) await this.#awaitUndo(signal);
      if (this.#replacements > 0) {
        await removeLostLearner(this.#context, signal, onRetry);
        await pauseBeforeRejoining(this.#replacements, signal);
      }
      const learner = await acquireLearner(this.#context, source, { signal, onRetry, checkReady });
      const formerId = this.#formerId;
      const knownTerm = this.#parts.storage.log.hardState.term;
      const check = { source, learner, formerId, knownTerm, signal, onRetry };
      await verifySourceHistory(this.#context, check);
      return learner;
    } finally {
      await this.#leaveOffline(signal);
    }
  }

  /** Stays offline until a rehearsal has ended, and any failover after it has succeeded or failed. */
  async #awaitUndo(signal: AbortSignal): Promise<void> {
    const isRunning = (): boolean => {
      const { undo, promotion } = this.#parts.state();
      return undo !== undefined || promotion === 'waiting' || promotion === 'running';
    };
    this.#goOffline();
    while (isRunning()) await pause(FAST_POLL_MS, signal);
    this.#giveUpIfPromoted();
    await pause(UNDO_REPORT_MS, signal);
  }

  #onRetry(error: SyncerError): void {
    this.#context.errors.record(error);
    this.#giveUpIfPromoted();
    if (performance.now() - this.#joiningSinceMs >= OFFLINE_AFTER_MS) this.#goOffline();
  }

  #goOffline(): void {
    if (this.#learner !== undefined) this.#offline ??= new AbortController();
    this.#changed.notify();
  }

  /** Lets a failover finish first. Rejects if that has promoted the standby. */
  async #leaveOffline(signal: AbortSignal): Promise<void> {
    if (this.#offline === undefined) return;
    await this.#context.promotions.idle();
    this.#giveUpIfPromoted();
    signal.throwIfAborted();
    this.#offline?.abort();
    await this.#changed.until(() => this.#offline === undefined, { signal });
  }

  #giveUpIfPromoted(): void {
    if (this.#parts.opened()?.session.hasEndedReplication) this.#joinEnded.abort();
  }
}
