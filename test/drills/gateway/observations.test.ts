import { expect, test } from 'vitest';
import { lateOverwrites, longestStallMs, type Observation } from './observations.ts';

function at(type: Observation['type'], client: string, ...times: number[]): Observation[] {
  return times.map(atMs => ({ atMs, type, client }));
}

const PERIOD = { fromMs: 100, toMs: 200 };
const STEADY = [90, 110, 130, 150, 170, 190];

test("one client's progress does not hide another's stall", () => {
  const observations = [...at('write', 'a', ...STEADY), ...at('write', 'b', 110, 180)];
  expect(longestStallMs(observations, PERIOD)).toBe(70);
});

test('a watch that never resumes stalls until the end, although the writes continue', () => {
  const observations = [...at('write', 'a', ...STEADY), ...at('event', 'a', 10)];
  expect(longestStallMs(observations, PERIOD)).toBe(100);
});

test('clients that have reported nothing stall throughout', () => {
  expect(longestStallMs([], PERIOD)).toBe(100);
});

test('an overwrite is late unless its request was forwarded before the client gave up', () => {
  const observations = ['in flight', 'held', 'unseen'].flatMap((request): Observation[] => [
    { atMs: 100, type: 'gave up', request },
    { atMs: 300, type: 'overwrite', request },
  ]);
  const captured: Observation[] = [
    { atMs: 50, type: 'forwarded', request: 'in flight' },
    { atMs: 200, type: 'forwarded', request: 'in flight' },
    { atMs: 200, type: 'forwarded', request: 'held' },
  ];
  expect(lateOverwrites(observations, captured)).toEqual(['held', 'unseen']);
});
