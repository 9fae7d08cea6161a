import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { Suspects } from '../../../src/mirror/audit/suspects.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { put } from './state.ts';

const K = '/a/k' as ByteString;
const content = (value: string, lease = 0n) => ({ value: Buffer.from(value), lease });
const manyKeys = (length: number) => Array.from({ length }, (_, i) => `/a/${i}` as ByteString);

function setUp(
  keys: readonly string[] = [K],
  flags: GivenFlags = {},
  source: 'raft' | 'zookeeper' = 'raft',
) {
  const states = { resolved: new MemoryState(), confirmed: new MemoryState() };
  for (const state of Object.values(states)) for (const key of keys) put(state, key);
  const suspects = new Suspects(keyFilterOf({ ...loadConfig(flags, {}), source }), states);
  /** Compares each key that is due with `found`, and returns those keys. */
  const round = (found?: ReturnType<typeof content>): ByteString[] =>
    Array.from(suspects.due(), key => {
      suspects.compare(key, found);
      return key;
    });
  return { ...states, suspects, round };
}

test.each([
  ['the same value', 'raft', content('v'), false],
  ['another value', 'raft', content('w'), true],
  ['another lease', 'raft', content('v', 7n), true],
  ['no key', 'raft', undefined, true],
  ['another value', 'zookeeper', content('w'), true],
  ["a service's own registration", 'zookeeper', content('w', 7n), false],
  ['no key', 'zookeeper', undefined, false],
] as const)('a destination with %s, for a %s source', (_, source, found, differs) => {
  const { suspects, round } = setUp([K], {}, source);
  suspects.add(K);
  expect([suspects.isConclusive, suspects.differing]).toEqual([false, []]);
  round(found);
  expect([suspects.isConclusive, suspects.differing]).toEqual([true, differs ? [K] : []]);
});

test('only the destination names of replicated keys are suspects', () => {
  const flags = { prefix: '/a/', destPrefix: '/dr/', excludePrefix: '/a/x' };
  const { suspects, round } = setUp([K, '/a/x', '/b'], flags);
  for (const key of [K, '/b', '/dr/x', '/dr/own', '/dr/k']) suspects.add(key as ByteString);
  expect(round(content('v'))).toEqual(['/dr/k']);
  expect(suspects.isEmpty).toBe(true);
});

test('a key whose write is in flight is compared once it is confirmed', () => {
  const { suspects, round, resolved, confirmed } = setUp();
  put(resolved, K, 'w', 3);
  suspects.add(K);
  expect([round(), suspects.isConclusive]).toEqual([[], false]);
  put(confirmed, K, 'w', 3);
  expect([round(content('w')), suspects.isEmpty]).toEqual([[K], true]);
});

test('a later write at the source clears a difference, even during its comparison', () => {
  const { suspects, round, resolved } = setUp([K, '/b']);
  suspects.add(K);
  round();
  put(resolved, K, 'w', 3);
  expect([round(), suspects.isEmpty]).toEqual([[], true]);
  suspects.add('/b' as ByteString);
  for (const key of suspects.due()) {
    put(resolved, key, 'w', 4);
    suspects.compare(key, undefined);
  }
  expect(suspects.isEmpty).toBe(true);
});

test('a key whose lease no longer exists is expected without one', () => {
  const { suspects, round, resolved } = setUp();
  put(resolved, K, 'v', 2, 7n);
  suspects.add(K);
  expect([round(content('v')), suspects.isEmpty]).toEqual([[K], true]);
});

test('differing keys are compared again in turns, and all at once after a repair', () => {
  const keys = manyKeys(40);
  const { suspects, round } = setUp(keys);
  for (const key of keys) suspects.add(key);
  expect([round(), round(), round()]).toEqual([keys, keys.slice(0, 16), keys.slice(16, 32)]);
  round(content('v'));
  expect(suspects.isEmpty).toBe(true);
});

test('more than 10,000 suspects overflow', () => {
  const keys = manyKeys(10_000);
  const { suspects } = setUp([...keys, K]);
  for (const key of [...keys, ...keys]) suspects.add(key);
  expect(suspects.hasOverflowed).toBe(false);
  suspects.add(K);
  expect(suspects.hasOverflowed).toBe(true);
});
