import { expect, test } from 'vitest';
import { SharedOutage } from '../../../src/mirror/ha/shared-outage.ts';

test.each([
  ['the lease expired while this instance could read the key', true, 200, false],
  ['this instance could not read the key either', true, 3_000, true],
  ['no instance was active before the outage', false, 3_000, false],
])('the active instance gets time to return? %s', (_, hadLeader, gapMs, expected) => {
  const outage = new SharedOutage(2_000);
  outage.polled(hadLeader, 0);
  outage.polled(false, gapMs);
  expect(outage.mayActiveReturn(gapMs + 4_999)).toBe(expected);
  expect(outage.mayActiveReturn(gapMs + 5_000)).toBe(false);
});
