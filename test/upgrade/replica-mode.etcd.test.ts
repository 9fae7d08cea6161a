// @module-tag ci

// Upgrades in replica mode, from the samples of scripts/replica-recipes.ts. The tests assert what an
// operator can observe, not how this build stores it or which steps it takes.
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import {
  expectFailedBack,
  expectNotSeeded,
  expectReplicating,
  resumeBacklog,
} from './replica-checks.ts';
import { DATA, Sample } from './sample.ts';
import { nightlyTestFrom, testFrom } from './test-from.ts';

/** The releases that have every sample. */
const RECENT = ['13de396', 'a609976', '10dfc38', '3c29ab0', '0061478', '5d14ad3'];
const ALL = ['13de396', 'a609976', '370c6cc', '10dfc38', '3c29ab0', '0061478', '5d14ad3'];

async function untilWarm(passive: Syncer): Promise<void> {
  await passive.until(({ ha }) => ha?.passive?.warm === true);
}

async function untilLearnerIsListed({ destination }: Sample): Promise<void> {
  const isMark = (name: string): boolean => /-1\d{20}$/.test(name);
  await until(async () => (await destination.memberNames()).some(isMark), "the learner's mark");
}

describe.concurrent('replica record 1 with rewrite rules 3', () => {
  testFrom(ALL, 'replication continues without a snapshot', async release => {
    await using sample = await Sample.restore(`${release}/replica`);
    const syncer = await resumeBacklog(sample, sample.source, sample.destination);
    await expectReplicating(sample, syncer, 0);
    await expectNotSeeded(sample.destination);
    await untilLearnerIsListed(sample);
  });

  nightlyTest('variant')(
    'after the first start, a lost data directory needs neither a save nor a warning',
    async () => {
      await using sample = await Sample.restore('5d14ad3/replica');
      const syncer = await sample.run();
      await untilLearnerIsListed(sample);
      await syncer.kill();
      rmSync(syncer.dataDir, { recursive: true });
      syncer.start();
      await expectReplicating(sample, syncer, 0);
      expect(existsSync(join(syncer.dataDir, 'saves'))).toBe(false);
      expect(syncer.output).not.toContain('STANDBY_OVERWRITTEN');
    },
  );
});

describe.concurrent('switchover record 1', () => {
  testFrom(
    RECENT,
    'roles stay reversed, the old source forwards writes, and it can switch back',
    async release => {
      await using sample = await Sample.restore(`${release}/reversed`);
      const syncer = await resumeBacklog(sample, sample.destination, sample.source);
      await expectReplicating(sample, syncer, 1);
      await sample.source.put(`${DATA}forwarded`, 'yes');
      expect((await sample.destination.get(`${DATA}forwarded`))?.value).toBe('yes');
      await sample.perform('switchover');
      await expectReplicating(sample, syncer, 2);
      await expectNotSeeded(sample.source, sample.destination);
    },
  );

  for (const [step, outcome, count] of firstVariant([
    ['fencing', 'rolled-back', 0],
    ['claiming', 'completed', 1],
    ['promoting', 'completed', 1],
  ]))
    testFrom(
      RECENT,
      `a switchover killed while ${step} is ${outcome}, and the next one works`,
      async release => {
        await using sample = await Sample.restore(`${release}/switchover-${step}`);
        const syncer = await sample.run();
        await syncer.until(({ switchover }) => switchover?.attempt?.step === outcome);
        await expectReplicating(sample, syncer, count);
        await sample.perform('switchover');
        await expectReplicating(sample, syncer, count + 1);
        await expectNotSeeded(sample.source, sample.destination);
      },
    );
});

describe.concurrent('promotion facts 1, failback summary 1', () => {
  testFrom(
    RECENT,
    'a failed-over pair stays promoted, and fails back without --common-revision',
    async release => {
      await using sample = await Sample.restore(`${release}/failed-over`);
      const before = await sample.destination.keys(DATA);
      const refused = await sample.run();
      expect(await refused.exited()).toBe(3);
      await until(() => refused.output.includes('STANDBY_REMOVED'), 'the error code');
      expect(await sample.destination.keys(DATA)).toEqual(before);

      const syncer = await sample.run(0, ['--after-promote']);
      const records = () => sample.destination.keys('__etcd_syncer__/primary/');
      await until(async () => (await records()).size === 1, 'the primary record');
      await sample.perform('failback');
      await expectFailedBack(sample, syncer);
    },
  );

  for (const step of ['saving', 'seeding'])
    nightlyTestFrom(
      RECENT,
      `a failback killed while ${step} completes, and a switchover works`,
      async release => {
        await using sample = await Sample.restore(`${release}/failback-${step}`);
        const syncer = await sample.run();
        await expectFailedBack(sample, syncer);
        await sample.perform('switchover');
        await expectReplicating(sample, syncer, 2);
        await expectNotSeeded(sample.destination);
      },
    );
});

describe.concurrent('--ha', () => {
  nightlyTestFrom(
    RECENT,
    'the passive instance takes over without a snapshot, and can switch over',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-ha`);
      const active = await sample.run(1);
      await expectReplicating(sample, active, 0);
      const passive = await sample.run(0);
      await untilWarm(passive);
      await sample.perform('switchover', 1);
      await expectReplicating(sample, active, 1);
      await passive.until(({ switchover }) => switchover?.reversed === true);
      await expectNotSeeded(sample.source, sample.destination);
    },
  );

  testFrom(
    RECENT,
    'learner URLs 1: an instance replaces a learner that was added while it was down',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-ha-taken-over`);
      await expectReplicating(sample, await sample.run(0), 0);
      await untilWarm(await sample.run(1));
    },
  );

  testFrom(
    RECENT,
    'instance list 1: after a failover, the instances find each other for a failback',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-ha-failed-over`);
      const first = await sample.run(0, ['--after-promote']);
      const second = await sample.run(1, ['--after-promote']);
      await sample.perform('failback');
      await expectFailedBack(sample, first);
      await untilWarm(second);
    },
  );
});
