import type { ByteString } from '../../../../base/model/bytes.ts';
import type { StateReader } from '../../../../base/model/changes.ts';
import type { KeyRange } from '../../../../base/model/ranges.ts';
import { digestOf, isOneKey, type KeyRead } from '../../../../clusters/majority/key-reads.ts';

/* Plans the reads of one small request, and computes from the state what they must return. Pure. */

/** The values that one response may carry. Larger ones are compared by their revisions alone. */
const MAX_VALUE_BYTES = 16 * 1024;
/** How many keys are counted of the sweep's range, and of a range that an entry named. */
const SWEPT_KEYS = 1_000;
const COUNTED_KEYS = 100;
/** Counting reads the values from the state, so large ones end a range sooner. */
const BYTES_PER_COUNTED_KEY = 1_024;

export interface ExpectedKeys {
  readonly revision: number;
  readonly reads: readonly KeyRead[];
  readonly digests: readonly string[];
}

type Expected = readonly [KeyRead, digest: string];

/**
 * @param sweepFrom if given, the last read counts the keys from there on. Successive sweeps find
 *   missing or extra keys that no sampled entry names, such as those of a revoked lease.
 */
export function expectKeys(
  state: StateReader,
  ranges: readonly KeyRange[],
  sweepFrom: ByteString | undefined,
): ExpectedKeys {
  let valueBytes = 0;
  const expected = ranges.map((range): Expected => {
    const record = isOneKey(range) ? state.getKey(range.start) : undefined;
    // A compaction at a key's own revision can make etcd lose it, and reading it then crashes the
    // member. Counting uses only the index.
    if (isOneKey(range) && (record?.modRevision ?? Infinity) > state.compactRevision) {
      const isSmall = record && valueBytes + record.value.length <= MAX_VALUE_BYTES;
      if (isSmall) valueBytes += record.value.length;
      const read: KeyRead = { ...range, detail: isSmall ? 'all' : 'revisions' };
      return [read, digestOf(read, record ? 1 : 0, record)];
    }
    return expectCount(state, range, COUNTED_KEYS);
  });
  if (sweepFrom !== undefined)
    expected.push(expectCount(state, { start: sweepFrom, end: undefined }, SWEPT_KEYS));
  const reads = expected.map(([read]) => read);
  return { revision: state.revision, reads, digests: expected.map(([, digest]) => digest) };
}

/** Shortens the range to about `maxKeys`, since etcd holds a lock on its index while it counts. */
function expectCount(state: StateReader, range: KeyRange, maxKeys: number): Expected {
  let { end } = range;
  let [count, bytes] = [0, 0];
  for (const [key, { value }] of state.scanKeys(range.start, range.end)) {
    if (count === maxKeys || bytes > maxKeys * BYTES_PER_COUNTED_KEY) {
      end = key;
      break;
    }
    count += 1;
    bytes += value.length;
  }
  const read: KeyRead = { start: range.start, end, detail: 'count' };
  return [read, digestOf(read, count)];
}
