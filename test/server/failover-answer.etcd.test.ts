// @module-tag ci

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ModeName } from '../../src/base/model/configuration.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { Syncer, type SyncerOptions } from '../kit/syncer.ts';

/* "Can fail over", the dry run and the failover must agree. */

const programs = await binariesFor('3.6');

async function run({ dataDir }: Syncer, line: string) {
  await using program = new Program([...line.split(' '), `--data-dir=${dataDir}`]);
  return { code: await program.exited(), output: program.stdout + program.stderr };
}

async function succeed(syncer: Syncer, line: string): Promise<string> {
  const { code, output } = await run(syncer, line);
  expect(code, output).toBe(0);
  return output;
}

async function freshAnswer(syncer: Syncer): Promise<string> {
  return JSON.parse(await succeed(syncer, 'status --json')).failover.answer;
}

async function expectYes(syncer: Syncer): Promise<void> {
  await syncer.until(({ overview }) => overview?.failover.answer === 'yes');
  await expect.poll(() => freshAnswer(syncer), { timeout: 30_000 }).toBe('yes');
  await succeed(syncer, 'promote --accept-loss --dry-run');
}

async function expectNo(syncer: Syncer, reason: RegExp): Promise<void> {
  await syncer.until(({ failover }) => failover?.answer === 'no' && reason.test(failover.reason));
  const { code, output } = await run(syncer, 'promote --accept-loss --dry-run');
  expect(output).toMatch(reason);
  expect(code).not.toBe(0);
}

async function kill({ members }: EtcdCluster): Promise<void> {
  await Promise.all(members.map(member => member.stop('SIGKILL')));
}

function untilTestEnds<T extends AsyncDisposable>(part: T): T {
  onTestFinished(async () => await part[Symbol.asyncDispose]());
  return part;
}

async function replicating(mode: ModeName, options: SyncerOptions = {}) {
  const source = untilTestEnds(await EtcdCluster.start({ programs, size: 1 }));
  const standby = untilTestEnds(await EtcdCluster.start({ programs, size: 1 }));
  await source.etcdctl(['put', 'first', '1']);
  const virtualUrls = [await freePort(), await freePort()].map(port => `http://127.0.0.1:${port}`);
  const args = [
    ...[`--mode=${mode}`, '--join', '--after-promote'],
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${standby.endpoints}`,
    ...(mode === 'replica' ? [`--standby-listen-peer-urls=${virtualUrls}`] : []),
  ];
  const syncer = untilTestEnds(await Syncer.create(args, options));
  syncer.start();
  await syncer.until(({ verdict }) => verdict?.state === 'good');
  return { source, standby, syncer };
}

/** Returns a function that frees the space again. */
function fill(disk: SmallDisk): () => void {
  const filler = join(disk.dataDir, 'filler');
  disk.resize(100);
  expect(() => writeFileSync(filler, Buffer.alloc(100 * 2 ** 20))).toThrow('ENOSPC');
  return () => disk.resize(600);
}

nightlyTest('variant')("a full disk blocks a replica's failover", { tags: ['tmpfs'] }, async () => {
  using disk = SmallDisk.mount(600);
  const { source, syncer } = await replicating('replica', { dataDir: disk.dataDir });
  // Otherwise, the removal of the seeding's snapshot would make room again.
  await expect.poll(() => readdirSync(join(disk.dataDir, 'snapshot'))).toEqual([]);
  await kill(source);
  const free = fill(disk);
  await expectNo(syncer, /ENOSPC/);
  free();
  await expectYes(syncer);
  await succeed(syncer, 'promote --accept-loss');
});

for (const state of firstVariant(['replicating', 'rehearsing'])) {
  const withoutSource = async ({ dataDir }: SmallDisk): Promise<Syncer> => {
    const { source, syncer } = await replicating('mirror', { dataDir });
    if (state === 'rehearsing') await succeed(syncer, 'rehearse --yes');
    await expectYes(syncer);
    await kill(source);
    return syncer;
  };

  test(`a mirror fails over with a full disk while ${state}`, { tags: ['tmpfs'] }, async () => {
    using disk = SmallDisk.mount(600);
    const syncer = await withoutSource(disk);
    fill(disk);
    await syncer.until(({ workspace }) => workspace?.free_bytes === 0 && workspace.seconds > 4);
    await expectYes(syncer);
    await succeed(syncer, 'promote --accept-loss');
  });
}

nightlyTest('variant')("a restart does not move the time of a client's write", async () => {
  const { standby, syncer } = await replicating('replica');
  const observed = async () => (await syncer.status()).old_source;
  await succeed(syncer, 'promote --accept-loss');
  await standby.etcdctl(['put', 'watched', '1']);
  await syncer.until(({ old_source }) => Boolean(old_source?.promoted_last_client_write_at));
  const at = (await observed())?.promoted_last_client_write_at;
  await syncer.kill();
  await standby.etcdctl(['put', 'unwatched', '1']);
  syncer.start();
  await syncer.until(({ old_source }) => Boolean(old_source?.promoted_undated_write_before));
  expect((await observed())?.promoted_last_client_write_at).toBe(at);
  expect(await succeed(syncer, 'failback --dry-run')).toMatch(/cluster: at an unknown time/);
});
