import { expect, test, vi } from 'vitest';
import { unseen } from '../../src/clusters/primary/decide.ts';
import { CheckpointPrefix } from '../../src/gateway/reading/checkpoint-prefix.ts';
import type { MemberClient } from '../../src/gateway/reading/member-api.ts';

const OWN_LEADER = { ...unseen(0xbn), pairs: new Map() };
const STANDBY = { ...OWN_LEADER, follows: [{ source: 0xan, state: 'following' }] } as const;

function clusterWith(keys: string[]) {
  const range = vi.fn(async () => ({ kvs: keys.map(key => ({ key: Buffer.from(key) })) }));
  return { range, client: { range } as unknown as MemberClient };
}

test("finds a failover's key that is written after the standby has elected its leader", async () => {
  const [prefix, keys] = [new CheckpointPrefix('p/'), [] as string[]];
  const { client } = clusterWith(keys);
  await prefix.review(client, STANDBY, OWN_LEADER);
  keys.push('/ops/primary/b-a');
  await prefix.review(client, OWN_LEADER, OWN_LEADER);
  expect(prefix.value).toBe('/ops/');
});

test('stops listing the keys of a cluster that has no such key', async () => {
  const prefix = new CheckpointPrefix('p/');
  const { client, range } = clusterWith([]);
  for (const before of [STANDBY, ...Array(9).fill(OWN_LEADER)])
    await prefix.review(client, before, OWN_LEADER);
  expect(range).toHaveBeenCalledTimes(3);
});
