import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { KeyRecord } from '../../../src/base/model/changes.ts';
import type { Proof } from '../../../src/clusters/overwrite/history.ts';
import { compareHistories, compareTrees } from '../../../src/mirror/pipeline/compare-histories.ts';

/** Each write is `key=value`, `key=value@lease` or `-key`, and takes one revision. */
function after(writes: string) {
  const keys = new Map<ByteString, KeyRecord>();
  let revision = 1;
  for (const write of writes.split(' ').filter(Boolean)) {
    revision += 1;
    const [key, value = '', lease = 0] = write.replace('-', '').split(/[=@]/) as [ByteString];
    const createRevision = keys.get(key)?.createRevision ?? revision;
    const version = (keys.get(key)?.version ?? 0) + 1;
    const head = { createRevision, modRevision: revision, version, lease: BigInt(lease) };
    if (write.startsWith('-')) keys.delete(key);
    else keys.set(key, { ...head, value: Buffer.from(value) });
  }
  return {
    revision,
    compactRevision: -1,
    getKey: (key: ByteString) => keys.get(key),
    scanKeys: (start: ByteString) =>
      [...keys].filter(([key]) => key >= start).sort(([a], [b]) => (a < b ? -1 : 1)),
  };
}

interface Situation {
  /** The revisions that the standby has beyond the earlier copy. */
  readonly unsaved?: number;
  /** By default, the later copy is compacted at its last revision. */
  readonly compactRevision?: number;
  readonly proof?: Proof;
}

async function answer(earlier: string, later: string, situation: Situation = {}) {
  const { unsaved = 0, compactRevision = after(later).revision, proof = 'last-write' } = situation;
  const writes = later.split(' ');
  const compacted = after(writes.slice(0, Math.max(0, compactRevision - 1)).join(' '));
  const histories = {
    earlier: after(earlier),
    later: { ...after(later), compactRevision },
    laterHad: async (key: ByteString, { modRevision, value }: KeyRecord) =>
      writes[modRevision - 2] === `${key}=${value}` &&
      (modRevision > compactRevision || compacted.getKey(key)?.modRevision === modRevision),
    reachedRevision: after(earlier).revision + unsaved,
    isReplicated: (key: ByteString) => key !== 'excluded',
    proof,
  };
  return (await compareHistories(histories, new AbortController().signal)).is;
}

test.each([
  ['yes', 'the last write is still there', 'a=1 b=1', 'a=1 b=1 a=2 c=1'],
  ['yes', 'only a leased key came later', 'a=1 b=1@7', 'a=1 b=1@7 -b'],
  ['unknown', 'the last write was overwritten', 'a=1 b=1', 'a=1 b=1 b=2'],
  ['unknown', 'the last key was deleted', 'a=1 b=1', 'a=1 b=1 -b'],
  ['no', 'a change was lost', 'a=1 b=1 a=2', 'a=1 b=1 b=2 b=3'],
  ['no', 'a deletion was lost', 'a=1 b=1 -a', 'a=1 b=1 b=2 b=3'],
  ['no', 'a revision was used for another key', 'a=1 b=1', 'a=1 c=1 c=2'],
  ['no', 'a revision was used for another value', 'a=1 a=2', 'a=1 a=3 b=1'],
  ['no', 'a key lacks a version', 'a=1 b=1 b=2', 'a=1 b=1 a=2 b=3'],
])('%s if %s', async (expected, _, earlier, later) => {
  expect(await answer(earlier, later)).toBe(expected);
});

test('a copy that lags behind the standby proves nothing about its last writes', async () => {
  expect(await answer('a=1', 'a=1 b=1 c=1', { unsaved: 1 })).toBe('unknown');
  expect(await answer('', 'a=1 b=1', { unsaved: 1 })).toBe('unknown');
});

test('finds a difference beyond the first page', async () => {
  const many = Array.from({ length: 4_500 }, (_, i) => `k${i}=1`).join(' ');
  expect(await answer(`${many} z=1`, `${many} z=2 a=1`)).toBe('no');
});

test('the last write decides until it is compacted', async () => {
  expect(await answer('a=1 b=1 b=2', 'a=1 b=1 b=2 b=3', { compactRevision: -1 })).toBe('yes');
  expect(await answer('a=1 b=1 b=2', 'a=1 b=1 b=9 b=3', { compactRevision: -1 })).toBe('no');
  expect(await answer('a=1 b=1', 'a=1 a=2 a=3', { compactRevision: 2 })).toBe('no');
  expect(await answer('a=1 b=1', 'a=1 a=2 a=3', { compactRevision: 3 })).toBe('unknown');
});

test.each<[string, string, string, string, Situation?]>([
  ['yes', 'the last write was overwritten', 'a=1 b=1', 'a=1 b=1 b=2'],
  ['yes', 'an older key was deleted', 'a=1 b=1', 'a=1 b=1 b=2 -a'],
  ['yes', 'a leased key has expired', 'a=1 a=2 b=1@7', 'a=1 a=2 b=1@7 -b a=3'],
  ['yes', 'the vanished key is not replicated', 'a=1 excluded=1', 'a=1 a=2 a=3'],
  [
    'yes',
    'the delete is not compacted',
    'a=1 b=1 a=2',
    'a=1 b=1 a=2 a=3 -b',
    { compactRevision: 5 },
  ],
  ['unknown', 'the newest key has vanished', 'a=1 b=1', 'a=1 a=2 a=3'],
  ['unknown', 'the earlier copy lags', 'a=1', 'a=1 a=2 a=3', { unsaved: 1 }],
  ['no', 'a change was lost', 'a=1 b=1 a=2', 'a=1 b=1 b=2 b=3'],
])('if only vanished keys count, %s if %s', async (expected, _, earlier, later, situation?) => {
  expect(await answer(earlier, later, { ...situation, proof: 'no-vanished-key' })).toBe(expected);
});

const EPOCH = 2 ** 32;
const ELECTION = { earlier: EPOCH + 9, reached: EPOCH + 9, later: 2 * EPOCH + 9 };

test.each([
  ['unknown', 'the newest node vanishes across an election', 'a=1 b=1', 'a=1 c=1', ELECTION],
  [
    'unknown',
    'it vanishes at a standalone server',
    'a=1 b=1',
    'a=1 c=1',
    { earlier: 3, reached: 3, later: 9 },
  ],
  ['unknown', 'the earlier copy is lost', '', 'a=1', { ...ELECTION, earlier: 0 }],
  [
    'yes',
    'it vanishes under one leader',
    'a=1 b=1',
    'a=1 b=1 -b',
    { ...ELECTION, later: EPOCH + 10 },
  ],
  ['yes', 'an older node vanishes', 'a=1 b=1', 'a=1 b=1 -a', ELECTION],
  ['yes', 'a later ephemeral node remains', 'a=1 b=1@7', 'a=1 b=1@7 -a', ELECTION],
  ['yes', 'an ephemeral node vanishes', 'a=1 b=1@7', 'a=1', ELECTION],
])('for ZooKeeper, %s if %s', async (expected, _, earlier, later, zxids) => {
  const trees = { earlier: after(earlier), later: after(later), isReplicated: () => true, zxids };
  expect((await compareTrees(trees, new AbortController().signal)).is).toBe(expected);
});
