import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeKeyRecord, encodeKeyRecord } from '../../../src/storage/state/record-codec.ts';

const revision = fc.integer({ min: 0, max: 2 ** 48 - 1 });
const records = fc.record({
  createRevision: revision,
  modRevision: revision,
  version: revision,
  lease: fc.oneof(fc.constant(0n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)),
  // Includes sizes just below and above that of the shared buffer.
  value: fc.oneof(fc.uint8Array(), fc.integer({ min: 16_300, max: 16_500 }).map(Buffer.alloc)),
});

const sharedBuffer = Buffer.alloc(16 * 1024);

test('a record round-trips regardless of what the shared buffer held before', async () => {
  await fc.assert(
    fc.property(fc.array(records, { minLength: 1 }), written => {
      for (const record of written) {
        const read = decodeKeyRecord(Buffer.from(encodeKeyRecord(record, sharedBuffer)));
        expect({ ...read, value: [...read.value] }).toEqual({
          ...record,
          value: [...record.value],
        });
      }
    }),
    { numRuns: 30 },
  );
});

test('rejects a revision that does not fit instead of truncating it', () => {
  const record = { createRevision: 2 ** 48, modRevision: 1, version: 1, lease: 0n };
  expect(() => encodeKeyRecord({ ...record, value: Buffer.alloc(1) })).toThrow(RangeError);
});
