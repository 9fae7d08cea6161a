// @module-tag ci
// @module-tag data-safety

// Upgrades in mirror mode around a failover, a failback or an undo, from the samples of
// scripts/mirror-recipes.ts. The tests assert only what an operator can observe.
import { describe, expect } from 'vitest';
import { until } from '../kit/until.ts';
import { KEEP_HISTORY, listWrites, restoredValue } from './history-commands.ts';
import { changedKeys, expectEqual, expectReplicating, meter, NEW_KEY } from './mirror-checks.ts';
import { DATA, FAR_LESS_THAN_A_COPY, LEASED, Sample } from './sample.ts';
import { savedValues, valuesIn } from './saved-writes.ts';
import { testFrom } from './test-from.ts';

const RELEASES = ['13de396', 'a609976', '3c29ab0', '0061478', '5d14ad3'];
const WITH_DIRECTION_AND_NAMES = ['13de396', 'a609976', '0061478', '34c12d7', '5d14ad3'];
const FOLLOWED = `${DATA}followed`;
/** Written to the old source after the promotion. */
const LOST = `${DATA}lost`;

/** Starts `run` with the configuration that the failback wrote, and expects it to replicate to the old source. */
async function expectReversed(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  const flags = sample.reverseConfigFlags();
  const service = sample.command(['run', ...flags]);
  const replicates = async (): Promise<undefined> => {
    await destination.put(NEW_KEY, 'after the upgrade');
    await source.untilValue(NEW_KEY, 'after the upgrade');
    await sample.untilReplicating(flags);
  };
  expect(await Promise.race([service, replicates()]), 'the exit of run').toBeUndefined();
  expect((await source.membership()).learnerUrls).toEqual([]);
  expect((await destination.membership()).learnerUrls).toEqual([sample.learnerUrl()]);
}

describe.concurrent('run with the configuration that a failback wrote', () => {
  testFrom(
    RELEASES,
    'checkpoint 5: it overwrites the old source, and keeps the saved writes',
    async release => {
      await using sample = await Sample.restore(`${release}/mirror-failback`);
      expect(await sample.checkpointFormat(sample.source)).toBe(5);
      expect((await sample.source.get(LOST))?.value).toBe('yes');
      await expectReversed(sample);
      expect(await sample.source.get(LOST)).toBeUndefined();
      await expectEqual(sample);
      expect(savedValues(sample)).toEqual(['yes']);
    },
  );

  testFrom(
    RELEASES,
    'checkpoint 5: it does not overwrite a write that was not saved',
    async release => {
      await using sample = await Sample.restore(`${release}/mirror-failback`);
      await sample.source.put(LOST, 'after the save');
      const before = await sample.source.keys(DATA);
      const interrupt = new AbortController();
      const flags = sample.reverseConfigFlags();
      const service = sample.command(['run', ...flags], interrupt.signal);
      await until(async () => {
        const { stdout } = await sample.command(['status', '--json', ...flags]);
        return stdout.includes('FAILBACK_UNSAVED_WRITES');
      }, 'the error code');
      interrupt.abort();
      await service;
      expect(await sample.source.keys(DATA)).toEqual(before);
    },
  );

  testFrom(
    RELEASES,
    'a pair that already runs with it continues without a new copy',
    async release => {
      await using sample = await Sample.restore(`${release}/mirror-reversed`);
      const { source, destination } = sample;
      const before = await source.keys(DATA);
      const members = await destination.memberIds();
      const meters = [await meter(source), await meter(destination)];
      await expectReversed(sample);
      for (const sent of meters) expect(await sent()).toBeLessThan(FAR_LESS_THAN_A_COPY);
      expect(await destination.memberIds()).toEqual(members);
      expect(changedKeys(before, await source.keys(DATA))).toEqual([NEW_KEY]);
      await expectEqual(sample);
    },
  );
});

describe.concurrent('after a promotion', () => {
  testFrom(
    RELEASES,
    'checkpoint 6 stops run, and promote --standby-only finishes',
    async release => {
      await using sample = await Sample.restore(`${release}/promoting-standby-only`);
      const { source, destination } = sample;
      expect(await sample.checkpointFormat()).toBe(6);
      const before = await destination.keys(DATA);
      const refused = await sample.run();
      await until(() => refused.output.includes('DEST_CHECKPOINT_FORMAT'), 'the error code');
      await refused.kill();
      expect(await destination.keys(DATA)).toEqual(before);

      const promote = ['promote', '--standby-only', '--accept-loss', '--bump-limit=0'];
      const flags = ['--json', `--dest-endpoints=${destination.clientUrl}`];
      const promotion = sample.command([...promote, ...flags]);
      await until(async () => (await sample.checkpointFormat()) === 2, 'the destination to open');
      await expectEqual(sample);
      // The command would otherwise wait minutes for the lease's client.
      await destination.call('lease/revoke', { ID: (await destination.get(LEASED))?.lease });
      const { exitCode, stdout, stderr } = await promotion;
      expect(exitCode, stderr).toBe(0);
      const revision = (await source.get(FOLLOWED))?.modRevision;
      expect(JSON.parse(stdout)).toMatchObject({ step: 'done', revision });
      const promoted = await sample.run();
      expect(await promoted.exited()).toBe(3);
      await until(() => promoted.output.includes('DEST_PROMOTED'), 'the error code');
    },
  );

  testFrom(
    RELEASES,
    'old-source journal 1 continues, and a failback keeps its compacted writes',
    async release => {
      await using sample = await Sample.restore(`${release}/old-source-writes`);
      const common = (await sample.source.get(FOLLOWED))?.modRevision;
      const syncer = await sample.run(0, ['--after-promote']);
      const revision = await sample.source.put(LOST, 'third');
      const reached = await syncer.until(
        ({ old_source }) => old_source?.saved?.revision === revision,
      );
      const saved = reached.old_source?.saved;
      expect(saved).toMatchObject({ common_revision: common, changes: 3, gaps: [] });
      expect(valuesIn(saved?.file ?? '')).toEqual(['first', 'second', 'third']);
      await sample.output(['failback', '--yes', ...sample.runFlags()]);
      expect(savedValues(sample)).toEqual(['first', 'second', 'third']);
    },
  );
});

testFrom(
  RELEASES,
  'timeline 1 continues, and a write from before the upgrade can be undone',
  async release => {
    await using sample = await Sample.restore(`${release}/history`);
    const { source, destination } = sample;
    const revision = Number((await source.get(FOLLOWED))?.modRevision);
    expect(await restoredValue(sample, revision - 1, FOLLOWED)).toBe('yes');

    await expectReplicating(sample, await sample.run(0, [KEEP_HISTORY]));
    const flags = [`--data-dir=${sample.dataDir()}`, `--endpoints=${source.clientUrl}`];
    await sample.output(['undo', `--revisions=${revision}`, '--apply', ...flags]);
    await destination.untilValue(FOLLOWED, 'yes');
    await expect
      .poll(() => listWrites(sample, `--revisions=${revision}..`))
      .toEqual([
        { timeline: 1, key: FOLLOWED, value: 'by mistake' },
        { timeline: 1, key: NEW_KEY, value: 'after the upgrade' },
        { timeline: 1, key: FOLLOWED, value: 'yes' },
      ]);
  },
);

testFrom(
  WITH_DIRECTION_AND_NAMES,
  'direction 1: the original options continue the reversed direction',
  async release => {
    await using sample = await Sample.restore(`${release}/mirror-reversed-in-place`);
    const { source: standby, destination: primary } = sample;
    const before = await standby.keys(DATA);
    const members = await primary.memberIds();
    await (await sample.run()).caughtUp();
    await primary.put(NEW_KEY, 'after the upgrade');
    await standby.untilValue(NEW_KEY, 'after the upgrade');
    expect(await primary.memberIds()).toEqual(members);
    expect(changedKeys(before, await standby.keys(DATA))).toEqual([NEW_KEY]);
  },
);

testFrom(
  WITH_DIRECTION_AND_NAMES,
  'member names 1: the status names the members of a lost source',
  async release => {
    await using sample = await Sample.restore(`${release}/rehearsing`);
    await sample.source.stop();
    const syncer = await sample.run();
    await syncer.until(({ member_lists }) => member_lists?.source.members[0]?.name === 'source');
  },
);
