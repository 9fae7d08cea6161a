import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type ByteString, utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { decodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { planBatch } from '../../../src/mirror/writer/planner/batch.ts';
import { encodeTxn } from '../../../src/mirror/writer/planner/encode.ts';
import { splitOps } from '../../../src/mirror/writer/planner/key-op.ts';
import type { Effect, EntryEffects } from '../../../src/mirror/writer/types.ts';

/** Room for the header, user name and auth revision that the server adds to a request. */
const SERVER_BYTES = 512;
const CHECKPOINT_PREFIX = bytes('__etcd_syncer__/');

describe('request bytes', () => {
  const put = fc.record({
    kind: fc.constant('put' as const),
    key: fc.nat(5_000).map(n => bytes(`key/${n}`)),
    value: fc.oneof(
      fc.nat(40).map(size => new Uint8Array(size)),
      fc.integer({ min: 1_000, max: 4_000 }).map(size => new Uint8Array(size)),
    ),
    lease: fc.constantFrom(0n, 1n, -1n),
  });

  test('never exceed the limit, however entries are split into batches and parts', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.array(put, { maxLength: 60 }), { maxLength: 20 }),
        fc.integer({ min: 2, max: 200 }),
        fc.integer({ min: 10_000, max: 40_000 }),
        (lists, maxOps, maxBytes) => {
          const limits = txnLimits(maxOps, maxBytes);
          let queue: EntryEffects[] = lists.map((effects, i) => ({
            position: { index: i + 1, term: 1 },
            revision: i + 2,
            effects: effects as Effect[],
          }));
          while (queue.length > 0) {
            const planned = planBatch(queue, limits);
            if (planned === undefined) throw new Error('nothing planned');
            const isBatch = 'batch' in planned;
            const parts = isBatch
              ? [planned.batch.ops]
              : splitOps(planned.oversize.batch.ops, limits);
            expect(isBatch || parts.length > 1).toBe(true);
            queue = queue.slice(isBatch ? planned.batch.entries : 1);
            for (const ops of parts) {
              const request = encodeTxn(
                {
                  checkpointKey: bytes(`__etcd_syncer__/${'f'.repeat(16)}`),
                  guardVersion: Number.MAX_SAFE_INTEGER,
                  checkpoint: new Uint8Array(300),
                  ops,
                },
                limits,
              );
              expect(request.length + SERVER_BYTES).toBeLessThanOrEqual(maxBytes);
            }
          }
        },
      ),
      { numRuns: 60 },
    );
  });
});

describe('key mapping', () => {
  const part = fc
    .array(fc.constantFrom('/', 'a', 'b', '_', 'é'), { maxLength: 4 })
    .map(parts => bytes(parts.join('')));

  test('never maps two source keys to one key, and counts every mapped key as a target', async () => {
    await fc.assert(
      fc.property(
        fc.option(part, { nil: undefined }),
        fc.option(part, { nil: undefined }),
        fc.array(
          part.filter(prefix => prefix !== ''),
          { maxLength: 2 },
        ),
        fc.uniqueArray(
          part.filter(key => key !== ''),
          { maxLength: 30 },
        ),
        (prefix, destPrefix, excludePrefixes, keys) => {
          const filter = new KeyFilter({
            prefixes: prefix === undefined || prefix === '' ? [] : [prefix],
            destPrefix,
            excludePrefixes,
            checkpointPrefix: CHECKPOINT_PREFIX,
          });
          const mapped = keys.flatMap(key => filter.map(key) ?? []);
          expect(new Set(mapped).size).toBe(mapped.length);
          for (const key of mapped) {
            expect(filter.isTarget(key)).toBe(true);
            expect(filter.destinationPrefixes.some(start => key.startsWith(start))).toBe(true);
          }
        },
      ),
    );
  });

  test('does not count keys excluded at the source as targets at the destination', () => {
    const filter = new KeyFilter({
      prefixes: [bytes('/src/')],
      destPrefix: bytes('/a/'),
      excludePrefixes: [bytes('/src/tmp/')],
      checkpointPrefix: CHECKPOINT_PREFIX,
    });
    expect(filter.isTarget(bytes('/a/x'))).toBe(true);
    expect(filter.isTarget(bytes('/a/tmp/x'))).toBe(false);
    expect(filter.isTarget(bytes('/src/x'))).toBe(false);
  });

  test('refuses a destination prefix inside the checkpoint prefix', () => {
    expect(
      () =>
        new KeyFilter({
          prefixes: [],
          destPrefix: bytes('__etcd_syncer__/copy/'),
          excludePrefixes: [],
          checkpointPrefix: CHECKPOINT_PREFIX,
        }),
    ).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
  });
});

describe('checkpoint value', () => {
  test.each([
    '',
    'null',
    '[]',
    '{"format":2}',
    '{"format":1,"cluster_id":12,"writer":"w"}',
    '{"format":1,"cluster_id":"c","writer":"w","index":-1,"term":1,"revision":1}',
    '{"format":1,"cluster_id":"c","writer":"w","index":1.5,"term":1,"revision":1}',
  ])('%s is refused', text => {
    expect(() => decodeCheckpoint(Buffer.from(text))).toThrow(
      expect.objectContaining({ code: 'DEST_CHECKPOINT_FORMAT' }),
    );
  });
});

test('encodes keys with arbitrary bytes unchanged', () => {
  const key = Array.from({ length: 256 }, (_, i) => String.fromCharCode(i)).join('') as ByteString;
  const request = encodeTxn(
    {
      checkpointKey: bytes('cp'),
      guardVersion: 0,
      checkpoint: new Uint8Array(0),
      ops: new Map([[key, { kind: 'delete', rangeEnd: '' as ByteString }]]),
    },
    txnLimits(128, 1_572_864),
  );
  expect(Buffer.from(request).includes(Buffer.from(key, 'latin1'))).toBe(true);
});
