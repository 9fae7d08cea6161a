import { pMapIterable } from 'p-map';
import { SyncerError } from '../../../base/errors/errors.ts';
import { startTask } from '../../../base/tasks.ts';
import { required } from '../../../base/util/required.ts';
import type { Catalog } from '../catalog.ts';
import { damagedObject, orDamage } from '../format/errors.ts';
import { type Damage, reachOf, type SliceHeader } from '../format/header.ts';
import { type ArchivedBase, baseName, sliceName } from '../format/names.ts';
import { listBases, listSlices, readBase, readHeader, readSlice } from '../objects.ts';
import type { Store, StoredObject } from '../stores/store.ts';
import { hasDamagedSlice, intactBases, provenBase, withDamage } from './damage.ts';

const READS_IN_FLIGHT = 4;
const MAX_FAULTS = 20;
/** A joined slice names a predecessor up to this far back. */
const KEPT_HEADERS = 1_025;

export interface ObjectCounts {
  slices_listed: number;
  slices_read: number;
  bases_listed: number;
  bases_read: number;
  bytes_read: number;
  /** Needed objects that only a versioned bucket's noncurrent versions have preserved. */
  hidden: number;
}

export interface CheckedObjects extends Readonly<ObjectCounts> {
  /** The first few. Damage that the newest header already records is not among them. */
  readonly faults: readonly { readonly object: string; readonly reason: string }[];
  /** That header's list, with all that was found. */
  readonly damaged: readonly Damage[];
  /** When the newest slice was stored, by the store's clock. */
  readonly newestStoredMs: number;
}

export function describeHidden({ hidden }: ObjectCounts): string {
  return `${hidden} of the archive's objects have been deleted or overwritten. Their originals remain only until the bucket's lock expires and a lifecycle rule removes them: find the cause, and replace the store's credentials`;
}

/** Returns the slice from which on the service's proofs may not have read the objects. */
export function firstUnproven(catalog: Catalog): number {
  return provenBase(catalog)?.firstSlice ?? 1;
}

/**
 * Checks without the key that the store has what the catalog claims. Throws ARCHIVE_STORE if a request
 * fails, since that proves neither outcome.
 *
 * @param readFrom this slice, later ones and the bases that they announce are read. Others are only listed.
 */
export async function checkObjects(
  store: Store,
  catalog: Catalog,
  { readFrom }: { readonly readFrom: number },
  signal: AbortSignal,
): Promise<CheckedObjects> {
  return await new ObjectCheck(store, catalog, signal).run(readFrom);
}

class ObjectCheck {
  readonly #store: Store;
  readonly #catalog: Catalog;
  readonly #head: SliceHeader;
  readonly #signal: AbortSignal;
  readonly #headers = new Map<number, SliceHeader>();
  readonly #faults: CheckedObjects['faults'][number][] = [];
  readonly #counts: ObjectCounts = {
    slices_listed: 0,
    slices_read: 0,
    bases_listed: 0,
    bases_read: 0,
    bytes_read: 0,
    hidden: 0,
  };
  #damaged: readonly Damage[];
  #newestStoredMs = 0;

  constructor(store: Store, catalog: Catalog, signal: AbortSignal) {
    this.#store = store;
    this.#catalog = catalog;
    this.#head = required(catalog.ends.at(-1), "the archive's newest slice");
    this.#signal = signal;
    this.#damaged = this.#head.damaged ?? [];
  }

  async run(readFrom: number): Promise<CheckedObjects> {
    const listed = await this.#listSlices();
    await this.#readSlices(listed.filter(number => number >= readFrom));
    await this.#checkBases(readFrom);
    return {
      ...this.#counts,
      faults: this.#faults,
      damaged: this.#damaged,
      newestStoredMs: this.#newestStoredMs,
    };
  }

  /** Returns the numbers of those that exist, and are not known to be damaged. */
  async #listSlices(): Promise<number[]> {
    const { oldest, number: newest } = this.#head;
    const numbers: number[] = [];
    let expected = oldest;
    for await (const { number, storedMs, isHidden } of listSlices(
      this.#store,
      oldest - 1,
      this.#signal,
    )) {
      if (number > newest) break;
      await this.#missing(expected, number - 1);
      expected = number + 1;
      this.#newestStoredMs = storedMs;
      if (isHidden) this.#counts.hidden += 1;
      if (!hasDamagedSlice(this.#damaged, number)) numbers.push(number);
    }
    await this.#missing(expected, newest);
    this.#counts.slices_listed = numbers.length;
    return numbers;
  }

  async #missing(from: number, last: number): Promise<void> {
    let first = from;
    while (first <= last && hasDamagedSlice(this.#damaged, first)) first += 1;
    if (first > last) return;
    const reason = first === last ? 'is missing' : `is missing, as are those up to ${last}`;
    await this.#sliceFault(first, last, damagedObject(sliceName(first), reason));
  }

  async #readSlices(numbers: readonly number[]): Promise<void> {
    using task = startTask("checking the archive's slices");
    const read = async (number: number): Promise<[number, SliceHeader | SyncerError]> => {
      const slice = await orDamage(readSlice(this.#store, number, this.#signal));
      if (slice instanceof SyncerError) return [number, slice];
      this.#counts.bytes_read += slice.bytes.length;
      return [number, slice.header];
    };
    const reads = pMapIterable(numbers, read, { concurrency: READS_IN_FLIGHT });
    for await (const [number, header] of reads) {
      this.#signal.throwIfAborted();
      this.#counts.slices_read += 1;
      task.advance(1);
      if (header instanceof SyncerError) await this.#sliceFault(number, number, header);
      else await this.#checkChain(header);
    }
  }

  async #checkChain(header: SliceHeader): Promise<void> {
    const { number, first, began } = header;
    const fault = (from: number, reason: string): Promise<void> =>
      this.#sliceFault(from, number, damagedObject(sliceName(number), reason));
    // The end of a timeline is unknown to the catalog only if it is damaged.
    const end = this.#catalog.ends.find(each => each.began <= number && number <= each.number);
    if (end !== undefined && header.cluster !== end.cluster)
      return await fault(number, `belongs to another cluster, ${header.cluster.toString(16)}`);
    if (end?.number === number && header.id !== end.id)
      return await fault(number, 'has been replaced');
    this.#headers.set(number, header);
    this.#headers.delete(number - KEPT_HEADERS);
    if (first === began && header.previous === undefined) return;
    const previous = await this.#headerOf(first - 1);
    if (previous === undefined) return;
    // Either of the two may be the foreign one.
    if (header.previous !== previous.id || (first > began && header.after !== previous.last))
      await fault(first - 1, `does not follow ${sliceName(first - 1)}`);
  }

  async #checkBases(readFrom: number): Promise<void> {
    const listed = await listBases(this.#store, this.#signal);
    const byName = new Map(listed.map(object => [object.name, object]));
    for (const base of intactBases(this.#catalog)) {
      const { announcer, timeMs } = base;
      const error = await orDamage(this.#checkBase(base, byName, announcer >= readFrom));
      if (error instanceof SyncerError)
        this.#add(error, { first: announcer, last: announcer, intact_ms: timeMs, only_base: true });
    }
  }

  /** Throws ARCHIVE_DAMAGED. */
  async #checkBase(
    base: ArchivedBase,
    listed: Map<string, StoredObject>,
    reads: boolean,
  ): Promise<void> {
    const name = baseName(base);
    const { bytes, isHidden } = listed.get(name) ?? {};
    if (isHidden) this.#counts.hidden += 1;
    if (bytes === undefined) throw damagedObject(name, 'is missing');
    this.#counts.bases_listed += 1;
    const announcer = await this.#headerOf(base.announcer);
    // The damage to that slice rules the base out.
    if (announcer === undefined) return;
    if (announcer.base?.name !== name)
      throw damagedObject(name, `is not announced by ${sliceName(base.announcer)}`);
    if (bytes !== announcer.base.bytes)
      throw damagedObject(name, `has ${bytes} bytes instead of ${announcer.base.bytes}`);
    if (!reads) return;
    this.#counts.bases_read += 1;
    for await (const chunk of readBase(this.#store, announcer.base, this.#signal))
      this.#counts.bytes_read += chunk.length;
  }

  /** Returns undefined if the slice has expired or is damaged. New damage is recorded. */
  async #headerOf(number: number): Promise<SliceHeader | undefined> {
    if (number < this.#head.oldest || hasDamagedSlice(this.#damaged, number)) return undefined;
    const header =
      this.#headers.get(number) ?? (await orDamage(readHeader(this.#store, number, this.#signal)));
    if (!(header instanceof SyncerError)) return header;
    await this.#sliceFault(number, number, header);
    return undefined;
  }

  async #sliceFault(first: number, last: number, error: SyncerError): Promise<void> {
    const before = await this.#headerOf(first - 1);
    this.#add(error, { first, last, intact_ms: before ? reachOf(before) : 0 });
  }

  #add({ details, message }: SyncerError, damage: Damage): void {
    this.#damaged = withDamage(this.#damaged, damage);
    if (this.#faults.length < MAX_FAULTS)
      this.#faults.push({ object: String(details.object), reason: message });
  }
}
