import { expect, test } from 'vitest';
import { hasRepaired } from '../../src/cli/check/repair.ts';

const WRITES = {
  puts: 0,
  deletes: 0,
  leases_granted: 0,
  leases_renewed: 0,
  leases_revoked: 0,
  auth: 0,
};

test('a repair reports a change only if it wrote something', () => {
  const skipped = { ...WRITES, right: 2, kept: 1 };
  expect([hasRepaired(undefined), hasRepaired(skipped)]).toEqual([false, false]);
  for (const name of Object.keys(WRITES))
    expect(hasRepaired({ ...skipped, [name]: 1 }), name).toBe(true);
});
