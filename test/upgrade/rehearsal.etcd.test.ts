// @module-tag ci
// @module-tag data-safety

// Upgrades during a rehearsal or its undo. The tests assert only what an operator can observe.
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { firstVariant } from '../kit/nightly.ts';
import type { Syncer } from '../kit/syncer.ts';
import * as mirror from './mirror-checks.ts';
import * as replica from './replica-checks.ts';
import { DATA, LEASED, Sample } from './sample.ts';
import { savedValues } from './saved-writes.ts';
import { nightlyTestFrom, testFrom } from './test-from.ts';

const REHEARSED = `${DATA}rehearsed`;
const BACKLOG = `${DATA}backlog`;
const RELEASES = ['13de396', 'a609976', '0061478', '34c12d7', '5d14ad3'];

async function resumeRehearsal(sample: Sample): Promise<Syncer> {
  const syncer = await sample.run();
  await syncer.until(({ phase }) => phase === 'rehearsing');
  expect((await sample.destination.get(REHEARSED))?.value).toBe('yes');
  expect(await sample.destination.get(BACKLOG)).toBeUndefined();
  return syncer;
}

/** Expects that the standby has the source's write, and that its own was saved and discarded. */
async function expectDiscarded(sample: Sample): Promise<void> {
  expect(await sample.destination.get(REHEARSED)).toBeUndefined();
  expect((await sample.destination.get(BACKLOG))?.value).toBe('second');
  expect(savedValues(sample)).toEqual(['yes']);
}

/** Also expects that the status still has the duration that the release measured. */
async function expectUndone(sample: Sample, syncer: Syncer): Promise<void> {
  const reached = await syncer.until(({ rehearsal }) => rehearsal?.ended_at !== undefined);
  expect(reached.rehearsal?.failover_seconds).toBeTypeOf('number');
  await expectDiscarded(sample);
  await mirror.expectEqual(sample);
}

describe.concurrent('a rehearsal stays open', () => {
  testFrom(
    RELEASES,
    'checkpoint 7, rehearsal key 1: an undo returns to replication',
    async release => {
      await using sample = await Sample.restore(`${release}/rehearsing`);
      expect(await sample.checkpointFormat()).toBe(7);
      const syncer = await resumeRehearsal(sample);
      await sample.output(['promote', '--undo', '--yes', ...sample.runFlags()]);
      await mirror.expectReplicating(sample, syncer);
      await expectUndone(sample, syncer);
    },
  );

  testFrom(
    RELEASES,
    'switchover record 2, replica record 3: an undo returns to replication',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-rehearsing`);
      const syncer = await resumeRehearsal(sample);
      await sample.operate(['promote', '--undo', '--yes']);
      await replica.expectReplicating(sample, syncer, 0);
      await expectUndone(sample, syncer);
    },
  );

  testFrom(
    ['13de396', 'a609976', '5d14ad3'],
    '`keepsHistory`: an undo returns to replication',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-rehearsing-uncompacted`);
      const syncer = await resumeRehearsal(sample);
      await sample.operate(['promote', '--undo', '--yes']);
      await replica.expectReplicating(sample, syncer, 0);
      await expectUndone(sample, syncer);
    },
  );

  testFrom(
    ['13de396', 'a609976', '5d14ad3'],
    '`earlierUndos`: a new data directory continues the count of undos',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-rehearsing-again`);
      rmSync(sample.dataDir(), { recursive: true });
      const syncer = await resumeRehearsal(sample);
      await sample.perform('promote --undo');
      await replica.expectReplicating(sample, syncer, 0);
      await expectDiscarded(sample);
      // Read directly, because only other instances are told the count, to order their records.
      const { undo } = JSON.parse(readFileSync(join(sample.dataDir(), 'switchover.json'), 'utf8'));
      expect(undo).toMatchObject({ attempts: 2, undone: 2 });
    },
  );

  for (const name of firstVariant(['rehearsing', 'replica-rehearsing']))
    testFrom(
      RELEASES,
      `${name}: a failover has the source's writes instead of the rehearsal's`,
      async release => {
        await using sample = await Sample.restore(`${release}/${name}`);
        await sample.source.stop();
        await resumeRehearsal(sample);
        await sample.operate(['promote', '--accept-loss', ...sample.promotionFlags]);
        await expectDiscarded(sample);
      },
    );

  testFrom(
    RELEASES,
    'promotion key 2: promote --standby-only needs --accept-incomplete',
    async release => {
      await using sample = await Sample.restore(`${release}/replica-rehearsing`);
      const { source, destination } = sample;
      await source.stop();
      await destination.untilValue(REHEARSED, 'yes');
      const flags = ['--mode=replica', `--standby-peers=${destination.peerUrl}`];
      const promote = ['promote', '--standby-only', '--accept-loss', ...flags];
      const { exitCode, stdout, stderr } = await sample.command(promote);
      expect(exitCode, stderr).toBe(3);
      expect(stdout + stderr).toContain('--accept-incomplete');
      await sample.output([...promote, '--accept-incomplete']);
      expect((await destination.get(REHEARSED))?.value).toBe('yes');
    },
  );
});

describe.concurrent('run finishes an interrupted undo', () => {
  for (const step of ['requested', 'comparing'])
    nightlyTestFrom(
      ['13de396', 'a609976', '0061478', '5d14ad3'],
      `mirror mode, ${step}: the keys are not copied again`,
      async release => {
        await using sample = await Sample.restore(`${release}/undo-${step}`);
        const before = await sample.destination.keys(DATA);
        const syncer = await sample.run();
        await mirror.expectReplicating(sample, syncer);
        await expectUndone(sample, syncer);
        const changed = mirror.changedKeys(before, await sample.destination.keys(DATA));
        // That release's rehearsal lowered the lease's TTL, and raising it again rewrites its key.
        const leased = release === '0061478' ? [LEASED] : [];
        expect(changed).toEqual([BACKLOG, ...leased, mirror.NEW_KEY, REHEARSED]);
      },
    );

  for (const step of ['saving', 'seeding'])
    nightlyTestFrom(
      ['13de396', 'a609976', '0061478', '5d14ad3'],
      `replica mode, ${step}: the standby returns to the source's revisions`,
      async release => {
        await using sample = await Sample.restore(`${release}/replica-undo-${step}`);
        const syncer = await sample.run();
        await replica.expectReplicating(sample, syncer, 0);
        await expectUndone(sample, syncer);
        await replica.expectNotSeeded(sample.source);
      },
    );
});

test('0178b94, `seeding.since`: run finishes an undo that compares only changed keys', async () => {
  await using sample = await Sample.restore('0178b94/undo-comparing');
  expect(await sample.checkpoint()).toMatchObject({ seeding: { since: expect.any(Number) } });
  const syncer = await sample.run();
  await mirror.expectReplicating(sample, syncer);
  await expectUndone(sample, syncer);
});
