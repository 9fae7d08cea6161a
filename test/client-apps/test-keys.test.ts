import { expect, test } from 'vitest';
import { TestKeys } from '../../src/client-apps/test-keys.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { KeyFilter } from '../../src/base/model/key-filter.ts';
import { PERMITS } from '../clusters/overwrite/permits.ts';
import { asWriter } from '../kit/unguarded.ts';

const OPEN = 10;
const NEW = { create_revision: OPEN + 1, mod_revision: OPEN + 1 };
const CHANGED = { create_revision: 2, mod_revision: OPEN + 1 };
const OLD = { create_revision: OPEN, mod_revision: OPEN };
const KEYS = { A: NEW, a: NEW, b: NEW, c: CHANGED, d: NEW, e: OLD, f: NEW, h: NEW, 'x/1': NEW };

function standby(ownsKeys = true) {
  const deleted: string[] = [];
  const kvs = Object.entries(KEYS).map(([key, rest]) => ({ key: Buffer.from(key), ...rest }));
  type Range = { key: Buffer; range_end: Buffer };
  const client = asWriter({
    async range({ key, range_end: end }: Range) {
      const found = kvs.filter(
        kv => kv.key.compare(key) >= 0 && (!end[0] || kv.key.compare(end) < 0),
      );
      return { kvs: found, count: found.length };
    },
    deleteRange: async ({ key, range_end }: Range) =>
      deleted.push(`${Buffer.from(key)}-${Buffer.from(range_end)}`),
  });
  const filter = new KeyFilter({
    prefixes: [],
    excludePrefixes: ['g/', 'x/'] as ByteString[],
    destPrefix: undefined,
    checkpointPrefix: '_/' as ByteString,
  });
  const { signal } = new AbortController();
  return { deleted, keys: new TestKeys({ client, filter, ownsKeys, openRevision: OPEN, signal }) };
}

test.each([
  ['create_revision', ['A-A\0', 'a-b\0', 'd-d\0', 'f-f\0', 'h-h\0']],
  ['mod_revision', ['A-A\0', 'a-d\0', 'f-f\0', 'h-h\0']],
] as const)('by %s, no deletion spans an older key or a foreign prefix', async (by, ranges) => {
  const { keys, deleted } = standby();
  await keys.discard(by, async () => PERMITS.undo);
  expect(deleted).toEqual(ranges);
});

test.each([
  ['after a merge', false, true],
  ['once the rehearsal has ended', true, false],
])('nothing is deleted %s', async (_, ownsKeys, mayContinue) => {
  const { keys, deleted } = standby(ownsKeys);
  await keys.discard('mod_revision', async () => (mayContinue ? PERMITS.undo : undefined));
  expect(deleted).toEqual([]);
});
