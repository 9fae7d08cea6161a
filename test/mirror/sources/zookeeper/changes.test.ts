import { expect, test } from 'vitest';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../../src/base/model/key-filter.ts';
import { changesOf } from '../../../../src/mirror/sources/zookeeper/changes.ts';
import type { Transaction } from '../../../../src/mirror/sources/zookeeper/transaction.ts';
import { effectsOf } from '../../../../src/mirror/writer/planner/effects.ts';
import { MemoryState } from '../../../apply/memory-state.ts';

const ENDED_SESSION = 7n;
const [path, data] = [Buffer.from('/stale'), Buffer.from('1')];
const filter = new KeyFilter({
  prefixes: [],
  excludePrefixes: [],
  destPrefix: undefined,
  checkpointPrefix: '__etcd_syncer__/' as ByteString,
  isRegistry: true,
});

test.each<[string, Partial<Transaction>]>([
  ['a delete', { operations: [{ kind: 'delete', path }] }],
  ['a second close of the session', { closes: { paths: [path] } }],
])('a node that outlived its session has no lease, and is removed by %s', (_, removal) => {
  const state = new MemoryState();
  const apply = (zxid: number, body: Partial<Transaction>): unknown => {
    const head = { zxid, session: ENDED_SESSION, time: 1, operations: [], digest: undefined };
    const applied = changesOf({ ...head, ...body }, state);
    const { effects } = effectsOf({ index: zxid, term: 0 }, applied, filter, state);
    state.advance(applied.changes);
    return effects;
  };
  const node = { path, data, owner: ENDED_SESSION, parentVersion: -1, isOpen: true };
  expect(apply(1, { operations: [{ kind: 'create', ...node }] })).toMatchObject([{ lease: 0n }]);
  // The history comparison recognizes an ephemeral key by its lease.
  expect(state.getKey('/stale' as ByteString)?.lease).toBe(ENDED_SESSION);
  expect(apply(2, removal)).toEqual([{ kind: 'delete', key: '/stale', expectedLease: 0n }]);
});
