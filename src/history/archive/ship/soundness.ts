import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { orDamage } from '../format/errors.ts';
import type { SliceHeader } from '../format/header.ts';
import { findHole, readSlice } from '../objects.ts';
import { isHeadProven } from '../upkeep/damage.ts';
import type { ChainWriter } from './chain-writer.ts';
import type { ShipperOptions } from './options.ts';

/** How often to check that the base and an earlier slice still exist. An idle primary must cost few requests. */
const CHECK_MS = { writing: 60_000, idle: 20 * 60_000 };

/** Tracks whether the head's timeline may continue, and why there is a gap after it. */
export class Soundness {
  readonly #options: Pick<ShipperOptions, 'store' | 'errors'>;
  readonly #chain: ChainWriter;
  /** A timeline that may be wrong or damaged. It is `waiting` while a better base is downloaded. */
  #doubt: { readonly timeline: number; readonly state: 'waiting' | 'ended' } | undefined;
  /** Why there is a gap after this timeline. */
  #gap: { readonly timeline: number; readonly error: SyncerError } | undefined;
  #checked = { number: 0, atMs: 0 };
  /** The head at the last call of `checkIfDue`. */
  #seen: Pick<SliceHeader, 'number' | 'last'> = { number: 0, last: 0 };

  constructor(options: Pick<ShipperOptions, 'store' | 'errors'>, chain: ChainWriter) {
    this.#options = options;
    this.#chain = chain;
  }

  /** False once the head's timeline must get no more entries. */
  get isSound(): boolean {
    return !this.isDoubted || this.#doubt?.state === 'waiting';
  }

  get isDoubted(): boolean {
    return this.#doubt !== undefined && this.#doubt.timeline === this.#chain.head?.timeline;
  }

  /** A gap is a problem until a later timeline has a base. */
  get gap(): SyncerError | undefined {
    const isClosed = (this.#chain.bases[0]?.timeline ?? 0) > (this.#gap?.timeline ?? 0);
    return isClosed ? undefined : this.#gap?.error;
  }

  /** @param stored a slice that the archive is known to have had */
  async checkAtStart(stored: number, signal: AbortSignal): Promise<void> {
    const number = this.#chain.head?.number ?? 0;
    const text = `slices of the archive at ${this.#options.store.url} have been deleted or damaged, so a new timeline begins with a new base`;
    const damage =
      Math.max(stored, this.#chain.nextNumber - 1) > number
        ? new SyncerError('ARCHIVE_DAMAGED', text)
        : await this.#findDamageSinceBase(signal);
    if (damage !== undefined) this.end(damage);
    // A proof needs a base, so this is no unfinished first upload.
    else if (this.#chain.bases.length === 0 && isHeadProven(this.#chain.catalog))
      this.noteGap(new SyncerError('ARCHIVE_DAMAGED', "the newest timeline's bases are missing"));
    this.#checked = { number, atMs: performance.now() };
    this.#seen = this.#chain.head ?? this.#seen;
  }

  /** A store that has lost objects still takes new ones. Throws ARCHIVE_DAMAGED if the newest base is gone. */
  async checkIfDue(head: SliceHeader, signal: AbortSignal): Promise<void> {
    const { number, atMs } = this.#checked;
    const [hasSlice, hasWrites] = [
      head.number !== this.#seen.number,
      head.last !== this.#seen.last,
    ];
    this.#seen = head;
    const isDue = performance.now() - atMs >= (hasWrites ? CHECK_MS.writing : CHECK_MS.idle);
    // Each slice costs one read: of the base if it is empty, and otherwise of its predecessor.
    if (!isDue && !hasWrites) return hasSlice ? await this.#chain.requireBase(signal) : undefined;
    if (isDue) this.#checked = { number: head.number, atMs: performance.now() };
    const earlier = Math.max(isDue ? number : head.number - 1, head.began);
    const damage = await this.#chain.findDamage(earlier, signal);
    if (isDue || damage !== undefined) await this.#chain.requireBase(signal);
    if (damage !== undefined) this.end(damage);
  }

  /** Lets the head's timeline continue until `download` has succeeded. */
  async endAfter(download: () => Promise<void>): Promise<void> {
    const timeline = this.#timeline;
    this.#doubt = { timeline, state: 'waiting' };
    try {
      await download();
      this.#doubt = { timeline, state: 'ended' };
    } catch (error) {
      if (this.#doubt.state === 'waiting') this.#doubt = undefined;
      throw error;
    }
  }

  /** @param reason given if this leaves a gap */
  end(reason?: SyncerError): void {
    this.#doubt = { timeline: this.#timeline, state: 'ended' };
    if (reason !== undefined) this.noteGap(reason);
  }

  /** Handles damage to the local history, and throws all else. */
  readonly endIfDamaged = (cause: unknown): undefined => {
    const error = toSyncerError(cause);
    if (error.code !== 'HISTORY_DAMAGED') throw cause;
    this.end(error);
  };

  noteGap(error: SyncerError): void {
    const timeline = this.#timeline;
    if (this.#gap?.timeline !== timeline) this.#options.errors.report(error);
    this.#gap = { timeline, error };
  }

  async #findDamageSinceBase(signal: AbortSignal): Promise<SyncerError | undefined> {
    const [{ store }, { head, bases }] = [this.#options, this.#chain];
    if (head === undefined) return undefined;
    const slice = await orDamage(readSlice(store, head.number, signal));
    if (slice instanceof SyncerError) return slice;
    return await findHole(store, bases.at(-1)?.firstSlice ?? head.number, head.number, signal);
  }

  get #timeline(): number {
    return this.#chain.head?.timeline ?? 0;
  }
}
