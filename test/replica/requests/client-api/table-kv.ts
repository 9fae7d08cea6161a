import { expect } from 'vitest';
import type { Message } from './grpc.ts';
import {
  ANONYMOUS,
  COMPACTED_REVISION,
  DENIED,
  type Difference,
  FUTURE_REVISION,
  LEASE,
  MISSING_LEASE,
  onlyIn,
  prefix,
  type Row,
  type RowOptions,
  rowsFor,
  SECRET_LEASE,
} from './row.ts';
import { MAX_REQUEST_BYTES } from './servers.ts';

const range = rowsFor('KV.Range');
const rangeStream = rowsFor('KV.RangeStream', {
  exchange: ({ member }, request) => member.collect('KV.RangeStream', request),
});
const put = rowsFor('KV.Put', { write: true });
const deleteRange = rowsFor('KV.DeleteRange', { write: true });
const readTxn = rowsFor('KV.Txn');
const txn = rowsFor('KV.Txn', { write: true });
const compact = rowsFor('KV.Compact', { write: true });

const get = (key: string, more: Message = {}) => ({ request_range: { key, ...more } });
const set = (key: string, more: Message = {}) => ({ request_put: { key, value: 'new', ...more } });
const nested = (request_txn: Message) => ({ request_txn });
const TRUE = [{ key: 'app/a', target: 'Value', value: 'a' }];
const FALSE = [{ key: 'app/a', target: 'Value', value: 'other' }];
const APP = { user: 'app' } as const;
const COMPACTED = { error: /required revision has been compacted/ };
const FUTURE = { error: /required revision is a future revision/ };

const EXTRA_RESPONSE: Difference = {
  kind: 'fault',
  reason: 'the guard that repeats a read at a revision adds a response',
  when: ({ forwardWrites }) => forwardWrites,
  answer: follower => ({
    ...follower,
    responses: [
      ...(follower.responses as Message[]),
      expect.objectContaining({ response_txn: expect.anything() }),
    ],
  }),
};

/**
 * A transaction whose write must fail with its read. Up to etcd 3.6, only the member that got the
 * request checks top-level reads, and the others apply the write, so the source's members would
 * diverge. The follower therefore gets the transaction nested, which all members check.
 */
function failingRead(title: string, request: Message, options: RowOptions): Row {
  return txn(title, request, { ...options, followerRequest: { success: [nested(request)] } });
}

export const KV_ROWS: readonly Row[] = [
  range('one key', { key: 'app/a' }),
  range('a missing key', { key: 'app/missing' }),
  range('serializable', { ...prefix('app'), serializable: true }),
  range('sorted, with a limit', { ...prefix('app'), limit: 2, sort_order: 'Descend' }),
  range('keys only', { ...prefix('app'), keys_only: true }),
  range('count only', { ...prefix('app'), count_only: true }),
  range('filtered by revision', ({ revision }) => ({
    ...prefix('app'),
    min_mod_revision: revision,
  })),
  range('an earlier revision', ({ revision }) => ({ key: 'app/a', revision: revision - 1 })),
  range('a compacted revision', { key: 'app/a', revision: COMPACTED_REVISION }, COMPACTED),
  range('a future revision', { key: 'app/a', revision: FUTURE_REVISION }, FUTURE),
  range('no key', {}, { error: /key is not provided/ }),
  range(
    'requiring a leader',
    { key: 'app/a' },
    {
      exchange: ({ member }, request) =>
        member.with({ hasleader: 'true' }).call('KV.Range', request),
    },
  ),
  range('a permitted key', { key: 'shared/a' }, APP),
  range('a forbidden key', { key: 'secret/a' }, DENIED),
  range('no credentials', { key: 'app/a' }, ANONYMOUS),

  rangeStream('a prefix', prefix('app'), onlyIn(['3.5', '3.6'], /UNIMPLEMENTED/)),
  rangeStream(
    'a forbidden key',
    { key: 'secret/a' },
    { user: 'app', error: /permission denied|UNIMPLEMENTED/ },
  ),

  put('a new key', { key: 'app/new', value: 'new' }),
  put('prev_kv', { key: 'app/a', value: 'new', prev_kv: true }),
  put('with a lease', { key: 'app/a', value: 'new', lease: LEASE }),
  put('ignore_value', { key: 'app/b', ignore_value: true, prev_kv: true }),
  put('ignore_lease', { key: 'app/b', value: 'new', ignore_lease: true }),
  put(
    'ignore_value for a missing key',
    { key: 'app/new', ignore_value: true },
    { error: /key not found/ },
  ),
  put('a missing lease', { key: 'app/a', lease: MISSING_LEASE }, { error: /lease not found/ }),
  put(
    'too large',
    { key: 'app/a', value: 'x'.repeat(MAX_REQUEST_BYTES) },
    { write: false, error: /request is too large/ },
  ),
  put('a permitted key', { key: 'app/a', value: 'new', prev_kv: true }, APP),
  put('a read-only key', { key: 'shared/a' }, DENIED),
  put('a lease that holds a forbidden key', { key: 'app/a', lease: SECRET_LEASE }, DENIED),
  put('no credentials', { key: 'app/a' }, ANONYMOUS),

  deleteRange('a prefix with prev_kv', { ...prefix('app'), prev_kv: true }),
  deleteRange('a missing key', { key: 'app/missing' }),
  deleteRange('no key', {}, { write: false, error: /key is not provided/ }),
  deleteRange('a permitted key', { key: 'app/a' }, APP),
  deleteRange('a read-only key', { key: 'shared/a' }, DENIED),

  readTxn('empty'),
  readTxn('only reads', { compare: TRUE, success: [get('app/a')], failure: [get('app/b')] }),
  readTxn('only serializable reads', { success: [get('app/a', { serializable: true })] }),
  readTxn('only a read at a revision', ({ revision }) => ({
    success: [get('app/a', { revision: revision - 1 })],
  })),
  readTxn('only a forbidden read', { success: [get('secret/a')] }, DENIED),
  readTxn('a duplicate key', { success: [set('app/a'), set('app/a')] }, { error: /duplicate key/ }),
  readTxn(
    'too many operations',
    { success: Array(129).fill(get('app/a')) },
    { error: /too many operations/ },
  ),
  txn('the success branch', {
    compare: TRUE,
    success: [set('app/a', { prev_kv: true }), get('app/a')],
    failure: [get('app/b')],
  }),
  txn('the failure branch', { compare: FALSE, success: [set('app/a')], failure: [get('app/a')] }),
  txn("Kubernetes' update", ({ revision }) => ({
    compare: [{ key: 'app/a', target: 'Mod', mod_revision: revision }],
    success: [set('app/a', { lease: LEASE })],
    failure: [get('app/a')],
  })),
  txn('a compare and a delete of a range', {
    compare: [{ ...prefix('app'), target: 'Version', result: 'Greater', version: 0 }],
    success: [{ request_delete_range: { ...prefix('app'), prev_kv: true } }],
  }),
  txn('nested', {
    success: [get('app/a'), nested({ compare: FALSE, failure: [set('app/b'), get('app/b')] })],
  }),
  txn('nested, with only reads', { success: [nested({ success: [get('app/a')] })] }),
  txn(
    'a missing lease',
    { success: [set('app/a'), set('app/b', { lease: MISSING_LEASE })] },
    { error: /lease not found/ },
  ),
  txn(
    'a write and a read at a revision',
    ({ revision }) => ({ success: [set('app/a'), get('app/a', { revision: revision - 1 })] }),
    { differences: [EXTRA_RESPONSE] },
  ),
  txn('a write and a nested read at a revision', ({ revision }) => ({
    success: [set('app/a'), nested({ success: [get('app/a', { revision: revision - 1 })] })],
  })),
  failingRead(
    'a write and a compacted read',
    { success: [set('app/a'), get('app/a', { revision: COMPACTED_REVISION })] },
    COMPACTED,
  ),
  failingRead(
    'a write and a future read',
    { success: [set('app/a'), get('app/a', { revision: FUTURE_REVISION })] },
    FUTURE,
  ),
  txn('a compacted read in the untaken branch', {
    success: [set('app/a')],
    failure: [get('app/a', { revision: COMPACTED_REVISION })],
  }),
  txn(
    'permitted reads in both branches',
    {
      compare: TRUE,
      success: [set('app/a'), get('shared/a')],
      failure: [{ request_range: prefix('shared') }],
    },
    APP,
  ),
  failingRead(
    'a forbidden read in the taken branch',
    { success: [set('app/a'), get('secret/a')] },
    DENIED,
  ),
  failingRead(
    'a forbidden read in the untaken branch',
    { success: [set('app/a')], failure: [get('secret/a')] },
    DENIED,
  ),
  txn('a forbidden compare', { compare: [{ key: 'secret/a' }], failure: [set('app/a')] }, DENIED),
  txn('a forbidden nested write', { success: [nested({ success: [set('secret/a')] })] }, DENIED),
  txn('no credentials', { success: [set('app/a'), get('app/a')] }, ANONYMOUS),

  compact('the current revision', ({ revision }) => ({ revision }), { spoilsFixture: true }),
  compact('physical', ({ revision }) => ({ revision, physical: true }), { spoilsFixture: true }),
  compact('a compacted revision', { revision: COMPACTED_REVISION }, COMPACTED),
  compact('a future revision', { revision: FUTURE_REVISION }, FUTURE),
];
