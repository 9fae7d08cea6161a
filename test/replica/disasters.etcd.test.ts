// @module-tag nightly

import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Load } from '../kit/load.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../kit/replica-pair.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { until } from '../kit/until.ts';
import { Dice } from '../oracle/dice.ts';

const programs = await binariesFor('3.5');
const LOSS = 'promote --accept-loss'.split(' ');

/** Starts a pair whose standby has caught up with a source that holds one key. */
async function startCaughtUp(options: Omit<ReplicaPairOptions, 'programs'> = {}) {
  const pair = await ReplicaPair.start({ programs, ...options });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.source.etcdctl(['put', 'a', '1']);
  await pair.untilEqual();
  return pair;
}

async function killSource({ source }: ReplicaPair): Promise<void> {
  for (const member of source.members) await member.stop('SIGKILL');
}

async function failOver(pair: ReplicaPair, args = pair.operatorArgs): Promise<string> {
  await using command = new Program([...LOSS, ...args]);
  await command.exited();
  return `${command.stdout}${command.stderr}`;
}

/**
 * Asserts that the standby has its own leader, has the source's data, and reuses no revision that
 * the source may have issued.
 */
async function expectPromoted(pair: ReplicaPair, revision: number): Promise<void> {
  await until(async () => (await pair.ctl(['put', 'b', '2'])) === 'OK\n', 'a write');
  expect(await pair.ctl(['get', 'a', '--print-value-only'])).toBe('1\n');
  // Real members accept writes before the last virtual member is removed, and a restarted
  // etcd-syncer has yet to request that removal.
  await until(async () => {
    const members = (await pair.ctl(['member', 'list'])).trim().split('\n');
    expect(members, pair.syncer.output.slice(-2_000)).toHaveLength(pair.members.length);
    return true;
  }, 'the virtual members to be removed');
  const after = await pair.hashOf(pair.members[0]?.clientUrl ?? '');
  expect(after.revision).toBeGreaterThan(revision + 1_000);
  await expect(pair.ctl(['get', 'a', `--rev=${revision + 1}`])).rejects.toThrow('compacted');
}

test.each([1, 3])(
  'a standby of %i is promoted after the source died and etcd-syncer restarted',
  async size => {
    await using pair = await startCaughtUp({ size });
    const { revision } = await pair.hashOf(pair.members[0]?.clientUrl ?? '');
    await pair.syncer.kill();
    await killSource(pair);
    pair.syncer.start();
    // Promote at once through the admin socket. The promotion waits until the source is found to be
    // unreachable.
    await pair.syncer.until(({ phase }) => phase !== 'starting');
    const { dataDir, httpAddress } = pair.syncer;
    const local = [`--data-dir=${dataDir}`, `--http-listen=${httpAddress}`];
    expect(await failOver(pair, local)).toContain('may be missing');
    await expectPromoted(pair, revision);
  },
);

test('replication resumes when the source comes back', async () => {
  await using pair = await startCaughtUp();
  await pair.syncer.kill();
  await killSource(pair);
  pair.syncer.start();
  await pair.syncer.until(({ destination }) => destination.cluster_id !== undefined);
  pair.source.members[0]?.start();
  await pair.source.ready();
  await pair.source.etcdctl(['put', 'a', '2']);
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  expect(pair.syncer.output.split('seeding the standby from a snapshot')).toHaveLength(2);
});

test.each([1, 2, 3])(
  'a promotion completes although it is killed repeatedly: seed %i',
  async seed => {
    const dice = new Dice(seed);
    await using pair = await startCaughtUp({ size: seed === 1 ? 1 : 3 });
    const { revision } = await pair.hashOf(pair.members[0]?.clientUrl ?? '');
    await killSource(pair);
    const record = join(pair.syncer.dataDir, 'standby.json');
    const command = failOver(pair);
    while (!readFileSync(record, 'utf8').includes('"ended"')) await sleep(1);
    for (let i = 0; i < 6; i += 1) {
      await sleep(dice.roll(i === 0 ? 100 : 4_000));
      // The process exits by itself if the promotion had already completed.
      if (!pair.syncer.isRunning) break;
      await pair.syncer.kill();
      pair.syncer.start();
    }
    await command;
    await expectPromoted(pair, revision);
  },
);

test('the promoted standby accepts writes although the source was out of space', async () => {
  const quota = 4 * 1024 * 1024;
  await using pair = await startCaughtUp({ sourceFlags: [`--quota-backend-bytes=${quota}`] });
  const value = 'x'.repeat(500_000);
  const fill = async (): Promise<boolean> => {
    await pair.source.etcdctl(['put', 'large'], value);
    return false;
  };
  await expect(until(fill, 'the source to run out of space', 20_000)).rejects.toThrow('space');
  await pair.untilEqual();
  const { revision } = await pair.hashOf(pair.members[0]?.clientUrl ?? '');
  await killSource(pair);
  await failOver(pair);
  await expectPromoted(pair, revision);
});

test("a source that was restored from a backup does not overwrite the standby's newer data", async () => {
  await using pair = await startCaughtUp();
  const [member] = pair.source.members;
  const { dataDir = '' } = member ?? {};
  await member?.stop();
  cpSync(dataDir, `${dataDir}.backup`, { recursive: true });
  member?.start();
  await pair.source.ready();
  await pair.source.etcdctl(['put', 'newest', '1']);
  await pair.untilEqual();
  await pair.syncer.kill();
  await member?.stop();
  rmSync(dataDir, { recursive: true });
  cpSync(`${dataDir}.backup`, dataDir, { recursive: true });
  member?.start();
  await pair.source.ready();
  // Delete the only record of how far the source had got.
  rmSync(pair.syncer.dataDir, { recursive: true });
  pair.syncer.start();
  expect(await pair.syncer.exited()).toBe(3);
  expect(pair.syncer.output).toContain('STANDBY_AHEAD');
  for (const value of ['1', '2']) await pair.source.etcdctl(['put', 'overtaking', value]);
  pair.syncer.start();
  expect(await pair.syncer.exited()).toBe(3);
  const newest = ['get', 'newest', '--print-value-only', '--consistency=s'];
  expect(await pair.ctl(newest)).toBe('1\n');
});

test('a hung member blocks neither the other members nor a promotion', async () => {
  await using pair = await startCaughtUp({ size: 3, syncerArgs: ['--log-max-size=16MiB'] });
  const [hanging] = pair.members;
  hanging?.signal('SIGSTOP');
  const { endpoints } = pair.source;
  await using load = new Load({ endpoints, seed: 1, valueBytes: 100_000 });
  // Write several times --log-max-size.
  await until(() => load.done > 800, 'some requests');
  await load.stop();
  await pair.syncer.caughtUp();
  await using command = new Program(['promote', ...pair.operatorArgs]);
  await command.exited();
  expect(`${command.stdout}${command.stderr}`).toContain('no writes were lost');
  expect(await pair.ctl(['put', 'b', '2'], pair.members[1])).toBe('OK\n');
  hanging?.signal('SIGCONT');
  await until(
    async () => (await pair.ctl(['get', 'b', '--print-value-only'])) === '2\n',
    'the write to reach the resumed member',
  );
});

test('recovers from a full disk, at start-up and during replication', {
  tags: ['tmpfs'],
}, async () => {
  using disk = SmallDisk.mount(100);
  const syncerOptions = { dataDir: disk.dataDir };
  await using pair = await ReplicaPair.start({ programs, syncerOptions });
  const { syncer, source } = pair;
  syncer.start();
  await syncer.until(({ last_errors }) =>
    last_errors.some(({ code }) => code === 'SNAPSHOT_WRITE'),
  );
  disk.resize(400);
  await syncer.caughtUp();
  await pair.untilEqual();
  // Another process fills the disk.
  const filler = `${disk.dataDir}.others`;
  disk.resize(100);
  expect(() => writeFileSync(filler, Buffer.alloc(100 * 1024 ** 2))).toThrow('ENOSPC');
  // It limits the log if it notices in time, and otherwise a write fails.
  while (!/nearly full|ENOSPC/.test(syncer.output))
    await source.etcdctl(['put', 'a'], 'x'.repeat(100_000));
  rmSync(filler);
  await syncer.caughtUp();
  await pair.untilEqual();
  expect(syncer.output.split('seeding the standby from a snapshot')).toHaveLength(2);
});
