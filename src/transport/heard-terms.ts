import { SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { Condition } from '../base/util/condition.ts';
import { type Message, type MessageHead, MessageType } from '../etcd/wire/types.ts';
import { formatId } from './peer-http.ts';
import type { TransportEvents } from './types.ts';

/** A real member that posts to us shows its term on a stream within this time. */
const PROOF_MS = 5_000;
const REPORT_INTERVAL_MS = 60_000;

/**
 * The highest term that the source itself has shown: on streams that we dialed, which lead to the
 * members' own addresses, or over mutual TLS. Without either, anybody who reaches our peer port can
 * post in a member's name; what we then answered to the member, a higher term or an entry that it
 * never sent, would depose it or make it panic.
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
   * True when the source shows this term or a later one within a few seconds. Waits, because a posted message, such as a
   * snapshot, may come first.
   */
  async isShown(term: number): Promise<boolean> {
    return await this.#heard.until(() => this.#highest >= term, { timeoutMs: PROOF_MS });
  }

  /** A message of the source itself. A pre-vote asks about a term that does not exist yet. */
  heard({ type, term }: Message): void {
    if (type === MessageType.PreVote || type === MessageType.PreVoteResp) return;
    this.#highest = Math.max(this.#highest, term);
    this.#heard.notify();
  }

  /** Notes a message from an unproven sender, which is dropped. Reports it if no member shows its term in time. */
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
      "dropped messages in a member's name: no member has shown their term on a stream of its own";
    this.#logger.error({ code: 'PEER_FORGED', ...facts }, text);
    this.#onStranger(new SyncerError('PEER_FORGED', text, facts));
  }
}
