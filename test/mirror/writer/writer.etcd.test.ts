// @module-tag ci

import { Etcd3 } from 'etcd3';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { toBigInt } from '../../../src/etcd/client/int64.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { until } from '../../kit/until.ts';
import { MemberClient } from '../../oracle/client.ts';
import { CHECKPOINT_KEY, CLUSTER_ID, Rig, type RigOptions } from './rig.ts';

const releases = await releasesForLongSuites(3);
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const programs = release;

/** The most operations that --max-txn-ops=128 allows: 64 nested transactions of 63. */
const FULL = 64 * 63;

describe.each(releases)('etcd $version', one => {
  let cluster: EtcdCluster;
  let reader: Etcd3;
  let rig: Rig | undefined;

  beforeAll(async () => {
    cluster = await EtcdCluster.start({ programs: one });
    reader = new Etcd3({ hosts: cluster.endpoints });
  });
  afterEach(async () => {
    await rig?.[Symbol.asyncDispose]();
    rig = undefined;
    await reader.delete().all();
  });
  afterAll(async () => {
    reader.close();
    await cluster[Symbol.asyncDispose]();
  });

  async function started(options: Partial<RigOptions> = {}): Promise<Rig> {
    rig = new Rig({ endpoints: cluster.endpoints, ...options });
    await rig.start();
    return rig;
  }

  test('writes the largest entry that fits in 128 operations as one revision, and splits a larger one', async () => {
    const rig = await started();
    const entry = (from: number, count: number) =>
      Array.from({ length: count }, (_, i) => rig.put(`k${from + i}`, 'v'));
    await rig.write(entry(0, FULL));
    const { kvs } = await reader.getAll().prefix('k').exec();
    expect(kvs).toHaveLength(FULL);
    expect(new Set(kvs.map(kv => kv.mod_revision)).size).toBe(1);
    expect(rig.writer.stats.splitEntries).toBe(0);

    await rig.write(entry(10_000, FULL + 1));
    const parts = await reader.getAll().prefix('k1').exec();
    expect(new Set(parts.kvs.filter(kv => kv.key.length > 5).map(kv => kv.mod_revision)).size).toBe(
      2,
    );
    expect(rig.writer.stats.splitEntries).toBe(1);
    expect(rig.writer.consistent).toBe(true);
    expect(rig.codes()).toContain('DEST_ENTRY_SPLIT');
    expect(rig.confirmedIndexes.at(-1)).toBe(2);
  });

  test('sends a large range delete as one operation, or key by key if the range has foreign keys', async () => {
    const rig = await started();
    const keys = Array.from({ length: FULL + 1 }, (_, i) => `r${String(i).padStart(5, '0')}`);
    const range = { start: utf8ToByteString('r'), end: utf8ToByteString('s') };
    await rig.write(keys.map(key => rig.put(key, 'v')));
    await rig.write(
      keys.map(key => rig.delete(key)),
      range,
    );
    expect(await reader.getAll().prefix('r').count()).toBe(0);
    expect(rig.writer.stats.splitEntries).toBe(1);

    await rig.write(keys.map(key => rig.put(key, 'v')));
    await reader.put('rather').value('foreign');
    await rig.write(
      keys.map(key => rig.delete(key)),
      range,
    );
    expect(await reader.getAll().prefix('r').keys()).toEqual(['rather']);
    expect(rig.writer.stats.splitEntries).toBe(3);

    // The key count matches, but one replicated key is missing and one key is foreign.
    await rig.write(keys.map(key => rig.put(key, 'v')));
    await reader.delete().key(keys[3000] ?? '');
    await rig.write(
      keys.map(key => rig.delete(key)),
      range,
    );
    expect(await reader.getAll().prefix('r').keys()).toEqual(['rather']);
  });

  test('after a merge, a large range delete spares foreign keys written while it is retried', async () => {
    const rig = await started({ onNonempty: 'merge' });
    const keys = Array.from({ length: FULL + 1 }, (_, i) => `r${String(i).padStart(5, '0')}`);
    await rig.write(keys.map(key => rig.put(key, 'v')));
    const { client } = rig;
    const send = client.txn.bind(client);
    client.txn = async () => {
      client.txn = send;
      await reader.put('rather').value('foreign');
      throw new SyncerError('DEST_UNREACHABLE', 'away');
    };
    const range = { start: utf8ToByteString('r'), end: utf8ToByteString('s') };
    await rig.write(
      keys.map(key => rig.delete(key)),
      range,
    );
    expect(await reader.getAll().prefix('r').keys()).toEqual(['rather']);
  });

  test('writes a batch exactly once when its response is lost', async () => {
    await using proxy = await FaultLink.start(cluster.endpoints[0] ?? '');
    const rig = await started({ endpoints: [proxy.url] });
    await rig.write([rig.put('a', '1')]);
    const before = await versionOf(reader, CHECKPOINT_KEY);
    proxy.set({ holds: 'answers' });
    rig.submit([rig.put('a', '2')]);
    await until(async () => (await reader.get('a').string()) === '2', 'the request to be applied');
    proxy.reset();
    proxy.set({});
    await rig.write([rig.put('b', '3')]);
    expect(await versionOf(reader, 'a')).toBe(2);
    expect(await versionOf(reader, CHECKPOINT_KEY)).toBe(before + 2);
    expect(await reader.get('b').string()).toBe('3');
  });

  test('a transaction whose guard fails returns the revision at which it failed', async () => {
    const { client } = await started();
    const [key, value] = [Buffer.from('k'), Buffer.from('v')];
    const success = [{ request_put: { key, value } }];
    const done = await client.txnOf({ success });
    // version < 0
    const failed = await client.txnOf({ compare: [{ result: 2, key }], success });
    expect([done.succeeded, failed.succeeded]).toEqual([true, false]);
    expect(toBigInt(failed.header?.revision)).toBe(toBigInt(done.header?.revision));
    const next = await client.txnOf({ success });
    expect(toBigInt(next.header?.revision)).toBe(toBigInt(done.header?.revision) + 1n);
  });

  // The timeout is the client's own, so one release is enough.
  test.runIf(one === release)('extends the timeout for a batch on a slow link', async () => {
    await using link = await FaultLink.start(cluster.endpoints[0] ?? '');
    const rig = await started({ endpoints: [link.url], deadlineMs: 500 });
    await rig.write([rig.put('a', '1')]);
    link.set({ bytesPerSecond: 512 * 1024 });
    await rig.write([rig.put('large', Buffer.alloc(1_000_000, 'x'))]);
    expect(await reader.get('large').buffer()).toHaveLength(1_000_000);
    expect(rig.codes()).toContain('DEST_UNREACHABLE');
  });

  test('fences the first writer when a second one takes over', async () => {
    const first = await started({ writerName: 'first' });
    await first.write([first.put('a', '1')]);
    await using second = new Rig({ endpoints: cluster.endpoints, writerName: 'second' });
    second.preload([second.put('a', '1')]);
    const found = await second.writer.open({
      clusterId: CLUSTER_ID,
      confirmed: { index: 1, term: 1 },
      checkpointIndex: 1,
    });
    expect(found).toMatchObject({ index: 1, term: 1, revision: 2, writer: 'second' });
    second.run();
    await second.writer.reconcileLeases(second.confirmed);
    first.submit([first.put('a', 'late')]);
    expect(await first.failure()).toMatchObject({ code: 'DEST_FENCED' });
    await second.write([second.put('b', '2')]);
    expect(await reader.getAll().prefix('').strings()).toMatchObject({ a: '1', b: '2' });
  });

  test('writes a binary key, an empty value and a very long key', async () => {
    const rig = await started();
    const long = 'l'.repeat(100_000);
    await rig.write([rig.put('\u0001ÿ\u0000', new Uint8Array([0, 255])), rig.put(long, '')]);
    expect(await reader.get(Buffer.from('\u0001ÿ\u0000', 'utf8')).buffer()).toEqual(
      Buffer.from([0, 255]),
    );
    expect(await reader.get(long).string()).toBe('');
  });
});

describe('on a single etcd release', () => {
  test.each([2, 3, 5, 6, 10])('writes to a destination with --max-txn-ops=%i', async maxTxnOps => {
    await using cluster = await EtcdCluster.start({
      programs,
      flags: [`--max-txn-ops=${maxTxnOps}`],
    });
    await using rig = new Rig({ endpoints: cluster.endpoints, maxTxnOps });
    await rig.start();
    for (let i = 0; i < 50; i += 1) rig.submit([rig.put(`k${i}`, 'v')]);
    await rig.confirmAll();
    expect(await cluster.etcdctl(['get', '--prefix', 'k', '--count-only', '-w=fields'])).toContain(
      '"Count" : 50',
    );
  });

  test("stops with a specific code if its limits exceed the destination's", async () => {
    await using cluster = await EtcdCluster.start({
      programs,
      flags: ['--max-txn-ops=10', '--max-request-bytes=20000'],
    });
    await using ops = new Rig({ endpoints: cluster.endpoints });
    await ops.start();
    ops.submit(Array.from({ length: 20 }, (_, i) => ops.put(`k${i}`, 'v')));
    expect(await ops.failure()).toMatchObject({ code: 'DEST_LIMITS' });
    await using bytes = new Rig({ endpoints: cluster.endpoints, onNonempty: 'merge' });
    await bytes.start();
    bytes.submit([bytes.put('secret', 'hidden'.repeat(5_000))]);
    const failure = await bytes.failure();
    expect(failure).toMatchObject({ code: 'DEST_TOO_LARGE' });
    expect(String(failure)).not.toContain('hidden');
  });

  test('reports a full destination, waits, and continues when space is freed', async () => {
    await using cluster = await EtcdCluster.start({
      programs,
      flags: [`--quota-backend-bytes=${8 * 1024 * 1024}`],
    });
    await using rig = new Rig({ endpoints: cluster.endpoints, onNonempty: 'merge' });
    await rig.start();
    const value = 'x'.repeat(1_000_000);
    await until(
      async () =>
        cluster.etcdctl(['put', 'filler'], value).then(
          () => false,
          error => String(error).includes('space exceeded'),
        ),
      'the NOSPACE alarm',
    );
    rig.submit([rig.put('a', '1')]);
    await until(async () => rig.codes().includes('DEST_NOSPACE'), 'DEST_NOSPACE');
    const get = ['get', 'a', '-w=fields'];
    const answer = await cluster.etcdctl(get);
    expect(answer).toContain('"Count" : 0');
    await cluster.etcdctl(['compact', /"Revision" : (\d+)/.exec(answer)?.[1] ?? '']);
    await cluster.etcdctl(['defrag']);
    await cluster.etcdctl(['alarm', 'disarm']);
    await rig.confirmAll();
    expect(await cluster.etcdctl(get)).toContain('"Value" : "1"');
  });

  test('reports a CORRUPT alarm, waits, and continues when it is disarmed', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    // etcdctl cannot raise an alarm.
    const member = new MemberClient(cluster.endpoints[0] ?? '');
    await member.call('Maintenance/Alarm', {
      action: 'Activate',
      memberID: '77',
      alarm: 'Corrupt',
    });
    member.close();
    rig.submit([rig.put('a', '1')]);
    await until(async () => rig.codes().includes('DEST_CORRUPT'), 'DEST_CORRUPT');
    const get = ['get', 'a', '--print-value-only'];
    expect(await cluster.etcdctl(get)).toBe('');
    await cluster.etcdctl(['alarm', 'disarm']);
    await rig.confirmAll();
    expect(await cluster.etcdctl(get)).toBe('1\n');
  });

  test('retries while the leader transfers leadership to an unresponsive member', async () => {
    await using cluster = await EtcdCluster.start({ programs, size: 3 });
    const leader = await cluster.leader();
    const next = cluster.members.find(member => member !== leader);
    await using rig = new Rig({ endpoints: [leader.clientUrl] });
    await rig.start();
    const { members } = await rig.client.memberList();
    const id = members?.find(({ name }) => name === next?.name)?.ID;
    next?.signal('SIGSTOP');
    const move = ['move-leader', toBigInt(id).toString(16), '--command-timeout=1s'];
    const moved = cluster.etcdctl(move, undefined, [leader.clientUrl]).catch(String);
    // The leader drops all proposals during the transfer.
    await until(async () => {
      await rig.write([rig.put('a', '1')]);
      return rig.codes().includes('DEST_UNREACHABLE');
    }, 'a batch to be refused and then applied');
    next?.signal('SIGCONT');
    await moved;
  });

  test('mirrors a compaction at the destination revision of the matching batch', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    const reader = new Etcd3({ hosts: cluster.endpoints });
    try {
      const revisions: number[] = [];
      for (let i = 0; i < 4; i += 1) {
        await rig.write([rig.put('a', String(i))]);
        revisions.push(Number((await reader.get('a').exec()).kvs[0]?.mod_revision));
      }
      // The entries have source revisions 2 to 5.
      await rig.write([{ kind: 'compact', revision: 4 }]);
      const at = (i: number) =>
        reader
          .get('a')
          .revision(revisions[i] ?? 0)
          .string();
      await until(
        async () =>
          at(1).then(
            () => false,
            error => String(error).includes('compacted'),
          ),
        'the compaction',
      );
      expect(await at(2)).toBe('2');
    } finally {
      reader.close();
    }
  });

  test('refuses a non-empty destination, and with prune deletes only within the replicated range', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    for (const key of ['/a/foreign', '/a/tmp/kept', '/b/kept', '__etcd_syncer__/1']) {
      await cluster.etcdctl(['put', key, 'v']);
    }
    const options = {
      endpoints: cluster.endpoints,
      filter: {
        prefixes: [utf8ToByteString('/src/')],
        destPrefix: utf8ToByteString('/a/'),
        excludePrefixes: [utf8ToByteString('/src/tmp/')],
      },
    };
    const keys = async () =>
      (await cluster.etcdctl(['get', '', '--prefix', '--keys-only'])).split('\n').filter(Boolean);
    await using refused = new Rig(options);
    await expect(refused.start()).rejects.toMatchObject({
      code: 'DEST_NOT_EMPTY',
      message: expect.stringContaining('/a/foreign'),
    });
    expect(await keys()).toHaveLength(4);
    await using pruned = new Rig({ ...options, onNonempty: 'prune' });
    await pruned.start();
    expect(pruned.writer.consistent).toBe(false);
    pruned.preload([pruned.put('/src/x', '1'), pruned.put('/other', '2')]);
    const report = await pruned.seed();
    expect(report).toMatchObject({ base: 'destination', puts: 1, deletes: 1 });
    expect(pruned.writer.consistent).toBe(true);
    expect(await keys()).toEqual([
      '/a/tmp/kept',
      '/a/x',
      '/b/kept',
      '__etcd_syncer__/1',
      CHECKPOINT_KEY,
    ]);
  });

  test('after a filter change, refuses to start unless merging, which needs the source and a comparison', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    const { endpoints } = cluster;
    const local = { clusterId: CLUSTER_ID, confirmed: { index: 0, term: 0 }, checkpointIndex: 0 };
    await using before = new Rig({ endpoints, filter: { prefixes: [utf8ToByteString('a/')] } });
    await before.start();
    const code = 'DEST_NOT_EMPTY';
    await using refused = new Rig({ endpoints });
    await expect(refused.writer.open(local)).rejects.toMatchObject({ code });
    await using merged = new Rig({ endpoints, onNonempty: 'merge' });
    await expect(merged.writer.open({ ...local, isGone: true })).rejects.toMatchObject({ code });
    await merged.writer.open(local);
    expect(merged.writer.consistent).toBe(false);
    await using next = new Rig({ endpoints });
    await next.writer.open(local);
    expect(next.writer.consistent).toBe(false);
  });
});

async function versionOf(reader: Etcd3, key: string): Promise<number> {
  const { kvs } = await reader.get(key).exec();
  return Number(kvs[0]?.version ?? 0);
}
