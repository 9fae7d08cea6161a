import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { planBatch } from '../../../src/mirror/writer/planner/batch.ts';
import { encodeTxn } from '../../../src/mirror/writer/planner/encode.ts';
import { type KeyOp, opBytes, ownedLeases } from '../../../src/mirror/writer/planner/key-op.ts';
import type { Effect } from '../../../src/mirror/writer/types.ts';

const EMPTY = '' as ByteString;
const limits = txnLimits(128, 1_572_864, true);

test('opBytes matches the encoded size of an operation, including its ownership check', async () => {
  const lease = fc.constantFrom(0n, 1n, 128n, 2n ** 62n + 7n);
  const op: fc.Arbitrary<KeyOp> = fc.oneof(
    fc.record({
      kind: fc.constant('put' as const),
      value: fc.uint8Array({ maxLength: 200 }),
      lease,
      expectedLease: lease,
    }),
    fc.record({
      kind: fc.constant('delete' as const),
      rangeEnd: fc.constant(EMPTY),
      expectedLease: lease,
    }),
  );
  const request = (ops: ReadonlyMap<ByteString, KeyOp>): number =>
    encodeTxn(
      { checkpointKey: 'c' as ByteString, guardVersion: 1, checkpoint: EMPTY_VALUE, ops },
      limits,
    ).length;
  await fc.assert(
    fc.property(
      fc.string({ minLength: 1, maxLength: 300, unit: 'binary-ascii' }),
      op,
      (name, one) => {
        const key = name as ByteString;
        expect(request(new Map([[key, one]])) - request(new Map())).toBe(opBytes(key, one));
      },
    ),
    { seed: 1, numRuns: 300 },
  );
});
const EMPTY_VALUE = new Uint8Array(0);

test('decides ownership by the lease that a key had before the batch', () => {
  const key = '/p' as ByteString;
  const value = EMPTY_VALUE;
  const effects: Effect[] = [
    { kind: 'delete', key, expectedLease: 1n },
    { kind: 'put', key, value, lease: 2n, expectedLease: 0n },
    { kind: 'delete', key, expectedLease: 2n },
    { kind: 'put', key, value, lease: 3n, expectedLease: 0n },
  ];
  const after = (count: number): readonly bigint[] | undefined => {
    const entry = {
      position: { index: 1, term: 0 },
      revision: 1,
      effects: effects.slice(0, count),
    };
    const planned = planBatch([entry], limits);
    const op = planned !== undefined && 'batch' in planned ? planned.batch.ops.get(key) : undefined;
    return op && ownedLeases(op);
  };
  expect([1, 2, 3, 4].map(after)).toEqual([[1n], [0n, 1n, 2n], [1n], [0n, 1n, 3n]]);
});

test('matches the prefixes of a registry as whole path segments', () => {
  const filter = new KeyFilter({
    prefixes: ['/dubbo', '/dubbo2', '/s/'] as ByteString[],
    excludePrefixes: ['/dubbo/config'] as ByteString[],
    destPrefix: undefined,
    checkpointPrefix: '__' as ByteString,
    isRegistry: true,
  });
  const names = [
    '/dubbo',
    '/dubbo/x',
    '/dubbo-x',
    '/dubbo2/x',
    '/dubbo3',
    '/s/x',
    '/dubbo/config',
    '/dubbo/config/x',
    '/dubbo/configurators',
  ];
  expect(names.filter(name => filter.isTarget(name as ByteString))).toEqual([
    '/dubbo',
    '/dubbo/x',
    '/dubbo2/x',
    '/s/x',
    '/dubbo/configurators',
  ]);
  // These ranges cover every key exactly once.
  expect(filter.sourcePrefixes).toEqual(['/dubbo', '/s/']);
});
