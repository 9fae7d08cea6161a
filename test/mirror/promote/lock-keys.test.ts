import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { findLockKeys } from '../../../src/mirror/promote/lock-keys.ts';

const KEYS = new Map([
  [0xabcn, ['a/lock/abc', 'a/other-lease/def', 'a/suffix/1abc']],
  [0xdefn, ['b/election/def', 'c/leader']],
]);

function search(flags: GivenFlags) {
  const state = {
    leases: () => [...KEYS.keys()].map(id => [id, { ttl: 10, remainingTtl: 0 }] as const),
    scanAttachments: (id: bigint) => KEYS.get(id) as ByteString[],
  };
  return findLockKeys(state, keyFilterOf(loadConfig(flags, {})));
}

test('finds the keys that are named after their own lease', async () => {
  expect(await search({})).toEqual({ count: 2, example: 'a/lock/abc' });
});

test('reports only replicated keys, by their names at the destination', async () => {
  expect(await search({ prefix: ['c/'] })).toBeUndefined();
  expect(await search({ prefix: ['b/'], destPrefix: 'copy/' })).toEqual({
    count: 1,
    example: 'copy/election/def',
  });
});
