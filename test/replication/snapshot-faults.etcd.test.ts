// @module-tag ci
// @module-tag data-safety

import { cpSync, readdirSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Range } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { repeat } from '../../src/base/util/pause.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { bulkKey, fill, forEachKey } from '../kit/bulk.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { seededRandom } from '../kit/load.ts';
import { atNight } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { until } from '../kit/until.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { both, expectReported, expectStop, learnerIdAt, release } from './bad-input-helpers.ts';
import {
  countInLastRun,
  DeleteWatch,
  fillAndOutgrowLog,
  leaseIdOf,
  loseDataDir,
  outgrowLog,
  restartSource,
  shortLog,
} from './snapshot-helpers.ts';

const sourceFlags = shortLog(release);
const options = { ...both, sourceFlags };
const KILLS = atNight('more-seeds', 10) ?? 5;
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

  test('a second snapshot replaces the first while it waits for the destination', async () => {
    await using pair = await Pair.start(options);
    const { endpoints } = pair.source;
    await fillAndOutgrowLog(pair, release, 20_000);
    pair.syncer.start();
    await until(
      async () => ((await pair.syncer.status()).bootstrap?.writes ?? 0) > 2_000,
      'the comparison to start',
    );
    pair.destination.members[0]?.signal('SIGSTOP');
    await pair.syncer.kill('SIGKILL');
    await restartSource(pair.source);
    // Change both keys that the destination already has and keys that it lacks.
    await forEachKey({ endpoints, from: 0, to: 1 }, client =>
      client
        .delete()
        .range(new Range(bulkKey(0), bulkKey(300)))
        .exec(),
    );
    await fill({ endpoints, from: 19_000, to: 21_000 }, number => `changed ${number}`);
    await outgrowLog(pair.source, release);
    pair.syncer.start();
    await until(
      async () => Promise.resolve(countInLastRun(pair.syncer.output, PENDING) === 1),
      'the second snapshot to be pending',
    );
    pair.destination.members[0]?.signal('SIGCONT');
    await pair.syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
    expect((await pair.syncer.status()).destination.consistent).toBe(true);
  });

  test('the transfer succeeds after it was cut off repeatedly and its sender was killed', async () => {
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
  });

  test("the destination's leases stay alive while a stale state waits for a snapshot", async () => {
    await using pair = await Pair.start({
      ...options,
      syncerArgs: ['--join', '--lease-ttl-floor=0'],
    });
    const { source, destination, syncer } = pair;
    await using proxy = await FaultLink.start(syncer.peerUrl);
    await source.etcdctl(['member', 'remove', await learnerIdAt(source, syncer.peerUrl)]);
    const flags = [`--initial-advertise-peer-urls=${proxy.url}`];
    syncer.start(flags);
    await syncer.caughtUp();
    // Only the snapshot shows that the lease expired at the source.
    const lease = leaseIdOf(await source.etcdctl(['lease', 'grant', '30']));
    await source.etcdctl(['put', 'leased', 'v', `--lease=${lease}`]);
    expect(await pair.settledDifferences()).toEqual([]);
    // On a busy machine, the preparation outlasts the TTL.
    const prepared = new AbortController();
    const renew = (etcd: EtcdCluster) => etcd.etcdctl(['lease', 'keep-alive', '--once', lease]);
    const renewals = repeat(
      () => Promise.all([source, destination].map(renew)),
      5_000,
      prepared.signal,
    );
    await syncer.kill('SIGKILL');
    const state = new DataDir(syncer.dataDir).state;
    using old = new Folder();
    cpSync(state, old.path('state'), { recursive: true });
    syncer.start(flags);
    await syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
    await syncer.kill('SIGKILL');
    rmSync(syncer.dataDir, { recursive: true });
    cpSync(old.path('state'), state, { recursive: true });
    await fillAndOutgrowLog(pair, release, 20_000);
    prepared.abort();
    await renewals;
    proxy.set({ cutsAfterBytes: 500_000 });
    syncer.start(flags);
    await sleep(35_000);
    expect(await destination.etcdctl(['get', 'leased', '--print-value-only'])).toContain('v');
    proxy.set({});
    await syncer.caughtUp(60_000);
    expect(await pair.settledDifferences()).toEqual([]);
    expect(await destination.etcdctl(['lease', 'list'])).not.toContain(lease);
  }, 180_000);

  test('a snapshot that cannot arrive is reported as lag, and blocks promotion', async () => {
    await using toSource = await FaultLink.start();
    await using setup = await PromotePair.start({
      ...options,
      advertiseSourcePeer: async url => {
        toSource.target = url;
        return toSource.url;
      },
    });
    const { pair } = setup;
    const { source, syncer } = pair;
    await using toLearner = await FaultLink.start(syncer.peerUrl);
    await source.etcdctl(['member', 'remove', await learnerIdAt(source, syncer.peerUrl)]);
    await source.addLearner(toLearner.url);
    syncer.start([`--initial-advertise-peer-urls=${toLearner.url}`]);
    await syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
    for (const way of [toSource, toLearner]) {
      way.set({ holds: 'both' });
      way.reset();
    }
    await outgrowLog(source, release);
    // The learner can connect to the leader again, but the leader cannot connect to the learner.
    toSource.set({});
    await syncer.until(({ phase, lag }) => phase === 'catching-up' && lag.entries > 400);
    expect(await syncer.code('/readyz')).toBe(503);
    await expectReported(syncer, 'PEER_NOT_DIALED');
    const { code, status } = await setup.promote(['--dry-run']);
    expect([code, status.ready]).toEqual([3, false]);
    expect(status.hindrances.map(hindrance => hindrance.code)).toEqual(['PROMOTE_BEHIND']);
    toLearner.set({});
    await syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
  });

  test('a snapshot is rejected while the disk is full, and accepted once there is space', {
    tags: ['tmpfs'],
  }, async () => {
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
  });

  test('a full disk during loading pauses replication until there is space', {
    tags: ['tmpfs'],
  }, async () => {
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
  });
});

describe('a first start from a snapshot, with a non-empty destination', () => {
  async function startWithForeignKeys(keys: number): Promise<Pair> {
    const pair = await Pair.start(options);
    await fillAndOutgrowLog(pair, release, keys);
    // Half of the source's keys, some with different values, and two keys that the source lacks.
    const { endpoints } = pair.destination;
    await fill({ endpoints, from: 0, to: keys / 2 }, number =>
      number % 100 < 50 ? `value ${number}` : `other ${number}`,
    );
    await pair.destination.etcdctl(['put', 'foreign/1', 'theirs']);
    await pair.destination.etcdctl(['put', 'a', 'theirs']);
    return pair;
  }

  test('refuse stops with DEST_NOT_EMPTY and writes nothing', async () => {
    await using pair = await startWithForeignKeys(1_000);
    await using watch = await DeleteWatch.start(pair.destination);
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_NOT_EMPTY');
    expect(watch.deleted).toEqual([]);
    expect(watch.puts).toBe(0);
  });

  test("merge replicates the source's deletes, also when a lease was lost meanwhile", async () => {
    await using pair = await startWithForeignKeys(1_000);
    const lease = leaseIdOf(await pair.source.etcdctl(['lease', 'grant', '600']));
    await pair.source.etcdctl(['put', 'leased', 'v', `--lease=${lease}`]);
    pair.syncer.start(['--on-nonempty=merge']);
    await pair.syncer.caughtUp();
    await pair.syncer.kill('SIGTERM');
    await pair.destination.etcdctl(['lease', 'revoke', lease]);
    await pair.source.etcdctl(['del', bulkKey(0), bulkKey(200)]);
    await restartSource(pair.source);
    await outgrowLog(pair.source, release);
    pair.syncer.start(['--on-nonempty=merge']);
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, 'seeded')).toBe(1);
    expect((await pair.settledDifferences(2_000)).sort()).toEqual([
      `key ${Buffer.from('a').toString('hex')} is at the destination only`,
      `key ${Buffer.from('foreign/1').toString('hex')} is at the destination only`,
    ]);
  });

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
  test('to leases that were kept, revoked, or lost at the destination', async () => {
    await using pair = await Pair.start({ ...options, syncerArgs: ['--lease-ttl-floor=0'] });
    const grant = async (): Promise<string> =>
      leaseIdOf(await pair.source.etcdctl(['lease', 'grant', '600']));
    const [kept, gone, lost] = [await grant(), await grant(), await grant()];
    for (const id of [kept, gone, lost]) {
      for (let i = 0; i < 3; i += 1) {
        await pair.source.etcdctl(['put', `of/${id}/${i}`, 'v', `--lease=${id}`]);
      }
    }
    await fillAndOutgrowLog(pair, release, 500);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
    await pair.syncer.kill('SIGTERM');
    await pair.destination.etcdctl(['lease', 'revoke', lost]);
    await pair.source.etcdctl(['lease', 'revoke', gone]);
    await pair.source.etcdctl(['put', `of/${kept}/0`, 'free now']);
    await restartSource(pair.source);
    await outgrowLog(pair.source, release);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, 'seeded')).toBe(1);
    expect(await pair.settledDifferences()).toEqual([]);
  });

  test('to a lease that was recreated with another TTL, without deleting its key', async () => {
    await using pair = await Pair.start({ ...options, syncerArgs: ['--lease-ttl-floor=0'] });
    await fillAndOutgrowLog(pair, release, 500);
    const client = pair.source;
    await grantWithId(client, 4711, 600);
    await client.etcdctl(['put', 'leased', 'v', `--lease=${(4711).toString(16)}`]);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
    await pair.syncer.kill('SIGTERM');
    await client.etcdctl(['lease', 'revoke', (4711).toString(16)]);
    await grantWithId(client, 4711, 300);
    await client.etcdctl(['put', 'leased', 'v', `--lease=${(4711).toString(16)}`]);
    await restartSource(pair.source);
    await outgrowLog(pair.source, release);
    await using watch = await DeleteWatch.start(pair.destination);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, 'seeded')).toBe(1);
    expect(await pair.settledDifferences()).toEqual([]);
    expect(await watch.deletedSoFar()).toEqual([]);
    const output = await pair.destination.etcdctl(['lease', 'timetolive', (4711).toString(16)]);
    expect(output).toContain('granted with TTL(300s)');
  });

  test('to users and roles that were added, changed or deleted', async () => {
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

  test('to a prefix that is renamed at the destination', async () => {
    await using pair = await Pair.start({
      ...options,
      syncerArgs: ['--prefix=bulk/', '--dest-prefix=copy/', '--exclude-prefix=bulk/000001'],
    });
    const { endpoints } = pair.source;
    await fillAndOutgrowLog(pair, release, 2_000);
    await pair.destination.etcdctl(['put', 'mine', 'stays']);
    await pair.destination.etcdctl(['put', 'bulk/1', 'stays']);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.syncer.kill('SIGTERM');
    await restartSource(pair.source);
    await pair.source.etcdctl(['del', bulkKey(0), bulkKey(50)]);
    await fill({ endpoints, from: 50, to: 2_100 }, number => `changed ${number}`);
    await outgrowLog(pair.source, release);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, 'seeded')).toBe(1);
    const text = (hex: string): string => Buffer.from(hex, 'hex').toString('latin1');
    const expected = [...(await readContents(endpoints)).keys]
      .map(([key, value]) => [text(key), value] as const)
      .filter(([key]) => key.startsWith('bulk/') && !key.startsWith('bulk/000001'))
      .map(([key, value]) => `${key.replace('bulk/', 'copy/')} ${value}`);
    expect(expected.length).toBeGreaterThan(1_900);
    const found = [...(await readContents(pair.destination.endpoints)).keys]
      .map(([key, value]) => `${text(key)} ${value}`)
      .filter(line => !line.startsWith('bulk/1 ') && !line.startsWith('mine '));
    expect(found.sort()).toEqual(expected.sort());
    expect(await pair.destination.etcdctl(['get', 'mine', '--print-value-only'])).toBe('stays\n');
    expect(await pair.destination.etcdctl(['get', 'bulk/1', '--print-value-only'])).toBe('stays\n');
  });
});

describe('the data directory is lost, and the checkpoint remains', () => {
  test('a new learner receives a snapshot, and writes only the difference', async () => {
    await using pair = await Pair.start(options);
    const { endpoints } = pair.source;
    await fillAndOutgrowLog(pair, release, 5_000);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.syncer.kill('SIGKILL');
    await restartSource(pair.source);
    await pair.source.etcdctl(['del', bulkKey(0), bulkKey(20)]);
    await fill({ endpoints, from: 20, to: 60 }, number => `changed ${number}`);
    await outgrowLog(pair.source, release);
    await loseDataDir(pair);
    await using watch = await DeleteWatch.start(pair.destination);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, PENDING)).toBe(1);
    expect(await pair.settledDifferences()).toEqual([]);
    const gone = Array.from({ length: 20 }, (_, i) => bulkKey(i));
    expect((await watch.deletedSoFar()).toSorted()).toEqual(gone);
    expect((await pair.syncer.status()).destination.operations).toBeLessThan(60 + 50 + 520);
  });

  test("nothing is written twice if the source's log still starts at its first entry", async () => {
    await using pair = await Pair.start(both);
    await fill(
      { endpoints: pair.source.endpoints, from: 0, to: 1_000 },
      number => `value ${number}`,
    );
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.syncer.kill('SIGKILL');
    await loseDataDir(pair);
    await using watch = await DeleteWatch.start(pair.destination);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(countInLastRun(pair.syncer.output, PENDING)).toBe(0);
    expect((await pair.syncer.status()).destination.operations).toBe(0);
    expect(await pair.settledDifferences()).toEqual([]);
    expect(await watch.deletedSoFar()).toEqual([]);
  });
});

async function grantWithId(cluster: EtcdCluster, id: number, ttl: number): Promise<void> {
  await forEachKey({ endpoints: cluster.endpoints, from: 0, to: 1 }, client =>
    client.leaseClient.leaseGrant({ ID: id, TTL: ttl }),
  );
}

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
