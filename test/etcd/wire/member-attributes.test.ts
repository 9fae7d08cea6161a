import { describe, expect, test } from 'vitest';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import {
  encodeMemberAttrSet,
  type MemberAttributes,
} from '../../../src/etcd/wire/member-attributes.ts';
import { EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { isStream, loadCaptures, parseStream } from './captures.ts';
import { referencePayload } from './reference-decoder.ts';

/** The attributes entries that the captured members published for themselves. */
const published = loadCaptures().flatMap(capture => {
  const seen = new Map<number, Uint8Array>();
  for (const file of capture.files.filter(isStream)) {
    const messages = parseStream(file, capture.learnerId, [file.bytes]);
    for (const item of messages) {
      if (item === 'link-heartbeat' || (item as Message).type !== MessageType.App) continue;
      for (const { type, index, data } of (item as Message).entries) {
        if (type !== EntryType.Normal || data.length === 0) continue;
        const payload = decodePayload(data, { v2Requests: capture.v2Requests });
        if (payload.kind === 'v3' && payload.request.kind === 'cluster-member-attr-set')
          seen.set(index, data);
      }
    }
  }
  return [...seen].map(([index, data]) => ({
    line: capture.line,
    index,
    data,
    v2Requests: capture.v2Requests,
  }));
});

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const MEMBER: MemberAttributes = {
  requestId: 0x27d6_a0c1_aea6_0c02n,
  memberId: 0x0e32_8210_1ff3_a166n,
  name: 'etcd-syncer',
  clientUrls: [],
};

test('the captures contain the attributes of at least three members of 3.6 and 3.7', () => {
  for (const line of ['3.6', '3.7']) {
    expect(published.filter(entry => entry.line === line).length).toBeGreaterThanOrEqual(3);
  }
});

describe.each(published)(
  'the entry that a $line member wrote at index $index',
  ({ data, v2Requests }) => {
    test('is reproduced byte for byte by the encoder', () => {
      const payload = decodePayload(data, { v2Requests });
      if (payload.kind !== 'v3' || payload.request.kind !== 'cluster-member-attr-set') {
        throw new Error('not an attributes entry');
      }
      const { memberId, name, clientUrls } = payload.request;
      const requestId = payload.header.id;
      expect(hex(encodeMemberAttrSet({ requestId, memberId, name, clientUrls }))).toBe(hex(data));
    });
  },
);

describe('an attributes entry', () => {
  test('is encoded as 3.6 and 3.7 members do, without client URLs', () => {
    const data = encodeMemberAttrSet(MEMBER);
    expect(decodePayload(data, { v2Requests: false })).toMatchObject({
      header: { id: MEMBER.requestId, username: '', authRevision: 0 },
      request: { memberId: MEMBER.memberId, name: 'etcd-syncer', clientUrls: [] },
    });
  });

  test('is read correctly by the reference decoder', () => {
    const { requestId, memberId, name, clientUrls } = MEMBER;
    for (const v2Requests of [true, false]) {
      expect(referencePayload(encodeMemberAttrSet(MEMBER), v2Requests)).toEqual({
        kind: 'v3',
        header: { id: requestId, username: '', authRevision: 0 },
        request: { kind: 'cluster-member-attr-set', memberId, name, clientUrls },
      });
    }
  });

  test.each([
    ['request ID 0', { requestId: 0n }],
    ['a negative request ID', { requestId: -1n }],
    ['a request ID wider than 64 bits', { requestId: 1n << 64n }],
    ['member ID 0', { memberId: 0n }],
    ['an empty name', { name: '' }],
    ['a quote in the name', { name: 'a"b' }],
    ['a character that JSON escapes', { name: 'a\u2028b' }],
    ['a name of 65 characters', { name: 'x'.repeat(65) }],
    ['a line break', { name: 'x\n' }],
    ['a URL with a quote', { clientUrls: ['http://h"'] }],
  ])('is rejected with %s', (_, override) => {
    expect(() => encodeMemberAttrSet({ ...MEMBER, ...override })).toThrow(RangeError);
  });
});
