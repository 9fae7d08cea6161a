import { SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { Condition } from '../base/util/condition.ts';
import { type Message, type MessageHead, MessageType } from '../etcd/wire/types.ts';
import { formatId } from './peer-http.ts';
import type { TransportEvents } from './types.ts';

/** A real member that sends a POST also reveals its term on a stream within this time. */
const CONFIRM_TIMEOUT_MS = 5_000;
const REPORT_INTERVAL_MS = 60_000;

/**
 * Protects the source against forged messages. Without mutual TLS, any client that can reach
 * etcd-syncer's peer port can POST in a member's name. If the learner responded to such a message,
 * with a higher term or an entry that the member never sent, it would depose the member or make it
 * panic. This class tracks the highest term seen over a trusted channel (a stream dialed to a
 * member's own address, or mutual TLS), against which other senders' terms are checked.
 */
export class TermVerifier {
  readonly #logger: Logger;
  readonly #onUntrustedPeer: TransportEvents['onUntrustedPeer'];
  readonly #termSeen = new Condition();
  #highest = 0;
  #unverified:
    | { readonly term: number; readonly from: bigint; readonly address: string }
    | undefined;
  #timer: NodeJS.Timeout | undefined;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(logger: Logger, onUntrustedPeer: TransportEvents['onUntrustedPeer']) {
    this.#logger = logger;
    this.#onUntrustedPeer = onUntrustedPeer;
  }

  /**
   * Returns true if this term, or a later one, is seen over a trusted channel within a few seconds.
   * It waits because a POST, such as a snapshot, may arrive first.
   */
  async waitForTerm(term: number): Promise<boolean> {
    return await this.#termSeen.until(() => this.#highest >= term, {
      timeoutMs: CONFIRM_TIMEOUT_MS,
    });
  }

  /**
   * Records a message from a trusted channel. Pre-votes are skipped, since their term has not
   * started yet.
   */
  recordTrusted({ type, term }: Message): void {
    if (type === MessageType.PreVote || type === MessageType.PreVoteResp) return;
    this.#highest = Math.max(this.#highest, term);
    this.#termSeen.notify();
  }

  /**
   * Records a dropped message from an unauthenticated sender. Reports it as forged unless a member
   * confirms its term in time.
   */
  recordUntrusted({ type, term, from }: MessageHead, address: string): void {
    if (
      type === MessageType.PreVote ||
      term <= Math.max(this.#highest, this.#unverified?.term ?? 0)
    ) {
      return;
    }
    this.#unverified = { term, from, address };
    this.#timer ??= setTimeout(() => this.#checkUnverified(), CONFIRM_TIMEOUT_MS);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #checkUnverified(): void {
    const unverified = this.#unverified;
    const now = performance.now();
    this.#timer = undefined;
    this.#unverified = undefined;
    if (unverified === undefined || unverified.term <= this.#highest) return;
    if (now - this.#reportedMs < REPORT_INTERVAL_MS) return;
    this.#reportedMs = now;
    const { from, address, term } = unverified;
    const details = { peer: formatId(from), address, term, heard: this.#highest };
    const text =
      "dropped messages sent in a member's name: no member has confirmed their term on its own stream";
    this.#logger.error({ code: 'PEER_FORGED', ...details }, text);
    this.#onUntrustedPeer(new SyncerError('PEER_FORGED', text, details));
  }
}
