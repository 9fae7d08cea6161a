// @module-tag ci
// @module-tag data-safety

import { afterAll, expect, test, vi } from 'vitest';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import { required } from '../../../../src/base/util/required.ts';
import { encodeCheckpoint } from '../../../../src/checkpoint/checkpoint.ts';
import { readHeader } from '../../../../src/etcd/client/header.ts';
import { toBigInt } from '../../../../src/etcd/client/int64.ts';
import { withoutPromotion } from '../../../../src/mirror/rehearsal/take-back.ts';
import { EtcdCluster } from '../../../kit/cluster.ts';
import { release } from '../../../replication/bad-input-helpers.ts';
import { CHECKPOINT_KEY, CLUSTER_ID, grant, Rig } from '../rig.ts';

const cluster = await EtcdCluster.start({ programs: release });
afterAll(() => cluster[Symbol.asyncDispose]());

const KEYS = Array.from({ length: 3_000 }, (_, i) => String(i).padStart(4, '0'));
const LEASE = 0x77n;

async function openRig(): Promise<Rig> {
  const filter = { prefixes: [bytes('from/')], destPrefix: bytes('to/') };
  const rig = new Rig({ endpoints: cluster.endpoints, filter });
  const confirmed = { index: 0, term: 0 };
  await rig.writer.open({ clusterId: CLUSTER_ID, confirmed, checkpointIndex: 0 });
  rig.run();
  rig.preload([
    grant(LEASE, 600),
    rig.put('from/leased', 'v', LEASE),
    rig.put('from/empty', ''),
    ...KEYS.map(key => rig.put(`from/${key}`, 'v')),
  ]);
  return rig;
}

const contents = () => cluster.etcdctl(['get', 'to/', '--prefix']);

/** Seeds the cluster, runs a test's writes, and takes the rehearsal back. Returns the original keys. */
async function rehearse(more: (rig: Rig) => Promise<unknown>): Promise<string> {
  await cluster.etcdctl(['del', '', '--prefix']);
  await using rig = await openRig();
  await rig.seed();
  rig.writer.stop();
  const original = await contents();
  const next = withoutPromotion(
    required(rig.writer.checkpoint, 'a checkpoint'),
    rig.writer.revision,
    { after: rig.writer.revision },
  );
  const puts = ['to/0001 test', 'to/0002 v', 'to/empty test', 'to/own test', 'other test'];
  for (const command of ['del to/2999', ...puts.map(put => `put ${put}`), 'lease revoke 77'])
    await cluster.etcdctl(command.split(' '));
  await more(rig);
  await rig.client.put({ key: Buffer.from(CHECKPOINT_KEY), value: encodeCheckpoint(next) });
  return original;
}

async function compact({ client }: Rig): Promise<void> {
  await client.compact((await readHeader(client, CHECKPOINT_KEY)).revision);
}

function overwriteMany({ client }: Rig): Promise<unknown> {
  const put = (key: string) =>
    client.put({ key: Buffer.from(`to/${key}`), value: Buffer.from('x') });
  return Promise.all(KEYS.slice(100, 700).map(put));
}

test.each([
  ['has its history', async () => undefined, { compared: 5, values: 4 }],
  ['was compacted', compact, { compared: 3_002, values: 3 }],
  [
    'was compacted at the first deletion',
    (rig: Rig) => rig.client.compact(rig.writer.revision + 1),
    { compared: 3_002, values: 3 },
  ],
])('an undo reads only the changed values of a standby that %s', async (_, more, expected) => {
  const original = await rehearse(more);
  await using rig = await openRig();
  const range = vi.spyOn(rig.client, 'range');
  expect(await rig.seed()).toMatchObject({ compared: expected.compared, puts: 4, deletes: 1 });
  const responses = await Promise.all(
    range.mock.results.map(({ value }) => value.catch(() => ({}))),
  );
  const values = responses.flatMap(({ kvs = [] }) => kvs).filter(kv => kv.value.length > 0);
  expect(values).toHaveLength(expected.values);
  expect(await contents()).toBe(original);
  expect(await cluster.etcdctl(['lease', 'timetolive', '--keys', '77'])).toContain('to/leased');
  expect(await cluster.etcdctl(['get', 'other'])).toContain('test');
});

test('an undo reads pages once many keys have changed', async () => {
  const original = await rehearse(overwriteMany);
  await using rig = await openRig();
  const range = vi.spyOn(rig.client, 'range');
  expect(await rig.seed()).toMatchObject({ puts: 604, deletes: 1 });
  expect(range.mock.calls.length).toBeLessThan(600);
  expect(await contents()).toBe(original);
});

test('an interrupted undo resumes', async () => {
  const original = await rehearse(() => cluster.etcdctl(['del', 'to/1000', 'to/1300']));
  {
    await using dying = await openRig();
    const send = dying.client.txn.bind(dying.client);
    dying.client.txn = request => {
      if (!Buffer.from(request).includes('to/leased')) return send(request);
      dying.writer.stop();
      return Promise.reject(new Error('killed'));
    };
    await expect(dying.seed()).rejects.toThrow();
  }
  await using rig = await openRig();
  expect((await rig.seed()).compared).toBeLessThanOrEqual(305);
  expect(await contents()).toBe(original);
});

test("an undo to a later snapshot also writes the source's changes", async () => {
  await rehearse(async () => undefined);
  await using rig = await openRig();
  rig.preload([rig.put('from/0500', 'later')]);
  expect(await rig.seed()).toMatchObject({ puts: 5, deletes: 1 });
});

test('an undo takes no lease from a keys-only read, in which 3.7 omits it', async () => {
  await rehearse(async rig => {
    await rig.client.leaseGrant(0x78n, 600);
    await rig.client.put({ key: Buffer.from('to/0003'), value: Buffer.from('v'), lease: 0x78n });
    await compact(rig);
  });
  await using rig = await openRig();
  const range = rig.client.range.bind(rig.client);
  rig.client.range = async request => {
    const response = await range(request);
    if (request.keys_only) for (const kv of response.kvs) kv.lease = null;
    return response;
  };
  expect(await rig.seed()).toMatchObject({ puts: 5, deletes: 1 });
  expect(toBigInt((await range({ key: Buffer.from('to/0003') })).kvs[0]?.lease)).toBe(0n);
});

test('in a doubt, a repair deletes a key that the state already lacks', async () => {
  await cluster.etcdctl(['del', '', '--prefix']);
  await using rig = await openRig();
  await rig.seed();
  await cluster.etcdctl(['put', 'to/kept-by-another-instance', 'v']);
  rig.writer.setDoubt('entry 7 may have deleted data');
  rig.preload([rig.put('from/0500', 'v')]);
  expect(await rig.seed(rig.confirmed)).toMatchObject({ base: 'destination', deletes: 1 });
});
