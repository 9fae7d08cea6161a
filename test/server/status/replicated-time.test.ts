import { expect, test } from 'vitest';
import { ReplicatedTime } from '../../../src/server/status/progress/replicated-time.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { FOLLOWING } from './example-status.ts';

/** @param caughtUp seconds since everything that the source had committed was known to have arrived */
function at(committed: number, confirmed: number, caughtUp: number | undefined): Status {
  return {
    ...FOLLOWING,
    source: { ...FOLLOWING.source, caught_up_seconds: caughtUp },
    positions: { ...FOLLOWING.positions, committed, confirmed },
  };
}

test('the time advances with an idle source, and stops when the source does', () => {
  const time = new ReplicatedTime();
  expect(time.sample(at(5, 5, undefined), 9_000)).toBeUndefined();
  expect(time.sample(at(5, 5, 1), 10_000)).toBe(9_000);
  expect(time.sample(at(5, 5, 1), 20_000)).toBe(19_000);
  expect(time.sample(at(5, 5, 61), 80_000)).toBe(19_000);
});

test('entries that arrive after an outage count only once the destination has them', () => {
  const time = new ReplicatedTime();
  time.sample(at(5, 5, 0), 10_000);
  expect(time.sample(at(900, 6, 0), 3_600_000)).toBe(10_000);
  expect(time.sample(at(950, 899, 0), 3_601_000)).toBe(10_000);
  expect(time.sample(at(990, 900, 0), 3_602_000)).toBe(3_600_000);
});

test('a destination that has no data, or part of a snapshot, has no time', () => {
  expect(new ReplicatedTime().sample(at(0, 0, 0), 1_000)).toBeUndefined();
  const destination = { ...FOLLOWING.destination, consistent: false };
  expect(new ReplicatedTime().sample({ ...at(5, 5, 0), destination }, 1_000)).toBeUndefined();
});

test('a rehearsal stops the time, and a change of direction forgets it', () => {
  const time = new ReplicatedTime();
  time.sample(at(5, 5, 0), 1_000);
  expect(time.sample({ ...at(5, 5, 0), phase: 'rehearsing' }, 9_000)).toBe(1_000);
  const switchover = { count: 1, reversed: true };
  expect(time.sample({ ...at(7, 0, 0), switchover }, 10_000)).toBeUndefined();
});

test('after a long backlog, the time is never later than the truth', () => {
  const time = new ReplicatedTime();
  for (let second = 1; second <= 10_000; second += 1) time.sample(at(second, 1, 0), second * 1_000);
  const found = time.sample(at(10_000, 9_000, 1), 10_001_000);
  expect(found).toBeLessThanOrEqual(9_000_000);
  expect(found).toBeGreaterThan(8_990_000);
});
