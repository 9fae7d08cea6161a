import { describe, expect, test, vi } from 'vitest';
import { applyEntry, applyPayload } from '../../src/apply/apply-entry.ts';
import { costsQuota } from '../../src/apply/kv.ts';
import { sameChanges } from '../../src/apply/readings.ts';
import { sourceProfile } from '../../src/apply/semantics.ts';
import { SyncerError } from '../../src/base/errors/errors.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { Applied, Change, KeyRecord, StateReader } from '../../src/base/model/changes.ts';
import { FROM_KEY } from '../../src/base/model/ranges.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { describeEntry } from '../../src/etcd/wire/describe.ts';
import { decodePayload } from '../../src/etcd/wire/internal-raft-request.ts';
import { EntryType, type PutRequest, type TxnRequest } from '../../src/etcd/wire/types.ts';
import { attachmentChanges } from './attachment-changes.ts';
import { describeApplied } from './describe.ts';
import { MemoryState } from './memory-state.ts';

const HEADER = { id: 1n, username: '' as ByteString, authRevision: 0 };
const K = 'k' as ByteString;

function message(write: (writer: Writer) => void): Uint8Array {
  const writer = new Writer();
  write(writer);
  return writer.finish().slice();
}

/** Encodes `depth` transactions around a put. Copying each into the next would take quadratic time. */
function nestedTxn(depth: number, put: Uint8Array): Uint8Array {
  const parts = [put];
  let { length } = put;
  const wrapIn = (field: number): void => {
    const prefix = message(writer => writer.uint(field * 8 + 2).uint(length));
    parts.push(prefix);
    length += prefix.length;
  };
  for (let level = 0; level < depth; level += 1) {
    wrapIn(level === 0 ? 2 : 4); // RequestOp.request_put or request_txn
    wrapIn(2); // TxnRequest.success
  }
  return Buffer.concat(parts.reverse());
}

/** Encodes an InternalRaftRequest with a header and one request. */
function requestBytes(field: number, write: (writer: Writer) => void): Uint8Array {
  return message(writer => {
    writer.bytesField(
      100,
      message(header => header.uintField(1, 7)),
    );
    writer.bytesField(field, message(write));
  });
}

function apply(data: Uint8Array, version: string, state = new MemoryState(), type = 0): Applied {
  const entry = { type, term: 3, index: 42, data };
  return applyEntry(entry, state, sourceProfile([version], 3, 2));
}

function errorOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof SyncerError) return `${error.code} ${error.message}`;
    throw error;
  }
  return 'no error';
}

/** Encodes a v2 request as older members do: with every field, even those that are zero. */
function v2Bytes(method: string, path: string, value: string): Uint8Array {
  return message(writer => {
    writer.uint(0x08).uint(9);
    writer.textField(2, method).textField(3, path).textField(4, value);
    writer.uint(0x28).uint(0).uint(0x32).uint(0);
    for (const field of [7, 9, 10, 11, 12, 13, 14, 15, 16]) writer.uint(field << 3).uint(0);
  });
}

describe('applyEntry on encoded entries', () => {
  test('applies a put', () => {
    const data = requestBytes(4, put => put.textField(1, 'k').textField(2, 'v'));
    expect(describeApplied(apply(data, '3.5.30'))).toBe(
      'applied; put "k" create=2 mod=2 version=1 (1 bytes); revision 2',
    );
  });

  test('applies and describes a transaction that is nested deeper than the call stack', () => {
    const depth = 20_000;
    const put = message(fields => fields.textField(1, 'k').textField(2, 'v'));
    const txn = nestedTxn(depth, put);
    const data = requestBytes(6, fields => fields.raw(txn));
    expect(describeApplied(apply(data, '3.5.30'))).toMatch(/^applied; put "k"/);
    expect(describeEntry({ type: EntryType.Normal, term: 3, index: 42, data })).toBe(
      `3/42 ${'txn if [] then ['.repeat(depth)}put "k" (1 bytes)${'] else []'.repeat(depth)}`,
    );

    // The permission and quota checks traverse the transaction too.
    const withAuth = new MemoryState();
    withAuth.auth = { ...withAuth.auth, enabled: true };
    expect(describeApplied(apply(data, '3.6.14', withAuth))).toMatch(/user name is empty/);
    const { request } = decodePayload(data, { v2Requests: false }) as { request: TxnRequest };
    expect([costsQuota(request, true), costsQuota(request, false)]).toEqual([true, false]);
  });

  test('reports why a request is malformed, rather than the failure to decode it as v2', () => {
    const data = requestBytes(4, put => put.raw(Uint8Array.of(0x0a, 0x05)));
    const reason = (version: string): string => errorOf(() => apply(data, version));
    expect(reason('3.7.1')).toMatch(/^SOURCE_ENTRY_UNKNOWN/);
    expect(reason('3.5.30')).toBe(reason('3.7.1'));
  });

  test('does not mistake a bare v2 request for a range', () => {
    const data = v2Bytes('PUT', '/0/version', '3.5.0');
    expect(describeApplied(apply(data, '3.5.30'))).toBe(
      'applied; members [] removed [] version=3.5.0',
    );
    expect(errorOf(() => apply(data, '3.7.1'))).toMatch(/^SOURCE_ENTRY_UNKNOWN entry 42 /);
  });

  test('decodes the v2 requests that 3.5 left in the log of a cluster that now runs 3.7.4', () => {
    expect(describeApplied(apply(v2Bytes('PUT', '/0/version', '3.5.0'), '3.7.4'))).toBe(
      'applied; members [] removed [] version=3.5.0',
    );
  });

  test('decodes v2 requests while any member may run 3.6 or earlier', () => {
    const entry = { type: 0, term: 1, index: 1, data: v2Bytes('PUT', '/0/version', '3.6.0') };
    const profile = sourceProfile(['3.7.1', '3.7.1', '3.6.14'], 3, 2);
    expect(applyEntry(entry, new MemoryState(), profile).outcome.kind).toBe('applied');
    const unknown = sourceProfile([], 3, 2);
    expect(applyEntry(entry, new MemoryState(), unknown).outcome.kind).toBe('applied');
  });

  test('does nothing for an empty entry', () => {
    expect(apply(new Uint8Array(), '3.7.1').outcome.kind).toBe('none');
  });

  test('stops at entries that would crash every member', () => {
    const put = requestBytes(4, writer => writer.textField(1, 'k'));
    const none = message(writer => writer.bytesField(100, new Uint8Array()));
    expect(errorOf(() => apply(put, '3.7.1', new MemoryState(), EntryType.ConfChangeV2))).toMatch(
      /^SOURCE_ENTRY_UNKNOWN .*entry type 2/,
    );
    expect(errorOf(() => apply(none, '3.7.1'))).toMatch(/^SOURCE_ENTRY_UNKNOWN /);
    expect(
      errorOf(() => apply(Uint8Array.of(0xff), '3.7.1', new MemoryState(), EntryType.ConfChange)),
    ).toMatch(/^SOURCE_ENTRY_UNKNOWN /);
  });

  test('stops at a poison pill, naming the entry', () => {
    const state = new MemoryState();
    state.advance(
      apply(
        requestBytes(4, put => put.textField(1, 'k')),
        '3.5.30',
        state,
      ).changes,
    );
    const deleteAll = message(op => {
      op.bytesField(
        3,
        message(range => range.textField(1, 'k').textField(2, '\0')),
      );
    });
    const putIgnoring = message(op => {
      op.bytesField(
        2,
        message(put => put.textField(1, 'k').boolField(5, true)),
      );
    });
    const pill = requestBytes(6, txn => txn.bytesField(2, deleteAll).bytesField(2, putIgnoring));
    expect(errorOf(() => apply(pill, '3.5.30', state))).toMatch(/^POISON_TXN entry 42: /);
  });
});

/** Counts reads of the state. */
class CountingState extends MemoryState {
  keyReads = 0;
  otherReads = 0;

  override getKey(key: ByteString): KeyRecord | undefined {
    this.keyReads += 1;
    return super.getKey(key);
  }

  override getKeyHead(key: ByteString): ReturnType<StateReader['getKeyHead']> {
    this.keyReads += 1;
    return super.getKeyHead(key);
  }

  override getLease(id: bigint): ReturnType<StateReader['getLease']> {
    this.otherReads += 1;
    return super.getLease(id);
  }

  override isAttached(id: bigint, key: ByteString): boolean {
    this.otherReads += 1;
    return super.isAttached(id, key);
  }
}

test('a plain put reads its key once and does not copy its value, even with several readings', () => {
  const state = new CountingState();
  const value = Uint8Array.of(1, 2, 3);
  const request: PutRequest = {
    kind: 'put',
    key: K,
    value,
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  };
  const profile = sourceProfile(['3.4.23', '3.5.16', '3.5.30'], 3, 2);
  const { changes } = applyPayload({ kind: 'v3', header: HEADER, request }, state, profile);
  const [first] = changes;
  expect(first?.kind === 'put' && first.record.value === value).toBe(true);
  expect([state.keyReads, state.otherReads]).toEqual([1, 0]);
});

test('a delete that frees space during an alarm scans its keys once', () => {
  class ScanCountingState extends MemoryState {
    scans = 0;

    override liveKeys(...range: Parameters<StateReader['liveKeys']>): readonly ByteString[] {
      this.scans += 1;
      return super.liveKeys(...range);
    }
  }
  const state = new ScanCountingState();
  const alarms = [{ memberId: 1n, type: 1 }];
  state.advance([{ kind: 'alarms', alarms: { alarms, runtimeApplier: 'capped' } }]);
  const request = { kind: 'delete-range', key: K, rangeEnd: FROM_KEY, prevKv: false } as const;
  const profile = sourceProfile(['3.4.23', '3.5.16', '3.5.30'], 3, 2);
  applyPayload({ kind: 'v3', header: HEADER, request }, state, profile);
  expect(state.scans).toBe(1);
});

test('descriptions contain no value, password or hash', () => {
  const secrets = ['s3cret-value', 's3cret-password', 'czNjcmV0LWhhc2g='];
  const value = Buffer.from('s3cret-value');
  const state = new MemoryState();
  const put = { kind: 'put', key: K, value, lease: 0n } as const;
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
  const user = {
    kind: 'user-add',
    name: 'u' as ByteString,
    password: Buffer.from('s3cret-password'),
    hashedPassword: 'czNjcmV0LWhhc2g=' as ByteString,
    noPassword: false,
  } as const;
  const lines = ['3.4.23', '3.7.1'].flatMap(version =>
    [{ ...put, ...flags }, user].map(request =>
      describeApplied(
        applyPayload(
          { kind: 'v3', header: HEADER, request },
          state,
          sourceProfile([version], 3, 2),
        ),
      ),
    ),
  );
  expect(lines).toHaveLength(4);
  for (const line of lines) {
    for (const secret of [...secrets, 's3cret-hash', '115']) expect(line).not.toContain(secret);
  }
});

test('a range delete reports its range only if it deleted a key', () => {
  const state = new MemoryState();
  const profile = sourceProfile(['3.7.1'], 3, 2);
  const run = (request: Parameters<typeof applyPayload>[0]): Applied => {
    const applied = applyPayload(request, state, profile);
    state.advance(applied.changes);
    return applied;
  };
  const deletion = {
    kind: 'delete-range',
    key: K,
    rangeEnd: '\0' as ByteString,
    prevKv: false,
  } as const;
  expect(run({ kind: 'v3', header: HEADER, request: deletion }).range).toBeUndefined();
  const put = { kind: 'put', key: K, value: new Uint8Array(), lease: 0n } as const;
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
  run({ kind: 'v3', header: HEADER, request: { ...put, ...flags } });
  expect(run({ kind: 'v3', header: HEADER, request: deletion }).range).toEqual({
    start: 'k',
    end: undefined,
  });
});

describe('attachmentChanges', () => {
  const record = (lease: bigint): KeyRecord => ({
    createRevision: 1,
    modRevision: 1,
    version: 1,
    lease,
    value: new Uint8Array(),
  });
  const cases: readonly (readonly [string, Change, readonly unknown[]])[] = [
    [
      'a put without a lease changes no attachment',
      { kind: 'put', key: K, record: record(0n), previousLease: 0n },
      [],
    ],
    [
      'binding',
      { kind: 'put', key: K, record: record(5n), previousLease: 0n },
      [{ lease: 5n, key: 'k', attached: true }],
    ],
    [
      'a put with the same lease changes no attachment',
      { kind: 'put', key: K, record: record(5n), previousLease: 5n },
      [],
    ],
    [
      'a put with another lease moves the key to that lease',
      { kind: 'put', key: K, record: record(6n), previousLease: 5n },
      [
        { lease: 5n, key: 'k', attached: false },
        { lease: 6n, key: 'k', attached: true },
      ],
    ],
    [
      'a delete detaches the key from its lease',
      { kind: 'delete', key: K, previousLease: 5n },
      [{ lease: 5n, key: 'k', attached: false }],
    ],
    [
      'a delete of a key without a lease changes no attachment',
      { kind: 'delete', key: K, previousLease: 0n },
      [],
    ],
    ['other changes affect no attachment', { kind: 'lease-revoke', id: 5n }, []],
  ];
  test.each(cases)('%s', (_, change, expected) => {
    expect(attachmentChanges(change)).toEqual(expected);
  });
});

test('sameChanges compares values as bytes, without enumerating their properties', () => {
  // As with ignore_value, each reading has its own copy of the value.
  const put = (value: string): Change => ({
    kind: 'put',
    key: K,
    record: { createRevision: 2, modRevision: 3, version: 2, lease: 0n, value: Buffer.from(value) },
    previousLease: 0n,
  });
  const keysSpy = vi.spyOn(Object, 'keys');
  try {
    expect(sameChanges([put('same')], [put('same')])).toBe(true);
    expect(sameChanges([put('same')], [put('some')])).toBe(false);
    expect(keysSpy.mock.calls.filter(([object]) => object instanceof Uint8Array)).toEqual([]);
  } finally {
    keysSpy.mockRestore();
  }
});
