// @module-tag ci
// @module-tag data-safety

import { describe, expect, test } from 'vitest';
import { CheckpointWatch } from '../../drills/checkpoint-watch.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { fill } from '../../kit/bulk.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { HaPair, isActive, isWarm } from '../../kit/ha-pair.ts';
import { Load, PAUSE_MS } from '../../kit/load.ts';
import { nightlyTest } from '../../kit/nightly.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

/** Counts the keys attached to a lease. `id` is in signed decimal, as etcd3 prints it. */
async function keysOfLease(cluster: EtcdCluster, id: string): Promise<string> {
  const hex = BigInt.asUintN(64, BigInt(id)).toString(16);
  const printed = await cluster.etcdctl(['lease', 'timetolive', hex, '--keys', '-w', 'json']);
  const { keys } = JSON.parse(printed) as { readonly keys?: readonly string[] | null };
  return String(keys?.length ?? 0);
}

describe('an active instance', () => {
  nightlyTest('variant')(
    'hands over its learner on a graceful stop if the instances share a peer URL',
    async () => {
      await using instances = await HaPair.start({
        source: release,
        destination: release,
        sharesUrl: true,
      });
      const { endpoints } = instances.source;
      const writer = await instances.startActive(0);
      const passive = instances.at(1);
      passive.start();
      await passive.until(isWarm);
      await fill({ endpoints, from: 0, to: 300 }, number => `value ${number}`);
      const before = await instances.learners();
      expect(await writer.kill('SIGTERM')).toBe(0);
      await passive.until(isActive, 60_000);
      expect(await instances.learners()).toEqual(before);
      expect(await instances.settledDifferences()).toEqual([]);
      expect(passive.output).not.toContain('LOG_LOST');
      // Hand it back.
      writer.start();
      await writer.until(isWarm);
      expect(await passive.kill('SIGTERM')).toBe(0);
      await writer.until(isActive, 60_000);
      expect(await instances.learners()).toEqual(before);
      expect(await instances.settledDifferences()).toEqual([]);
    },
  );

  test('has its learner replaced after SIGKILL, even if the peer URL is shared', async () => {
    await using instances = await HaPair.start({
      source: release,
      destination: release,
      sharesUrl: true,
    });
    const writer = await instances.startActive(0);
    const passive = instances.at(1);
    passive.start();
    await passive.until(isWarm);
    const before = await instances.learners();
    await writer.kill('SIGKILL');
    await passive.until(isActive, 60_000);
    const after = await instances.learners();
    expect(after.map(({ url }) => url)).toEqual(before.map(({ url }) => url));
    expect(after.map(({ id }) => id)).not.toEqual(before.map(({ id }) => id));
    expect(await instances.settledDifferences()).toEqual([]);
  });

  nightlyTest('variant')(
    'that was frozen during a takeover writes nothing when it wakes, and becomes passive',
    async () => {
      await using instances = await HaPair.start({ source: release, destination: release });
      await using watch = await CheckpointWatch.start(instances.destination.endpoints);
      const { endpoints } = instances.source;
      const writer = await instances.startActive(0);
      const passive = instances.at(1);
      passive.start();
      await passive.until(isWarm);
      await using load = new Load({ endpoints, seed: 1, pauseMs: PAUSE_MS });
      await passive.until(({ ha }) => (ha?.passive?.durable ?? 0) > 100);
      writer.signal('SIGSTOP');
      await passive.until(isActive, 60_000);
      writer.signal('SIGCONT');
      await writer.until(status => isWarm(status) && status.ha?.writer?.name === 'r1', 60_000);
      await load.stop();
      // Requests buffered in its sockets are sent when it wakes. A lease grant cannot be fenced, so
      // it may leave an empty lease, which expires.
      const leftovers = (await instances.settledDifferences(20_000)).flatMap(
        text => /^lease (-?\d+) is left over$/.exec(text)?.[1] ?? text,
      );
      for (const id of leftovers) {
        expect(id).toMatch(/^-?\d+$/);
        expect(await keysOfLease(instances.destination, id)).toBe('0');
      }
      await watch.complete();
      // A write by the frozen instance after its successor's first write would count as a fault.
      expect(watch.faults()).toEqual([]);
      expect(watch.writers).toBe(2);
      // It may first notice either that another instance is active or that its learner was removed.
      expect(writer.output).toMatch(/DEST_FENCED|SEAT_REMOVED/);
      expect(writer.output).toContain('this instance is passive again');
      expect((await instances.learners()).map(({ url }) => url)).toEqual([passive.peerUrl]);
    },
  );
});
