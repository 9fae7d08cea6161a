// @module-tag ci

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { OldSourceStatus } from '../../src/status/old-source-status.ts';
import { formatStatus } from '../../src/server/status/text/status-text.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { succeed } from '../replica/kit/operator.ts';

function untilState(syncer: Syncer, state: OldSourceStatus['state']): Promise<unknown> {
  return syncer.until(({ old_source }) => old_source?.state === state);
}

function untilSaved(syncer: Syncer, revision: number): Promise<unknown> {
  return syncer.until(({ old_source }) => old_source?.saved?.revision === revision);
}

function changesIn(...folder: readonly string[]): readonly string[] {
  const lines = readFileSync(join(...folder, 'changes.jsonl'), 'utf8')
    .trimEnd()
    .split('\n');
  return lines
    .map(line => JSON.parse(line))
    .map(({ revision, type, key }) => `${revision} ${type} ${key}`);
}

async function run(cluster: EtcdCluster, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await cluster.etcdctl(command.split(' '));
}

async function bringBack(cluster: EtcdCluster): Promise<void> {
  cluster.members[0]?.start();
  await until(
    async () => !(await cluster.etcdctl(['member', 'list'])).includes('true'),
    'the learner to be removed',
  );
}

test.concurrent('replica mode saves writes across a restart, and a failback has them after a compaction', async () => {
  await using pair = await ReplicaPair.start({ programs: await binariesFor('3.6') });
  const { source, syncer } = pair;
  const lease = /lease (\w+)/.exec(await source.etcdctl(['lease', 'grant', '600']))?.[1];
  await run(source, `put lock x --lease=${lease}`);
  syncer.start();
  await syncer.caughtUp();
  await pair.untilEqual();
  await source.members[0]?.stop('SIGKILL');
  await succeed(pair, 'promote', '--accept-loss');
  await untilState(syncer, 'unreachable');
  expect((await syncer.status()).verdict).toMatchObject({
    state: 'warning',
    code: 'OLD_SOURCE_WRITABLE',
  });

  await bringBack(source);
  await untilState(syncer, 'writable');
  await run(source, `lease revoke ${lease}`);
  await untilSaved(syncer, 3);
  expect(await syncer.status()).toMatchObject({
    verdict: { state: 'warning', code: 'OLD_SOURCE_WRITABLE' },
    old_source: { saved: { changes: 1, expired: 1 } },
  });

  await run(source, 'put a 1');
  await untilSaved(syncer, 4);
  expect(formatStatus(await syncer.status())).toMatch(
    /Two primaries.*OLD PRIMARY +accepts writes/s,
  );
  const metrics = await syncer.get('/metrics');
  expect(metrics).toContain('etcd_syncer_old_source_state{state="writable"} 1');
  expect(metrics).toMatch(/^etcd_syncer_old_source_write_timestamp_seconds \d{10}/m);

  await syncer.kill();
  await run(source, 'del a', 'put b 1');
  syncer.start(['--after-promote']);
  await untilSaved(syncer, 6);
  await run(source, 'compact 6 --physical');
  const { saved } = JSON.parse(await succeed(pair, 'failback', '--yes', '--json')).failback;
  expect(changesIn(saved.folder)).toEqual(['3 delete lock', '4 put a', '5 delete a', '6 put b']);
  expect(saved).not.toHaveProperty('compacted_revision');
  expect(await syncer.status()).not.toHaveProperty('old_source');
  expect(await syncer.get('/metrics')).not.toMatch(/^etcd_syncer_old_source/m);
});

test.concurrent('a watch mirror without root saves only its keys, states a gap, and checks the cluster ID', async () => {
  const programs = await binariesFor('3.7');
  await using promotable = await PromotePair.start({
    source: programs,
    destination: programs,
    isWatched: true,
    ctlFlags: ['--user=root:secret'],
    syncerArgs: [
      '--prefix=a/',
      '--prefix=b/',
      '--exclude-prefix=a/x',
      '--source-user=reader',
      '--auth=skip',
      '--after-promote',
    ],
    syncerOptions: { env: { ETCD_SYNCER_SOURCE_PASSWORD: 'secret' } },
  });
  const { source, destination, syncer } = promotable.pair;
  await run(
    source,
    'user add root:secret',
    'user add reader:secret',
    'role add r',
    'user grant-role reader r',
  );
  await run(source, ...['a/', 'b/'].map(key => `role grant-permission r read ${key} --prefix`));
  await run(source, 'auth enable', 'put a/0 v');
  syncer.start();
  await syncer.caughtUp();
  expect((await promotable.promote(['--source=watch'])).code).toBe(0);
  await untilState(syncer, 'writable');
  await run(source, 'put other v', 'put a/x v');
  await untilSaved(syncer, 4);
  expect((await syncer.status()).verdict?.state).toBe('warning');
  await run(source, 'put b/1 v', 'put a/1 v');
  await untilSaved(syncer, 6);

  expect(await syncer.kill('SIGTERM')).toBe(0);
  await run(source, 'put a/2 v', 'put a/2 w', 'compact 8 --physical', 'del b/1');
  syncer.start();
  await untilSaved(syncer, 9);
  expect(changesIn(syncer.dataDir, 'old-source')).toEqual([
    '5 put b/1',
    '6 put a/1',
    '9 delete b/1',
  ]);
  const { old_source, verdict } = await syncer.status();
  expect(old_source?.saved?.gaps).toEqual([{ from: 7, to: 8 }]);
  expect(verdict?.detail).toContain('7 to 8');

  await syncer.kill();
  await source.members[0]?.stop('SIGKILL');
  syncer.start([
    `--source-endpoints=${destination.endpoints[0]?.replace('127.0.0.1', 'localhost')}`,
  ]);
  await untilState(syncer, 'replaced');
});

nightlyTest('variant').concurrent('an old primary without a quorum counts as fenced', async () => {
  const programs = await binariesFor('3.6');
  await using promotable = await PromotePair.start({
    source: programs,
    destination: programs,
    isWatched: true,
    syncerArgs: ['--after-promote'],
  });
  const { source, syncer } = promotable.pair;
  await run(source, 'put kept v');
  syncer.start();
  await syncer.caughtUp();
  expect((await promotable.promote(['--source=watch'])).code).toBe(0);
  await untilState(syncer, 'writable');
  // A second voter that never starts takes the quorum away.
  await run(source, `member add absent --peer-urls=${syncer.peerUrl}`);
  await untilState(syncer, 'fenced');
  expect((await syncer.status()).verdict?.code).toBeUndefined();
});
