import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member, MembershipState } from '../../base/model/changes.ts';
import type { PublishStatus } from '../../contract/status/source-status.ts';
import { encodeMemberAttrSet, encodeV2Attributes } from '../../etcd/wire/member-attributes.ts';
import type { PublishForm } from '../../raft/publish-form.ts';
import { requestId } from '../membership/request-id.ts';
import type { MemberAnswer, NoAnswer } from './member-answers.ts';
import { decidePublish } from './publish-verdict.ts';

/** Interval between polls of the members. Two consecutive polls must agree. */
const POLL_MS = 5_000;
/** How long to wait for a proposal to commit before repeating it. A leader change can drop it. */
const REPEAT_MS = 30_000;

export interface PublisherOptions {
  readonly memberId: bigint;
  readonly name: string;
  readonly logger: Logger;
  /** True if the learner has caught up, knows a leader, is not a voter and is not stopping. */
  readonly isReady: () => boolean;
  readonly commit: () => number;
  readonly resolved: () => number;
  /** The membership as of `resolved()`, the last entry applied to the local state. */
  readonly membership: () => MembershipState;
  /** The other members as of the committed entries. */
  readonly others: () => readonly Member[];
  readonly ask: (member: Member) => Promise<MemberAnswer | NoAnswer>;
  /** Sends a proposal to the leader. Returns false if there is no leader. */
  readonly propose: (data: Uint8Array) => boolean;
  readonly report: (error: SyncerError) => void;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Defaults to POLL_MS. */
  readonly pollMs?: number;
}

/**
 * With --publish-name, publishes the learner's name, without client URLs, so that etcd lists it as
 * started (EtcdServer.publish). Runs once per learner, and finishes when the committed entry comes
 * back.
 *
 * A wrongly encoded entry would crash members. So it is proposed only after two consecutive polls
 * of all members agree that it is safe (see `decidePublish`), and everything committed at the first
 * poll has been applied locally.
 */
export class Publisher {
  readonly #options: PublisherOptions;
  #status: PublishStatus = { state: 'waiting' };
  #proposedMs = Number.NEGATIVE_INFINITY;
  /** The result of the previous poll, if it allowed a proposal. */
  #previous: { readonly facts: string; readonly commit: number } | undefined;

  constructor(options: PublisherOptions) {
    this.#options = options;
  }

  get status(): PublishStatus {
    return this.#status;
  }

  /**
   * Polls and proposes until the name is published or the signal is aborted. Refusals and
   * unreachable members do not cause a rejection.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { pollMs = POLL_MS } = this.#options;
    while (!signal.aborted && !(await this.#poll(signal))) {
      await sleep(pollMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Returns true once the name is published. */
  async #poll(signal: AbortSignal): Promise<boolean> {
    const { isReady, others, ask, commit, now } = this.#options;
    const isProposalPending = now() - this.#proposedMs < REPEAT_MS;
    const targets = isProposalPending ? [] : others();
    const previous = isReady() ? this.#previous : undefined;
    this.#previous = undefined;
    const commitAtPoll = commit();
    const answers = new Map<bigint, MemberAnswer | NoAnswer>();
    if (isReady()) {
      await Promise.all(targets.map(async member => answers.set(member.id, await ask(member))));
    }
    if (signal.aborted || !isReady()) return false;
    // There is no await between here and the proposal, so the inputs cannot change after the
    // decision.
    const verdict = decidePublish({ ...this.#inputs(), answers });
    if (verdict.kind === 'published') this.#markPublished();
    else if (isProposalPending) return false;
    else if (verdict.kind === 'refused') this.#markRefused(verdict.reason);
    else if (previous?.facts !== verdict.facts) this.#markAllowed(verdict.facts, commitAtPoll);
    else if (this.#options.resolved() < previous.commit)
      this.#markAllowed(verdict.facts, previous.commit);
    else this.#propose(verdict.form);
    return verdict.kind === 'published';
  }

  #inputs() {
    const { memberId, name, membership, others } = this.#options;
    return { memberId, name, membership: membership(), others: others().map(({ id }) => id) };
  }

  #markPublished(): void {
    const { logger, name } = this.#options;
    logger.info({ name }, "published the learner's name");
    this.#status = { state: 'published' };
  }

  /** Records a refusal, and reports it when the reason has changed. */
  #markRefused(reason: string): void {
    if (this.#status.reason !== reason) {
      this.#options.report(
        new SyncerError('PUBLISH_REFUSED', `did not publish the learner's name: ${reason}`),
      );
    }
    this.#status = { state: 'refused', reason };
  }

  #markAllowed(facts: string, commit: number): void {
    this.#previous = { facts, commit };
    this.#status = { state: 'waiting' };
  }

  #propose(form: PublishForm): void {
    const { memberId, name, propose, now, logger } = this.#options;
    const attributes = { requestId: requestId(memberId), memberId, name, clientUrls: [] };
    const data = form === 'v2' ? encodeV2Attributes(attributes) : encodeMemberAttrSet(attributes);
    // Set this even if there is no leader, so that the next attempt waits just as long.
    this.#proposedMs = now();
    if (!propose(data)) return;
    this.#status = { state: 'proposed' };
    logger.info({ name, form }, "proposed the learner's name");
  }
}
