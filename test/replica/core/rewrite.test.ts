import { describe, expect, test } from 'vitest';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import {
  encodeMemberAttrSet,
  type MemberAttributes,
} from '../../../src/etcd/wire/member-attributes.ts';
import { type Entry, EntryType, type TxnRequest } from '../../../src/etcd/wire/types.ts';
import { classifyProposal } from '../../../src/replica/core/proposal.ts';
import { rewriteEntry as rewrittenFor } from '../../../src/replica/core/rewrite.ts';

const MEMBER = 0xabcn;
const key = Buffer.from('k');

const OLD_RELEASE = { checksNested: false, isAwaited: () => false };
const rewritten = (source: Entry, target = OLD_RELEASE) => rewrittenFor(source, target);

function header(user = ''): Uint8Array {
  const writer = new Writer().int64Field(1, 7n);
  if (user !== '') writer.textField(2, user);
  return writer.finish();
}

/** An InternalRaftRequest with one request. */
function request(field: number, body: Uint8Array, user?: string): Uint8Array {
  return new Writer().bytesField(field, body).bytesField(100, header(user)).finish();
}

function entry(data: Uint8Array, type: number = EntryType.Normal) {
  return { type, term: 3, index: 9, data };
}

function readOp(revision?: number): Uint8Array {
  const range = new Writer().bytesField(1, key);
  if (revision !== undefined) range.uintField(4, revision);
  return new Writer().bytesField(1, range.finish()).finish();
}

const putOp = new Writer().bytesField(2, new Writer().bytesField(1, key).finish()).finish();

function txnOf(data: Uint8Array): TxnRequest {
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3' || payload.request.kind !== 'txn') throw new Error('no txn');
  expect(payload.header.id).toBe(7n);
  return payload.request;
}

/** The bare v2 request in which members of etcd 3.4 and 3.5 publish their attributes. */
function encodeV2Attributes({ memberId, name }: MemberAttributes): Uint8Array {
  return new Writer()
    .int64Field(1, 1n)
    .textField(2, 'PUT')
    .textField(3, `/0/members/${memberId.toString(16)}/attributes`)
    .textField(4, JSON.stringify({ name }))
    .finish();
}

describe("rewriting source entries for the standby's log", () => {
  test('key and lease requests are unchanged', () => {
    for (const field of [4, 5, 7, 8, 9, 10, 11]) {
      const data = request(field, new Uint8Array(0));
      expect(rewritten(entry(data))).toBe(data);
    }
  });

  test('user and role requests are unchanged, and logins are skipped', () => {
    const added = request(1200, new Writer().textField(1, 'reader').finish());
    expect(rewritten(entry(added))).toBe(added);
    const login = request(1012, new Writer().textField(1, 'jane').textField(3, '*').finish());
    expect(rewritten(entry(login))).toHaveLength(0);
  });

  test('membership changes, member attributes and versions are skipped', () => {
    const attributes = { requestId: 1n, memberId: MEMBER, name: 'm0', clientUrls: [] };
    const others = [
      encodeMemberAttrSet(attributes),
      encodeV2Attributes(attributes),
      request(1300, new Writer().textField(1, '3.5.0').finish()),
      request(1302, new Uint8Array(0)),
    ];
    for (const data of others) expect(rewritten(entry(data))).toHaveLength(0);
    expect(rewritten(entry(Uint8Array.of(8, 1), EntryType.ConfChange))).toHaveLength(0);
  });

  test('an unknown request is not passed on, since it would crash every member at each start', () => {
    expect(() => rewritten(entry(request(5000, new Uint8Array(0))))).toThrow(/unknown kind/);
  });

  test('a read that can fail its transaction is repeated once, in a nested transaction', () => {
    const txn = new Writer().bytesField(2, putOp).bytesField(3, readOp(5)).finish();
    const once = rewritten(entry(request(6, txn)));
    const { success, failure } = txnOf(once);
    expect(success).toMatchObject([{ kind: 'put', key: utf8ToByteString('k') }]);
    expect(failure).toMatchObject([
      { kind: 'range', revision: 5n },
      { kind: 'txn', compare: [], success: [{ kind: 'range', revision: 5n }], failure: [] },
    ]);
    // A forwarded write was already rewritten before it was sent to the source.
    expect(rewritten(entry(once))).toBe(once);
  });

  test("a user's reads are guarded by compares, which need the same permissions", () => {
    const txn = new Writer().bytesField(2, readOp()).finish();
    const plain = request(6, txn);
    expect(rewritten(entry(plain))).toBe(plain);
    const once = rewritten(entry(request(6, txn, 'jane')));
    expect(txnOf(once)).toMatchObject({
      compare: [{ key: utf8ToByteString('k') }],
      success: [{ kind: 'range' }],
    });
    // Field 64 is range_end. Members would treat an empty one as "all keys".
    expect(Buffer.from(once).includes(Buffer.of(0x82, 0x04))).toBe(false);
    expect(rewritten(entry(once))).toBe(once);
  });
});

describe('the guard for a range read', () => {
  const range = new Writer().bytesField(1, key).bytesField(2, Buffer.from('l')).finish();
  const rangeOp = new Writer().bytesField(1, range).finish();
  const compare = new Writer().bytesField(3, key).finish();
  const NESTED = [{ kind: 'txn', compare: [], success: [], failure: [{ kind: 'range' }] }];

  test.each([
    ['is not evaluated', true, false, true, true],
    ['is not evaluated when the failure branch cannot be taken', true, true, false, true],
    ['adds no response that a client would see', true, true, true, false],
    ['is a compare for releases that do not check nested reads', false, false, true, false],
  ])('%s', (_, checksNested, isAwaited, hasCompare, isNested) => {
    const target = { checksNested, isAwaited: () => isAwaited };
    const txn = new Writer().bytesField(2, putOp).bytesField(2, rangeOp).bytesField(2, readOp());
    if (hasCompare) txn.bytesField(1, compare);
    const once = rewritten(entry(request(6, txn.finish(), 'jane')), target);
    const { compare: compares, failure } = txnOf(once);
    expect(failure).toMatchObject(isNested ? NESTED : []);
    expect(compares).toHaveLength(Number(hasCompare) + (isNested ? 1 : 2));
    expect(rewritten(entry(once), target)).toBe(once);
  });

  test('is added as a compare for an older standby if the source got it nested', () => {
    const data = request(6, new Writer().bytesField(2, rangeOp).finish(), 'jane');
    const forwarded = rewritten(entry(data), { checksNested: true, isAwaited: () => true });
    expect(txnOf(rewritten(entry(forwarded))).compare).toHaveLength(1);
  });
});

describe('proposals from members of the standby', () => {
  test('a member may publish only its own attributes', () => {
    const mine = { requestId: 1n, memberId: MEMBER, name: 'm0', clientUrls: ['http://a:2379'] };
    const other = { ...mine, memberId: 0xdefn };
    for (const encode of [encodeMemberAttrSet, encodeV2Attributes]) {
      expect(classifyProposal(entry(encode(mine)), MEMBER)).toBe('own');
      expect(classifyProposal(entry(encode(other)), MEMBER)).toBe('refused');
    }
  });

  test.each([
    ['a put', 4, 'write'],
    ['a lease', 8, 'write'],
    ['a new role', 1200, 'write'],
    ['a list of users', 1106, 'own'],
    ['a list of alarms', 10, 'own'],
    ['a login', 1012, 'own'],
    ['a cluster version', 1300, 'refused'],
  ])('%s', (_, field, kind) => {
    expect(classifyProposal(entry(request(field, new Uint8Array(0))), MEMBER)).toBe(kind);
  });

  test('proposals that would crash members are rejected', () => {
    const headerless = new Writer().bytesField(1106, new Uint8Array(0)).finish();
    const garbage = Uint8Array.of(0xff, 0xff);
    const refused = [entry(headerless), entry(garbage), entry(new Uint8Array(0))];
    for (const each of refused) expect(classifyProposal(each, MEMBER)).toBe('refused');
  });
});
