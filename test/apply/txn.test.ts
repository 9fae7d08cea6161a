import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { applyPayload } from '../../src/apply/apply-entry.ts';
import { sourceProfile } from '../../src/apply/semantics.ts';
import { SyncerError } from '../../src/base/errors/errors.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { Compare, RequestOp, TxnRequest } from '../../src/etcd/wire/types.ts';
import type { MemoryState } from './memory-state.ts';
import { type Model, type ModelResult, runTxn, stateOf } from './txn-model.ts';

const PROFILE = sourceProfile(['3.7.1'], 3, 2);
const HEADER = { id: 1n, username: '' as ByteString, authRevision: 0 };
const LEASES: ReadonlySet<bigint> = new Set([1n, -2n]);

const key = fc.constantFrom('a', 'b', 'bb', 'c').map(text => text as ByteString);
const rangeEnd = fc.constantFrom('', '', '', '\0', 'b', 'c', 'd').map(text => text as ByteString);
const value = fc.constantFrom('', 'x', 'y', '\xff').map(text => Buffer.from(text, 'latin1'));
const flag = fc.integer({ min: 0, max: 4 }).map(n => n === 0);

const compare: fc.Arbitrary<Compare> = fc.record({
  result: fc.constantFrom('equal', 'greater', 'less', 'not-equal', 'unknown'),
  target: fc.constantFrom('version', 'create', 'mod', 'value', 'lease', 'unknown'),
  key,
  rangeEnd,
  number: fc.constantFrom(0n, 1n, 2n, 3n, -2n),
  value,
});

const put = fc.record({
  kind: fc.constant('put' as const),
  key,
  value,
  lease: fc.constantFrom(0n, 0n, 0n, 1n, -2n, 9n),
  prevKv: flag,
  ignoreValue: flag,
  ignoreLease: flag,
});
const deletion = fc.record({
  kind: fc.constant('delete-range' as const),
  key,
  rangeEnd,
  prevKv: flag,
});
const range = fc.record({
  kind: fc.constant('range' as const),
  key,
  rangeEnd,
  revision: fc.constantFrom(0n, 0n, 1n, 4n, 9n),
});

const { txn } = fc.letrec<{ txn: TxnRequest; op: RequestOp }>(tie => ({
  txn: fc.record({
    kind: fc.constant('txn' as const),
    compare: fc.array(compare, { maxLength: 2 }),
    success: fc.array(tie('op'), { maxLength: 4 }),
    failure: fc.array(tie('op'), { maxLength: 3 }),
  }),
  op: fc.oneof(
    { depthSize: 'small' },
    { arbitrary: put, weight: 4 },
    { arbitrary: deletion, weight: 3 },
    { arbitrary: range, weight: 1 },
    { arbitrary: fc.constant({ kind: 'none' as const }), weight: 1 },
    { arbitrary: tie('txn'), weight: 3 },
  ),
}));

function view(state: MemoryState): unknown {
  return {
    revision: state.revision,
    rows: [...state.scanKeys('' as ByteString, undefined)].map(([name, record]) => [
      name,
      { ...record, value: Buffer.from(record.value).toString('latin1') },
    ]),
    bound: [...LEASES].map(id => [id, [...state.scanAttachments(id)]]),
  };
}

/**
 * Applies the transaction with the real implementation, and returns the outcome in the model's
 * terms.
 */
function apply(state: MemoryState, request: TxnRequest): 'moved' | 'refused' | 'poison' {
  try {
    const payload = { kind: 'v3', header: HEADER, request } as const;
    const { outcome, changes } = applyPayload(payload, state, PROFILE);
    if (outcome.kind === 'refused') return 'refused';
    state.advance(changes);
    return 'moved';
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'POISON_TXN') return 'poison';
    throw error;
  }
}

test('any sequence of transactions leads to the same state as a naive model', async () => {
  const outcomeCounts = { moved: 0, refused: 0, poison: 0 };
  await fc.assert(
    fc.property(fc.array(txn, { minLength: 1, maxLength: 6 }), requests => {
      let model: Model = { rows: new Map(), revision: 1, leases: LEASES };
      const state = stateOf(model);
      for (const request of requests) {
        const expected: ModelResult = runTxn(model, request);
        const outcome = apply(state, request);
        outcomeCounts[outcome] += 1;
        if (typeof expected === 'string') {
          expect(outcome).toBe(expected);
          // The source would crash-loop here, so no further entries follow.
          if (expected === 'poison') return;
        } else {
          expect(outcome).toBe('moved');
          model = expected;
        }
        expect(view(state)).toEqual(view(stateOf(model)));
      }
    }),
    { numRuns: 3000 },
  );
  expect(
    Math.min(outcomeCounts.moved, outcomeCounts.refused, outcomeCounts.poison),
  ).toBeGreaterThan(0);
});

test("Kubernetes' compare-and-swap is evaluated once, and reads no value", () => {
  const state = stateOf({ rows: new Map(), revision: 1, leases: LEASES });
  const [getKey, getKeyHead] = [vi.spyOn(state, 'getKey'), vi.spyOn(state, 'getKeyHead')];
  getKeyHead.mockReturnValue(undefined);
  const [range, number] = [{ key: 'a' as ByteString, rangeEnd: '' as ByteString }, 7n];
  const request: TxnRequest = {
    kind: 'txn',
    compare: [{ ...range, target: 'mod', result: 'equal', number, value: Buffer.alloc(0) }],
    success: [],
    failure: [{ kind: 'range', ...range, revision: 0n }],
  };
  // Members of 3.5 that did not propose the transaction drop its range.
  applyPayload({ kind: 'v3', header: HEADER, request }, state, sourceProfile(['3.5.30'], 3, 2));
  expect(getKeyHead).toHaveBeenCalledOnce();
  expect(getKey).not.toHaveBeenCalled();
});
