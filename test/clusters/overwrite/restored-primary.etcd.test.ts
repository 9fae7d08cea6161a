// @module-tag ci
// @module-tag data-safety

import { describe, expect, test } from 'vitest';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { bundleMutant } from '../../kit/test-bundle.ts';
import { IS_NIGHTLY } from '../../kit/tiers.ts';
import {
  ACCIDENTS,
  CONFIGURATIONS,
  FAIL_OVER,
  FOLLOW,
  NEWER,
  RestoredPair,
  type Row,
  SERVICE_STATES,
} from './restored-pair.ts';

/* Invariant 34: whatever happens to the primary, the standby's newer data stays, or is saved. */

const OPEN_GATE = {
  file: 'src/clusters/overwrite/gate.ts',
  search: 'const answers = answersFrom(evidence);',
  replace: 'const answers = { target: YES, history: YES, majority: YES };',
};

const ALL_ROWS: readonly Row[] = CONFIGURATIONS.flatMap(configuration =>
  ACCIDENTS.flatMap(accident =>
    SERVICE_STATES.map(service => ({ configuration, accident, service })),
  ),
);

/** Only the nightly run has the whole table. */
function rows(...sample: readonly Row[]): readonly Row[] {
  return IS_NIGHTLY ? ALL_ROWS : sample;
}

const TITLE = '$configuration: the primary is $accident while the service $service';

describe.concurrent.each(await releasesForLongSuites(1))('etcd $version', release => {
  test.each(
    rows(
      { configuration: 'replica', accident: 'restored with a bump', service: 'loses its disk' },
      { configuration: 'raft', accident: 'forced', service: 'is down' },
    ),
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

  describe('with a gate that permits everything', () => {
    test.each(
      rows(
        { configuration: 'raft', accident: 'restored with a bump', service: 'loses its disk' },
        { configuration: 'replica', accident: 'restored', service: 'is down' },
      ),
    )(TITLE, async row => {
      await using pair = await RestoredPair.start(release, row, await bundleMutant(OPEN_GATE));
      // The checks that protect the log and the data directory still stop some rows.
      const advice = await pair.runUntilSettled();
      if (advice !== undefined) await pair.follow(advice);
      await pair.putBack();
    });
  });

  describe('the operator fails over', () => {
    test.each(
      rows().filter(({ accident }) => accident.includes('bump') || accident.includes('ID')),
    )(TITLE, async row => {
      await using pair = await RestoredPair.start(release, row);
      const advice = (await pair.runUntilSettled()) ?? '';
      expect(advice).toMatch(FOLLOW);
      await pair.failOver(advice);
      expect(await pair.dataAt('standby')).toEqual(NEWER);
    });
  });
});
