import { expect, test, vi } from 'vitest';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { Pace } from '../../../src/etcd/paging/pace.ts';
import type { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { type AllKeysOptions, compareAllKeys } from '../../../src/replica/readiness/all-keys.ts';
import { useFakeClock } from '../../kit/clock.ts';

const REVISION = 7;
const KEYS = Array.from({ length: 300 }, (_, i) => ({
  key: Buffer.from(`k${String(i).padStart(3, '0')}`),
  value: Buffer.from('v'),
  mod_revision: 2,
}));

function clientOf(keys: readonly (typeof KEYS)[number][]) {
  const range = async ({ key, range_end, limit }: Parameters<EtcdClient['range']>[0]) => {
    const isInRange = (each: Buffer): boolean =>
      each.compare(key as Buffer) >= 0 &&
      (range_end?.[0] === 0 || each.compare(range_end as Buffer) < 0);
    const found = keys.filter(each => isInRange(each.key));
    const kvs = found.slice(0, Number(limit));
    const page = { kvs, count: found.length, more: kvs.length < found.length };
    return { header: { revision: REVISION }, ...page } as unknown as pb.RangeResponse;
  };
  return { range: vi.fn(range) };
}

function compare(client: ReturnType<typeof clientOf>, options: Partial<AllKeysOptions> = {}) {
  const primary = clientOf(KEYS);
  const waits = { isBehind: async () => false, now: () => 0, sleep: async () => undefined };
  return compareAllKeys({
    askPrimary: question => question(primary),
    members: [
      { name: 'm1', client: clientOf(KEYS) },
      { name: 'm2', client },
    ],
    poll: async (_, vote) => ((await vote(primary)) === 'differs' ? 'refuted' : 'agreed'),
    pace: new Pace({ perSecond: 50, share: 1, ...waits }),
    signal: new AbortController().signal,
    ...options,
  });
}

test("equal members are read in small pages, at the primary's revision", async () => {
  const client = clientOf(KEYS);
  expect(await compare(client)).toBeUndefined();
  for (const [{ limit, revision }] of client.range.mock.calls)
    expect([Number(limit) <= 50, revision]).toEqual([true, REVISION]);
});

const changed = (change: object) =>
  KEYS.map((each, i) => (i === 250 ? { ...each, ...change } : each));

test.each([
  ['another value', changed({ value: Buffer.from('w') })],
  ['another revision', changed({ mod_revision: 3 })],
  ['another lease', changed({ lease: 5 })],
  ['a missing key', KEYS.toSpliced(100, 1)],
  ['an extra key at the end', [...KEYS, { ...KEYS[0]!, key: Buffer.from('z') }]],
])('finds %s', async (_, keys) => {
  expect(await compare(clientOf(keys))).toContain('member m2 has other keys or values');
});

test('a faulty member of the primary is outvoted, and hides no member that matches it', async () => {
  const wrong = changed({ value: Buffer.from('w') });
  const askPrimary: AllKeysOptions['askPrimary'] = question => question(clientOf(wrong));
  expect(await compare(clientOf(KEYS), { askPrimary })).toBeUndefined();
  expect(await compare(clientOf(wrong), { askPrimary })).toContain('member m2 has other keys');
});

test('a failed read is repeated', async () => {
  useFakeClock();
  const client = clientOf(KEYS);
  client.range.mockRejectedValueOnce(new Error('required revision has been compacted'));
  const [difference] = await Promise.all([compare(client), vi.runAllTimersAsync()]);
  expect(difference).toBeUndefined();
});

test.each<[string, Partial<AllKeysOptions>]>([
  ['no majority', { poll: async () => 'split' }],
  ['is unusable', { members: [{ name: 'm1', client: undefined }] }],
])('neither passes nor blames the standby without evidence: %s', async (reason, options) => {
  useFakeClock();
  const failing = expect(compare(clientOf([]), options)).rejects.toThrow(reason);
  await Promise.all([failing, vi.runAllTimersAsync()]);
});
