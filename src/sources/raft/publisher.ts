import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member, MembershipState } from '../../base/model/changes.ts';
import { encodeMemberAttrSet, encodeV2Attributes } from '../../etcd/wire/member-attributes.ts';
import type { PublishForm } from '../../raft/publish-form.ts';
import type { PublishStatus } from '../../server/status/source-status.ts';
import type { MemberAnswer, NoAnswer } from './member-answers.ts';
import { judgePublish } from './publish-verdict.ts';
import { requestId } from './request-id.ts';

/** Pause between two looks at the members, which must give the same result. */
const LOOK_MS = 5_000;
/** A proposal can be lost with its leader; until then it may still come back. */
const REPEAT_MS = 30_000;

export interface PublisherOptions {
  readonly memberId: bigint;
  readonly name: string;
  readonly logger: Logger;
  /** True when we have caught up, know a leader, and are neither promoted nor stopping. */
  readonly isReady: () => boolean;
  readonly commit: () => number;
  readonly resolved: () => number;
  /** The membership as of the resolved entries. */
  readonly membership: () => MembershipState;
  /** The other members as of the entries committed. */
  readonly others: () => readonly Member[];
  readonly ask: (member: Member) => Promise<MemberAnswer | NoAnswer>;
  /** Hands the data of an entry to the leader; false without one. */
  readonly propose: (data: Uint8Array) => boolean;
  readonly report: (error: SyncerError) => void;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** LOOK_MS unless given. */
  readonly lookMs?: number;
}

/**
 * Publishes the name of our seat, without client URLs, so that it counts as started (EtcdServer.publish). Once
 * for a seat: it ends when the committed entry has come back.
 */
export class Publisher {
  readonly #options: PublisherOptions;
  #status: PublishStatus = { state: 'waiting' };
  #proposedMs = Number.NEGATIVE_INFINITY;
  /** The outcome of the previous look, if it allowed a proposal. */
  #before: { readonly facts: string; readonly commit: number } | undefined;

  constructor(options: PublisherOptions) {
    this.#options = options;
  }

  get status(): PublishStatus {
    return this.#status;
  }

  /** Looks and proposes until the name is published or the signal is aborted. Refusals and silent members do not reject. */
  async run(signal: AbortSignal): Promise<void> {
    const { lookMs = LOOK_MS } = this.#options;
    while (!signal.aborted && !(await this.#look(signal))) {
      await sleep(lookMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /** True when the name is published. */
  async #look(signal: AbortSignal): Promise<boolean> {
    const { isReady, others, ask, commit, now } = this.#options;
    const waitsForEntry = now() - this.#proposedMs < REPEAT_MS;
    const asked = waitsForEntry ? [] : others();
    const before = isReady() ? this.#before : undefined;
    this.#before = undefined;
    const seenCommit = commit();
    const answers = new Map<bigint, MemberAnswer | NoAnswer>();
    if (isReady()) {
      await Promise.all(asked.map(async member => answers.set(member.id, await ask(member))));
    }
    if (signal.aborted || !isReady()) return false;
    // Nothing is awaited from here to the proposal, so the facts cannot change after they are judged.
    const verdict = judgePublish({ ...this.#facts(), answers });
    if (verdict.kind === 'published') this.#published();
    else if (waitsForEntry) return false;
    else if (verdict.kind === 'refused') this.#refused(verdict.reason);
    else if (before?.facts !== verdict.facts) this.#allowed(verdict.facts, seenCommit);
    else if (this.#options.resolved() < before.commit) this.#allowed(verdict.facts, before.commit);
    else this.#propose(verdict.form);
    return verdict.kind === 'published';
  }

  #facts() {
    const { memberId, name, membership, others } = this.#options;
    return { memberId, name, membership: membership(), others: others().map(({ id }) => id) };
  }

  #published(): void {
    const { logger, name } = this.#options;
    logger.info({ name }, 'our name is published');
    this.#status = { state: 'published' };
  }

  /** Records a refusal, and reports it when the reason has changed. */
  #refused(reason: string): void {
    if (this.#status.reason !== reason) {
      this.#options.report(new SyncerError('PUBLISH_REFUSED', `not published: ${reason}`));
    }
    this.#status = { state: 'refused', reason };
  }

  #allowed(facts: string, commit: number): void {
    this.#before = { facts, commit };
    this.#status = { state: 'waiting' };
  }

  #propose(form: PublishForm): void {
    const { memberId, name, propose, now, logger } = this.#options;
    const attributes = { requestId: requestId(memberId), memberId, name, clientUrls: [] };
    const data = form === 'v2' ? encodeV2Attributes(attributes) : encodeMemberAttrSet(attributes);
    // Set even when there is no leader to send to: the next attempt comes no sooner for that.
    this.#proposedMs = now();
    if (!propose(data)) return;
    this.#status = { state: 'proposed' };
    logger.info({ name, form }, 'proposed our name');
  }
}
