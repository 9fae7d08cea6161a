import { expect, test } from 'vitest';
import { evaluateKeptEntries } from '../../src/preflight/kept-entries.ts';

const rate = (entriesPerSecond: number) => ({ bytesPerSecond: 1, seconds: 5, entriesPerSecond });

test('the default suffices for a primary that takes a minute to write it', () => {
  expect(evaluateKeptEntries(rate(83), ['3.6.14'])).toEqual([]);
  expect(evaluateKeptEntries(undefined, ['3.6.14'])).toEqual([]);
});

test.each([
  [['3.7.1'], ' --snapshot-catchup-entries=30000'],
  [['3.6.14', '3.5.14'], ' --experimental-snapshot-catchup-entries=30000'],
  [['3.5.13'], undefined],
  [['3.4.23'], undefined],
])('a busy primary of %j needs%s', (versions, flag) => {
  const [finding] = evaluateKeptEntries(rate(500), versions);
  expect(finding).toMatchObject({ state: 'notice', code: 'SNAPSHOT_ROUNDS' });
  expect(finding?.text.match(/ --\S+/)?.[0]).toBe(flag);
});
