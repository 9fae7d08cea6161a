import type { TestContext } from 'vitest';

/*
 * Machines with two cores differ in speed by a factor of two. On a slow one, `.ci/run` keeps to its
 * hour by ending early. The tests of data safety run first, and always. The nightly tier has no deadline.
 */

/** TEST_DEADLINE is in seconds since 1970. */
const DEADLINE_MS = 1_000 * Number(process.env.TEST_DEADLINE || Number.POSITIVE_INFINITY);

export const TOO_LATE = 'the deadline has passed';

export function skipIfLate({ skip }: Pick<TestContext, 'skip'>): void {
  skip(Date.now() > DEADLINE_MS, TOO_LATE);
}
