// @module-tag ci
// @module-tag data-safety

import { rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Load } from '../kit/load.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Program } from '../kit/program.ts';
import { reportOf } from '../kit/promote-pair.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../kit/replica-pair.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { until } from '../kit/until.ts';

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

nightlyTest('variant')(
  'a hung member blocks neither the other members nor a promotion',
  async () => {
    await using pair = await startCaughtUp({ size: 3, syncerArgs: ['--log-max-size=16MiB'] });
    const [hanging] = pair.members;
    hanging?.signal('SIGSTOP');
    const { endpoints } = pair.source;
    await using load = new Load({ endpoints, seed: 1, valueBytes: 100_000 });
    // Write several times --log-max-size.
    await until(() => load.done > 800, 'some requests');
    await load.stop();
    await pair.syncer.caughtUp();
    await using command = new Program(['promote', '--json', ...pair.operatorArgs]);
    expect(reportOf(command, await command.exited())).toMatchObject({ complete: true });
    expect(await pair.ctl(['put', 'b', '2'], pair.members[1])).toBe('OK\n');
    hanging?.signal('SIGCONT');
    await until(
      async () => (await pair.ctl(['get', 'b', '--print-value-only'])) === '2\n',
      'the write to reach the resumed member',
    );
  },
);

nightlyTest('variant')(
  'recovers from a full disk, at start-up and during replication',
  {
    tags: ['tmpfs'],
  },
  async () => {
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
  },
);
