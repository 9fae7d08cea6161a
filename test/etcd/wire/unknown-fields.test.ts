import { describe, expect, test } from 'vitest';
import { Reader, WireError, Writer } from '../../../src/etcd/wire/cursor.ts';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import type { Payload } from '../../../src/etcd/wire/types.ts';

/*
 * From 3.5 on, members copy the unknown fields of a request into the log verbatim. Any client can
 * therefore put into the log whatever a member's decoder accepts.
 */

const VALUE = Uint8Array.of(7);

/** Encodes a put entry with these bytes between its key and its value. */
function putWith(unknown: readonly number[]): Uint8Array {
  const put = new Writer().textField(1, 'key').raw(Uint8Array.from(unknown)).bytesField(2, VALUE);
  const header = new Writer().uintField(1, 9).finish();
  return new Writer().bytesField(4, put.finish()).bytesField(100, header).finish();
}

/** Encodes a 64-bit value as a varint of up to ten bytes, to build oversized tags and lengths. */
function varint(value: bigint): number[] {
  return [...new Writer().int64(value).finish()];
}

const OPEN = 0x7b;
const CLOSE = 0x7c;

describe('accepts the fields that members accept', () => {
  test.each<[string, readonly number[]]>([
    ['groups nested 65 deep', [...Array<number>(65).fill(OPEN), ...Array<number>(65).fill(CLOSE)]],
    [
      'groups nested 100,000 deep',
      [...Array<number>(100_000).fill(OPEN), ...Array<number>(100_000).fill(CLOSE)],
    ],
    [
      'a group with all kinds of fields',
      [OPEN, 8, 1, 9, ...Array(8).fill(0), 10, 1, 0xff, 13, 0, 0, 0, 0, CLOSE],
    ],
    ['a group closed by a different field number', [OPEN, 0x74]],
    ['a group with field number 0', [OPEN, 0x00, 0x01, 0x04]],
    ['a group with a tag of 64 bits', [OPEN, ...varint(-8n), 0x01, CLOSE]],
    ['the highest field number', [...varint(2n ** 34n - 8n), 0x01]],
    ['a tag whose field number is truncated to 32 bits', [...varint(2n ** 60n + 0x78n), 0x01]],
    [
      'a length with bits beyond the 64th',
      [0x7a, 0x81, ...Array<number>(8).fill(0x80), 0x02, 0xff],
    ],
  ])('%s', (_, unknown) => {
    for (const v2Requests of [true, false]) {
      expect(decodePayload(putWith(unknown), { v2Requests })).toMatchObject({
        header: { id: 9n },
        request: { kind: 'put', key: 'key', value: VALUE },
      });
    }
  });

  test('a known field whose tag has extra high bits', () => {
    const bytes = putWith([...varint(2n ** 35n + 0x18n), 0x05]);
    expect(decodePayload(bytes, { v2Requests: false })).toMatchObject({ request: { lease: 5n } });
  });
});

describe('skips known fields with the wrong wire type, as 3.7 members do', () => {
  const wrong = [0x08, 0x05, 0x15, 0, 0, 0, 0, 0x1a, 0x01, 0xff, 0x2b, 0x2c];

  test('in a put', () => {
    expect(decodePayload(putWith(wrong), { v2Requests: false })).toMatchObject({
      request: { kind: 'put', key: 'key', value: VALUE, lease: 0n, ignoreValue: false },
    });
  });

  test('in a compare and an operation', () => {
    const compare = new Writer().textField(3, 'key').uintField(7, 1).uintField(64, 1).finish();
    const op = new Writer().uintField(2, 1).bytesField(3, new Writer().textField(1, 'k').finish());
    const txn = new Writer().bytesField(1, compare).bytesField(2, op.finish()).uintField(3, 1);
    const data = new Writer().bytesField(6, txn.finish()).finish();
    const { request } = decodePayload(data, { v2Requests: false }) as Extract<
      Payload,
      { kind: 'v3' }
    >;
    expect(request).toMatchObject({
      compare: [{ key: 'key', rangeEnd: '', number: 0n }],
      success: [{ kind: 'delete-range', key: 'k' }],
      failure: [],
    });
  });

  test('in the options of a user', () => {
    const options = new Writer().textField(1, 'x').finish();
    const add = new Writer().textField(1, 'u').bytesField(3, options).finish();
    const data = new Writer().bytesField(1100, add).finish();
    expect(decodePayload(data, { v2Requests: false })).toMatchObject({
      request: { kind: 'user-add', name: 'u', noPassword: false },
    });
  });

  test.each(['PUT', 'POST', 'DELETE', 'QGET', 'SYNC'])('still recognizes a bare v2 %s', method => {
    const data = new Writer().uintField(1, 3).textField(2, method).textField(3, '/0/x').finish();
    expect(decodePayload(data, { v2Requests: true })).toMatchObject({ kind: 'v2', method });
  });
});

describe('rejects the fields that members reject', () => {
  test.each<[string, readonly number[]]>([
    ['a group end without a start', [CLOSE]],
    ['a group without an end', [OPEN, OPEN, CLOSE]],
    ['wire type 6', [0x7e]],
    ['wire type 7 in a group', [OPEN, 0x7f, CLOSE]],
    ['field number 0', [0x00, 0x01]],
    ['a negative field number', [...varint(2n ** 34n), 0x01]],
    ['a field number whose low 32 bits are zero', [...varint(2n ** 35n), 0x01]],
    ['a length past the end', [0x7a, 0x7f]],
    ['a length past the end in a group', [OPEN, 0x7a, 0x7f, CLOSE]],
    ['a negative length', [0x7a, ...varint(-1n)]],
    ['a number of 11 bytes', [0x78, ...Array<number>(10).fill(0x80), 0x00]],
    ['a tag of 11 bytes', [...Array<number>(10).fill(0x80), 0x00]],
  ])('%s', (_, unknown) => {
    expect(() => decodePayload(putWith(unknown), { v2Requests: false })).toThrow(WireError);
  });

  test('a group that extends past the end of its message', () => {
    const bytes = Uint8Array.of(OPEN, 0x08, 0x01, CLOSE);
    const reader = new Reader(bytes, 0, 3);
    expect(() => reader.skip(reader.tag())).toThrow(WireError);
  });
});
