// @module-tag ci

// Upgrades in mirror mode around a failover, a failback or an undo, from the samples of
// scripts/mirror-recipes.ts. The tests assert only what an operator can observe.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { longTest } from '../kit/long.ts';
import { until } from '../kit/until.ts';
import { KEEP_HISTORY, listWrites, restoredValue } from './history-commands.ts';
import { changedKeys, expectEqual, expectReplicating, meter, NEW_KEY } from './mirror-checks.ts';
import { DATA, FAR_LESS_THAN_A_COPY, LEASED, Sample } from './sample.ts';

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
    await until(async () => {
      const { stdout } = await sample.command(['status', '--json', ...flags]);
      return JSON.parse(stdout).phase === 'replicating';
    }, 'the phase `replicating`');
  };
  expect(await Promise.race([service, replicates()]), 'the exit of run').toBeUndefined();
  expect((await source.membership()).learnerUrls).toEqual([]);
  expect((await destination.membership()).learnerUrls).toEqual([sample.learnerUrl()]);
}

/** Returns the values that the failback has saved, in order. */
function savedValues(sample: Sample): string[] {
  const folders = readdirSync(sample.dataDir()).filter(name => name.startsWith('failback-'));
  expect(folders).toHaveLength(1);
  return valuesIn(join(sample.dataDir(), ...folders, 'changes.jsonl'));
}

function valuesIn(file: string): string[] {
  const lines = readFileSync(file, 'utf8').trim().split('\n');
  return lines.map(line => atob(JSON.parse(line).value_base64));
}

describe.concurrent('3c29ab0: run with the configuration that a failback wrote', () => {
  test('checkpoint 5: it overwrites the old source, and keeps the saved writes', async () => {
    await using sample = await Sample.restore('3c29ab0/mirror-failback');
    expect(await sample.checkpointFormat(sample.source)).toBe(5);
    expect((await sample.source.get(LOST))?.value).toBe('yes');
    await expectReversed(sample);
    expect(await sample.source.get(LOST)).toBeUndefined();
    await expectEqual(sample);
    expect(savedValues(sample)).toEqual(['yes']);
  });

  test('checkpoint 5: it does not overwrite a write that was not saved', async () => {
    await using sample = await Sample.restore('3c29ab0/mirror-failback');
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
  });

  test('a pair that already runs with it continues without a new copy', async () => {
    await using sample = await Sample.restore('3c29ab0/mirror-reversed');
    const { source, destination } = sample;
    const before = await source.keys(DATA);
    const members = await destination.memberIds();
    const meters = [await meter(source), await meter(destination)];
    await expectReversed(sample);
    for (const sent of meters) expect(await sent()).toBeLessThan(FAR_LESS_THAN_A_COPY);
    expect(await destination.memberIds()).toEqual(members);
    expect(changedKeys(before, await source.keys(DATA))).toEqual([NEW_KEY]);
    await expectEqual(sample);
  });
});

describe.concurrent('3c29ab0: after a promotion', () => {
  test('checkpoint 6 stops run, and promote --standby-only finishes', async () => {
    await using sample = await Sample.restore('3c29ab0/promoting-standby-only');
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
  });

  test('old-source journal 1 continues, and a failback keeps its compacted writes', async () => {
    await using sample = await Sample.restore('3c29ab0/old-source-writes');
    const common = (await sample.source.get(FOLLOWED))?.modRevision;
    const syncer = await sample.run(0, ['--after-promote']);
    const revision = await sample.source.put(LOST, 'third');
    await syncer.until(({ old_source }) => old_source?.saved?.revision === revision);
    const saved = (await syncer.status()).old_source?.saved;
    expect(saved).toMatchObject({ common_revision: common, changes: 3, gaps: [] });
    expect(valuesIn(saved?.file ?? '')).toEqual(['first', 'second', 'third']);
    await sample.output(['failback', '--yes', ...sample.runFlags()]);
    expect(savedValues(sample)).toEqual(['first', 'second', 'third']);
  });
});

test('3c29ab0: timeline 1 continues, and a write from before the upgrade can be undone', async () => {
  await using sample = await Sample.restore('3c29ab0/history');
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
});

longTest('34c12d7: direction 1: the original options continue the reversed direction', async () => {
  await using sample = await Sample.restore('34c12d7/mirror-reversed-in-place');
  const { source: standby, destination: primary } = sample;
  const before = await standby.keys(DATA);
  const members = await primary.memberIds();
  await (await sample.run()).caughtUp();
  await primary.put(NEW_KEY, 'after the upgrade');
  await standby.untilValue(NEW_KEY, 'after the upgrade');
  expect(await primary.memberIds()).toEqual(members);
  expect(changedKeys(before, await standby.keys(DATA))).toEqual([NEW_KEY]);
});

longTest('34c12d7: member names 1: the status names the members of a lost source', async () => {
  await using sample = await Sample.restore('34c12d7/rehearsing');
  await sample.source.stop();
  const syncer = await sample.run();
  await syncer.until(({ member_lists }) => member_lists?.source.members[0]?.name === 'source');
});
