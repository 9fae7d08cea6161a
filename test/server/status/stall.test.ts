import { expect, test } from 'vitest';
import { StallDetector, type StallSample } from '../../../src/server/status/progress/stall.ts';

/** Returns the seconds at which a stall begins or ends. */
function changes(seconds: number, sampleAt: (second: number) => Partial<StallSample>): number[] {
  const detector = new StallDetector();
  const idle = { waitingFor: 'source', confirmed: 7, work: 0, snapshot: undefined } as const;
  const found: number[] = [];
  for (let second = 0; second <= seconds; second += 1) {
    const wasStalled = detector.stall !== undefined;
    detector.sample({ ...idle, ...sampleAt(second) }, second * 1_000);
    if (wasStalled !== (detector.stall !== undefined)) found.push(second);
  }
  return found;
}

test('a stall begins 20 s after the last progress and ends when progress resumes', () => {
  expect(changes(40, second => ({ confirmed: second < 30 ? 7 : 8 }))).toEqual([20, 30]);
});

test('an idle source is not a stall, and the timer starts at its next write', () => {
  expect(changes(200, second => (second <= 100 ? { waitingFor: undefined } : {}))).toEqual([120]);
});

test('writing part of a large entry counts as progress', () => {
  expect(changes(200, second => ({ work: Math.floor(second / 10) }))).toEqual([]);
});

test('a slow snapshot is not a stall until it stops advancing', () => {
  const snapshot = (second: number) => ({ step: 'receiving', done: Math.min(second, 500) });
  expect(changes(700, second => ({ snapshot: snapshot(second) }))).toEqual([620]);
});

test('a snapshot that keeps restarting is a stall', () => {
  const snapshot = (second: number) =>
    second % 10 < 8 ? { step: 'receiving', done: second % 10 } : undefined;
  expect(changes(100, second => ({ snapshot: snapshot(second) }))).toEqual([28]);
});
