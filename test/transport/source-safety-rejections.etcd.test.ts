// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { addLearnerWithRetry, Follower, peersOf } from './follower.ts';
import { allForbidden } from './forbidden.ts';
import { statesOf, Wiretap } from './wiretap.ts';

const releases = await releasesForLongSuites(1);
const WATCH_MS = 5_000;
/** A burst of three, then one per second. Doubled, because a leader may probe at two indexes. */
const MAX_REJECTIONS = 2 * (3 + WATCH_MS / 1_000);
const VALUE_BYTES = 100_000;
const BURST_SIZE = 300;
const MAX_AMPLIFICATION = 8;

describe.each(releases)('rejections (etcd $version)', programs => {
  const { line, version } = programs;
  const leaderResends = line === '3.4' || line === '3.5';

  async function startFollower(cluster: EtcdCluster, tap: Wiretap): Promise<Follower> {
    return await Follower.start({
      peers: peersOf(cluster),
      listenUrl: tap.listenUrl,
      advertiseUrl: tap.url,
    });
  }

  async function expectUnharmed(
    cluster: EtcdCluster,
    tap: Wiretap,
    learnerId: bigint,
  ): Promise<void> {
    await cluster.etcdctl(['put', 'unharmed', 'v']);
    const [state] = await statesOf(cluster);
    expect(state?.leader).toBe(state?.id);
    const facts = { learnerId, version, lastIndex: state?.index ?? 0, isPromoted: false };
    expect(allForbidden(tap.sent(learnerId), { ...facts, wasAway: true })).toEqual([]);
  }

  function rejections(tap: Wiretap, learnerId: bigint): number {
    const { messages } = tap.sent(learnerId);
    return messages.filter(({ name, reject }) => name === 'MsgAppResp' && reject).length;
  }

  test(`after the log loses acknowledged entries, ${leaderResends ? 'the leader resends them' : 'the leader never resends them and gets few rejections'}`, async () => {
    await using cluster = await EtcdCluster.start({ programs });
    await using tap = await Wiretap.on(cluster);
    await addLearnerWithRetry(cluster, tap.url);
    {
      await using first = await startFollower(cluster, tap);
      for (let i = 0; i < 20; i += 1) await cluster.etcdctl(['put', `before/${i}`, 'v']);
      await until(
        async () => (await first.count('before/19')) > 0,
        'the first log to receive all entries',
      );
    }
    const before = await statesOf(cluster);
    // The same member with an empty log.
    await using second = await startFollower(cluster, tap);
    await cluster.etcdctl(['put', 'after', 'v']);
    await sleep(WATCH_MS);
    const count = rejections(tap, second.memberId);
    expect(count).toBeGreaterThan(0);
    expect(count).toBeLessThanOrEqual(MAX_REJECTIONS);
    if (leaderResends) {
      await until(async () => (await second.count('after')) > 0, 'the second log to catch up');
    } else {
      // The loss is reported, unless the leader missed the last acknowledgements or sends a
      // snapshot. Then the learner recovers.
      await until(
        async () =>
          second.events.some(({ kind }) => kind === 'lost-log') ||
          second.snapshots.length > 0 ||
          (await second.count('after')) > 0,
        'the loss to be reported or repaired',
      );
    }
    const after = await statesOf(cluster);
    expect(after.map(({ term }) => term)).toEqual(before.map(({ term }) => term));
    await expectUnharmed(cluster, tap, second.memberId);
  });

  test(`a burst of large entries${line === '3.7' ? ', which this version sends in reverse,' : ''} is not resent repeatedly`, async () => {
    await using cluster = await EtcdCluster.start({ programs });
    await using tap = await Wiretap.on(cluster);
    await addLearnerWithRetry(cluster, tap.url);
    await using follower = await startFollower(cluster, tap);
    await until(
      () => follower.transport.peers().every(peer => peer.servedMessageStream),
      'the members to dial the learner',
    );
    await cluster.etcdctl(['put', 'first', 'v']);
    await until(async () => (await follower.count('first')) > 0, 'the first entry to arrive');
    const { stats } = follower.transport;
    const earlier = { bytes: stats.receivedBytes, count: rejections(tap, follower.memberId) };
    const client = new Etcd3({ hosts: cluster.members.map(member => member.clientUrl) });
    try {
      const puts = Array.from({ length: BURST_SIZE }, (_, i) =>
        client.put(`large/${i}`).value('x'.repeat(VALUE_BYTES)).exec(),
      );
      await Promise.all(puts);
    } finally {
      client.close();
    }
    await cluster.etcdctl(['put', 'last', 'v']);
    await until(async () => (await follower.count('last')) > 0, 'all entries to arrive');
    expect(await follower.count('large/')).toBe(BURST_SIZE);
    // If the learner rejected out-of-order appends, 3.7 would send the burst more than 30 times.
    expect(stats.receivedBytes - earlier.bytes).toBeLessThan(
      MAX_AMPLIFICATION * BURST_SIZE * VALUE_BYTES,
    );
    expect(rejections(tap, follower.memberId) - earlier.count).toBeLessThan(BURST_SIZE / 10);
    await expectUnharmed(cluster, tap, follower.memberId);
  });
});
