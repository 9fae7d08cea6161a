import { expect, test } from 'vitest';
import type { Logger } from '../../../src/base/logger.ts';
import { VerdictLog } from '../../../src/server/status/recorder.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { VerdictWatch } from '../../../src/server/status/verdict.ts';
import { FOLLOWING } from './example-status.ts';

const fine = FOLLOWING;
const blocked: Status = { ...fine, destination: { ...fine.destination, blocked: true } };

/** What is logged when the status of each second is as given. */
function linesOf(seconds: readonly Status[]): string[] {
  const lines: string[] = [];
  const note = (_: object, text: string): number => lines.push(text);
  const log = new VerdictLog({ info: note, warn: note } as unknown as Logger);
  const watch = new VerdictWatch();
  seconds.forEach((status, second) => {
    const nowMs = second * 1_000;
    log.note({ ...status, verdict: watch.verdictOf(status, nowMs) }, nowMs);
  });
  return lines;
}

const lasting = (status: Status, seconds: number): Status[] =>
  Array.from({ length: seconds }, () => status);

test('trouble has one line when it begins and one when it is over', () => {
  expect(linesOf([...lasting(fine, 10), ...lasting(blocked, 600), ...lasting(fine, 10)])).toEqual([
    'The destination takes no writes',
    'all is well again, after 10.0 min: The destination follows the source',
  ]);
});

test('trouble of seconds has none', () => {
  expect(linesOf([fine, ...lasting(blocked, 4), ...lasting(fine, 10)])).toEqual([]);
});

test('each hour a line says that the process lives', () => {
  expect(linesOf(lasting(fine, 7_300))).toEqual([
    'still here: The destination follows the source',
    'still here: The destination follows the source',
  ]);
});
