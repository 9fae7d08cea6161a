import { expect, test } from 'vitest';
import { SilenceDetector } from '../../../../src/watch/silence-detector.ts';

/**
 * Lists the actions other than waiting, each with its second. `bytes` gives the stream's total
 * received bytes at each second.
 */
function actions(
  seconds: number,
  answersProgress: boolean,
  bytes: (second: number) => number | undefined,
  isChanged = true,
) {
  const silence = new SilenceDetector();
  const taken: string[] = [];
  for (let second = 0; second <= seconds; second += 1) {
    const action = silence.next(bytes(second), answersProgress, second * 1_000);
    if (action !== 'wait') taken.push(`${second} ${action}`);
    if (action === 'read') silence.readFinished(isChanged, second * 1_000 + 500);
  }
  return taken;
}

test('a silent stream is reopened after growing waits, and its range is read once reopening has not helped', () => {
  expect(actions(75, true, () => 0)).toEqual([
    '10 reopen',
    '12 read',
    '31 reopen',
    '33 read',
    '72 reopen',
    '74 read',
  ]);
});

test('a large message that arrives slowly is not silence', () => {
  expect(actions(300, true, second => second)).toEqual([]);
});

test('a stream that is caught up or paused may stay silent indefinitely', () => {
  expect(actions(300, false, () => undefined)).toEqual([]);
});

test('behind a proxy a quiet range is read for a tenth of the time, and its stream is kept', () => {
  expect(actions(20, false, () => 0, false)).toEqual(['1 read', '6 read', '11 read', '16 read']);
});

test('behind a proxy a changed range is read once, and then its stream is reopened', () => {
  expect(actions(10, false, () => 0)).toEqual(['1 read', '10 reopen']);
});
