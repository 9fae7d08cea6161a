import { errorText } from '../../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import { startTask } from '../../../base/tasks.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import { readHeader } from '../../../etcd/client/header.ts';
import { countKeys } from '../../../etcd/client/prefix.ts';
import { readKey } from '../../../etcd/client/read-key.ts';
import { targetPages } from '../../../etcd/paging/key-pages.ts';
import type { KeyContent, KeyPage } from '../../../etcd/paging/page-cursor.ts';
import { readHistory } from '../../../old-source/read-history.ts';
import type { DestinationParts } from '../parts.ts';
import { liveLeases, statePages } from '../state-pages.ts';

/** Their values are in memory together. */
const READS_IN_FLIGHT = 32;
/** Above this share of all keys, reading pages is cheaper than reading keys one by one. */
const MAX_READ_SHARE = 1 / 8;
const MIN_READS = 256;
export const MAX_LISTED_BYTES = 16 * 1024 * 1024;

/** The inputs of `difference`. */
export interface Comparison {
  readonly existing: AsyncIterable<KeyPage>;
  readonly wanted: AsyncIterable<KeyPage>;
  /** The number of wanted keys, unless all are compared. */
  readonly total?: number;
}

interface ChangedKeysOptions
  extends Pick<DestinationParts, 'client' | 'filter' | 'checkpointKey' | 'logger'> {
  readonly state: StateReader;
  /** Keys that were not written after this revision match the state, except for the `suspects`. */
  readonly since: number;
  readonly suspects?: ReadonlySet<ByteString>;
  /** Keys up to this one are already done. */
  readonly after: ByteString;
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * Narrows a comparison to the keys that were written at the destination since a revision. They come
 * from its history or, without that, from the names and revisions of all its keys. If too many have
 * changed, the remaining values are all read.
 */
export class ChangedKeys {
  readonly #options: ChangedKeysOptions;
  #allKeys: number | undefined;

  constructor(options: ChangedKeysOptions) {
    this.#options = options;
  }

  async comparison(): Promise<Comparison> {
    const { state, filter, after, logger } = this.#options;
    const keys = await this.#listFromHistory();
    if (keys === undefined) {
      logger.info("finding the changed keys by their revisions, without the standby's history");
      return { existing: this.#scan(), wanted: statePages(state, filter, after) };
    }
    const liveLease = liveLeases(state);
    return {
      total: keys.filter(key => state.getKeyHead(filter.unmap(key))).length,
      existing: pagesOf(keys, key => this.#read(key)),
      wanted: pagesOf(keys, async key => {
        const record = state.getKey(filter.unmap(key));
        return record && { value: record.value, lease: liveLease(record.lease) };
      }),
    };
  }

  /** A few reads need no count, for which the destination walks its whole index. */
  async #areTooMany(reads: number): Promise<boolean> {
    if (reads <= MIN_READS) return false;
    this.#allKeys ??= await this.#countAll();
    return reads > MAX_READ_SHARE * this.#allKeys;
  }

  async #countAll(): Promise<number> {
    const { client, filter, retry } = this.#options;
    const counts = await retry('count the keys', () =>
      Promise.all(filter.destinationPrefixes.map(prefix => countKeys(client, prefix))),
    );
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** Returns the keys in order, or undefined if they are unknown or too many. */
  async #listFromHistory(): Promise<ByteString[] | undefined> {
    const { client, filter, checkpointKey, since, after, logger, signal } = this.#options;
    const keys = new Set(this.#options.suspects);
    if (await this.#areTooMany(keys.size)) return undefined;
    let bytes = 0;
    try {
      const { revision: upTo } = await readHeader(client, checkpointKey);
      using task = startTask('finding the changed keys', 'revisions', upTo - since);
      const isComplete = await readHistory(client, { after: since, upTo, signal }, changes => {
        for (const { key, revision } of changes) {
          task.report(revision - since);
          if (key <= after || keys.has(key) || !filter.isTarget(key)) continue;
          keys.add(key);
          bytes += key.length;
        }
        if (bytes > MAX_LISTED_BYTES) throw new Error('too many keys');
      });
      return isComplete && !(await this.#areTooMany(keys.size)) ? [...keys].sort() : undefined;
    } catch (error) {
      signal.throwIfAborted();
      logger.info({ reason: errorText(error) }, "stopped reading the standby's history");
      return undefined;
    }
  }

  /** Yields all keys, but transfers only the values that may differ from the state's. */
  async *#scan(): AsyncGenerator<KeyPage> {
    const { state, filter, since, suspects } = this.#options;
    let { after } = this.#options;
    let reads = 0;
    const liveLease = liveLeases(state);
    for await (const page of targetPages({ ...this.#options, keysOnly: true })) {
      const written = page.filter(
        ([key, { revision = 0 }]) =>
          (revision > since || suspects?.has(key)) && state.getKeyHead(filter.unmap(key)),
      );
      reads += written.length;
      if (await this.#areTooMany(reads))
        return yield* targetPages({ ...this.#options, after, keysOnly: false });
      const contents = new Map<ByteString, KeyContent>();
      await inParallel(written, READS_IN_FLIGHT, async ([key]) => {
        const [found, wanted] = [await this.#read(key), state.getKey(filter.unmap(key))];
        const hasWantedValue = found && wanted && Buffer.compare(found.value, wanted.value) === 0;
        contents.set(key, {
          value: EMPTY_BYTES,
          lease: found?.lease ?? 0n,
          hasWantedValue: hasWantedValue === true,
        });
      });
      // From 3.7 on, a keys-only read omits the lease. A key that was not written has the state's.
      yield page.map(([key, found]) => {
        const lease = liveLease(state.getKeyHead(filter.unmap(key))?.lease ?? 0n);
        return [key, { ...found, lease, hasWantedValue: true, ...contents.get(key) }];
      });
      after = page.at(-1)?.[0] ?? after;
    }
  }

  async #read(key: ByteString): Promise<KeyContent | undefined> {
    const { client, retry } = this.#options;
    return await retry('read a key', () => readKey(client, key));
  }
}

/** Yields those of the keys that exist. */
async function* pagesOf(
  keys: readonly ByteString[],
  read: (key: ByteString) => Promise<KeyContent | undefined>,
): AsyncGenerator<KeyPage> {
  for (let from = 0; from < keys.length; from += READS_IN_FLIGHT) {
    const group = keys.slice(from, from + READS_IN_FLIGHT);
    const contents = await Promise.all(group.map(read));
    yield group.flatMap((key, i) => (contents[i] ? [[key, contents[i]] as const] : []));
  }
}
