import { expect, test } from 'vitest';
import { hasLostSource, StepDownGrace } from '../../../src/mirror/ha/source-contact.ts';

const ELECTION_MS = 1_000;

test.each([
  ['the source is not lost while heartbeats arrive', 60_000, 100, ELECTION_MS, false],
  ['the source is not lost during one of its elections', 60_000, 1_900, ELECTION_MS, false],
  ['the source is lost after two election timeouts of silence', 60_000, 2_000, ELECTION_MS, true],
  ['a longer election timeout allows a longer silence', 60_000, 9_000, 5_000, false],
  ['the source is lost after two of the longer election timeouts', 60_000, 10_000, 5_000, true],
  [
    'a newly active instance that has had contact gets a grace period',
    9_000,
    8_000,
    ELECTION_MS,
    false,
  ],
  [
    'a learner that has not connected yet gets a grace period',
    29_000,
    undefined,
    ELECTION_MS,
    false,
  ],
  [
    'the grace period does not run while a new learner has to wait',
    -20_000,
    undefined,
    ELECTION_MS,
    false,
  ],
  [
    'the source is lost if the learner has not connected after 30 s',
    30_000,
    undefined,
    ELECTION_MS,
    true,
  ],
])('%s', (_, activeMs, silentMs, electionMs, expected) => {
  expect(hasLostSource({ activeMs, silentMs }, electionMs)).toBe(expected);
});

test('a step-down is due once the silence has outlasted the first request by 5 s', () => {
  const grace = new StepDownGrace();
  const askAt = (nowMs: number, heardMs: number): number =>
    grace.request({ activeMs: nowMs, silentMs: nowMs - heardMs }, ELECTION_MS, nowMs);
  expect([askAt(62_500, 60_000), askAt(64_500, 60_000)]).toEqual([5_000, 3_000]);
  // The source was heard in between, so this is another outage.
  expect([askAt(68_000, 65_000), askAt(73_000, 65_000)]).toEqual([5_000, 0]);
});

test('a source with rare heartbeats gets two of them as its grace period', () => {
  const times = { activeMs: 60_000, silentMs: 10_000 };
  expect(new StepDownGrace().request(times, 5_000, 60_000)).toBe(10_000);
});
