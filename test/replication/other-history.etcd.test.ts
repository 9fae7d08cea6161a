// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { EtcdCluster, EtcdMember } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { expectStop } from './bad-input-helpers.ts';
import { backUp, restoredWith } from './recoveries.ts';
import { outgrowLog, shortLog } from './snapshot-helpers.ts';

const TIMEOUT_MS = 120_000;
/** More entries than --force-new-cluster writes in place of the lost ones. */
const LATER = 12;

/** Restarts etcd-syncer whenever it exits, as systemd and Kubernetes do, until it is disposed. */
class Service implements AsyncDisposable {
  readonly #syncer: Syncer;
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(syncer: Syncer) {
    this.#syncer = syncer;
    syncer.start();
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    for (;;) {
      await this.#syncer.exited();
      await sleep(500);
      if (this.#isStopped) return;
      this.#syncer.start();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#syncer.kill();
    await this.#running;
  }
}

async function put(cluster: EtcdCluster, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) await cluster.etcdctl(['put', `${prefix}/${i}`, prefix]);
}

async function has(cluster: EtcdCluster, key: string): Promise<boolean> {
  return (await cluster.etcdctl(['get', key, '--keys-only'])).includes(key);
}

/** Kills all members, and restarts the survivor with --force-new-cluster. */
async function forceNewCluster(source: EtcdCluster, survivor: EtcdMember): Promise<void> {
  await Promise.all(source.members.map(member => member.stop('SIGKILL')));
  survivor.start(['--force-new-cluster']);
  await source.ready();
}

/** Wipes the only member and restarts it with the same flags, which keeps the cluster ID. */
async function recreateSource(source: EtcdCluster): Promise<void> {
  const [member] = source.members as [EtcdMember];
  await member.stop('SIGKILL');
  rmSync(member.dataDir, { recursive: true });
  member.start();
  await source.ready();
}

async function untilEqual({ source, destination }: Pair): Promise<void> {
  const endpoints = source.members.filter(({ isRunning }) => isRunning).map(m => m.clientUrl);
  await until(
    async () => {
      const [atSource, atDestination] = await Promise.all([
        readContents(endpoints),
        readContents(destination.endpoints),
      ]);
      expect(atDestination).toEqual(atSource);
      return true;
    },
    'both sides to be equal',
    TIMEOUT_MS,
  );
}

/**
 * Asserts that every start exits with SOURCE_HISTORY_DIVERGED, and that the standby is unchanged.
 */
async function expectRefused({ syncer, destination }: Pair): Promise<void> {
  const before = await readContents(destination.endpoints);
  const diverged = () => syncer.output.includes('\nSOURCE_HISTORY_DIVERGED: ');
  {
    await using _ = new Service(syncer);
    await until(diverged, 'SOURCE_HISTORY_DIVERGED', TIMEOUT_MS);
  }
  syncer.start();
  await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
  expect(await readContents(destination.endpoints)).toEqual(before);
}

/**
 * Starts etcd-syncer while the destination is down, so that the first checkpoint read fails. Only
 * the destination has a record of the former learner.
 */
async function startBeforeDestination({ destination, syncer }: Pair): Promise<void> {
  const [member] = destination.members;
  await member?.stop();
  syncer.start();
  await until(() => syncer.output.includes('DEST_UNREACHABLE'), 'DEST_UNREACHABLE to be reported');
  member?.start();
  await destination.ready();
}

describe.each(await releasesForLongSuites(1))('etcd $version', release => {
  const joining = { source: release, destination: release, syncerArgs: ['--join'] };

  test('refuses a source that was recreated with its old flags, also after losing the data directory', async () => {
    await using pair = await Pair.start(joining);
    const { source, syncer } = pair;
    await put(source, 'old', LATER);
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill('SIGTERM');
    await recreateSource(source);
    // The new log passes the old position, in the same term.
    await put(source, 'new', 3 * LATER);
    await expectRefused(pair);
    rmSync(syncer.dataDir, { recursive: true });
    syncer.output = '';
    await expectRefused(pair);
  });

  nightlyTest('variant')(
    'refuses a restored source that has no entries to compare, without the data directory',
    async () => {
      await using pair = await Pair.start({ ...joining, sourceFlags: shortLog(release) });
      const { source, syncer } = pair;
      await put(source, 'old', 3);
      // The learner also starts from a snapshot, so it has no early entries either.
      await outgrowLog(source, release);
      syncer.start();
      await syncer.caughtUp();
      await syncer.kill('SIGTERM');
      await restoredWith(release)(source, await backUp(source));
      await source.ready();
      await outgrowLog(source, release);
      // The new log passes the old position.
      await put(source, 'new', 3 * LATER);
      const before = await readContents(pair.destination.endpoints);
      rmSync(syncer.dataDir, { recursive: true });
      await startBeforeDestination(pair);
      await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
      await expectRefused(pair);
      expect(await readContents(pair.destination.endpoints)).toEqual(before);
    },
  );

  nightlyTest('variant')(
    'follows a source after --force-new-cluster only if it has lost no write',
    async () => {
      await using pair = await Pair.start({ ...joining, sourceSize: 3 });
      const { source, destination, syncer } = pair;
      {
        await using _ = new Service(syncer);
        await syncer.caughtUp();
        await put(source, 'old', 3);
        const leader = await source.leader();
        const others = source.members.filter(member => member !== leader);
        await Promise.all(others.map(member => member.stop('SIGKILL')));
        // The learner receives an entry that no quorum accepts.
        const ghost = ['put', 'ghost', 'never answered', '--command-timeout=1s'];
        await expect(source.etcdctl(ghost)).rejects.toThrow();
        await forceNewCluster(source, leader);
        await put(source, 'new', LATER);
        await untilEqual(pair);
        expect(syncer.output).not.toContain('SOURCE_HISTORY_DIVERGED');
      }

      await using lossy = await Pair.start({ ...joining, sourceSize: 3 });
      {
        await using _ = new Service(lossy.syncer);
        await lossy.syncer.caughtUp();
        const leader = await lossy.source.leader();
        const lagging = lossy.source.members.find(member => member !== leader) as EtcdMember;
        await lagging.stop();
        // Fewer entries than the forced start writes at the same indexes, in the same term.
        await put(lossy.source, 'lost', 2);
        await until(() => has(lossy.destination, 'lost/1'), 'the last write to arrive');
        await forceNewCluster(lossy.source, lagging);
        await put(lossy.source, 'new', LATER);
        await until(
          () => lossy.syncer.output.includes('\nSOURCE_HISTORY_DIVERGED: '),
          'SOURCE_HISTORY_DIVERGED',
          TIMEOUT_MS,
        );
      }
      expect(await has(lossy.destination, 'new/')).toBe(false);
      await expectRefused(lossy);
      expect(await has(destination, 'ghost')).toBe(false);
    },
  );
});
