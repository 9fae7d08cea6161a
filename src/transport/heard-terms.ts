import { SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { Condition } from '../base/util/condition.ts';
import { type Message, type MessageHead, MessageType } from '../etcd/wire/types.ts';
import { formatId } from './peer-http.ts';
import type { TransportEvents } from './types.ts';

/** A real member that sends a POST also reveals its term on a stream within this time. */
const PROOF_MS = 5_000;
const REPORT_INTERVAL_MS = 60_000;

/**
 * Tracks the highest term seen over a trusted channel: a stream dialed to a member's own address,
 * or mutual TLS. Otherwise any client that can reach the peer port can POST in a member's name. A
 * response based on such a message, with a higher term or an entry that the member never sent,
 * would depose the member or make it panic.
 */
export class HeardTerms {
  readonly #logger: Logger;
  readonly #onStranger: TransportEvents['onStranger'];
  readonly #heard = new Condition();
  #highest = 0;
  #claim: { readonly term: number; readonly from: bigint; readonly address: string } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(logger: Logger, onStranger: TransportEvents['onStranger']) {
    this.#logger = logger;
    this.#onStranger = onStranger;
  }

  /**
   * Returns true if this term, or a later one, is seen over a trusted channel within a few seconds.
   * It waits because a POST, such as a snapshot, may arrive first.
   */
  async isShown(term: number): Promise<boolean> {
    return await this.#heard.until(() => this.#highest >= term, { timeoutMs: PROOF_MS });
  }

  /**
   * Records a message from a trusted channel. Pre-votes are skipped, since their term has not
   * started yet.
   */
  heard({ type, term }: Message): void {
    if (type === MessageType.PreVote || type === MessageType.PreVoteResp) return;
    this.#highest = Math.max(this.#highest, term);
    this.#heard.notify();
  }

  /**
   * Records a dropped message from an unauthenticated sender. Reports it as forged unless a member
   * confirms its term in time.
   */
  claimed({ type, term, from }: MessageHead, address: string): void {
    if (type === MessageType.PreVote || term <= Math.max(this.#highest, this.#claim?.term ?? 0)) {
      return;
    }
    this.#claim = { term, from, address };
    this.#timer ??= setTimeout(() => this.#judge(), PROOF_MS);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #judge(): void {
    const claim = this.#claim;
    const now = performance.now();
    this.#timer = undefined;
    this.#claim = undefined;
    if (claim === undefined || claim.term <= this.#highest) return;
    if (now - this.#reportedMs < REPORT_INTERVAL_MS) return;
    this.#reportedMs = now;
    const { from, address, term } = claim;
    const facts = { peer: formatId(from), address, term, heard: this.#highest };
    const text =
      "dropped messages sent in a member's name: no member has confirmed their term on its own stream";
    this.#logger.error({ code: 'PEER_FORGED', ...facts }, text);
    this.#onStranger(new SyncerError('PEER_FORGED', text, facts));
  }
}
