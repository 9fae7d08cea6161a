import { describe, expect, test } from 'vitest';
import { Reader, WireError, Writer } from '../../../src/etcd/wire/cursor.ts';
import { decodeMessage } from '../../../src/etcd/wire/raft-message.ts';
import { SnapshotMessageParser } from '../../../src/etcd/wire/snapshot-message-parser.ts';
import type { Message } from '../../../src/etcd/wire/types.ts';

const KIB = 1024;
const LIMITS = { maxKeptBytes: 100 * KIB, maxBytes: 10_000 * KIB };

/** Encodes a MsgSnap as 3.5 does, with a v2 store of `dataBytes` bytes. */
function snapshotOf(dataBytes: number): Uint8Array {
  const data = Uint8Array.from({ length: dataBytes }, (_, i) => i % 251);
  const confState = new Writer().uintField(1, 7).finish();
  const metadata = new Writer().bytesField(1, confState).uintField(2, 9).uintField(3, 2).finish();
  const snapshot = new Writer().bytesField(1, data).bytesField(2, metadata).finish();
  const head = new Writer().uintField(1, 7).uintField(2, 5).uintField(3, 1).uintField(4, 2);
  return head.bytesField(9, snapshot).boolField(10, false).uintField(11, 0).finish();
}

/** Feeds the parser a message followed by four bytes of a bbolt file, in chunks of `chunkBytes`. */
function feedInChunks(body: Uint8Array, chunkBytes: number): { message?: Message; rest: number[] } {
  const parser = new SnapshotMessageParser(LIMITS);
  const length = Buffer.alloc(8);
  length.writeBigUInt64BE(BigInt(body.length));
  const bytes = Buffer.concat([length, body, Buffer.from([1, 2, 3, 4])]);
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    const message = parser.feed(Uint8Array.from(bytes.subarray(at, at + chunkBytes)));
    if (message !== undefined) {
      const remaining = bytes.subarray(at + chunkBytes);
      return { message, rest: [...(parser.rest() ?? []), ...remaining] };
    }
  }
  return { rest: [] };
}

describe('the message that precedes a snapshot file', () => {
  const edge = LIMITS.maxKeptBytes - snapshotOf(0).length;
  test.each([0, 10, edge - 10, edge, edge + 1, edge + 64 * KIB, 1_000 * KIB])(
    'is parsed with a v2 store of %d bytes, keeping at least the start of the store',
    dataBytes => {
      const body = snapshotOf(dataBytes);
      const expected = decodeMessage(new Reader(body));
      for (const chunkBytes of [999, 64 * KIB, 10_000 * KIB]) {
        const { message, rest } = feedInChunks(body, chunkBytes);
        expect(rest).toEqual([1, 2, 3, 4]);
        const data = message?.snapshot?.data ?? new Uint8Array(0);
        expect(data.length).toBeLessThanOrEqual(LIMITS.maxKeptBytes);
        expect(data.length).toBeGreaterThanOrEqual(Math.min(dataBytes, 35 * KIB));
        expect(Buffer.compare(data, expected.snapshot?.data.subarray(0, data.length) ?? data)).toBe(
          0,
        );
        expect({ ...message, snapshot: { ...message?.snapshot, data: 0 } }).toEqual({
          ...expected,
          snapshot: { ...expected.snapshot, data: 0 },
        });
      }
    },
  );

  test.each([
    [
      'a large field other than the snapshot',
      new Writer().bytesField(12, new Uint8Array(200 * KIB)),
    ],
    ['a snapshot without data', new Writer().bytesField(9, new Uint8Array(200 * KIB).fill(0x10))],
    [
      'data that extends past the end',
      new Writer().raw(Buffer.alloc(200 * KIB, '4affff7f0affff7f', 'hex')),
    ],
    [
      'many bytes after the data',
      new Writer().bytesField(9, Uint8Array.of(10, 0)).raw(new Uint8Array(200 * KIB)),
    ],
    ['tiny fields', new Writer().raw(Buffer.alloc(200 * KIB, '0801', 'hex'))],
    ['tiny fields within the size limit', new Writer().raw(Buffer.alloc(90 * KIB, '0801', 'hex'))],
    [
      'a group of tiny fields',
      new Writer().raw(Buffer.from([0x7b])).raw(Buffer.alloc(90 * KIB, 8)),
    ],
    ['random bytes', new Writer().raw(Buffer.alloc(200 * KIB, 0xff))],
  ])('is rejected if it is large and has %s', (_, writer) => {
    expect(() => feedInChunks(writer.finish(), 64 * KIB)).toThrow(WireError);
  });
});
