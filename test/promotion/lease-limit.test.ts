import { expect, test } from 'vitest';
import { failoverWith, withBackgroundLimit } from '../../src/promotion/options.ts';

test.each([
  [{}, 30],
  [{ leases_in_background: true }, 1],
  [{ leases_in_background: true, lease_limit: 0 }, 0],
  [{ leases_in_background: true, lease_limit: 30 }, 30],
  [{ leases_in_background: true, lease_grace: 180 }, 30],
])('with %j, restoring TTLs may take %i s', (options, seconds) => {
  expect(failoverWith(withBackgroundLimit(options)).leaseLimit).toBe(seconds);
});
