// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test, vi } from 'vitest';
import { encodeConfChange } from '../../src/etcd/wire/conf-change.ts';
import { encodeMemberAttrSet, encodeV2Attributes } from '../../src/etcd/wire/member-attributes.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { EntryType, MessageType } from '../../src/etcd/wire/types.ts';
import { availableReleases } from '../kit/binaries.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import type { EtcdCluster, EtcdMember } from '../kit/cluster.ts';
import { EtcdCluster as Cluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { joinAsLearner } from '../transport/follower.ts';

vi.setConfig({ testTimeout: 240_000 });

const NAME = 'mirror-1';
const ARGS = ['--publish-name', `--name=${NAME}`];
const releases = await availableReleases();
const few = await releasesForLongSuites(1);
const newestOf = (minor: string): EtcdBinaries | undefined =>
  releases.filter(release => release.line === minor).at(-1);

/**
 * Returns the learner's row of `member list`: ID, status, name, peer URLs, client URLs, is learner.
 */
async function learnerRow({ source, syncer }: Pair): Promise<string[]> {
  const rows = (await source.etcdctl(['member', 'list'])).trim().split('\n');
  const own = rows.find(row => row.includes(syncer.peerUrl));
  return (own ?? '').split(',').map(field => field.trim());
}

async function expectPublished(pair: Pair): Promise<void> {
  await pair.syncer.until(status => status.publish?.state === 'published', 90_000);
  const [, status, name, , clientUrls, isLearner] = await learnerRow(pair);
  expect({ status, name, clientUrls, isLearner }).toEqual({
    status: 'started',
    name: NAME,
    clientUrls: '',
    isLearner: 'true',
  });
}

/**
 * Restarts the members one at a time, with another binary if `program` is given, and checks that
 * the cluster accepts writes.
 */
async function restartAll(cluster: EtcdCluster, program?: string): Promise<void> {
  for (const member of cluster.members) {
    await member.stop();
    if (program !== undefined) member.setProgram(program);
    member.start();
    await waitUntilHealthy(cluster, member);
  }
  await cluster.etcdctl(['put', 'after', 'restart']);
}

async function waitUntilHealthy(cluster: EtcdCluster, member: EtcdMember): Promise<void> {
  await until(async () => {
    if (!member.isRunning) throw new Error(`${member.name} has died:\n${member.logTail()}`);
    return await cluster.etcdctl(['endpoint', 'health', '--cluster']).then(
      () => true,
      () => false,
    );
  }, `the cluster to be healthy after restarting ${member.name}`);
}

// These tests run concurrently because they mostly wait, for polls that are seconds apart and for
// members to restart.
describe.concurrent.each(few)('--publish-name (etcd $version)', source => {
  test('publishes the name once', async () => {
    await using pair = await Pair.start({ source, destination: source, syncerArgs: ARGS });
    expect((await learnerRow(pair)).slice(1, 3)).toEqual(['unstarted', '']);
    pair.syncer.start();
    await expectPublished(pair);
    await pair.source.etcdctl(['endpoint', 'health', '--cluster']);
    await restartAll(pair.source);
    expect((await learnerRow(pair)).slice(1, 3)).toEqual(['started', NAME]);

    // The name is published once per learner, so a restart finds it already set.
    await pair.syncer.kill('SIGTERM');
    pair.syncer.output = '';
    pair.syncer.start();
    await expectPublished(pair);
    expect(pair.syncer.output).not.toContain("proposed the learner's name");
    expect(await pair.settledDifferences()).toEqual([]);
  });

  // No check can rule out this race: the removal is already in the log when the proposal arrives.
  test("attributes that follow the learner's removal in the log crash no member", async () => {
    await using cluster = await Cluster.start({ programs: source, size: 3 });
    await using learner = await joinAsLearner(cluster);
    const leader = (): bigint =>
      learner.events.reduce(
        (last, event) => (event.kind === 'leader-changed' ? event.leader : last),
        0n,
      );
    await until(() => leader() !== 0n, 'the learner to follow a leader');
    const { memberId } = learner;
    const attributes = { requestId: 0x77n, memberId, name: NAME, clientUrls: [] };
    const removal = { id: 0x78n, type: 1, nodeId: memberId, context: new Uint8Array(0) };
    const isOld = source.line === '3.4';
    const entry = (type: number, data: Uint8Array) => ({ type, term: 0, index: 0, data });
    const proposal = message({
      type: MessageType.Prop,
      to: leader(),
      from: memberId,
      entries: [
        entry(EntryType.ConfChange, encodeConfChange(removal)),
        entry(
          EntryType.Normal,
          isOld ? encodeV2Attributes(attributes) : encodeMemberAttrSet(attributes),
        ),
      ],
    });
    const before = (await cluster.etcdctl(['member', 'list'])).trim().split('\n').length;
    learner.transport.send([proposal]);
    await until(
      async () => (await cluster.etcdctl(['member', 'list'])).trim().split('\n').length < before,
      'the learner to be removed',
    );
    await cluster.etcdctl(['put', 'behind', 'both']);
    await sleep(1_000);
    expect(cluster.members.every(member => member.isRunning)).toBe(true);
    await restartAll(cluster);
  });
});

describe.concurrent('in a source that is being upgraded', () => {
  const steps = [
    ['3.4', '3.5', 'v2'],
    ['3.5', '3.6', 'attributes'],
    ['3.6', '3.7', 'attributes'],
  ] as const;
  const pairs = steps.flatMap(([from, to, form]) => {
    const [older, newer] = [newestOf(from), newestOf(to)];
    return older === undefined || newer === undefined ? [] : [{ from, to, form, older, newer }];
  });

  nightlyTest('other-release').each(pairs)(
    'from $from to $to, the name is published in the $form form',
    async ({ older, newer, form }) => {
      await using pair = await Pair.start({
        source: older,
        destination: older,
        sourceSize: 3,
        syncerArgs: ARGS,
      });
      const [first] = pair.source.members;
      if (first === undefined) throw new Error('no member');
      await first.stop();
      first.setProgram(newer.etcd);
      first.start();
      await waitUntilHealthy(pair.source, first);
      pair.syncer.start();
      await expectPublished(pair);
      expect(pair.syncer.output).toContain(`"form":"${form}"`);
      await restartAll(pair.source);
      await restartAll(pair.source, newer.etcd);
      await until(
        async () => (await clusterVersion(first)) === `${newer.line}.0`,
        'the upgrade to finish',
      );
      await restartAll(pair.source);
      expect(await pair.settledDifferences()).toEqual([]);
    },
  );
});

async function clusterVersion(member: EtcdMember): Promise<string> {
  const response = await fetch(`${member.clientUrl}/version`);
  return ((await response.json()) as { etcdcluster: string }).etcdcluster;
}
