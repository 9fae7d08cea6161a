// @module-tag ci
// Upgrades in replica mode, from the samples of scripts/replica-recipes.ts. The tests assert what an
// operator can observe, not how this build stores it or which steps it takes.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { longTest } from '../kit/long.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { BULK, DATA, FAR_LESS_THAN_A_COPY, LEASED, Sample } from './sample.ts';
import type { SampleServer } from './sample-server.ts';

/** After a failover, each cluster has its own value for this key. */
const DIVERGED = `${DATA}diverged`;

/**
 * Expects replication in the direction that `count` switchovers lead to: only the source can commit
 * by itself, its only learner is that of `syncer`, and the standby has its keys and revisions.
 */
async function expectReplicating(sample: Sample, syncer: Syncer, count: number): Promise<void> {
  const reversed = count % 2 === 1;
  const source = reversed ? sample.destination : sample.source;
  const standby = reversed ? sample.source : sample.destination;
  await until(async () => {
    expect(await syncer.status()).toMatchObject({
      phase: 'replicating',
      switchover: { count, reversed },
    });
    expect(await source.membership()).toEqual({ voters: 1, learnerUrls: [syncer.peerUrl] });
    expect(await standby.membership()).toEqual({ voters: 3, learnerUrls: [] });
    return await source.isLeader();
  }, `the roles after ${count} switchovers`).catch((cause: unknown) => {
    throw new Error(`${cause}\n${syncer.output.slice(-6_000)}`, { cause });
  });
  const key = `${DATA}new-${count}`;
  await source.put(key, 'after the upgrade');
  await standby.untilValue(key, 'after the upgrade');
  expect(await standby.isLeader()).toBe(false);
  const keys = await source.keys(DATA);
  expect(keys.size).toBeGreaterThan(BULK.keys);
  expect(keys.get(`${DATA}followed`)?.value).toBe('yes');
  expect(keys.get(LEASED)?.lease).toMatch(/^[1-9]/);
  expect(await standby.keys(DATA)).toEqual(keys);
}

/** Expects that none of the servers has received a snapshot since the sample was restored. */
async function expectNotSeeded(...servers: SampleServer[]): Promise<void> {
  for (const server of servers)
    expect(await server.receivedFromPeers(), server.name).toBeLessThan(FAR_LESS_THAN_A_COPY);
}

/** Starts etcd-syncer, and expects it to deliver the backlog with the same learner and no download. */
async function resumeBacklog(
  sample: Sample,
  source: SampleServer,
  standby: SampleServer,
): Promise<Syncer> {
  const members = await source.memberIds();
  const syncer = await sample.run();
  await syncer.caughtUp();
  await standby.untilValue(`${DATA}backlog`, 'second');
  expect(await source.sentBytes()).toBeLessThan(FAR_LESS_THAN_A_COPY);
  expect(await source.memberIds()).toEqual(members);
  return syncer;
}

/** Expects that the promoted cluster's write has won, and that the old source's write was saved. */
async function expectFailedBack(sample: Sample, syncer: Syncer): Promise<void> {
  await syncer.until(({ switchover }) => switchover?.failback?.step === 'completed');
  await expectReplicating(sample, syncer, 1);
  expect((await sample.source.get(DIVERGED))?.value).toBe('promoted');
  await expectNotSeeded(sample.destination);

  const folders = readdirSync(syncer.dataDir).filter(name => name.startsWith('failback-'));
  expect(folders).toHaveLength(1);
  const pathOf = (name: string): string => join(syncer.dataDir, ...folders, name);
  const readJson = (name: string): unknown => JSON.parse(readFileSync(pathOf(name), 'utf8'));
  const common = Number((await sample.source.get(`${DATA}followed`))?.modRevision);
  const revision = common + 1;
  const saved = {
    folder: expect.stringContaining('/failback-'),
    common_revision: common,
    revision,
    changes: 1,
    leases: 0,
    users: 0,
    roles: 0,
    cancels_watches: true,
  };
  expect((await syncer.status()).switchover?.failback?.saved).toMatchObject(saved);
  expect(readJson('summary.json')).toMatchObject({ format: 1, ...saved });
  expect(readJson('changes.jsonl')).toMatchObject({
    revision,
    type: 'put',
    key: DIVERGED,
    key_base64: btoa(DIVERGED),
    value_base64: btoa('old source'),
    lease: '0',
  });
  expect(readFileSync(pathOf('snapshot.db')).includes('old source')).toBe(true);
}

async function untilWarm(passive: Syncer): Promise<void> {
  await passive.until(({ ha }) => ha?.standby?.warm === true);
}

describe.concurrent('replica record 1 with rewrite rules 3', () => {
  const resume = async (release: string): Promise<void> => {
    await using sample = await Sample.restore(`${release}/replica`);
    const syncer = await resumeBacklog(sample, sample.source, sample.destination);
    await expectReplicating(sample, syncer, 0);
    await expectNotSeeded(sample.destination);
  };
  test('370c6cc: replication continues without a snapshot', () => resume('370c6cc'));
  longTest('10dfc38: replication continues without a snapshot', () => resume('10dfc38'));
});

describe.concurrent('10dfc38: switchover record 1', () => {
  test('roles stay reversed, the old source forwards writes, and it can switch back', async () => {
    await using sample = await Sample.restore('10dfc38/reversed');
    const syncer = await resumeBacklog(sample, sample.destination, sample.source);
    await expectReplicating(sample, syncer, 1);
    await sample.source.put(`${DATA}forwarded`, 'yes');
    expect((await sample.destination.get(`${DATA}forwarded`))?.value).toBe('yes');
    await sample.perform('switchover');
    await expectReplicating(sample, syncer, 2);
    await expectNotSeeded(sample.source, sample.destination);
  });

  test.each([
    ['fencing', 'rolled-back', 0],
    ['claiming', 'completed', 1],
    ['promoting', 'completed', 1],
  ])('a switchover killed while %s is %s, and the next one works', async (step, outcome, count) => {
    await using sample = await Sample.restore(`10dfc38/switchover-${step}`);
    const syncer = await sample.run();
    await syncer.until(({ switchover }) => switchover?.attempt?.step === outcome);
    await expectReplicating(sample, syncer, count);
    await sample.perform('switchover');
    await expectReplicating(sample, syncer, count + 1);
    await expectNotSeeded(sample.source, sample.destination);
  });
});

describe.concurrent('10dfc38: promotion facts 1, failback summary 1', () => {
  test('a failed-over pair stays promoted, and fails back without --common-revision', async () => {
    await using sample = await Sample.restore('10dfc38/failed-over');
    const before = await sample.destination.keys(DATA);
    const refused = await sample.run();
    expect(await refused.exited()).toBe(3);
    await until(() => refused.output.includes('STANDBY_REMOVED'), 'the error code');
    expect(await sample.destination.keys(DATA)).toEqual(before);

    const syncer = await sample.run(0, ['--after-promote']);
    await sample.perform('failback');
    await expectFailedBack(sample, syncer);
  });

  test.each(['saving', 'seeding'])(
    'a failback killed while %s completes, and a switchover works',
    async step => {
      await using sample = await Sample.restore(`10dfc38/failback-${step}`);
      const syncer = await sample.run();
      await expectFailedBack(sample, syncer);
      await sample.perform('switchover');
      await expectReplicating(sample, syncer, 2);
      await expectNotSeeded(sample.destination);
    },
  );
});

describe.concurrent('10dfc38: --ha', () => {
  test('the passive instance takes over without a snapshot, and can switch over', async () => {
    await using sample = await Sample.restore('10dfc38/replica-ha');
    const active = await sample.run(1);
    await expectReplicating(sample, active, 0);
    const passive = await sample.run(0);
    await untilWarm(passive);
    await sample.perform('switchover', 1);
    await expectReplicating(sample, active, 1);
    await passive.until(({ switchover }) => switchover?.reversed === true);
    await expectNotSeeded(sample.source, sample.destination);
  });

  test('learner URLs 1: an instance replaces a learner that was added while it was down', async () => {
    await using sample = await Sample.restore('10dfc38/replica-ha-taken-over');
    await expectReplicating(sample, await sample.run(0), 0);
    await untilWarm(await sample.run(1));
  });

  test('instance list 1: after a failover, the instances find each other for a failback', async () => {
    await using sample = await Sample.restore('10dfc38/replica-ha-failed-over');
    const first = await sample.run(0, ['--after-promote']);
    const second = await sample.run(1, ['--after-promote']);
    await sample.perform('failback');
    await expectFailedBack(sample, first);
    await untilWarm(second);
  });
});
