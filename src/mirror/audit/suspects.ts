import type { ByteString } from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import { isEquivalent } from '../../base/model/dubbo.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { KeyContent } from '../../etcd/paging/page-cursor.ts';
import { liveLeases } from '../writer/state-pages.ts';

const MAX_KEYS = 10_000;
/** After a repair, all keys match. Until then, a few in turn show that some still differ. */
const RECHECKED_PER_ROUND = 16;

/** The source's data with every entry received, and with those that the destination has confirmed. */
export interface States {
  readonly resolved: StateReader;
  readonly confirmed: StateReader;
}

interface Suspect {
  /** The source's revision of the key. A later write overwrites whatever the destination has. */
  readonly revision: number;
  readonly differs: boolean;
}

/** The replicated keys that may differ at the destination, or are known to. Pure. */
export class Suspects {
  /** True if there were too many to remember. */
  hasOverflowed = false;
  readonly #filter: KeyFilter;
  readonly #states: States;
  /** By destination key, least recently compared first. */
  readonly #keys = new Map<ByteString, Suspect>();

  constructor(filter: KeyFilter, states: States) {
    this.#filter = filter;
    this.#states = states;
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** True if every suspect has been compared. */
  get isConclusive(): boolean {
    return [...this.#keys.values()].every(({ differs }) => differs);
  }

  get differing(): readonly ByteString[] {
    return [...this.#keys].filter(([, { differs }]) => differs).map(([key]) => key);
  }

  /** Ignores a key that the source does not have, since it is another writer's own. */
  add(key: ByteString): void {
    const revision = this.#filter.isTarget(key) ? this.#revisionIn('resolved', key) : undefined;
    if (revision === undefined || this.#keys.get(key)?.revision === revision) return;
    if (this.#keys.size < MAX_KEYS) this.#keys.set(key, { revision, differs: false });
    else this.hasOverflowed = true;
  }

  /** Yields the keys to read from the destination. Pass each result to `compare` before the next. */
  *due(): Generator<ByteString> {
    let stillDiffering = 0;
    for (const [key, { revision, differs }] of [...this.#keys]) {
      if (this.#revisionIn('resolved', key) !== revision) this.#keys.delete(key);
      else if (this.#revisionIn('confirmed', key) !== revision) continue;
      else if (!differs || stillDiffering < RECHECKED_PER_ROUND) {
        yield key;
        if (differs && this.#keys.has(key)) stillDiffering += 1;
      }
    }
  }

  /** @param found what the destination had, after `due` yielded the key */
  compare(key: ByteString, found: KeyContent | undefined): void {
    const { resolved } = this.#states;
    const { revision } = this.#keys.get(key) ?? {};
    const record = resolved.getKey(this.#filter.unmap(key));
    this.#keys.delete(key);
    if (record === undefined || record.modRevision !== revision) return;
    const expected = { value: record.value, lease: liveLeases(resolved)(record.lease) };
    if (this.isChanged(key, expected, found)) this.#keys.set(key, { revision, differs: true });
  }

  /**
   * In a service registry, a service may register the same key at the destination, under a lease of
   * its own. If that deletes the key, KeyRestorer writes it again.
   */
  isChanged(key: ByteString, expected: KeyContent, found: KeyContent | undefined): boolean {
    if (found?.lease !== expected.lease) return !this.#filter.sharesKeys;
    return !isEquivalent(key, expected.value, found.value);
  }

  #revisionIn(state: keyof States, key: ByteString): number | undefined {
    return this.#states[state].getKeyHead(this.#filter.unmap(key))?.modRevision;
  }
}
