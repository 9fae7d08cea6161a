import type { ServerResponse } from 'node:http';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { encodeAppendFrame } from '../../etcd/wire/append-frame.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { DialSteering } from '../../transport/dial-steering.ts';
import { fetchMembers, listsNoMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { ServedStream } from '../../transport/served-stream.ts';
import { StreamReader } from '../../transport/stream-reader.ts';
import type {
  PeerMember,
  StreamKind,
  TransportIdentity,
  TransportStats,
} from '../../transport/types.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { LeaderPoster } from './leader-poster.ts';

/**
 * How long the streams must be unchanged before messages are posted. A member that can dial has done
 * so by then, and another process with the same member ID would have taken over the reader's stream.
 */
export const STABLE_MS = 2_000;
/** Time for a member to notice a closed stream, and to campaign again. */
const AWAIT_POST_MS = 10_000;
const RESPONSES: ReadonlySet<number> = new Set([
  MessageType.AppResp,
  MessageType.HeartbeatResp,
  MessageType.PreVoteResp,
  MessageType.VoteResp,
]);

export interface LinkPath {
  readonly url: string;
  readonly preferredUrl: string | undefined;
}

export interface MemberLinkOptions {
  readonly member: PeerMember;
  /** The virtual member that acts as the leader. */
  readonly identity: TransportIdentity;
  /** Returns its current URLs, best first. Defaults to those of `identity`. */
  readonly ownUrls?: () => readonly string[];
  /** True if a majority of the voters has streams to and from this process, as that member. */
  readonly hasMajority?: () => boolean;
  readonly http: PeerHttp;
  readonly version: () => string;
  readonly stats: TransportStats;
  readonly logger: Logger;
  readonly onMessage: (message: Message) => void;
  /** Called when the member has opened both streams, and again when it reopens either. */
  readonly onConnected: () => void;
  readonly onDisconnected: () => void;
  /** Called when the member reports that the virtual member has been removed from the cluster. */
  readonly onRemoved: () => void;
}

/**
 * The raft streams between one real member and the virtual member that leads.
 *
 * Messages are normally sent on streams that the real member has dialed. Those reach the one
 * process that listens at the address in the member list, so only that process can lead.
 *
 * If that address has moved from a dead host, the member keeps its old streams for minutes. Messages
 * are posted meanwhile, once a message from the member has proved that it reaches this process.
 *
 * A member that has missed the virtual member's move from another instance cannot prove that. The
 * streams of a majority prove it instead.
 *
 * A member that is restarted before its first snapshot knows no peers, and so neither opens nor
 * accepts a stream. Both sides post until it has installed one.
 */
export class MemberLink {
  readonly steering: DialSteering;
  readonly #options: MemberLinkOptions;
  readonly #poster: LeaderPoster;
  readonly #served: Partial<Record<StreamKind, ServedStream>> = {};
  #reader: StreamReader;
  /** When any stream last opened or closed. */
  #changedMs = 0;
  /** True once this process is known to have the virtual member's address. */
  #mayPost = false;
  #isPosting = false;
  /** Runs while the reader is closed to make the member post. */
  #redial: NodeJS.Timeout | undefined;
  #isPaused = false;
  /** Set while the member refuses the stream, because it does not know the virtual member. */
  #refusal: { checkedMs: number; hasNoPeers: boolean } | undefined;

  constructor(options: MemberLinkOptions) {
    this.#options = options;
    this.steering = new DialSteering(options.ownUrls ?? (() => options.identity.peerUrls));
    this.#reader = this.#createReader();
    this.#poster = new LeaderPoster(options, () => {
      if (this.#isPosting) options.onConnected();
    });
  }

  get isConnected(): boolean {
    return this.#isDialed || this.#isPosting;
  }

  /** True if the streams in both directions are open. */
  get isEstablished(): boolean {
    return this.#isDialed && this.#reader.isOpen;
  }

  /** The URL of the open stream from the member, and the preferred one if that is another. */
  get path(): LinkPath | undefined {
    const { isOpen, url, preferredUrl } = this.#reader;
    return isOpen ? { url, preferredUrl } : undefined;
  }

  start(): void {
    // The reader handles its own errors and runs until it is stopped.
    void this.#reader.run();
  }

  stop(): void {
    clearTimeout(this.#redial);
    this.#redial = undefined;
    this.#reader.stop();
    this.#refusal = undefined;
    this.#stopPosting();
    this.#drop();
  }

  /** A member writes to one stream per ID, so a paused link leaves that to another process. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    clearTimeout(this.#redial);
    this.#redial = undefined;
    this.#reader.stop();
    if (isPaused) return;
    this.#reader = this.#createReader();
    this.start();
  }

  /** Makes the member dial again, if it uses a fallback path without need. */
  steer(): void {
    const isOnFallback = this.#reader.preferredUrl !== undefined;
    const isFirstPathUp = this.isEstablished && !isOnFallback;
    if (this.steering.isDue(isFirstPathUp, performance.now(), isOnFallback)) this.#drop();
  }

  /** Call this when the member has posted a message to any virtual member of this process. */
  posted(): void {
    this.#allowPosting();
  }

  /** True if the messages that the member posts should be passed to `receivePost`. */
  get readsPosts(): boolean {
    return this.#refusal?.hasNoPeers === true;
  }

  /** Takes only responses, because anyone who reaches the port can post. */
  receivePost(message: Message): void {
    const { member, identity, onMessage } = this.#options;
    const isOfLink = message.from === member.id && message.to === identity.memberId;
    if (this.readsPosts && isOfLink && RESPONSES.has(message.type)) onMessage(message);
  }

  /** Adopts a stream that the member has dialed, replacing any older stream of the same kind. */
  attach(kind: StreamKind, response: ServerResponse): void {
    const older = this.#served[kind];
    this.#served[kind] = new ServedStream(kind, response, closed => {
      if (this.#served[kind] !== closed) return;
      delete this.#served[kind];
      this.#stopPosting();
      this.#options.onDisconnected();
    });
    older?.destroy();
    this.#reopenReader();
    if (!this.#isDialed) return;
    this.#refusal = undefined;
    this.#stopPosting();
    this.#options.onConnected();
  }

  send(message: Message): void {
    if (this.#isPosting) this.#poster.send(message);
    else if (message.type === MessageType.App) this.append(message, 0, []);
    else if (this.#served.message?.send(message) === true) this.#options.stats.sentMessages += 1;
  }

  /** Sends the entries that follow `head.index`. They must all have the given `term` and `type`. */
  append(head: Message, term: number, entries: readonly Uint8Array[], type?: number): void {
    if (this.#isPosting) this.#poster.append(head, term, entries, type);
    if (this.#isPosting || this.#served.msgapp === undefined) return;
    this.#options.stats.sentMessages += 1;
    this.#served.msgapp.write(encodeAppendFrame(head, term, entries, type));
  }

  get #isDialed(): boolean {
    return this.#served.msgapp !== undefined && this.#served.message !== undefined;
  }

  #createReader(): StreamReader {
    const { onMessage } = this.#options;
    return new StreamReader({
      ...this.#options,
      kind: 'message',
      isCongested: () => false,
      onVersion: () => undefined,
      onPartialAppend: () => undefined,
      onMessage: message => {
        if (message.type === MessageType.PreVote || message.type === MessageType.Vote)
          this.#onCampaign();
        onMessage(message);
      },
      onPathFailed: () => this.#drop(),
      onDialed: status => void this.#onDialed(status),
      onOpened: () => {
        this.#refusal = undefined;
        this.#changedMs = performance.now();
      },
      onLost: () => this.#setPosting(false),
    });
  }

  /** A member that knows other peers may be an independent cluster, which must not be disturbed. */
  async #onDialed(status: number | undefined): Promise<void> {
    if (status !== 404) {
      if (this.readsPosts) this.#setPosting(false);
      this.#refusal = undefined;
      return;
    }
    const nowMs = performance.now();
    this.#refusal ??= { checkedMs: nowMs, hasNoPeers: false };
    const refusal = this.#refusal;
    if (nowMs - refusal.checkedMs < STABLE_MS) return;
    refusal.checkedMs = nowMs;
    const { http, member, logger } = this.#options;
    try {
      refusal.hasNoPeers = await listsNoMembers(http, await http.urlOf(member));
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not read the member list');
    }
    if (refusal === this.#refusal) this.#setPosting(refusal.hasNoPeers);
  }

  #setPosting(isPosting: boolean): void {
    if (isPosting === this.#isPosting) return;
    if (isPosting) {
      this.#isPosting = true;
      this.#options.onConnected();
    } else {
      this.#stopPosting();
      this.#options.onDisconnected();
    }
  }

  /** A member without a leader campaigns about once per election timeout. */
  #onCampaign(): void {
    if (this.isConnected || performance.now() - this.#changedMs < STABLE_MS) return;
    // On a fallback path, the member may know no address that reaches this process.
    if (this.#mayPost || this.#reader.preferredUrl !== undefined) {
      this.#setPosting(true);
      return;
    }
    // A member posts only to those virtual members that do not read a stream from it.
    this.#reader.stop();
    this.#redial ??= setTimeout(() => this.#reopenReader(), AWAIT_POST_MS);
    void this.#checkForMissedMove();
  }

  /** The lists alone cannot tell whether the member or this process has the outdated URL. */
  async #checkForMissedMove(): Promise<void> {
    const { http, member, identity, hasMajority, logger } = this.#options;
    if (!hasMajority?.()) return;
    try {
      const { members } = await fetchMembers(http, await http.urlOf(member));
      const listed = members.find(({ id }) => id === identity.memberId);
      if (listed && !isOwn(listed, identity.peerUrls) && hasMajority()) this.#allowPosting();
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not read the member list');
    }
  }

  #allowPosting(): void {
    this.#mayPost = !this.#isDialed;
    this.#reopenReader();
  }

  #reopenReader(): void {
    if (this.#redial === undefined) return;
    clearTimeout(this.#redial);
    this.#redial = undefined;
    this.#reader = this.#createReader();
    this.start();
  }

  #stopPosting(): void {
    this.#changedMs = performance.now();
    this.#mayPost = false;
    this.#isPosting = false;
    this.#poster.clear();
  }

  #drop(): void {
    this.#served.msgapp?.destroy();
    this.#served.message?.destroy();
  }
}
