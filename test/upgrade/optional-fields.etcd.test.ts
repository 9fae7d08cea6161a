// @module-tag nightly
// @module-tag other-release

// Upgrades from the rare states for which 0.5.0 added optional fields and small files.
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { until } from '../kit/until.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from '../mirror/sources/zookeeper/kit/jars.ts';
import { failOverPair, NATIVE, pairFlags } from './copier.ts';
import { KEEP_HISTORY } from './history-commands.ts';
import { expectEqual, expectReplicating, NEW_KEY } from './mirror-checks.ts';
import { DATA, LEASED, Sample } from './sample.ts';
import { testFrom } from './test-from.ts';

const RELEASES = ['13de396', 'a609976'];

describe.concurrent('a difference that the self-check has found', () => {
  testFrom(RELEASES, '`doubt`: a failover warns of it', async release => {
    await using sample = await Sample.restore(`${release}/doubt`);
    await sample.source.stop();
    const flags = ['--dry-run', '--json', `--dest-endpoints=${sample.destination.clientUrl}`];
    const output = await sample.output(['promote', '--standby-only', '--accept-loss', ...flags]);
    expect(output).toContain('STANDBY_DIFFERS');
  });

  testFrom(RELEASES, '`doubt`: run repairs it', async release => {
    await using sample = await Sample.restore(`${release}/doubt`);
    const syncer = await sample.run(0, [KEEP_HISTORY]);
    await syncer.until(({ self_check }) => self_check?.repairs === 1);
    await expectReplicating(sample, syncer);
    await expectEqual(sample);
  });

  testFrom(RELEASES, '`mistakes`: restore does not replay the entry', async release => {
    await using sample = await Sample.restore(`${release}/doubt`);
    const revision = (await sample.source.get(`${DATA}deleted`))?.modRevision;
    const flags = [`--data-dir=${sample.dataDir()}`, `--out=${join(sample.dir, 'restored.db')}`];
    // The command would otherwise fall back to the source's own revisions.
    await sample.source.call('kv/compaction', {
      revision: await sample.source.put(NEW_KEY, 'yes'),
    });
    const { exitCode, stderr } = await sample.command([
      'restore',
      `--revision=${revision}`,
      ...flags,
    ]);
    expect(exitCode, stderr).not.toBe(0);
    expect(stderr).toContain('the self-check has found a wrong result');
  });
});

/** Expects that the copier repeats the delete that the failover lost, and keeps the other writer's key. */
async function expectCopierFollows(sample: Sample): Promise<void> {
  const { destination } = sample;
  expect(await destination.get(`${DATA}deleted`)).toBeDefined();
  const copier = await sample.run();
  await until(async () => !(await destination.get(`${DATA}deleted`)), 'the lost delete');
  await copier.caughtUp();
  expect([...(await destination.keys(DATA)).keys()]).toEqual([LEASED, NATIVE]);
}

describe.skipIf(whyNoZooKeeper(NEWEST_ZOOKEEPER) !== undefined).concurrent('a copier', () => {
  testFrom(RELEASES, 'copier list 1: the status names it', async release => {
    await using sample = await Sample.restore(`${release}/copier`);
    // The service would otherwise find the copy of the copier's checkpoint there.
    await sample.destination.stop();
    void sample.command(['run', ...pairFlags(sample)]);
    await until(async () => {
      const { stdout } = await sample.command(['status', '--json', ...sample.operatorFlags(1)]);
      expect(JSON.parse(stdout).copiers).toMatchObject([{ source: 'zookeeper', direct: false }]);
      return true;
    }, 'the copier in the status');
  });

  testFrom(
    RELEASES,
    'copied checkpoint, recent deletes 1: it follows a failover',
    async release => {
      await using sample = await Sample.restore(`${release}/copier`);
      await failOverPair(sample);
      await expectCopierFollows(sample);
    },
  );

  testFrom(RELEASES, '`seeding.succession`: it finishes the comparison', async release => {
    await using sample = await Sample.restore(`${release}/copier-succession`);
    await expectCopierFollows(sample);
  });
});

testFrom(RELEASES, '`keepWatches`: a resumed failover reports the option', async release => {
  await using sample = await Sample.restore(`${release}/skipping-with-watches`);
  const syncer = await sample.run(0, ['--keep-watches=false']);
  const reached = await syncer.until(({ promotion }) => promotion?.step === 'done');
  expect(reached.promotion?.options).toContain('--keep-watches');
});
