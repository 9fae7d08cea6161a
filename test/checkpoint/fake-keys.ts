import type { RangeRequest } from '../../src/etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';

/** Serves sorted keys as etcd 3.7 does, and notes in `fetched` whose values it has sent. */
export function fakeKeys(rows: Record<string, Partial<pb.RangeResponse['kvs'][number]>>) {
  const fetched: string[] = [];
  const range = async ({ key, range_end, keys_only }: RangeRequest) => {
    const start = Buffer.from(key ?? []).toString();
    const end = range_end ? Buffer.from(range_end).toString() : `${start}\0`;
    const names = Object.keys(rows).filter(name => name >= start && name < end);
    if (!keys_only) fetched.push(...names);
    const kvs = names.map(name => ({ ...(!keys_only && rows[name]), key: Buffer.from(name) }));
    return new pb.RangeResponse({ kvs });
  };
  return { range, fetched };
}
