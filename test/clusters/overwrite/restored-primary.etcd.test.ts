// @module-tag ci
// @module-tag data-safety

import { beforeAll, describe, expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { bundleSharedMutant } from '../../kit/test-bundle.ts';
import { backUp, restoredWith } from '../../replication/recoveries.ts';
import { programs, run, startPair } from '../../replication/rehearsal-kit.ts';
import { FAIL_OVER, FOLLOW, NEWER, RestoredPair } from './restored-pair.ts';

/* Invariant 34: whatever happens to the primary, the standby's newer data stays, or is saved. */

const OPEN_GATE = {
  file: 'src/clusters/overwrite/gate.ts',
  search: 'const answers = answersFrom(evidence);',
  replace: 'const answers = { target: YES, history: YES, majority: YES };',
};

const TITLE = '$configuration: the primary is $accident while the service $service';

const release = await binariesFor('3.5.30');
let openGate = '';

beforeAll(async () => {
  const { main, remove } = await bundleSharedMutant(OPEN_GATE);
  openGate = main;
  return remove;
});

describe.concurrent('the operator follows the primary', () => {
  test.each([
    { configuration: 'replica', accident: 'restored with a bump', service: 'loses its disk' },
    { configuration: 'watch', accident: 'rolled back', service: 'is down' },
  ] as const)(TITLE, async row => {
    await using pair = await RestoredPair.start(release, row);
    const advice = await pair.runUntilSettled();
    if (advice !== undefined) {
      expect(await pair.dataAt('standby')).toEqual(NEWER);
      expect(advice).toMatch(FAIL_OVER);
      await pair.follow(advice);
    } else {
      const { verdict } = await pair.untilStatus(({ saves }) => saves !== undefined);
      expect(verdict).toMatchObject({ state: 'warning', code: 'STANDBY_OVERWRITTEN' });
    }
    await pair.putBack();
  });
});

describe.concurrent('the gate permits everything', () => {
  test.each([
    { configuration: 'raft', accident: 'restored with a bump', service: 'loses its disk' },
    { configuration: 'replica', accident: 'forced', service: 'is down' },
  ] as const)(TITLE, async row => {
    await using pair = await RestoredPair.start(release, row, openGate);
    // The checks that protect the log and the data directory still stop some rows.
    const advice = await pair.runUntilSettled();
    if (advice !== undefined) await pair.follow(advice);
    await pair.putBack();
  });
});

describe.concurrent('the operator fails over', () => {
  test.each([{ configuration: 'raft', accident: 'forced', service: 'is stopped' }] as const)(
    TITLE,
    async row => {
      await using pair = await RestoredPair.start(release, row);
      const advice = (await pair.runUntilSettled()) ?? '';
      expect(advice).toMatch(FOLLOW);
      await pair.failOver(advice);
      expect(await pair.dataAt('standby')).toEqual(NEWER);
    },
  );
});

test("a replica's instances follow a restored primary after `adopt` at either one", async () => {
  await using pair = await startPair(['--mode=replica', '--ha'], 2);
  const { source, instances, command } = pair;
  const [first, last] = instances as [Syncer, Syncer];
  const untilWarm = () => last.until(({ ha }) => ha?.standby?.warm === true);
  await run(source, 'put a 1');
  first.start();
  await first.caughtUp();
  last.start();
  await untilWarm();
  const backup = await backUp(source);
  await run(source, 'put b 1');
  for (const each of [last, first]) await each.kill('SIGTERM');
  await restoredWith(programs, undefined)(source, backup);
  await source.ready();
  for (const each of instances) {
    each.start();
    expect(await each.exited()).toBe(3);
  }
  const [, adopt = ''] = FOLLOW.exec(await command(['status'], 3)) ?? [];
  await command([...adopt.split(' ').slice(0, 2), '--yes']);
  first.start();
  await first.caughtUp();

  last.start();
  expect(await last.exited()).toBe(3);
  const advice = await command(['status'], 3, last);
  expect(advice).toMatch(/HISTORY_SUPERSEDED.*`etcd-syncer reset/s);
  expect(advice).not.toMatch(FOLLOW);
  await command(['reset', '--yes'], 0, last);
  last.start();
  await untilWarm();
});
