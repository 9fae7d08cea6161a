import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { Reader } from '../../../src/etcd/wire/cursor.ts';
import { decodeMessage } from '../../../src/etcd/wire/raft-message.ts';
import { decodeV2Members, holdsV2Keys } from '../../../src/storage/snapshot/v2-members.ts';

const CAPTURES = fileURLToPath(new URL('../../../testdata/wire/', import.meta.url));
const minorVersions = readdirSync(CAPTURES).filter(name => /^\d/.test(name));

/** Returns the v2 store from a captured MsgSnap. */
function captured(minorVersion: string): Uint8Array {
  const front = readFileSync(join(CAPTURES, minorVersion, 'snapshot-front.bin'));
  const length = Number(front.readBigUInt64BE(0));
  const { snapshot } = decodeMessage(new Reader(front.subarray(8, 8 + length)));
  return snapshot?.data ?? new Uint8Array(0);
}

test.each(minorVersions)('decodes the members that a %s leader sent', minorVersion => {
  const found = decodeV2Members(captured(minorVersion));
  if (found === undefined) {
    expect(['3.6', '3.7']).toContain(minorVersion);
    return;
  }
  expect(found.members.size).toBeGreaterThan(1);
  const learners = [...found.members.values()].filter(({ isLearner }) => isLearner);
  expect(learners).toHaveLength(1);
  for (const { id, name, peerUrls, clientUrls, isLearner } of found.members.values()) {
    expect(id > 0n).toBe(true);
    expect(peerUrls.every(url => url.startsWith('http'))).toBe(true);
    expect(peerUrls).not.toHaveLength(0);
    // A learner that has never served clients has published no name or client URLs.
    if (!isLearner) expect([name === '', clientUrls.length > 0]).toEqual([false, true]);
  }
  expect(found.clusterVersion).toMatch(/^\d+\.\d+\.0$/);
});

test.each(['3.4', '3.5'])(
  'decodes the members that a %s leader sent when the store is truncated among the keys',
  minorVersion => {
    const data = captured(minorVersion);
    const end = Buffer.from(data).indexOf('"Path":"/1"') + 20;
    expect(decodeV2Members(data.subarray(0, end))).toEqual(decodeV2Members(data));
  },
);

test.each(['3.4', '3.5'])('detects client keys in the v2 store of a %s leader', minorVersion => {
  const data = Buffer.from(captured(minorVersion)).toString();
  // Keys are detected by their paths. A value cannot imitate one, because its quotes are escaped.
  const withKey = (path: string, value: string): Buffer => {
    const node = JSON.stringify({ Path: path, Value: value, Children: null });
    return Buffer.from(data.replace(/("1":\{"Path":"\/1",.*?"Children":)\{/, `$1{"k":${node}`));
  };
  expect(holdsV2Keys(captured(minorVersion))).toBe(false);
  expect(holdsV2Keys(withKey('/1/k', 'x'))).toBe(true);
  expect(holdsV2Keys(withKey('/2/k', '"Path":"/1/k"'))).toBe(false);
  expect(holdsV2Keys(new Uint8Array(0))).toBe(false);
});

function storeOf(members: unknown, more: object = {}): Buffer {
  return Buffer.from(
    JSON.stringify({ Root: { Children: { 0: { Children: { members, ...more } } } } }),
  );
}

describe('unusual v2 stores', () => {
  test('returns undefined for empty data or a store without members', () => {
    expect(decodeV2Members(new Uint8Array(0))).toBeUndefined();
    for (const text of [
      'null',
      '{}',
      '{"Root":null}',
      '{"Root":{"Children":{"0":{}}}}',
      '[]',
      '7',
    ]) {
      expect(decodeV2Members(Buffer.from(text)), text).toBeUndefined();
    }
  });

  test('decodes a removed member and tolerates a missing cluster version', () => {
    const found = decodeV2Members(
      storeOf(
        {
          Children: {
            a: { Children: { raftAttributes: { Value: '{"peerURLs":["http://x:1"]}' } } },
          },
        },
        { removed_members: { Children: { ffffffffffffffff: { Value: 'removed' } } } },
      ),
    );
    expect(found?.removed).toEqual(new Set([0xffff_ffff_ffff_ffffn]));
    expect(found?.clusterVersion).toBe('');
    expect(found?.members.get(10n)).toEqual({
      id: 10n,
      name: '',
      peerUrls: ['http://x:1'],
      clientUrls: [],
      isLearner: false,
    });
  });

  test.each([
    ['invalid JSON', Buffer.from('{"Root":')],
    ['an invalid ID', storeOf({ Children: { 'not hex': {} } })],
    ['an ID of 65 bits', storeOf({ Children: { '1ffffffffffffffff': {} } })],
    [
      '__proto__',
      Buffer.from(
        '{"Root":{"Children":{"0":{"Children":{"members":{"Children":{"__proto__":{}}}}}}}}',
      ),
    ],
    [
      'attributes that are not JSON',
      storeOf({ Children: { a: { Children: { attributes: { Value: '{' } } } } }),
    ],
    ['a null node', storeOf({ Children: { a: null } })],
    ['a member list that is a number', storeOf(7)],
  ])('%s gives SNAPSHOT_DAMAGED or is ignored', (_, data) => {
    try {
      const found = decodeV2Members(data);
      for (const member of found?.members.values() ?? []) {
        expect([member.name, member.peerUrls, member.clientUrls]).toEqual(['', [], []]);
      }
    } catch (error) {
      expect(error).toBeInstanceOf(SyncerError);
      expect((error as SyncerError).code).toBe('SNAPSHOT_DAMAGED');
    }
  });

  test('returns members or throws SNAPSHOT_DAMAGED for any JSON or bytes', async () => {
    const anything = fc.oneof(
      fc.json().map(text => Buffer.from(text)),
      fc.uint8Array({ maxLength: 40 }).map(bytes => Buffer.from(bytes)),
      fc.jsonValue().map(value => storeOf(value)),
      fc.jsonValue().map(value => storeOf({ Children: { a: value } })),
      fc.jsonValue().map(value =>
        storeOf({
          Children: {
            a: {
              Children: {
                attributes: { Value: JSON.stringify(value) },
                raftAttributes: { Value: JSON.stringify(value) },
              },
            },
          },
        }),
      ),
      fc.jsonValue().map(value => storeOf({}, { removed_members: value, version: value })),
    );
    await fc.assert(
      fc.property(anything, data => {
        try {
          const found = decodeV2Members(data);
          expect(typeof (found?.clusterVersion ?? '')).toBe('string');
        } catch (error) {
          expect((error as SyncerError).code).toBe('SNAPSHOT_DAMAGED');
        }
      }),
      { numRuns: 2_000 },
    );
  });
});
