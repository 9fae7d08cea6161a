import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { describe, expect, test } from 'vitest';
import { type ByteString, utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { KeepaliveWheel } from '../../../src/etcd/client/keepalive-wheel.ts';
import { type Batch, planBatch } from '../../../src/mirror/writer/planner/batch.ts';
import { encodeTxn } from '../../../src/mirror/writer/planner/encode.ts';
import { splitOps } from '../../../src/mirror/writer/planner/key-op.ts';
import type { Effect, EntryEffects } from '../../../src/mirror/writer/types.ts';
import { validateCheckpoint } from '../../../src/mirror/writer/validate-checkpoint.ts';
import { checkpointWith } from '../../checkpoint/build.ts';

const Txn = protobuf
  .parse(
    `syntax = "proto3";
message Compare { int32 result = 1; int32 target = 2; bytes key = 3; int64 version = 4; }
message Put { bytes key = 1; bytes value = 2; int64 lease = 3; }
message Delete { bytes key = 1; bytes range_end = 2; }
message Op { Put put = 2; Delete delete_range = 3; TxnRequest txn = 4; }
message TxnRequest { repeated Compare compare = 1; repeated Op success = 2; repeated Op failure = 3; }`,
    { keepCase: true },
  )
  .root.lookupType('TxnRequest');

interface DecodedOp {
  put?: { key: Buffer; value: Buffer; lease: string };
  delete_range?: { key: Buffer };
  txn?: { success: DecodedOp[] };
}

const key = (text: string): ByteString => utf8ToByteString(text);

function entry(index: number, effects: Effect[]): EntryEffects {
  return { position: { index, term: 1 }, revision: index, effects };
}

function batchOf(queue: EntryEffects[], limits = txnLimits(128, 1_572_864)): Batch {
  const planned = planBatch(queue, limits);
  if (planned === undefined || !('batch' in planned)) throw new Error('no batch');
  return planned.batch;
}

describe('batches', () => {
  const effect = fc.oneof(
    fc.record({
      kind: fc.constant('put' as const),
      key: fc.constantFrom('a', 'b', 'c', 'd').map(key),
      value: fc.uint8Array({ maxLength: 5 }),
      lease: fc.constantFrom(0n, 5n, -3n),
    }),
    fc.record({
      kind: fc.constant('delete' as const),
      key: fc.constantFrom('a', 'b', 'c', 'd').map(key),
    }),
  );

  test.each([
    ['new keys', 1_572_864, false, 0.5],
    ['overwrites', 1_572_864, true, 1],
    ['overwrites and a raised limit', 4 * 1024 ** 2, true, 4],
    ['overwrites and a low limit', 256 * 1024, true, 0.25],
  ])('grow as far as it pays and fits: %s', (_, maxRequestBytes, hasHotKey, mebibytes) => {
    const value = new Uint8Array(4_000);
    const queue = Array.from({ length: 3_000 }, (_, i) => {
      const name = key(hasHotKey && i % 4 === 0 ? 'hot' : `k${i}`);
      return entry(i + 1, [{ kind: 'put', key: name, value, lease: 0n }]);
    });
    const limits = txnLimits(128, maxRequestBytes);
    const { ops } = batchOf(queue, limits);
    const txn = { checkpointKey: key('cp'), guardVersion: 1, checkpoint: new Uint8Array(400), ops };
    const { length } = encodeTxn(txn, limits);
    expect(length).toBeGreaterThan(0.95 * mebibytes * 1024 ** 2);
    expect(length).toBeLessThan(Math.min(maxRequestBytes, mebibytes * 1024 ** 2 + 1_024));
  });

  test('have the same effect as applying entries one by one, use each key once and respect the limits', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.array(effect, { maxLength: 4 }), { maxLength: 60 }),
        fc.integer({ min: 2, max: 20 }),
        (lists, maxOps) => {
          const limits = txnLimits(maxOps, 100_000);
          const wanted = new Map<string, string>();
          for (const e of lists.flat()) {
            if (e.kind === 'put')
              wanted.set(e.key, `${Buffer.from(e.value).toString('hex')}/${e.lease}`);
            else wanted.delete(e.key);
          }
          const actual = new Map<string, string>();
          let queue = lists.map((effects, i) => entry(i + 1, effects));
          while (queue.length > 0) {
            const planned = planBatch(queue, limits);
            if (planned === undefined) throw new Error('nothing planned');
            const parts =
              'batch' in planned
                ? [planned.batch.ops]
                : splitOps(planned.oversize.batch.ops, limits);
            queue = queue.slice('batch' in planned ? planned.batch.entries : 1);
            for (const ops of parts)
              apply(
                actual,
                encodeTxn(
                  { checkpointKey: key('cp'), guardVersion: 3, checkpoint: Buffer.from('x'), ops },
                  limits,
                ),
                maxOps,
              );
          }
          expect(actual).toEqual(wanted);
        },
      ),
    );
  });

  function apply(actual: Map<string, string>, request: Uint8Array, maxOps: number): void {
    const txn = Txn.toObject(Txn.decode(request), { longs: String, defaults: true }) as {
      compare: unknown[];
      success: DecodedOp[];
    };
    expect(txn.compare).toHaveLength(1);
    // Mirrors etcd's checkTxnRequest: each level uses up its longest list, and its children get the
    // remaining budget.
    const check = (ops: DecodedOp[], budget: number): void => {
      expect(ops.length).toBeLessThanOrEqual(budget);
      for (const op of ops) if (op.txn) check(op.txn.success, budget - ops.length);
    };
    check(txn.success, maxOps);
    const seen = new Set<string>();
    const run = (ops: DecodedOp[]): void => {
      for (const op of ops) {
        if (op.txn) {
          run(op.txn.success);
          continue;
        }
        const name = Buffer.from(op.put?.key ?? op.delete_range?.key ?? []).toString();
        expect(seen.has(name)).toBe(false);
        seen.add(name);
        if (name === 'cp') continue;
        if (op.put)
          actual.set(name, `${Buffer.from(op.put.value).toString('hex')}/${op.put.lease}`);
        else actual.delete(name);
      }
    };
    run(txn.success);
    expect(seen.has('cp')).toBe(true);
  }

  test('give an auth change its own batch, after the preceding entries', () => {
    const put: Effect = { kind: 'put', key: key('a'), value: new Uint8Array(0), lease: 0n };
    const auth: Effect = { kind: 'auth', mutation: { kind: 'role-add', name: key('r') } };
    const queue = [entry(1, [put]), entry(2, [auth]), entry(3, [put])];
    expect(batchOf(queue).position.index).toBe(1);
    expect(batchOf(queue.slice(1))).toMatchObject({
      position: { index: 2 },
      auth: [{ mutation: auth.mutation }],
    });
  });

  test('delay a second grant of a lease until its revoke is done', () => {
    const queue = [
      entry(1, [{ kind: 'lease-revoke', id: 7n }]),
      entry(2, [{ kind: 'lease-grant', id: 7n, ttl: 5 }]),
    ];
    expect(batchOf(queue).position.index).toBe(1);
    const brief = batchOf([
      entry(1, [{ kind: 'lease-grant', id: 7n, ttl: 5 }]),
      entry(2, [{ kind: 'lease-revoke', id: 7n }]),
    ]);
    expect([brief.grants.size, brief.revokes.size, [...brief.transient]]).toEqual([0, 0, [7n]]);
    const again = batchOf([
      entry(1, [{ kind: 'lease-grant', id: 7n, ttl: 5 }]),
      entry(2, [{ kind: 'lease-revoke', id: 7n }]),
      entry(3, [{ kind: 'lease-grant', id: 7n, ttl: 6 }]),
    ]);
    expect([[...again.grants], [...again.transient]]).toEqual([[[7n, 6]], []]);
  });
});

describe('filter', () => {
  const options = {
    prefixes: [],
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: key('__etcd_syncer__/'),
  };

  test('applies prefixes, exclusions and renaming, and never passes checkpoints', () => {
    const filter = new KeyFilter({
      ...options,
      prefixes: [key('/app/')],
      excludePrefixes: [key('/app/tmp/')],
      destPrefix: key('/copy/'),
    });
    expect(filter.map(key('/app/x'))).toBe('/copy/x');
    expect(filter.map(key('/app/tmp/x'))).toBeUndefined();
    expect(filter.map(key('/other'))).toBeUndefined();
    expect(new KeyFilter(options).map(key('__etcd_syncer__/1'))).toBeUndefined();
  });

  test('refuses a renaming that could map two keys to one', () => {
    expect(
      () =>
        new KeyFilter({ ...options, prefixes: [key('/a/'), key('/b/')], destPrefix: key('/c/') }),
    ).toThrow('--prefix');
  });

  test.each([[['/a/', '/b/', '/a/1']], [['/a/', '/b/', '/a/']]])(
    'refuses overlapping prefixes: %j',
    prefixes => {
      expect(() => new KeyFilter({ ...options, prefixes: prefixes.map(key) })).toThrow(
        expect.objectContaining({ code: 'CONFIG_INVALID' }),
      );
    },
  );
});

const PROMOTED = {
  kind: 'promoted' as const,
  atMs: 1,
  isComplete: true,
  highestRevision: 5,
  openMs: 2,
  bumpTo: undefined,
  leaseGrace: 0,
  areLeasesSettled: true,
};

describe('checkpoint', () => {
  const local = { clusterId: 1n, confirmed: { index: 10, term: 2 }, checkpointIndex: 8 };
  const found = checkpointWith({ index: 10, term: 2, revision: 5 });

  test.each([
    ['at the position of the state', found, local],
    ['ahead of the state', { ...found, index: 15, term: 3 }, local],
    ['absent at a new destination', undefined, { ...local, checkpointIndex: 0 }],
  ])('is accepted when %s', (_, checkpoint, position) => {
    expect(() => validateCheckpoint(checkpoint, position)).not.toThrow();
  });

  test.each([
    ['DEST_CHECKPOINT_LOST', undefined],
    ['DEST_CHECKPOINT_OLDER', { ...found, index: 7 }],
    ['DEST_CHECKPOINT_FOREIGN', { ...found, term: 3 }],
    ['DEST_CHECKPOINT_FOREIGN', { ...found, clusterId: 2n }],
    ['DEST_PROMOTED', { ...found, stage: PROMOTED }],
    ['DEST_PROMOTED', { ...found, index: 15, stage: PROMOTED }],
    ['SOURCE_HISTORY_DIVERGED', { ...found, diverged: 'entry 5 differs from ours' }],
    ['HISTORY_SUPERSEDED', checkpointWith({ ...found, index: 0, history: 1_000 })],
    ['HISTORY_SUPERSEDED', checkpointWith({ ...found, history: 1_000, diverged: 'once more' })],
    ['HISTORY_SUPERSEDED', { ...found, successor: 2n }],
  ])('%s', (code, checkpoint) => {
    expect(() => validateCheckpoint(checkpoint, local)).toThrow(expect.objectContaining({ code }));
  });

  test('DEST_PROMOTED says if the promotion is unfinished', () => {
    const validate = (openMs: number | undefined) => () =>
      validateCheckpoint({ ...found, stage: { ...PROMOTED, openMs } }, local);
    expect(validate(undefined)).toThrow(/not ready for clients yet/);
    expect(validate(1_000)).toThrow(/after entry \d+$/);
  });

  test('must have the same history as the state, also after a resync', () => {
    const resynced = { ...local, history: 1_000 };
    expect(() =>
      validateCheckpoint(checkpointWith({ ...found, history: 1_000 }), resynced),
    ).not.toThrow();
    // The destination was restored to a point before the resync.
    const older = expect.objectContaining({ code: 'DEST_CHECKPOINT_OLDER' });
    expect(() =>
      validateCheckpoint(checkpointWith({ ...found, history: 999, index: 90 }), resynced),
    ).toThrow(older);
    expect(() => validateCheckpoint({ ...found, index: 90 }, resynced)).toThrow(older);
  });

  test('is accepted for an offline promotion although the source has diverged', () => {
    const diverged = { ...found, diverged: 'entry 5 differs from ours' };
    expect(() => validateCheckpoint(diverged, { ...local, isGone: true })).not.toThrow();
  });
});

test('the keepalive wheel returns each lease once, when it is due', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.integer({ min: 1, max: 50 }), fc.nat(200_000)), { maxLength: 100 }),
      plan => {
        const wheel = new KeepaliveWheel(100, 0);
        const due = new Map<bigint, number>();
        for (const [id, at] of plan) {
          wheel.schedule(BigInt(id), at);
          due.set(BigInt(id), at);
        }
        for (let now = 0; now <= 200_100; now += 100) {
          for (const id of wheel.takeDue(now, 1_000)) {
            expect(due.get(id)).toBeLessThan(now + 100);
            expect(due.delete(id)).toBe(true);
          }
        }
        expect(due.size).toBe(0);
      },
    ),
    { numRuns: 30 },
  );
});

test('the keepalive wheel finds a lease in the distant future in one turn', () => {
  const wheel = new KeepaliveWheel(100, 0);
  const ages = 365 * 24 * 3_600_000 * 100_000;
  wheel.schedule(1n, ages);
  expect(wheel.takeDue(ages + 100, 1_000)).toEqual([1n]);
});
