import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { Condition } from '../../base/util/condition.ts';
import { required } from '../../base/util/required.ts';
import type { ProgressSampler } from '../../base/util/while-advancing.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { PEER_VERSION } from '../../transport/post-message.ts';
import { newTransportStats } from '../../transport/types.ts';
import { HeldRequests } from '../core/held-requests.ts';
import { PostingLink } from '../peer/posting-link.ts';
import type { Survey } from './survey.ts';

const RESEND_MS = 100;
/** A member without a leader campaigns within two election timeouts, by default 2 s. */
const CAMPAIGN_MS = 10_000;

export type MessageFields = Partial<Message> & Pick<Message, 'type'>;

/**
 * Exchanges raft messages with the responding members, as one of the virtual ones. It only dials, so
 * it works from any host.
 */
export class Channel implements Disposable {
  readonly survey: Survey;
  /** Normally the last virtual member to be removed. An instance is also least likely to use it. */
  readonly self: Member;
  readonly signal: AbortSignal;
  /** See `catchUpProgress`. */
  readonly progress: ProgressSampler;
  readonly listeners = new Set<(message: Message) => void>();
  /** The proposals that the members have forwarded, until a leader takes them. */
  readonly proposals = new HeldRequests<Message>();
  readonly #links: ReadonlyMap<bigint, PostingLink>;
  readonly #changed = new Condition();
  readonly #closed = new AbortController();
  #lostStreams = 0;

  constructor(
    survey: Survey,
    logger: Logger,
    signal: AbortSignal,
    progress: ProgressSampler = () => undefined,
  ) {
    const { ports, responding, remaining } = survey;
    this.survey = survey;
    this.progress = progress;
    this.self = required(remaining.at(-1), 'a virtual member');
    this.signal = AbortSignal.any([signal, this.#closed.signal]);
    const connect = (member: Member): PostingLink =>
      new PostingLink({
        member,
        identity: { clusterId: ports.clusterId, memberId: this.self.id, peerUrls: [] },
        http: ports.http,
        version: () => PEER_VERSION,
        stats: newTransportStats(),
        logger: logger.child({}, { level: 'error' }),
        onMessage: message => this.#receive(member, message),
        onConnected: () => this.#changed.notify(),
        onDisconnected: () => {
          this.#lostStreams += 1;
        },
        onRemoved: () => undefined,
      });
    this.#links = new Map(responding.map(member => [member.id, connect(member)]));
    for (const link of this.#links.values()) link.start();
  }

  /** A member keeps one stream per ID, so this rises when another process uses the same one. */
  get lostStreams(): number {
    return this.#lostStreams;
  }

  send(to: Member, fields: MessageFields): void {
    this.#links.get(to.id)?.send(raftMessage({ from: this.self.id, to: to.id, ...fields }));
  }

  /** Repeats a request until the member sends a matching message; undefined after the timeout. */
  async ask(
    to: Member,
    request: MessageFields | undefined,
    matches: (message: Message) => boolean,
    timeoutMs: number,
  ): Promise<Message | undefined> {
    let response: Message | undefined;
    const listener = (message: Message): void => {
      if (message.from === to.id && matches(message)) response ??= message;
    };
    const send = (): void => request && this.send(to, request);
    const wait = { signal: this.signal, timeoutMs };
    const timer = setInterval(send, RESEND_MS);
    this.listeners.add(listener);
    try {
      if (!(await this.#changed.until(() => this.#links.get(to.id)?.isConnected === true, wait)))
        return undefined;
      send();
      await this.#changed.until(() => response !== undefined, wait);
      return response;
    } finally {
      clearInterval(timer);
      this.listeners.delete(listener);
    }
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
    for (const link of this.#links.values()) link.stop();
  }

  #receive({ id }: Member, message: Message): void {
    if (message.from !== id || message.to !== this.self.id) return;
    if (message.type === MessageType.Prop) this.proposals.add(message, performance.now());
    for (const listener of this.listeners) listener(message);
    this.#changed.notify();
  }
}

/**
 * Returns the terms of the members' last entries, from their next campaigns. This changes nothing at
 * them. It omits the members that do not campaign, because they have a leader.
 */
export async function hearLastTerms(
  survey: Survey,
  logger: Logger,
  signal: AbortSignal,
): Promise<readonly number[]> {
  using channel = new Channel(survey, logger, signal);
  const isCampaign = ({ type }: Message): boolean =>
    type === MessageType.PreVote || type === MessageType.Vote;
  const campaigns = await Promise.all(
    survey.responding.map(member => channel.ask(member, undefined, isCampaign, CAMPAIGN_MS)),
  );
  return campaigns.flatMap(campaign => campaign?.logTerm ?? []);
}
