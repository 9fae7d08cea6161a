// @module-tag ci
// @module-tag data-safety

// Upgrades in replica mode around an adoption, a standby-only promotion or an undo, from the samples
// of scripts/adoption-recipes.ts and scripts/replica-recipes.ts. The tests assert only what an
// operator can observe.
import { describe, expect } from 'vitest';
import { firstVariant } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { KEEP_HISTORY, listWrites, restoredValue } from './history-commands.ts';
import {
  expectFailedBack,
  expectNotSeeded,
  expectReplicating,
  resumeBacklog,
} from './replica-checks.ts';
import { DATA, Sample } from './sample.ts';
import { savedValues } from './saved-writes.ts';
import { testFrom } from './test-from.ts';

const RELEASES = ['13de396', 'a609976', '3c29ab0', '0061478', '5d14ad3'];
const FOLLOWED = `${DATA}followed`;

describe.concurrent('replication continues without a snapshot', () => {
  // A standby that has started without a leader does not list its members at the client port.
  testFrom(
    RELEASES,
    'known members 1: an adopted standby is found without --standby-peers',
    async release => {
      await using sample = await Sample.restore(`${release}/adopted`);
      const syncer = await resumeBacklog(sample, sample.source, sample.destination);
      await expectReplicating(sample, syncer, 0);
      await sample.perform('switchover');
      await expectReplicating(sample, syncer, 1);
      await expectNotSeeded(sample.source, sample.destination);
    },
  );

  testFrom(
    RELEASES,
    'replica record 2: the standby receives a backlog that spans omitted entries',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-omitted-entries`);
      const syncer = await resumeBacklog(sample, sample.source, sample.destination);
      await expectReplicating(sample, syncer, 0);
      await expectNotSeeded(sample.destination);
    },
  );
});

describe.concurrent('adoption record 1', () => {
  testFrom(RELEASES, 'run finishes the adoption of an empty cluster', async release => {
    await using sample = await Sample.restore(`${release}/adopting`);
    await expectReplicating(sample, await sample.run(), 0);
  });

  testFrom(
    RELEASES,
    'run rolls an overwrite back, and the destination keeps its data',
    async release => {
      await using sample = await Sample.restore(`${release}/adopting-overwrite`);
      const { source, destination } = sample;
      const refused = await sample.run();
      expect(await refused.exited(), refused.output).toBe(3);
      await until(() => refused.output.includes('ADOPTION_REFUSED'), 'the error code');
      for (const server of [source, destination])
        expect(await server.membership()).toEqual({ voters: 1, learnerUrls: [] });
      await destination.put(`${DATA}writable`, 'yes');
      expect([...(await destination.keys(DATA)).keys()]).toEqual([`${DATA}own`, `${DATA}writable`]);
    },
  );
});

describe.concurrent('promote --standby-only', () => {
  testFrom(
    RELEASES,
    'promotion mark 1: it finishes, and reports the revision from before it began',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-promoting-standby-only`);
      const { source, destination } = sample;
      const common = Number((await source.get(FOLLOWED))?.modRevision);
      const flags = ['--mode=replica', `--standby-peers=${destination.peerUrl}`, '--json'];
      const output = await sample.output(['promote', '--standby-only', '--accept-loss', ...flags]);
      expect(JSON.parse(output)).toMatchObject({ step: 'done', revision: common });
      expect(await destination.membership()).toEqual({ voters: 1, learnerUrls: [] });
      expect(await destination.keys(DATA)).toEqual(await source.keys(DATA));
      expect(await destination.put(`${DATA}new`, 'yes')).toBeGreaterThan(common + 100_000);
    },
  );

  testFrom(
    RELEASES,
    'promotion key 1: a new data directory fails back without --common-revision',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-promoted-standby-only`);
      const syncer = await sample.run(0, ['--after-promote']);
      await sample.perform('failback');
      await expectFailedBack(sample, syncer);
    },
  );
});

/** 0178b94 wrote the fields of replica record 4 before that format had its number. */
const SKIPS = [
  ['by-snapshot', 7_200_000, ['13de396', 'a609976', '5d14ad3', '0178b94']],
  ['in-rounds', 220_000, ['0178b94', '5d14ad3', 'a609976', '13de396']],
] as const;

for (const [name, skipped, releases] of firstVariant(SKIPS))
  testFrom(
    releases,
    `replica record 4, skipping ${name}: run finishes, and a failback finds the lost write`,
    async release => {
      await using sample = await Sample.restore(`${release}/skipping-${name}`);
      const { source, destination } = sample;
      const syncer = await sample.run();
      await syncer.until(({ promotion }) => promotion?.step === 'done');
      await source.put(`${DATA}diverged`, 'old source');
      expect(await destination.put(`${DATA}diverged`, 'promoted')).toBeGreaterThan(skipped);
      await sample.untilReadyFor('failback');
      const plan = await sample.operate(['failback', '--dry-run']);
      expect(/to\s+correct\s+watchers/.test(plan)).toBe(name === 'in-rounds');
      await sample.perform('failback');
      expect(savedValues(sample)).toEqual(['old source']);
      await expectReplicating(sample, syncer, 1);
    },
  );

/** Those after the first have a `.switchover` file. */
const WITH_TIMELINES = ['3c29ab0', '34c12d7', '0061478', '5d14ad3', 'a609976', '13de396'];

testFrom(
  WITH_TIMELINES,
  'timeline 1: both sides of a switchover can be listed, restored and undone',
  async release => {
    await using sample = await Sample.restore(`${release}/history-two-timelines`);
    const { source: standby, destination: primary } = sample;
    const deleted = `${DATA}deleted`;
    const mistake = Number((await primary.get(FOLLOWED))?.modRevision);
    // Since 5d14ad3, a switchover uses a revision for the primary record.
    const deletion = mistake - 1 - (['5d14ad3', 'a609976', '13de396'].includes(release) ? 1 : 0);
    expect(await restoredValue(sample, deletion - 1, deleted)).toBe('soon');
    expect(await restoredValue(sample, mistake, FOLLOWED)).toBe('by mistake');

    const syncer = await sample.run(0, [KEEP_HISTORY]);
    await syncer.caughtUp();
    const undo = [
      'undo',
      '--apply',
      `--data-dir=${sample.dataDir()}`,
      `--endpoints=${primary.clientUrl}`,
    ];
    await sample.output([...undo, `--revisions=${mistake}`]);
    await sample.output([
      ...undo,
      `--revisions=${deletion}`,
      `--allow-cluster=${await primary.clusterId()}`,
    ]);
    await standby.untilValue(deleted, 'soon');
    await expectReplicating(sample, syncer, 1);
    await expect
      .poll(() => listWrites(sample, `--revisions=${deletion}..`))
      .toEqual([
        { timeline: 1, key: deleted, value: undefined },
        { timeline: 2, key: FOLLOWED, value: 'by mistake' },
        { timeline: 2, key: FOLLOWED, value: 'yes' },
        { timeline: 2, key: deleted, value: 'soon' },
        { timeline: 2, key: `${DATA}new-1`, value: 'after the upgrade' },
      ]);
  },
);
