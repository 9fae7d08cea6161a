import { type ByteString, int64ToByteString } from '../../base/model/bytes.ts';
import { KeySet, MAX_KEYS } from './key-set.ts';
import type { SnapshotCounts, SnapshotFile } from './snapshot-file.ts';

/** The maximum number of distinct prefixes. Keys with further prefixes are counted together. */
const MAX_PREFIXES = 65_536;
/** Longer prefixes are truncated. */
const MAX_PREFIX_BYTES = 256;
const SLASH = '/';

interface PrefixCount {
  readonly prefix: ByteString;
  readonly keys: number;
  readonly valueBytes: number;
}

/** Statistics about the live keys and the leases in a snapshot. */
export interface Survey {
  readonly liveKeys: number;
  readonly valueBytes: number;
  /** Sorted by key count, descending. */
  readonly prefixes: readonly PrefixCount[];
  /** The live keys whose prefixes exceeded MAX_PREFIXES. */
  readonly keysOfOtherPrefixes: number;
  readonly leases: number;
  /** In seconds; 0 if there are no leases. */
  readonly minTtl: number;
  readonly maxTtl: number;
  /** The live keys that are attached to an existing lease. */
  readonly boundKeys: number;
}

/**
 * Computes statistics by scanning the rows from newest to oldest, so that the first row for each
 * key is the current one. Keys already seen are kept as hashes, at 23 bytes per key and at most 128
 * MiB, plus half of that while the table grows. A file with more rows is read in several passes,
 * one per partition of the keys. Lease IDs are kept the same way but without that limit, since each
 * also takes a few dozen bytes in the file.
 */
export async function survey(
  file: SnapshotFile,
  counts: SnapshotCounts,
  prefixDepth: number,
  keysPerPass = MAX_KEYS,
): Promise<Survey> {
  const counter = new Counter(prefixDepth);
  await counter.leases(file);
  const passes = Math.max(1, Math.ceil(counts.rows / keysPerPass));
  for (let pass = 0; pass < passes; pass += 1) await counter.keys(file, pass, passes);
  return counter.result();
}

class Counter {
  readonly #depth: number;
  readonly #leaseIds = new KeySet();
  readonly #prefixes = new Map<ByteString, { keys: number; valueBytes: number }>();
  #totals = { liveKeys: 0, valueBytes: 0, keysOfOtherPrefixes: 0, boundKeys: 0 };
  #leases = { leases: 0, minTtl: 0, maxTtl: 0 };

  constructor(depth: number) {
    this.#depth = depth;
  }

  async leases(file: SnapshotFile): Promise<void> {
    for await (const batch of file.leases()) {
      for (const [id, { ttl }] of batch) {
        const { leases, minTtl, maxTtl } = this.#leases;
        this.#leaseIds.add(int64ToByteString(id));
        this.#leases = {
          leases: leases + 1,
          minTtl: leases === 0 ? ttl : Math.min(minTtl, ttl),
          maxTtl: Math.max(maxTtl, ttl),
        };
      }
    }
  }

  async keys(file: SnapshotFile, partition: number, partitions: number): Promise<void> {
    const seen = new KeySet(partition, partitions);
    for await (const batch of file.rows('descending', 'counting the keys')) {
      for (const { key, record } of batch) {
        if (seen.add(key) !== 'added' || record === undefined) continue;
        this.#totals.liveKeys += 1;
        this.#totals.valueBytes += record.value.length;
        if (record.lease !== 0n && this.#leaseIds.has(int64ToByteString(record.lease))) {
          this.#totals.boundKeys += 1;
        }
        this.#count(prefixOf(key, this.#depth), record.value.length);
      }
    }
  }

  #count(prefix: ByteString, valueBytes: number): void {
    const existing = this.#prefixes.get(prefix);
    if (existing !== undefined) {
      existing.keys += 1;
      existing.valueBytes += valueBytes;
    } else if (this.#prefixes.size === MAX_PREFIXES) this.#totals.keysOfOtherPrefixes += 1;
    else this.#prefixes.set(copyOf(prefix), { keys: 1, valueBytes });
  }

  result(): Survey {
    const prefixes = [...this.#prefixes]
      .map(([prefix, count]) => ({ prefix, ...count }))
      .sort((a, b) => b.keys - a.keys || (a.prefix < b.prefix ? -1 : 1));
    return { ...this.#totals, ...this.#leases, prefixes };
  }
}

/**
 * Returns the key up to and including its `depth`-th slash, not counting a leading one; '' if it
 * has no slash.
 */
export function prefixOf(key: ByteString, depth: number): ByteString {
  let end = key.startsWith(SLASH) ? 1 : 0;
  for (let i = 0; i < depth; i += 1) {
    const next = key.indexOf(SLASH, end);
    if (next < 0) break;
    end = next + 1;
  }
  return key.slice(0, Math.min(end, MAX_PREFIX_BYTES)) as ByteString;
}

/** Copies a string, because a slice would keep the whole key in memory. */
function copyOf(prefix: ByteString): ByteString {
  return Buffer.from(prefix, 'latin1').toString('latin1') as ByteString;
}
