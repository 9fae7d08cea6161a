// @module-tag ci
// @module-tag data-safety

import { mkdir, mkdtempDisposable, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { generateKeyPair } from '../../src/history/archive/format/keys.ts';
import type { ArchiveServiceStatus } from '../../src/server/status/archive-service.ts';
import { fail, run, succeed, write } from '../history/commands.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { Syncer } from '../kit/syncer.ts';

const programs = await binariesFor('3.6');
const FAST_ELECTIONS = ['--heartbeat-interval=20', '--election-timeout=200'];

/** A cluster, and a service with an archive in a folder. */
async function setUp(source: 'raft' | 'watch', etcdFlags: readonly string[] = []) {
  await using stack = new AsyncDisposableStack();
  const { path: dir } = stack.use(await mkdtempDisposable(join(tmpdir(), 'etcd-syncer-archive-')));
  const cluster = stack.use(
    await EtcdCluster.start({ programs, flags: [...FAST_ELECTIONS, ...etcdFlags] }),
  );
  const { recipient, identityFile } = await generateKeyPair();
  await writeFile(join(dir, 'key'), identityFile, { mode: 0o600 });
  await mkdir(join(dir, 'store'));
  const archive = `--archive=${join(dir, 'store')}`;
  const flags = [
    source === 'raft' ? '--join' : '--source=watch',
    `--source-endpoints=${cluster.endpoints}`,
    archive,
    `--archive-recipient=${recipient}`,
    '--archive-interval=1s',
  ];
  const syncer = stack.use(await Syncer.create(flags));
  const until = (condition: (status: ArchiveServiceStatus) => boolean): Promise<unknown> =>
    syncer.until(status => condition(status as unknown as ArchiveServiceStatus));
  const owned = stack.move();
  let restores = 0;
  return {
    dir,
    cluster,
    syncer,
    flags,
    own: `--data-dir=${syncer.dataDir}`,
    until,
    /** Waits until the archive has every write, in this many periods. */
    async untilArchived(count = 1): Promise<void> {
      const nowMs = Date.now();
      await until(({ phase, archive: { periods = [] } }) => {
        const isCurrent = Date.parse(periods.at(-1)?.to ?? '') >= nowMs;
        if (!isCurrent) void cluster.etcdctl(['lease', 'grant', '600']).catch(() => undefined);
        return phase === 'replicating' && periods.length === count && isCurrent;
      });
    },
    /** Restores from the store alone. */
    async restore(...args: string[]) {
      const out = `--out=${join(dir, `${++restores}.db`)}`;
      const input = [archive, `--archive-identity=${join(dir, 'key')}`, `--work-dir=${dir}`];
      return JSON.parse(await succeed('restore', ...input, out, '--json', ...args));
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

test.for(firstVariant(['watch', 'raft'] as const))(
  'archives by %s, across a restart',
  async source => {
    await using site = await setUp(source);
    const { cluster, syncer, own } = site;
    await write(cluster, 'put', 'a', '1');
    syncer.start();
    await site.untilArchived();
    expect(await syncer.code('/readyz')).toBe(200);
    const [text, metrics] = [await succeed('status', own), await syncer.get('/metrics')];
    expect(text).toMatch(/^Archive +Would lose .*primary +cluster [0-9a-f]+, read /s);
    expect(metrics).toMatch(/^etcd_syncer_archive_loss_seconds \d/m);
    expect(text + metrics.replaceAll(/^#.*/gm, '')).not.toMatch(/standby|destination/i);
    expect(await syncer.kill('SIGTERM')).toBe(0);
    expect(await fail('status', own)).toContain('nothing is archived');

    const revision = await write(cluster, 'put', 'b', '2');
    syncer.start();
    await site.untilArchived();
    expect(await site.restore()).toMatchObject({ revision, keys: 2 });
  },
);

test.for(firstVariant(['raft', 'watch'] as const))(
  'follows a rebuilt primary by %s only after resync',
  async source => {
    await using site = await setUp(source);
    const { cluster, syncer, own } = site;
    for (const key of 'abc') await write(cluster, 'put', key, 'old');
    syncer.start();
    await site.untilArchived();
    expect(await fail('resync', own)).toContain('RESYNC_NOT_NEEDED');
    await syncer.kill('SIGTERM');
    for (const member of cluster.members) {
      await member.stop();
      await rm(member.dataDir, { recursive: true });
      member.start();
    }
    await cluster.ready();
    await write(cluster, 'put', 'd', 'new');

    syncer.start();
    expect(await syncer.exited()).toBe(3);
    expect(await cluster.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
    expect(await fail('status', own)).toMatch(/SOURCE_HISTORY_DIVERGED.*etcd-syncer resync/s);
    await succeed('resync', own);
    syncer.start();
    await site.untilArchived(2);
    expect(await site.restore()).toMatchObject({ revision: 2, keys: 1 });
    expect(await site.restore('--timeline=1')).toMatchObject({ revision: 4, keys: 3 });
  },
);

nightlyTest('variant')(
  'keeps neither a snapshot nor the entries that the history has',
  async () => {
    await using site = await setUp('raft', ['--snapshot-count=5', '--snapshot-catchup-entries=5']);
    const { cluster, syncer } = site;
    const put = (key: number) => cluster.etcdctl(['put', `k${key}`], 'x'.repeat(100_000));
    for (let key = 0; key < 20; key += 1) await put(key);
    syncer.start(['--log-max-size=8MiB']);
    await site.untilArchived();
    expect(syncer.output).toContain('received a snapshot from the leader');
    for (let key = 20; key < 60; key += 1) await put(key);
    await site.untilArchived();
    expect(await readdir(join(syncer.dataDir, 'snapshot'))).toEqual([]);
    const [, logBytes] = /^etcd_syncer_log_bytes (\d+)/m.exec(await syncer.get('/metrics')) ?? [];
    expect(Number(logBytes)).toBeLessThan(2 * 1024 ** 2);

    await syncer.kill();
    syncer.start();
    await site.untilArchived();
    await succeed('resync', site.own, '--force');
    await site.untilArchived(2);
    expect(await site.restore()).toMatchObject({ keys: 60 });
  },
);

nightlyTest('variant')('leaves when it is made a voter, and adds no other learner', async () => {
  await using site = await setUp('raft');
  const { cluster, syncer } = site;
  syncer.start();
  await site.untilArchived();
  await cluster.etcdctl(['member', 'promote', (await syncer.status()).source.member_id]);
  expect(await syncer.exited()).toBe(3);
  syncer.start();
  expect(await syncer.exited()).toBe(3);
  expect(await fail('status', site.own)).toContain('SEAT_PROMOTED');
  expect(await cluster.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
});

nightlyTest('variant')("continues another cluster's archive only after resync", async () => {
  await using first = await setUp('watch');
  first.syncer.start();
  await first.untilArchived();
  await first.syncer.kill('SIGTERM');
  await using second = await setUp('watch');
  second.syncer.start([`--archive=${join(first.dir, 'store')}`]);
  await second.until(({ verdict }) => verdict.code === 'ARCHIVE_REFUSED');
  await succeed('resync', second.own);
  await second.untilArchived(2);
});

test('refuses what an archive alone cannot do', async () => {
  await using site = await setUp('raft');
  const { cluster, syncer, flags, own } = site;
  syncer.start();
  await site.until(({ phase }) => phase === 'replicating');
  for (const command of [
    ['promote', own],
    ['switchover', `--http-url=http://${syncer.httpAddress}`],
  ]) {
    const { code, stderr } = await run(...command);
    expect([code, stderr]).toEqual([2, expect.stringContaining('needs a standby')]);
  }
  const unusable = await run(
    'preflight',
    ...flags,
    ...syncer.peerFlags,
    own,
    '--json',
    `--archive=${join(site.dir, 'key', 'x')}`,
  );
  const { findings } = JSON.parse(unusable.stdout);
  expect(findings.filter(({ state }: { state: string }) => state === 'error')).toMatchObject([
    { check: 'archive store', code: 'ARCHIVE_STORE' },
  ]);
  await syncer.kill('SIGTERM');

  const withStandby = [...flags, own, `--dest-endpoints=${cluster.endpoints}`];
  expect(await fail('config', ...withStandby)).toContain('belongs to an archive without a standby');
  expect(await succeed('leave', own)).toContain('Removed learner');
  await succeed('reset', own, '--yes');
  await succeed('config', ...withStandby);
});
