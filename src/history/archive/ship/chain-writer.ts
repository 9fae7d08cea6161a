import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { backoffMs } from '../../../base/util/backoff.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { pause } from '../../../base/util/pause.ts';
import { basesOf, type Catalog, type StoredCatalog } from '../catalog.ts';
import { orDamage } from '../format/errors.ts';
import type { HeaderFields, SliceHeader } from '../format/header.ts';
import { type ArchivedBase, baseName, parseBaseName, sliceName } from '../format/names.ts';
import { type SliceContents, sealSlice } from '../format/slice.ts';
import { chunksOf, readHeader } from '../objects.ts';
import type { Store } from '../stores/store.ts';
import { withMistakes } from '../upkeep/damage.ts';
import { Joins } from './joins.ts';

const BACKOFF = { firstMs: 500, maxMs: 15_000 };
/** A store's own timeouts take minutes, and a folder on a dead mount has none. */
const ANSWER_SECONDS = 20;

export class LostRace extends SyncerError {
  constructor(url: string) {
    const text = `another etcd-syncer is writing to ${url}: stop one of them, or give each its own --archive. This one continues once the other has been silent for 5 minutes`;
    super('ARCHIVE_REFUSED', text);
  }
}

/** The fields that the chain does not decide itself. `after` is that of the slice's own entries. */
type OwnFields = Omit<HeaderFields, 'number' | 'first' | 'previous'>;

/** Adds objects to an archive, and keeps its catalog up to date without listing it. */
export class ChainWriter {
  readonly #store: Store;
  readonly #recipients: readonly string[];
  readonly #onFailure: (error: SyncerError) => void;
  /** By the name of the object that is being retried. */
  readonly #failures = new Map<string, SyncerError>();
  readonly #newest: number;
  #catalog: Catalog;
  #joins = new Joins();
  /** The latest base that this writer has announced. It may not be stored yet. */
  #announced: ArchivedBase | undefined;
  #broken: { readonly error: unknown } | undefined;

  constructor(
    store: Store,
    catalog: StoredCatalog,
    recipients: readonly string[],
    onFailure: (error: SyncerError) => void,
  ) {
    this.#store = store;
    this.#newest = catalog.newest;
    this.#catalog = catalog;
    this.#recipients = recipients;
    this.#onFailure = onFailure;
  }

  get catalog(): Catalog {
    return this.#catalog;
  }

  get head(): SliceHeader | undefined {
    return this.#catalog.ends.at(-1);
  }

  /** The stored bases of the head's timeline. */
  get bases(): ArchivedBase[] {
    return this.head ? basesOf(this.#catalog, this.head) : [];
  }

  /** Damaged slices and the bases of lost ones keep their numbers. */
  get nextNumber(): number {
    const announcer = this.#catalog.bases.at(-1)?.announcer ?? 0;
    return Math.max(this.#newest, this.head?.number ?? 0, announcer) + 1;
  }

  /** Why an object is being retried. */
  get failure(): SyncerError | undefined {
    return this.#failures.values().next().value;
  }

  /** Throws the error of a failed `append`, after which the head is unknown. */
  requireUsable(): void {
    if (this.#broken !== undefined) throw this.#broken.error;
  }

  /** Resolves once the slice is stored. Throws `LostRace`. */
  append(fields: OwnFields, contents: SliceContents, signal: AbortSignal): Promise<SliceHeader> {
    return this.#append(fields, contents, signal).catch((error: unknown) => {
      this.#broken = { error };
      throw error;
    });
  }

  /** Resolves once an announced base is stored. Its name is unique, so one that exists is this one. */
  async addBase(base: ArchivedBase, path: string, signal: AbortSignal): Promise<void> {
    const name = baseName(base);
    await this.#persist(name, signal, () => this.#store.create(name, { path }, signal));
    const bases = [...this.#catalog.bases, base].sort((a, b) => a.announcer - b.announcer);
    this.#catalog = { ...this.#catalog, bases };
  }

  /** Returns the `firstSlice` for a base in the head's timeline. It may be earlier than necessary. */
  async firstSliceAfter(index: number, head: SliceHeader, signal: AbortSignal): Promise<number> {
    if (head.last <= index) return head.number + 1;
    const lowest = Math.max(head.began, head.oldest);
    for (let step = 1; head.number - step > lowest; step *= 2) {
      const { last, number } = await readHeader(this.#store, head.number - step, signal);
      if (last <= index) return number + 1;
    }
    return lowest;
  }

  /** Returns the damage of a slice's header, unless retention has given it up. */
  async findDamage(number: number, signal: AbortSignal): Promise<SyncerError | undefined> {
    if (this.head === undefined || number < this.head.oldest) return undefined;
    const read = () => orDamage(readHeader(this.#store, number, signal));
    const header = await this.#persistBrief(sliceName(number), signal, read);
    return header instanceof SyncerError ? header : undefined;
  }

  /** Throws ARCHIVE_DAMAGED if the newest base is gone. The catalog is then outdated. */
  async requireBase(signal: AbortSignal): Promise<void> {
    const base = this.bases.at(-1);
    if (base === undefined) return;
    const name = baseName(base);
    const read = () => Array.fromAsync(chunksOf(this.#store, name, signal, { firstBytes: 1 }));
    await this.#persistBrief(name, signal, read);
  }

  async #append(
    fields: OwnFields,
    { facts, ...changes }: SliceContents,
    signal: AbortSignal,
  ): Promise<SliceHeader> {
    const { head, nextNumber: number } = this;
    if (fields.began === number) this.#joins = new Joins();
    const { marks, entries, ...start } = this.#joins.add({
      first: number,
      previous: head?.number === number - 1 ? head.id : undefined,
      after: fields.after,
      ...changes,
    });
    const readings = facts.readings.filter(({ index }) => index > start.after);
    const contents = { facts: { ...facts, readings }, marks, entries };
    if (fields.base) this.#announced = parseBaseName(fields.base.name);
    const bases = [...this.bases, this.#announced ?? []].flat();
    const own = bases.filter(({ timeline }) => timeline === fields.timeline);
    const damaged = withMistakes({ ...fields, number }, facts, own);
    const { header, bytes } = await sealSlice(
      { ...fields, ...start, number, damaged },
      contents,
      this.#recipients,
    );
    const name = sliceName(number);
    // Each attempt has the same bytes, so one whose response was lost is recognized.
    const isOurs = await this.#persistBrief(name, signal, async () => {
      if ((await this.#store.create(name, bytes, signal)) === 'created') return true;
      return (await readHeader(this.#store, number, signal)).id === header.id;
    });
    if (!isOurs) throw new LostRace(this.#store.url);
    const isKept = (end: SliceHeader): boolean =>
      end.timeline !== header.timeline && end.number >= header.oldest;
    this.#catalog = {
      ends: [...this.#catalog.ends.filter(isKept), header],
      bases: this.#catalog.bases,
    };
    return header;
  }

  /** For a request that should be quick. A slow one is not canceled, but counts as a failure until it ends. */
  async #persistBrief<T>(name: string, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
    const text = `${this.#store.url} has not answered a request for ${name} within ${ANSWER_SECONDS} s: check the store and the link to it`;
    const timer = setTimeout(
      () => this.#failures.has(name) || this.#fail(name, new SyncerError('ARCHIVE_STORE', text)),
      ANSWER_SECONDS * 1_000,
    );
    return await this.#persist(name, signal, attempt).finally(() => clearTimeout(timer));
  }

  async #persist<T>(name: string, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
    using _ = { [Symbol.dispose]: () => void this.#failures.delete(name) };
    for (let failures = 1; ; failures += 1) {
      try {
        // A folder on a dead mount does not react to the signal.
        return await orAborted(attempt(), signal);
      } catch (cause) {
        const error = toSyncerError(cause);
        if (signal.aborted || error.code !== 'ARCHIVE_STORE') throw cause;
        this.#fail(name, error);
      }
      await pause(backoffMs(failures, BACKOFF), signal);
    }
  }

  #fail(name: string, error: SyncerError): void {
    if (!this.#failures.has(name)) this.#onFailure(error);
    this.#failures.set(name, error);
  }
}
