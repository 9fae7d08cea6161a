// @module-tag ci
// @module-tag data-safety

import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { bulkKey, forEachKey } from '../../kit/bulk.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../../kit/replica-pair.ts';
import { SmallDisk } from '../../kit/small-disk.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { HaInstances } from '../kit/ha-instances.ts';
import { command, succeed } from '../kit/operator.ts';

const programs = await binariesFor('3.6');
const SMALL_LOG = ['--log-max-size=4MiB'];
const SHORT_SOURCE_LOG = ['--snapshot-count=10', '--snapshot-catchup-entries=5'];

async function startCaughtUp(options: Omit<ReplicaPairOptions, 'programs'>): Promise<ReplicaPair> {
  const pair = await ReplicaPair.start({ programs, ...options });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  return pair;
}

/** Writes `count` values of 50 kB, and then the key `last`. */
async function write({ source }: ReplicaPair, count: number): Promise<void> {
  await forEachKey({ endpoints: source.endpoints, from: 0, to: count }, (client, number) =>
    client.put(bulkKey(number)).value('x'.repeat(50_000)).exec(),
  );
  await source.etcdctl(['put', 'last', String(count)]);
}

/** Writes three times as much as the log holds, so that the source's leader sends a snapshot instead. */
async function outrunLog(pair: ReplicaPair, syncer: Syncer): Promise<void> {
  await write(pair, 300);
  // A new leadership probes the learner, and so finds out that it is behind.
  for (const member of pair.source.members) {
    await member.stop();
    member.start();
  }
  await until(async () => (await pair.source.etcdctl(['get', 'last'])) !== '', 'the source');
  const [{ Status }] = JSON.parse(await pair.source.etcdctl(['endpoint', 'status', '-w', 'json']));
  await until(async () => {
    await pair.source.etcdctl(['put', 'tick', '']);
    return ((await syncer.status()).positions.durable ?? 0) > Status.raftIndex;
  }, 'the log to continue after a snapshot');
}

async function stopAll(members: ReplicaPair['members']): Promise<void> {
  for (const member of members) await member.stop('SIGKILL');
}

test('a failover sends the snapshot that replaced the log', async () => {
  await using pair = await startCaughtUp({
    size: 3,
    sourceFlags: SHORT_SOURCE_LOG,
    syncerArgs: SMALL_LOG,
  });
  await stopAll(pair.members);
  await outrunLog(pair, pair.syncer);
  await stopAll(pair.source.members);
  for (const member of pair.members) member.start();
  await succeed(pair, 'promote', '--accept-loss');
  expect(await pair.ctl(['get', 'last', '--print-value-only'])).toBe('300\n');
});

nightlyTest('variant')(
  'the log does not fill a small disk, whether the standby is up or down',
  {
    tags: ['tmpfs'],
  },
  async () => {
    using disk = SmallDisk.mount(300);
    await using pair = await startCaughtUp({ syncerOptions: { dataDir: disk.dataDir } });
    const { syncer } = pair;
    disk.resize(24);
    for (let i = 0; i < 3; i += 1) {
      await write(pair, 180);
      await syncer.caughtUp();
    }
    await stopAll(pair.members);
    await write(pair, 520);
    await syncer.until(({ verdict }) => verdict?.code === 'LOG_FULL');
    expect(syncer.output).toContain('the disk of --data-dir is nearly full');
    for (const member of pair.members) member.start();
    await syncer.caughtUp();
    await pair.untilEqual();
  },
);

nightlyTest('variant')(
  'a failover that cannot write to the disk says so',
  { tags: ['tmpfs'] },
  async () => {
    using disk = SmallDisk.mount(300);
    await using pair = await startCaughtUp({ syncerOptions: { dataDir: disk.dataDir } });
    const { snapshots } = new DataDir(disk.dataDir);
    await until(() => readdirSync(snapshots).length === 0, 'the snapshot to be deleted');
    await stopAll(pair.source.members);
    await pair.syncer.until(({ verdict }) => verdict?.state === 'bad');
    disk.resize(1);
    expect(() => writeFileSync(join(disk.dataDir, 'filler'), Buffer.alloc(1024 ** 2))).toThrow(
      'ENOSPC',
    );
    const { output } = await command(pair, 'promote', '--accept-loss');
    expect(output).toMatch(/(DATA_DIR|LOG_WRITE): .*ENOSPC/);
  },
);

nightlyTest('variant')(
  'an instance whose disk fills makes way for another, and follows it once there is space',
  {
    tags: ['tmpfs'],
  },
  async () => {
    using disk = SmallDisk.mount(400);
    const syncerOptions = { dataDir: disk.dataDir };
    await using ha = await HaInstances.create({ programs, syncerOptions }, {});
    const [first, second] = ha.instances;
    ha.start(first);
    await first.caughtUp();
    await ha.settle();
    const filler = `${disk.dataDir}.others`;
    const makeRoom = (): void => {
      rmSync(filler);
      disk.resize(400);
    };
    // If the instance measures the disk before the write reaches its log, it waits for space instead.
    for (;;) {
      first.signal('SIGSTOP');
      disk.resize(4);
      expect(() => writeFileSync(filler, Buffer.alloc(4 * 1024 ** 2))).toThrow('ENOSPC');
      await write(ha.pair, 2);
      first.signal('SIGCONT');
      await first.until(
        ({ phase, verdict }) => phase === 'stopped' || verdict?.code === 'LOG_FULL',
      );
      if ((await first.status()).phase === 'stopped') break;
      makeRoom();
      await ha.pair.untilEqual();
      await first.until(({ verdict }) => verdict?.code !== 'LOG_FULL');
    }
    await first.until(({ phase, verdict }) => phase === 'stopped' && verdict?.side === 'here');
    await second.until(({ ha }) => ha?.role === 'writer');
    await ha.pair.untilEqual();
    expect((await ha.run(first, ['promote', '--accept-loss'])).output).toContain('is full');

    makeRoom();
    await first.until(({ ha }) => ha?.passive?.warm === true);
    await second.kill();
    await write(ha.pair, 2);
    await ha.pair.untilEqual();
  },
);

nightlyTest('large-size')(
  'an instance that is several logs behind takes over, and reseeds only if its record is outdated',
  async () => {
    await using ha = await HaInstances.create({ programs, syncerArgs: SMALL_LOG });
    const { active, passive } = await ha.settle();
    await passive.until(({ verdict }) => verdict?.state === 'good');
    await passive.kill();
    await write(ha.pair, 250);
    await ha.pair.untilEqual();
    await active.kill();
    await write(ha.pair, 200);
    const [own, latest] = [passive, active].map(({ dataDir }) =>
      readFileSync(new DataDir(dataDir).standby, 'utf8'),
    );
    ha.start(passive);
    await passive.caughtUp();
    await ha.pair.untilEqual();
    expect(passive.output.includes('STANDBY_BEGINS_ANEW')).toBe(own !== latest);
  },
);

nightlyTest('large-size')(
  'a passive instance warns while only the active one has what the standby needs',
  async () => {
    await using ha = await HaInstances.create({
      programs,
      sourceFlags: SHORT_SOURCE_LOG,
      syncerArgs: SMALL_LOG,
    });
    const { active, passive } = await ha.settle();
    await stopAll(ha.pair.members);
    await outrunLog(ha.pair, active);
    await passive.until(({ verdict }) => verdict?.text.includes('may lack entries') === true);
    for (const member of ha.pair.members) member.start();
    await passive.until(({ verdict }) => verdict?.state === 'good');
  },
);
