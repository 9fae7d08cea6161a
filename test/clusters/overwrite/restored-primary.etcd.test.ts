// @module-tag ci
// @module-tag data-safety

import { beforeAll, describe, expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { firstVariant } from '../../kit/nightly.ts';
import { bundleSharedMutant } from '../../kit/test-bundle.ts';
import { FAIL_OVER, NEWER, RestoredPair } from './restored-pair.ts';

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
  test.each(
    firstVariant([
      { configuration: 'replica', accident: 'restored with a bump', service: 'loses its disk' },
      { configuration: 'raft', accident: 'rebuilt under a new ID', service: 'runs' },
    ]),
  )(TITLE, async row => {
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
  test.each(
    firstVariant([
      { configuration: 'raft', accident: 'restored with a bump', service: 'loses its disk' },
      { configuration: 'replica', accident: 'forced', service: 'is down' },
    ]),
  )(TITLE, async row => {
    await using pair = await RestoredPair.start(release, row, openGate);
    // The checks that protect the log and the data directory still stop some rows.
    const advice = await pair.runUntilSettled();
    if (advice !== undefined) await pair.follow(advice);
    await pair.putBack();
  });
});
