// @module-tag ci

import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { EtcdCluster } from '../../kit/cluster.ts';
import { until } from '../../kit/until.ts';
import { release } from '../../replication/bad-input-helpers.ts';
import { CHECKPOINT_KEY, CLUSTER_ID, grant, Rig } from './rig.ts';

const KEY = 'object';
const LEASE = 0x77n;
let cluster: EtcdCluster;
let reader: Etcd3;
/** The size of the largest value that a plain put accepts. */
let maxValueBytes = 0;

beforeAll(async () => {
  cluster = await EtcdCluster.start({ programs: release });
  reader = new Etcd3({ hosts: cluster.endpoints });
  let refused = 1_572_864;
  while (refused - maxValueBytes > 1) {
    const middle = Math.floor((maxValueBytes + refused) / 2);
    const isAccepted = await reader
      .put(KEY)
      .value(Buffer.alloc(middle))
      .then(
        () => true,
        () => false,
      );
    if (isAccepted) maxValueBytes = middle;
    else refused = middle;
  }
}, 60_000);

afterAll(async () => {
  reader.close();
  await cluster[Symbol.asyncDispose]();
});

beforeEach(async () => {
  await reader.delete().all();
});

function filled(bytes: number, letter: string): Buffer {
  return Buffer.alloc(bytes, letter);
}

async function heldLease(): Promise<string | undefined> {
  return (await reader.get(KEY).exec()).kvs[0]?.lease;
}

test('writes a value that fits in a request only without the checkpoint, with its lease', async () => {
  await using rig = new Rig({ endpoints: cluster.endpoints });
  await rig.start();
  await rig.write([grant(LEASE)]);
  // The last value leaves no room for the fence either.
  for (const [i, bytes] of [
    maxValueBytes - 300,
    maxValueBytes - 60,
    maxValueBytes - 2,
    maxValueBytes,
  ].entries()) {
    const value = filled(bytes, String(i));
    const lease = i === 1 ? LEASE : 0n;
    await rig.write([rig.put(KEY, value, lease)]);
    expect(Buffer.compare((await reader.get(KEY).buffer()) ?? Buffer.alloc(0), value)).toBe(0);
    expect(await heldLease()).toBe(String(lease));
  }
  expect(rig.writer.consistent).toBe(true);
  // No temporary lease or key remains.
  const { leases } = await rig.client.leases();
  expect(leases?.map(({ ID }) => String(ID))).toEqual([String(LEASE)]);
  const keys = await reader.getAll().prefix('').keys();
  expect(keys.filter(key => !key.includes('/ttls/'))).toEqual([String(CHECKPOINT_KEY), KEY]);

  rig.submit([rig.put(KEY, filled(maxValueBytes + 1, 'x'))]);
  expect(await rig.failure()).toMatchObject({ code: 'DEST_TOO_LARGE' });
  expect(rig.writer.consistent).toBe(true);
});

test("a crashed process's in-flight put has no effect once its successor has started", async () => {
  const value = filled(maxValueBytes - 2, 'a');
  const first = new Rig({ endpoints: cluster.endpoints, writerName: 'first' });
  await first.start();
  await first.write([first.put('before', '1')]);
  const { client, writer } = first;
  const put = client.put.bind(client);
  let sent: Parameters<typeof put>[0] | undefined;
  client.put = async request => {
    sent = request;
    const answer = await put(request);
    writer.stop();
    return answer;
  };
  first.submit([first.put(KEY, value)]);
  await until(
    async () => (await reader.get(KEY).exec()).kvs.length === 1,
    'the value to be written',
  );
  await first.failure();

  await using second = new Rig({ endpoints: cluster.endpoints, writerName: 'second' });
  second.preload([second.put('before', '1')]);
  const local = { clusterId: CLUSTER_ID, confirmed: { index: 1, term: 1 }, checkpointIndex: 1 };
  expect(await second.writer.open(local)).toMatchObject({ index: 1, partsDone: 1 });
  if (sent === undefined) throw new Error('nothing was sent');
  await expect(put(sent)).rejects.toThrow('requested lease not found');
  second.run();
  await second.writer.reconcileLeases(second.confirmed);
  await second.write([second.put(KEY, value)]);
  await second.write([second.put(KEY, 'newer')]);
  await expect(put({ ...sent, lease: 1n })).rejects.toThrow('requested lease not found');
  expect(await reader.get(KEY).string()).toBe('newer');
  await first[Symbol.asyncDispose]();
});
