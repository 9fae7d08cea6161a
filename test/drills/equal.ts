import { Etcd3 } from 'etcd3';
import type { EtcdCluster } from '../kit/cluster.ts';

const PAGE_KEYS = 2_000;
const CHECKPOINTS = '__etcd_syncer__/';
/** The comparison stops after this many differences. */
const MAX_DIFFERENCES = 20;

/** Compares two clusters page by page, so the keys need not fit in memory. */
export async function equalContents(a: EtcdCluster, b: EtcdCluster): Promise<string[]> {
  const [left, right] = [keysOf(a), keysOf(b)];
  const found: string[] = [];
  let [one, other] = [await left.next(), await right.next()];
  while (found.length < MAX_DIFFERENCES && (one.done !== true || other.done !== true)) {
    const [expected, actual] = [one.value, other.value];
    const order =
      expected === undefined ? 1 : actual === undefined ? -1 : expected.key.compare(actual.key);
    if (order < 0) found.push(`${expected?.key} is missing`);
    else if (order > 0) found.push(`${actual?.key} is extra`);
    else if (expected?.text !== actual?.text) found.push(`${expected?.key} differs`);
    if (order <= 0) one = await left.next();
    if (order >= 0) other = await right.next();
  }
  return found;
}

interface KeyContents {
  readonly key: Buffer;
  readonly text: string;
}

async function* keysOf(cluster: EtcdCluster): AsyncGenerator<KeyContents, undefined> {
  const client = new Etcd3({ hosts: cluster.endpoints });
  try {
    for (let start = Buffer.from([0]); ;) {
      const range = { key: start, range_end: Buffer.from([0]), limit: PAGE_KEYS };
      const { kvs, more } = await client.kv.range(range);
      for (const { key, value, lease } of kvs) {
        if (key.toString('latin1').startsWith(CHECKPOINTS)) continue;
        yield { key, text: `${value.toString('latin1')} ${lease}` };
      }
      const last = kvs.at(-1);
      if (!more || last === undefined) return undefined;
      start = Buffer.concat([last.key, Buffer.from([0])]);
    }
  } finally {
    client.close();
  }
}
