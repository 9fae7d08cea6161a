import type { Message } from '../etcd/wire/types.ts';

interface Acknowledgement {
  readonly epoch: number;
  index: number;
}

/**
 * Holds the learner's responses to raft messages until the entries, term and vote that they promise
 * are on disk. Writes are grouped into numbered epochs. The start of each fsync ends an epoch,
 * whose number is the sync token, and that epoch's writes are durable once the fsync completes.
 */
export class PendingResponses {
  #epoch = 1;
  #syncedEpoch = 0;
  #hardStateEpoch = 0;
  #messages: { readonly epoch: number; readonly message: Message }[] = [];
  #acknowledgements: Acknowledgement[] = [];

  /** True if any response is waiting for an fsync. */
  get needsSync(): boolean {
    return this.#messages.length > 0 || this.#acknowledgements.length > 0;
  }

  /** True if an acknowledgement of entries is waiting for an fsync. */
  get hasPendingAcknowledgement(): boolean {
    return this.#acknowledgements.length > 0;
  }

  /** True if no change of term or vote is waiting for an fsync. */
  get hardStateIsDurable(): boolean {
    return this.#hardStateEpoch <= this.#syncedEpoch;
  }

  hardStateChanged(): void {
    this.#hardStateEpoch = this.#epoch;
  }

  enqueue(message: Message): void {
    this.#messages.push({ epoch: this.#epoch, message });
  }

  /** Queues an acknowledgement of the log up to `index`. */
  acknowledge(index: number): void {
    const last = this.#acknowledgements.at(-1);
    if (last?.epoch === this.#epoch) last.index = Math.max(last.index, index);
    else this.#acknowledgements.push({ epoch: this.#epoch, index });
  }

  /** Called when a new term starts, since acknowledgements for the old leader are obsolete. */
  dropAcknowledgements(): void {
    this.#acknowledgements = [];
  }

  syncToken(): number {
    const token = this.#epoch;
    this.#epoch += 1;
    return token;
  }

  /** Returns the responses that can be sent now that the fsync for `token` has completed. */
  synced(token: number): { messages: Message[]; acknowledged: number | undefined } {
    this.#syncedEpoch = Math.max(this.#syncedEpoch, token);
    const messages = this.#messages.filter(({ epoch }) => epoch <= token).map(m => m.message);
    this.#messages = this.#messages.filter(({ epoch }) => epoch > token);
    const done = this.#acknowledgements.filter(({ epoch }) => epoch <= token);
    this.#acknowledgements = this.#acknowledgements.filter(({ epoch }) => epoch > token);
    const acknowledged = done.length === 0 ? undefined : Math.max(...done.map(a => a.index));
    return { messages, acknowledged };
  }
}
