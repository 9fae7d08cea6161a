// @module-tag ci
// @module-tag data-safety

import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { fill } from '../kit/bulk.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { seededRandom } from '../kit/load.ts';
import { atNight, nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { until } from '../kit/until.ts';
import { both, expectReported, learnerIdAt, release } from './bad-input-helpers.ts';
import {
  countInLastRun,
  DeleteWatch,
  fillAndOutgrowLog,
  outgrowLog,
  restartSource,
  shortLog,
} from './snapshot-helpers.ts';

const sourceFlags = shortLog(release);
const options = { ...both, sourceFlags };
const KILLS = atNight('more-seeds', 10) ?? 2;
const PENDING = 'received a snapshot from the leader';
/** A disk size that fits a small snapshot and the required free space. */
const ROOMY_MIB = 600;

describe('faults during a snapshot', () => {
  test('seeding survives SIGKILLs at random moments', async () => {
    await using pair = await Pair.start(options);
    await fillAndOutgrowLog(pair, release, 20_000);
    await using watch = await DeleteWatch.start(pair.destination);
    const random = seededRandom(7);
    for (let kill = 0; kill < KILLS; kill += 1) {
      pair.syncer.start();
      // Every second process has started writing to the destination. The others may still be
      // starting.
      if (kill % 2 === 0) {
        await pair.syncer.until(s => (s.bootstrap?.writes ?? 0) > 0 || s.phase === 'replicating');
      }
      await sleep(250 + random() * 1_000);
      expect(await pair.syncer.kill('SIGKILL'), pair.syncer.output.slice(-2_000)).toBe(null);
    }
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
    expect(await watch.deletedSoFar()).toEqual([]);
    expect(pair.syncer.output).toContain(PENDING);
  });

  nightlyTest('variant')(
    'the transfer succeeds after it was cut off repeatedly and its sender was killed',
    async () => {
      await using pair = await Pair.start(options);
      await fillAndOutgrowLog(pair, release, 20_000);
      await using proxy = await FaultLink.start(pair.syncer.peerUrl);
      proxy.set({ cutsAfterBytes: 500_000 });
      await pair.source.etcdctl([
        'member',
        'remove',
        await learnerIdAt(pair.source, pair.syncer.peerUrl),
      ]);
      await pair.source.addLearner(proxy.url);
      pair.syncer.start([`--initial-advertise-peer-urls=${proxy.url}`]);
      await until(async () => Promise.resolve(proxy.cuts >= 2), 'the transfer to be cut off twice');
      await until(
        async () =>
          Promise.resolve(
            countInLastRun(pair.syncer.output, 'a snapshot transfer was interrupted') > 0,
          ),
        'the failure to be logged',
      );
      await pair.source.members[0]?.stop('SIGKILL');
      pair.source.members[0]?.start();
      await pair.source.ready();
      proxy.set({});
      await pair.syncer.caughtUp();
      expect(await pair.settledDifferences()).toEqual([]);
    },
  );

  nightlyTest('variant')(
    'a snapshot is rejected while the disk is full, and accepted once there is space',
    {
      tags: ['tmpfs'],
    },
    async () => {
      using disk = SmallDisk.mount(4);
      const syncerOptions = { dataDir: disk.dataDir };
      await using pair = await Pair.start({ ...options, syncerOptions });
      // About 10 MB.
      const { endpoints } = pair.source;
      await fill({ endpoints, from: 0, to: 2_000 }, number => `${number} `.padEnd(4_000, 'x'));
      await outgrowLog(pair.source, release);
      pair.syncer.start();
      await expectReported(pair.syncer, 'SNAPSHOT_REFUSED');
      expect(pair.syncer.output).toContain('not enough disk space for the snapshot');
      // A source that receives writes still compacts its log, so its memory stays bounded. From 3.6
      // on it tries every 100 entries, and does not log that.
      if (['3.4', '3.5'].includes(release.line)) {
        const compactions = (): number =>
          (pair.source.members[0]?.log() ?? '').split(/compacted raft log/i).length;
        const before = compactions();
        // The leader may have sent a second snapshot at once, and does not compact for the few
        // seconds until that is rejected.
        await until(async () => {
          await outgrowLog(pair.source, release);
          return compactions() > before;
        }, 'the source to compact its log');
      }
      expect(pair.syncer.isRunning).toBe(true);
      disk.resize(ROOMY_MIB);
      await pair.syncer.caughtUp(60_000);
      expect(await pair.settledDifferences()).toEqual([]);
    },
  );

  nightlyTest('variant')(
    'a full disk during loading pauses replication until there is space',
    {
      tags: ['tmpfs'],
    },
    async () => {
      using disk = SmallDisk.mount(ROOMY_MIB);
      const syncerOptions = { dataDir: disk.dataDir };
      await using pair = await Pair.start({ ...options, syncerOptions });
      await fillAndOutgrowLog(pair, release, 20_000);
      pair.destination.members[0]?.signal('SIGSTOP');
      pair.syncer.start();
      await until(
        async () => Promise.resolve(pair.syncer.output.includes(PENDING)),
        'the snapshot to be received',
      );
      // Simulate another process filling the disk.
      disk.resize(2);
      pair.destination.members[0]?.signal('SIGCONT');
      await pair.syncer.untilLogged('the disk is full');
      expect(readdirSync(new DataDir(disk.dataDir).state)).toEqual(['0']);
      disk.resize(ROOMY_MIB);
      await pair.syncer.caughtUp();
      expect(pair.syncer.output.match(/"msg":"received a snapshot"/g)).toHaveLength(1);
      expect(await pair.settledDifferences()).toEqual([]);
    },
  );
});

describe('a first start from a snapshot, with a non-empty destination', () => {
  const ways: [string, number, string[]][] = [
    ['a snapshot', 5_000, sourceFlags],
    ['the log from its first entry', 500, []],
  ];
  test.each(ways)('prune from %s deletes no key that the source has', async (way, keys, flags) => {
    await using pair = await Pair.start({ ...both, sourceFlags: flags });
    await fill(
      { endpoints: pair.source.endpoints, from: 0, to: keys },
      number => `value ${number}`,
    );
    await outgrowLog(pair.source, release);
    await fill(
      { endpoints: pair.destination.endpoints, from: 0, to: keys },
      number => `value ${number}`,
    );
    await pair.destination.etcdctl(['put', 'foreign/1', 'theirs']);
    await using watch = await DeleteWatch.start(pair.destination);
    pair.syncer.start(['--on-nonempty=prune']);
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, PENDING)).toBe(way === 'a snapshot' ? 1 : 0);
    expect(await pair.settledDifferences()).toEqual([]);
    expect(await watch.deletedSoFar()).toEqual(['foreign/1']);
    // Little more than the churn is written, because equal keys are skipped.
    expect((await pair.syncer.status()).destination.operations).toBeLessThan(700);
  });
});

describe('a snapshot brings the changes made while etcd-syncer was stopped', () => {
  nightlyTest('variant')('to users and roles that were added, changed or deleted', async () => {
    await using pair = await Pair.start(options);
    const { source, destination } = pair;
    for (const args of [
      ['role', 'add', 'kept'],
      ['role', 'grant-permission', 'kept', 'read', 'a', 'b'],
      ['role', 'grant-permission', 'kept', 'readwrite', 'c'],
      ['role', 'add', 'gone'],
      ['user', 'add', 'ann:secret-of-ann'],
      ['user', 'add', 'eve:secret-of-eve'],
      ['user', 'grant-role', 'ann', 'kept'],
      ['user', 'grant-role', 'eve', 'gone'],
    ]) {
      await source.etcdctl(args);
    }
    await fillAndOutgrowLog(pair, release, 500);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await expectSameAuth(pair, ['ann', 'eve'], ['gone', 'kept']);
    await pair.syncer.kill('SIGTERM');
    for (const args of [
      ['role', 'delete', 'gone'],
      ['user', 'delete', 'eve'],
      ['role', 'revoke-permission', 'kept', 'c'],
      ['role', 'grant-permission', 'kept', 'write', 'a', 'b'],
      ['role', 'add', 'new'],
      ['user', 'add', 'bob:secret-of-bob'],
      ['user', 'grant-role', 'bob', 'new'],
      ['user', 'revoke-role', 'ann', 'kept'],
    ]) {
      await source.etcdctl(args);
    }
    await source.etcdctl(['user', 'passwd', 'ann', '--interactive=false'], 'another-of-ann\n');
    await restartSource(source);
    await outgrowLog(source, release);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, 'seeded')).toBe(1);
    await expectSameAuth(pair, ['ann', 'bob'], ['kept', 'new']);
    // Check that the passwords were replicated: create root manually, enable auth, and log in.
    await destination.etcdctl(['user', 'add', 'root:of-root']);
    await destination.etcdctl(['role', 'add', 'root']);
    await destination.etcdctl(['user', 'grant-role', 'root', 'root']);
    await pair.syncer.kill('SIGTERM');
    await destination.etcdctl(['auth', 'enable']);
    await expect(destination.etcdctl(['--user=ann:secret-of-ann', 'get', 'a'])).rejects.toThrow(
      'invalid user ID or password',
    );
    await expect(destination.etcdctl(['--user=ann:another-of-ann', 'get', 'a'])).rejects.toThrow(
      'permission denied',
    );
  });
});

async function expectSameAuth(
  { source, destination }: Pair,
  users: readonly string[],
  roles: readonly string[],
): Promise<void> {
  for (const cluster of [source, destination]) {
    expect((await cluster.etcdctl(['user', 'list'])).trim().split('\n')).toEqual(users);
    expect((await cluster.etcdctl(['role', 'list'])).trim().split('\n')).toEqual(roles);
  }
  for (const [kind, names] of [
    ['user', users],
    ['role', roles],
  ] as const) {
    for (const name of names) {
      const output = await source.etcdctl([kind, 'get', name]);
      expect(await destination.etcdctl([kind, 'get', name])).toBe(output);
    }
  }
}
