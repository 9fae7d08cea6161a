// @module-tag ci
// @module-tag data-safety

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { firstVariant } from '../kit/nightly.ts';
import { Program } from '../kit/program.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

const [release] = await releasesForLongSuites(1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const programs = release;

interface Side {
  readonly endpoints: readonly string[];
}

async function createSyncer(from: Side, to: Side, ...flags: string[]): Promise<Syncer> {
  const clusters = [
    `--source-endpoints=${from.endpoints.join(',')}`,
    `--dest-endpoints=${to.endpoints.join(',')}`,
  ];
  return await Syncer.create([...clusters, '--join', '--auth=skip', ...flags]);
}

/** Returns a dump of the cluster that changes with any write, but not with keepalives. */
async function dumpCluster(cluster: EtcdCluster): Promise<string> {
  const json = await cluster.etcdctl(['get', '', '--prefix', '-w', 'json']);
  return json + (await cluster.etcdctl(['member', 'list']));
}

/** For the destination of a running pair, whose audit rewrites the checkpoint at any time. */
async function listKeysAndMembers(cluster: EtcdCluster): Promise<string> {
  const keys = await cluster.etcdctl(['get', '', '--prefix', '--keys-only']);
  return keys + (await cluster.etcdctl(['member', 'list']));
}

async function expectReversed(syncer: Syncer): Promise<string> {
  syncer.start();
  expect(await syncer.exited(), syncer.output).toBe(3);
  expect(syncer.output).toContain('PAIR_REVERSED');
  return syncer.output;
}

test('a reverse pair is refused before it writes, and a chain is allowed unless it closes a loop', async () => {
  await using east = await EtcdCluster.start({ programs });
  await using west = await EtcdCluster.start({ programs });
  await using forward = await createSyncer(east, west, '--prefix=east/');
  forward.start();
  await forward.caughtUp();
  const client = new Etcd3({ hosts: east.endpoints });
  const lease = client.lease(2);
  try {
    await lease.put('east/service').value('1');
    await until(async () => (await west.etcdctl(['get', 'east/service'])) !== '', 'the key');
    await until(
      async () => (await west.etcdctl(['get', '__etcd_syncer__/', '--prefix'])).includes('/ttls/'),
      "the lease's stored TTL, which is the forward pair's last new key",
    );
    const before = [await dumpCluster(east), await listKeysAndMembers(west)];

    await using proxyOfEast = await GrpcProxy.start({ programs, endpoints: east.endpoints });
    await using proxyOfWest = await GrpcProxy.start({ programs, endpoints: west.endpoints });
    const peers = west.members.map(({ peerUrl }) => `--source-peers=${peerUrl}`);
    const proxies = [{ endpoints: [proxyOfWest.url] }, { endpoints: [proxyOfEast.url] }] as const;
    const tokenFile = join(forward.dataDir, 'token');
    writeFileSync(tokenFile, `${'replicas'.repeat(4)}\n`, { mode: 0o600 });
    for (const reverse of [
      await createSyncer(west, east, '--prefix=west/'),
      await createSyncer(west, east, '--on-nonempty=merge'),
      await createSyncer(
        west,
        east,
        '--on-nonempty=prune',
        '--ha',
        `--http-token-file=${tokenFile}`,
      ),
      await createSyncer(...proxies, '--prefix=west/', ...peers),
    ]) {
      await using syncer = reverse;
      await expectReversed(syncer);
    }
    const backup = join(forward.dataDir, 'backup.db');
    await west.etcdctl(['snapshot', 'save', backup]);
    await using seeding = new Program([
      'bootstrap',
      `--snapshot=${backup}`,
      `--data-dir=${join(forward.dataDir, 'seeded')}`,
      `--source-endpoints=${west.endpoints}`,
      `--dest-endpoints=${east.endpoints}`,
      '--http-listen=127.0.0.1:0',
      '--on-nonempty=merge',
    ]);
    expect(await seeding.exited(), seeding.stderr).toBe(3);
    expect(seeding.stderr).toContain('PAIR_REVERSED');
    expect([await dumpCluster(east), await listKeysAndMembers(west)]).toEqual(before);

    await using north = await EtcdCluster.start({ programs });
    await using chained = await createSyncer(west, north);
    chained.start();
    await until(async () => (await north.etcdctl(['get', 'east/service'])) !== '', 'the chain');
    await until(
      async () =>
        /"upstream":\["/.test(await north.etcdctl(['get', '__etcd_syncer__/', '--prefix'])),
      "north's checkpoint to list east as upstream",
    );
    await using closing = await createSyncer(north, east, '--on-nonempty=merge');
    expect(await expectReversed(closing)).toContain('through cluster');
    expect(await dumpCluster(east)).toBe(before[0]);
    expect([forward.isRunning, chained.isRunning]).toEqual([true, true]);
    expect(await client.get('east/service').string()).toBe('1');
  } finally {
    await lease.revoke();
    client.close();
  }
});

test('a reverse pair with a different --checkpoint-prefix is detected from the log', async () => {
  await using east = await EtcdCluster.start({ programs });
  await using west = await EtcdCluster.start({ programs });
  await using forward = await createSyncer(east, west, '--prefix=east/');
  forward.start();
  await forward.caughtUp();
  await using reverse = await createSyncer(
    west,
    east,
    '--prefix=west/',
    '--checkpoint-prefix=other/',
  );
  reverse.start();
  await until(
    async () => (await east.etcdctl(['get', 'other/', '--prefix'])) !== '',
    'the reverse pair to claim its checkpoint',
  );
  await east.etcdctl(['put', 'east/a', '1']);
  expect(await reverse.exited(), reverse.output).toBe(3);
  expect(reverse.output).toContain('PAIR_REVERSED');
  // The reverse pair has withdrawn its claim, and the original pair continues.
  expect(await east.etcdctl(['get', 'other/', '--prefix'])).toBe('');
  await until(async () => (await west.etcdctl(['get', 'east/a'])) !== '', 'the key');
});

test.each(firstVariant(['raft', 'watch']))(
  'the end of a chain with the %s source is not promoted with the writes of a rehearsal',
  async source => {
    await using east = await EtcdCluster.start({ programs });
    await using west = await EtcdCluster.start({ programs });
    await using north = await EtcdCluster.start({ programs });
    await using first = await createSyncer(east, west);
    first.start();
    await first.caughtUp();
    await using second = await createSyncer(west, north, `--source=${source}`);
    second.start();
    await second.caughtUp();
    const run = async (syncer: Syncer, ...args: string[]) => {
      await using program = new Program([...args, '--yes', `--data-dir=${syncer.dataDir}`]);
      return { code: await program.exited(), output: program.stdout + program.stderr };
    };
    const testKey = () => north.etcdctl(['get', 'test']);

    expect(await run(first, 'rehearse')).toMatchObject({ code: 0 });
    await west.etcdctl(['put', 'test', '1']);
    await expect.poll(testKey).not.toBe('');
    expect((await second.status()).failover).toMatchObject({ answer: 'no' });
    const refused = await run(second, 'promote', '--accept-loss');
    expect(refused.output).toContain("has the test's writes");
    expect(refused.code).not.toBe(0);

    expect(await run(first, 'rehearse', '--end')).toMatchObject({ code: 0 });
    await expect.poll(testKey).toBe('');
    await expect.poll(async () => (await second.status()).failover?.answer).toBe('yes');
  },
);
