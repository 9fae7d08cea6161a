// @module-tag ci

// Upgrades in place: this build starts on what a release has left on disk and in both clusters (scripts/record-samples.ts).
// Only the command line, the HTTP port and etcd's own API are used, so that the tests do not depend on internal names.
import { describe, expect } from 'vitest';
import { firstVariant } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from '../mirror/sources/zookeeper/kit/jars.ts';
import { readNodes, Shell } from '../mirror/sources/zookeeper/kit/java-client.ts';
import {
  changedKeys,
  expectEqual,
  expectNoCopy,
  expectReplicating,
  meter,
  NEW_KEY,
} from './mirror-checks.ts';
import { BULK, DATA, FAR_LESS_THAN_A_COPY, LEASE_TTL, LEASED, Sample } from './sample.ts';
import { testFrom } from './test-from.ts';

const BACKLOG_AND_NEW = [`${DATA}backlog`, `${DATA}deleted`, NEW_KEY];

/** The releases that have every sample. Those after 370c6cc added only optional fields to the formats in this file. */
const RECENT = ['13de396', 'a609976', '370c6cc', '10dfc38', '3c29ab0', '0061478', '5d14ad3'];

function testFromAll(title: string, body: (release: string) => Promise<void>): void {
  for (const releases of [['719d9bc'], RECENT]) testFrom(releases, title, body);
}

describe.concurrent('an upgrade continues without a new copy', () => {
  testFromAll('learner: log 2, state 1, checkpoint 1, held auth', async release => {
    await using sample = await Sample.restore(`${release}/raft`);
    expect(await sample.checkpointFormat()).toBe(1);
    const held = await sample.command(['auth', 'held', `--data-dir=${sample.dataDir()}`]);
    expect(held.stdout).toMatch(/^alice\tAUTH_HELD\t/);
    await expectNoCopy(sample, BACKLOG_AND_NEW, async () => {
      await expectReplicating(sample, await sample.run());
    });
  });

  testFromAll('--ha: checkpoint 1 or 3, learner record 1, leader keys', async release => {
    await using sample = await Sample.restore(`${release}/raft-ha`);
    expect(await sample.checkpointFormat()).toBe(release === '719d9bc' ? 1 : 3);
    await expectNoCopy(sample, [NEW_KEY], async () => {
      // The formerly passive instance can reuse the learner only because of the `handOver` field in
      // the learner record.
      const active = await sample.run(1, ['--ha', '--instance-name=b']);
      await expectReplicating(sample, active);
      const passive = await sample.run(0, ['--ha', '--instance-name=a']);
      await passive.until(({ ha }) => ha?.passive?.warm === true);
    });
  });

  testFrom(RECENT, 'watch: watch log, watch state 1, state 2, checkpoint 4', async release => {
    await using sample = await Sample.restore(`${release}/watch`);
    expect(await sample.checkpointFormat()).toBe(4);
    await expectNoCopy(sample, BACKLOG_AND_NEW, async () => {
      const syncer = await sample.run();
      await expectReplicating(sample, syncer);
      expect((await syncer.status()).watch?.comparisons).toBe(0);
    });
  });

  testFrom(
    RECENT,
    'watch: snapshot file 1 is installed without reading the source again',
    async release => {
      await using sample = await Sample.restore(`${release}/watch-snapshot`);
      expect((await sample.destination.keys(DATA)).size).toBe(0);
      const sourceSent = await meter(sample.source);
      await expectReplicating(sample, await sample.run());
      expect(await sourceSent()).toBeLessThan(FAR_LESS_THAN_A_COPY);
      await expectEqual(sample);
    },
  );

  // Every start reads the whole tree: ZooKeeper has no cluster ID, so the state is what shows that it is the same ensemble.
  describe
    .skipIf(whyNoZooKeeper(NEWEST_ZOOKEEPER) !== undefined)
    .each(['zookeeper', 'zookeeper-client'])('%s', name => {
    testFrom(RECENT, 'state 2, checkpoint 4', async release => {
      await using sample = await Sample.restore(`${release}/${name}`);
      const { ensemble, destination } = sample;
      expect(await sample.checkpointFormat()).toBe(4);
      const before = await destination.keys(DATA);
      const destinationSent = await meter(destination);
      const syncer = await sample.run();
      await syncer.caughtUp();
      await using shell = new Shell(ensemble);
      await shell.run('open a 30000');
      await shell.run(`create a PERSISTENT ${NEW_KEY} new`);
      await destination.untilValue(NEW_KEY, 'new');
      expect(await destinationSent()).toBeLessThan(FAR_LESS_THAN_A_COPY);
      const after = await destination.keys(DATA);
      expect(changedKeys(before, after)).toEqual(BACKLOG_AND_NEW);
      expect(after.get(LEASED)?.lease).toMatch(/^[1-9]/);
      const nodes = [...(await readNodes(ensemble))].filter(([path]) => path.startsWith(DATA));
      expect(new Map([...after].map(([key, { value }]) => [key, value]))).toEqual(
        new Map(nodes.map(([path, { data }]) => [path, data.toString()])),
      );
    });
  });
});

describe.concurrent('an upgrade keeps the progress of earlier commands', () => {
  testFrom(RECENT, 'check resumes from check mark 1', async release => {
    await using sample = await Sample.restore(`${release}/check`);
    // The clusters are equal by now, so the difference can only come from the saved check mark.
    await expectEqual(sample);
    const args = ['check', ...sample.checkFlags, '--resume=check.json', '--json'];
    const { exitCode, stdout, stderr } = await sample.command(args);
    expect(exitCode, stderr).toBe(1);
    const report = JSON.parse(stdout);
    expect(report).toMatchObject({
      differences: 1,
      compared: { keys: (await sample.source.keys(DATA)).size },
    });
    expect(JSON.stringify(report.first)).toContain(`${BULK.prefix}1000`);
  });

  testFromAll('checkpoint 2 stops run from writing to a promoted destination', async release => {
    await using sample = await Sample.restore(`${release}/promoted`);
    expect(await sample.checkpointFormat()).toBe(2);
    const before = await sample.destination.keys(DATA);
    const syncer = await sample.run();
    expect(await syncer.exited()).toBe(3);
    await until(() => syncer.output.includes('DEST_PROMOTED'), 'the error code');
    expect(await sample.destination.keys(DATA)).toEqual(before);
  });

  testFrom(
    RECENT,
    'promote resumes, and attaches a key to its lease from lease record 1',
    async release => {
      await using sample = await Sample.restore(`${release}/promoting`);
      const { destination } = sample;
      expect((await destination.get(LEASED))?.lease).toBe('0');
      // Without a running process the command would then wait for the lease's clients.
      const interrupt = new AbortController();
      const promotion = sample.command(['promote', ...sample.runFlags()], interrupt.signal);
      await until(async () => {
        const ID = (await sample.source.get(LEASED))?.lease;
        const lease = await destination.call<{ grantedTTL: string }>('lease/timetolive', { ID });
        return (
          lease.grantedTTL === String(LEASE_TTL) && (await destination.get(LEASED))?.lease === ID
        );
      }, "the key to have its lease, and the lease the source's TTL");
      interrupt.abort();
      await promotion;
      await expectEqual(sample);
    },
  );
});

for (const name of firstVariant(['replica-saved', 'saved']))
  testFrom(
    ['13de396'],
    `${name}: the status lists save 1, and undo puts it back`,
    async release => {
      await using sample = await Sample.restore(`${release}/${name}`);
      const { source, destination } = sample;
      const own = `${DATA}own`;
      const syncer = await sample.run();
      await syncer.caughtUp();
      const reached = await syncer.until(({ saves }) => saves?.[0]?.kind === 'overwrite');
      const folder = reached.saves?.[0]?.folder;
      const undo = ['undo', `--saved=${folder}`, `--data-dir=${sample.dataDir()}`, '--apply'];
      // This release's saves cannot prove that no client has written the key since.
      const skipped = await sample.command([...undo, `--key=${own}`]);
      expect(skipped.exitCode, skipped.stderr).toBe(3);
      expect(skipped.stdout).toContain('--overwrite-changed');
      expect(await source.get(own)).toBeUndefined();
      await sample.output([...undo, `--key=${own}`, '--overwrite-changed']);
      await destination.untilValue(own, 'yes');
    },
  );
