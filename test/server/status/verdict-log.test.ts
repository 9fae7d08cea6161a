import { expect, test } from 'vitest';
import type { Logger } from '../../../src/base/logger.ts';
import { VerdictLog } from '../../../src/server/status/recorder.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { VerdictTracker } from '../../../src/server/status/verdict/verdict.ts';
import { assess, FOLLOWING } from './example-status.ts';

const healthy = FOLLOWING;
const blocked: Status = { ...healthy, destination: { ...healthy.destination, blocked: true } };

/** Returns the lines that are logged for one status per second. */
function linesOf(seconds: readonly Status[]): string[] {
  const lines: string[] = [];
  const note = (_: object, text: string): number => lines.push(text);
  const log = new VerdictLog({ info: note, warn: note } as unknown as Logger);
  const watch = new VerdictTracker();
  seconds.forEach((status, second) => {
    const nowMs = second * 1_000;
    log.record(assess({ ...status, verdict: watch.verdictOf(status, nowMs) }), nowMs);
  });
  return lines;
}

const lasting = (status: Status, seconds: number): Status[] =>
  Array.from({ length: seconds }, () => status);

test('logs one line when a problem begins and one when it ends', () => {
  expect(
    linesOf([...lasting(healthy, 10), ...lasting(blocked, 600), ...lasting(healthy, 10)]),
  ).toEqual([
    'The standby is not accepting writes',
    'recovered after 10.0 min: The standby is keeping up with the primary',
  ]);
});

test('does not log a problem that lasts only a few seconds', () => {
  expect(linesOf([healthy, ...lasting(blocked, 4), ...lasting(healthy, 10)])).toEqual([]);
});

test('logs a liveness line every hour', () => {
  expect(linesOf(lasting(healthy, 7_300))).toEqual([
    'still running: The standby is keeping up with the primary',
    'still running: The standby is keeping up with the primary',
  ]);
});
