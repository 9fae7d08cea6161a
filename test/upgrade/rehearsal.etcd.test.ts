// @module-tag nightly

// Upgrades during a rehearsal. The tests assert only what an operator can observe.
import { describe, expect, test } from 'vitest';
import * as mirror from './mirror-checks.ts';
import * as replica from './replica-checks.ts';
import { DATA, Sample } from './sample.ts';

const REHEARSED = `${DATA}rehearsed`;
const BACKLOG = `${DATA}backlog`;

async function resumeRehearsal(sample: Sample) {
  const syncer = await sample.run();
  await syncer.until(({ phase }) => phase === 'rehearsing');
  expect((await sample.destination.get(REHEARSED))?.value).toBe('yes');
  expect(await sample.destination.get(BACKLOG)).toBeUndefined();
  return syncer;
}

describe.concurrent('34c12d7: a rehearsal stays open', () => {
  test('checkpoint 7: an undo returns to replication', async () => {
    await using sample = await Sample.restore('34c12d7/rehearsing');
    expect(await sample.checkpointFormat()).toBe(7);
    const syncer = await resumeRehearsal(sample);
    await sample.output(['promote', '--undo', '--yes', ...sample.runFlags()]);
    await mirror.expectReplicating(sample, syncer);
    await mirror.expectEqual(sample);
  });

  test('switchover record 2, replica record 3, promotion key 2: an undo returns to replication', async () => {
    await using sample = await Sample.restore('34c12d7/replica-rehearsing');
    const syncer = await resumeRehearsal(sample);
    await sample.operate(['promote', '--undo', '--yes']);
    await replica.expectReplicating(sample, syncer, 0);
  });

  for (const name of ['rehearsing', 'replica-rehearsing'])
    test(`${name}: a failover has the source's writes instead of the rehearsal's`, async () => {
      await using sample = await Sample.restore(`34c12d7/${name}`);
      await sample.source.stop();
      await resumeRehearsal(sample);
      await sample.operate(['promote', '--accept-loss', ...sample.promotionFlags]);
      expect(await sample.destination.get(REHEARSED)).toBeUndefined();
      expect((await sample.destination.get(BACKLOG))?.value).toBe('second');
    });
});
