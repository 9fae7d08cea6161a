import { toLong } from '../src/etcd/client/int64.ts';
import type { etcdserverpb as pb } from '../src/etcd/wire/generated/rpc.js';
import { RawClient } from './raw-client.ts';

const CHECKPOINTS = '__etcd_syncer__/';
const FIRST_PAGE_KEYS = 16;
/** Pages are large, because etcd counts all remaining keys for each one. */
const PAGE_BYTES = 16 * 1024 ** 2;

export interface Row {
  readonly key: string;
  readonly value: Buffer;
  readonly lease: string;
}

/**
 * Throws unless both members have the same keys, values and lease attachments. Unlike
 * test/kit/compare.ts, it needs bounded memory and can read a learner.
 */
export async function expectSameKeys(sourceUrl: string, copyUrl: string): Promise<void> {
  using source = new RawClient(sourceUrl);
  using copy = new RawClient(copyUrl);
  const difference = await firstDifference(rowsOf(source), rowsOf(copy));
  if (difference !== undefined) throw new Error(`the copy differs from the source: ${difference}`);
}

/** Both sequences must be sorted by key. Returns undefined if they are equal. */
export async function firstDifference(
  source: AsyncIterator<Row, void>,
  copy: AsyncIterator<Row, void>,
): Promise<string | undefined> {
  for (;;) {
    const [{ value: expected }, { value: actual }] = await Promise.all([
      source.next(),
      copy.next(),
    ]);
    if (!expected) return actual ? `${actual.key} is not at the source` : undefined;
    if (!actual || actual.key > expected.key) return `${expected.key} is missing`;
    if (actual.key < expected.key) return `${actual.key} is not at the source`;
    if (!actual.value.equals(expected.value)) return `${actual.key} has another value`;
    if (actual.lease !== expected.lease) return `${actual.key} has another lease`;
  }
}

/** A member's keys in order, except etcd-syncer's own. */
export async function* rowsOf(client: RawClient): AsyncGenerator<Row, void> {
  let key = Buffer.of(0);
  for (let limit = FIRST_PAGE_KEYS; ;) {
    const range = { key, range_end: Buffer.of(0), limit: toLong(limit) };
    const page = await client.range({ ...range, serializable: true });
    const rows = page.kvs.map(rowOf);
    yield* rows.filter(row => !row.key.startsWith(CHECKPOINTS));
    if (!page.more) return;
    key = Buffer.from(`${rows.at(-1)?.key}\0`, 'latin1');
    const bytes = rows.reduce((sum, row) => sum + row.key.length + row.value.length, 0);
    limit = Math.min(4 * limit, Math.ceil((PAGE_BYTES * limit) / bytes));
  }
}

function rowOf({ key, value, lease }: pb.KeyValue.$Properties): Row {
  return {
    key: Buffer.from(key ?? []).toString('latin1'),
    value: Buffer.from(value ?? []),
    lease: String(lease),
  };
}
