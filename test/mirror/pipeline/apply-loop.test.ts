import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { sourceProfile } from '../../../src/apply/semantics.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { REPLICATING } from '../../../src/checkpoint/stage.ts';
import type { Checkpoint } from '../../../src/checkpoint/types.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import type { Entry } from '../../../src/etcd/wire/types.ts';
import { ApplyLoop, type ApplyLoopOptions } from '../../../src/mirror/pipeline/apply-loop.ts';
import { AmbiguityResolver } from '../../../src/mirror/sources/raft/entries/ambiguity-resolver.ts';
import {
  RaftEntries,
  type RaftEntriesOptions,
} from '../../../src/mirror/sources/raft/entries/raft-entries.ts';
import { ReferenceMember } from '../../../src/mirror/sources/raft/entries/reference-member.ts';
import type { EntryEffects } from '../../../src/mirror/writer/types.ts';
import { startOfFullComparison } from '../../../src/mirror/writer/validate-checkpoint.ts';
import { ChosenReadings } from '../../../src/storage/data-dir/chosen-readings.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import type { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { State } from '../../../src/storage/state/state.ts';
import { type CheckpointFields, checkpointWith, seedingAt } from '../../checkpoint/build.ts';
import { ambiguousPut } from '../../kit/ambiguous.ts';

const CLUSTER = 0xf00dn;
const dirs: string[] = [];
const logger = createLogger({ level: 'error', format: 'json' });

afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

/** InternalRaftRequest with lease_grant (8) or lease_revoke (9). */
const granted = (id: number): number[] => [0x42, 4, 0x08, 60, 0x10, id];
const revoked = (id: number): number[] => [0x4a, 2, 0x08, id];
const ENTRIES: readonly Entry[] = [granted(5), granted(6), revoked(5), granted(7)].map(
  (data, i) => ({ type: 0, term: 1, index: i + 1, data: Buffer.from(data) }),
);
const CHECKPOINT = checkpointWith({
  clusterId: CLUSTER,
  index: 4,
  term: 1,
  revision: 1,
  writer: 'before',
});

function loop(
  state: State,
  writer: Partial<ApplyLoopOptions['writer']>,
  entries = ENTRIES,
  more: Partial<ApplyLoopOptions & RaftEntriesOptions> = {},
): ApplyLoop {
  const log: Pick<SegmentedLog, 'base' | 'read'> = {
    base: { index: 0, term: 0 },
    read: async (from, to) => entries.slice(from - 1, to),
  };
  const raftEntries = new RaftEntries({
    log: log as SegmentedLog,
    state,
    profile: () => sourceProfile(['3.5.30'], 1, 2),
    resolver: new AmbiguityResolver({
      reference: undefined,
      settled: new ChosenReadings(new DataDir('/never-written').chosenReadings),
      logger,
    }),
    ...more,
  });
  const options = {
    entries: raftEntries,
    state,
    writer: { keepLeases: async () => undefined, ...writer } as ApplyLoopOptions['writer'],
    filter: new KeyFilter({
      prefixes: [],
      excludePrefixes: [],
      destPrefix: undefined,
      checkpointPrefix: utf8ToByteString('__etcd_syncer__/'),
    }),
    onApplied: () => undefined,
    install: {
      isDue: false,
      run: async () => undefined,
      onSkipped: () => undefined,
      compareWithState: async () => undefined,
    },
    sourceIndex: () => undefined,
    sleep: async () => undefined,
    ...more,
  };
  const applyLoop = new ApplyLoop(options);
  if (more.sourceIndex === undefined) applyLoop.committed(ENTRIES.length);
  return applyLoop;
}

test('repeats lease revocations up to the checkpoint before the state moves past them', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const revokedAtDestination: bigint[][] = [];
  // The destination becomes unreachable at this point, and the process is killed while it waits.
  const dying = loop(state, {
    revokeOrphaned: async ids => {
      revokedAtDestination.push([...ids]);
      throw new Error('killed');
    },
  });
  await expect(dying.run(CHECKPOINT)).rejects.toThrow('killed');
  expect(revokedAtDestination).toEqual([[5n]]);
  await state.close();

  const again = await State.open(dir, CLUSTER);
  const reconciled: bigint[][] = [];
  const next = loop(again, {
    revokeOrphaned: async ids => {
      revokedAtDestination.push([...ids]);
    },
    reconcileLeases: async confirmed => {
      reconciled.push([...confirmed.leases()].map(([id]) => id));
      next.stop();
    },
  });
  await next.run(CHECKPOINT);
  expect(revokedAtDestination).toEqual([[5n], [5n]]);
  expect(reconciled).toEqual([[6n, 7n]]);
  expect(again.confirmed.index).toBe(4);
  await again.close();
});

test('advances the state to the end of the log without writing when the destination is ahead', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  // The writer has no methods, so any call would fail.
  await loop(state, {}).replayTo(3, CHECKPOINT);
  expect([...state.confirmedReader.leases()].map(([id]) => id)).toEqual([6n]);
  expect(state.confirmed.index).toBe(3);
  await state.close();
});

test('asks the reference member again about an ambiguous entry that another instance resolved', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const key = utf8ToByteString('a');
  const profile = () => sourceProfile(['3.5.30'], 3, 2);
  const reference = new ReferenceMember({
    status: async () => ({ raftAppliedIndex: toLong(1n) }) as never,
    range: async () => ({ kvs: [] }) as never,
  });
  const settled = await ChosenReadings.open(new DataDir(dir).chosenReadings);
  const resolver = new AmbiguityResolver({ reference, settled, logger });
  await loop(state, {}, [ambiguousPut(key, 1)], { profile, resolver }).replayTo(1, CHECKPOINT);
  // The reference member rejected the put.
  expect(state.getKey(key)).toBeUndefined();
  await state.close();
});

test('fails if the state is behind the checkpoint and the log no longer covers the gap', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const log = { base: { index: 3, term: 1 }, read: async () => [] } as unknown as SegmentedLog;
  const broken = loop(state, {}, [], { log });
  await expect(broken.run(CHECKPOINT)).rejects.toMatchObject({ code: 'STATE_BEHIND_CHECKPOINT' });
  expect(state.confirmed.index).toBe(0);
  await state.close();
});

test('skips entries up to the checkpoint and sends all later ones', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  // InternalRaftRequest with put (4), each to a different key.
  const entries = [1, 2, 3, 4].map(index => ({
    type: 0,
    term: 1,
    index,
    data: Buffer.from([0x22, 3, 0x0a, 1, 0x60 + index]),
  }));
  const sent: EntryEffects[] = [];
  const resumed = loop(
    state,
    {
      revokeOrphaned: async () => undefined,
      reconcileLeases: async () => undefined,
      waitForRoom: async () => undefined,
      submit: entry => {
        sent.push(entry);
        if (entry.position.index === 4) resumed.stop();
      },
    },
    entries,
  );
  await resumed.run({ ...CHECKPOINT, index: 2, revision: 3 });
  expect(sent.map(({ position }) => position.index)).toEqual([3, 4]);
  expect(sent.map(({ effects }) => effects)).toMatchObject([[{ key: 'c' }], [{ key: 'd' }]]);
  // Only two writes were sent, so no more than two keys can be listed.
  expect([1, 9].map(count => resumed.writtenKeys(count))).toEqual([['d'], ['d', 'c']]);
  expect(state.confirmed.index).toBe(2);
  expect(state.revision).toBe(5);
  await state.close();
});

test('pauses to batch entries that arrive in quick succession, but not for a single entry or a backlog', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const entries = Array.from({ length: 60 }, (_, i) => ({
    type: 0,
    term: 1,
    index: i + 1,
    data: Buffer.from([0x22, 3, 0x0a, 1, 0x20 + i]),
  }));
  const waits: [number, number][] = [];
  const batching = loop(
    state,
    {
      revokeOrphaned: async () => undefined,
      reconcileLeases: async () => undefined,
      waitForRoom: async () => undefined,
      submit: ({ position: { index } }) => {
        // The first four arrive as a backlog, read two at a time. Then come one, three, and all the
        // rest.
        if (index === 4) setImmediate(() => batching.committed(5));
        if (index === 5) setImmediate(() => batching.committed(8));
        if (index === 8) setImmediate(() => batching.committed(60));
        if (index === 60) setImmediate(() => batching.stop());
      },
    },
    entries,
    {
      log: {
        base: { index: 0, term: 0 },
        read: async (from: number, to: number) =>
          entries.slice(from - 1, from <= 4 ? Math.min(to, from + 1) : to),
      } as Partial<SegmentedLog> as SegmentedLog,
      sleep: async waitMs => waits.push([state.resolved.index, waitMs]),
    },
  );
  await batching.run({ ...CHECKPOINT, index: 0, term: 0 });
  expect(waits).toEqual([
    [8, 1],
    [60, 20],
  ]);
  expect(batching.writes).toBe(60);
  expect(batching.writtenKeys(60)).toEqual(['[', 'Z', 'Y']);
  await state.close();
});

test('checks for backpressure within a batch when entries are expensive', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const done: (string | number)[] = [];
  const applyLoop = loop(
    state,
    {
      revokeOrphaned: async () => undefined,
      reconcileLeases: async () => undefined,
      waitForRoom: async () => {
        if (done.at(-1) !== 'room') done.push('room');
      },
      submit: ({ position }) => {
        done.push(position.index);
        if (position.index === 4) applyLoop.stop();
      },
    },
    ENTRIES,
    {
      profile: () => {
        // Takes as long as an entry that copies a large number of users.
        const start = performance.now();
        while (performance.now() - start < 5);
        return sourceProfile(['3.5.30'], 1, 2);
      },
    },
  );
  await applyLoop.run({ ...CHECKPOINT, index: 0, term: 0 });
  expect(done.slice(0, 8)).toEqual(['room', 1, 'room', 2, 'room', 3, 'room', 4]);
  await state.close();
});

test('fails on a gap in the log before applying anything after it', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const withGap = loop(state, {}, ENTRIES.toSpliced(1, 1));
  await expect(withGap.run(CHECKPOINT)).rejects.toThrow('entry 3 instead of 2');
  expect(state.resolved.index).toBe(0);
  await state.close();
});

test('compares a destination that may have lost keys at its checkpoint, then sends later entries', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const atDestination = { ...CHECKPOINT, index: 2 };
  let checkpoint: Checkpoint = {
    ...atDestination,
    stage: seedingAt(startOfFullComparison(atDestination)),
  };
  const done: string[] = [];
  const comparing = loop(
    state,
    {
      get checkpoint() {
        return checkpoint;
      },
      revokeOrphaned: async () => undefined,
      reconcileLeases: async () => undefined,
      waitForRoom: async () => undefined,
      submit: ({ position }: EntryEffects) => {
        done.push(`sent ${position.index}`);
        if (position.index === 4) comparing.stop();
      },
    },
    ENTRIES,
    {
      sourceIndex: () => 4,
      install: {
        isDue: false,
        run: async () => undefined,
        onSkipped: () => undefined,
        compareWithState: async () => {
          done.push(`compared at ${state.confirmed.index}`);
          checkpoint = atDestination;
        },
      },
    },
  );
  comparing.committed(4);
  await comparing.run(checkpoint);
  expect(done).toEqual(['compared at 2', 'sent 3', 'sent 4']);
  await state.close();
});

test('defers the comparison until the state has caught up with the source, and keeps leases until then', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const seeding = {
    index: 0,
    term: 0,
    reached: utf8ToByteString(''),
    base: 'destination' as const,
  };
  let checkpoint: Checkpoint = { ...CHECKPOINT, index: 0, term: 0, stage: seedingAt(seeding) };
  const compared: number[] = [];
  const revokedLate: bigint[] = [];
  let source: number | undefined;
  const comparing = loop(
    state,
    {
      get checkpoint() {
        return checkpoint;
      },
      revokeOrphaned: async ids => void revokedLate.push(...ids),
      reconcileLeases: async () => comparing.stop(),
    },
    ENTRIES,
    {
      sourceIndex: () => source,
      install: {
        isDue: false,
        run: async () => undefined,
        onSkipped: () => undefined,
        compareWithState: async () => {
          compared.push(state.confirmed.index);
          expect(revokedLate).toEqual([]);
          checkpoint = { ...checkpoint, stage: REPLICATING };
        },
      },
    },
  );
  const running = comparing.run(checkpoint);
  const turn = () => new Promise(resolve => setTimeout(resolve, 20));
  await turn();
  // Entries arrive in batches, and the source's position becomes known between two of them.
  comparing.committed(2);
  await turn();
  expect(compared).toEqual([]);
  source = 4;
  comparing.committed(3);
  await turn();
  expect(compared).toEqual([]);
  comparing.committed(4);
  await running;
  expect(compared).toEqual([4]);
  expect(revokedLate).toEqual([5n]);
  await state.close();
});

test('keeps leases alive before it waits for a snapshot, which may outlast them', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  await loop(state, {}).replayTo(2, CHECKPOINT);
  const kept: bigint[] = [];
  const installing = loop(
    state,
    {
      keepLeases: async confirmed => void kept.push(...[...confirmed.leases()].map(([id]) => id)),
      revokeOrphaned: async () => undefined,
    },
    ENTRIES,
    {
      install: {
        isDue: true,
        run: async () => {
          expect(kept).toEqual([5n, 6n]);
          throw new Error('installed');
        },
        onSkipped: () => undefined,
        compareWithState: async () => undefined,
      },
    },
  );
  await expect(installing.run(CHECKPOINT)).rejects.toThrow('installed');
  await state.close();
});

test.each<[string, CheckpointFields]>([
  ['ID', { known: { index: 2, id: 77n } }],
  ['term', { term: 9 }],
])("stops if an entry in the log differs from the destination's by its %s", async (_, other) => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  // InternalRaftRequest with its ID (1) and put (4).
  const entries = [1, 2, 3, 4].map(index => ({
    type: 0,
    term: 1,
    index,
    data: Buffer.from([0x08, 10 + index, 0x22, 3, 0x0a, 1, 0x60 + index]),
  }));
  const sent: number[] = [];
  const writer: Partial<ApplyLoopOptions['writer']> = {
    revokeOrphaned: async () => undefined,
    reconcileLeases: async () => undefined,
    waitForRoom: async () => undefined,
    submit: ({ position }) => {
      sent.push(position.index);
      if (position.index === 4) same.stop();
    },
  };
  const checkpoint = { ...CHECKPOINT, index: 3, known: { index: 2, id: 12n } };
  const refused = loop(state, writer, entries).run({ ...checkpoint, ...other });
  await expect(refused).rejects.toMatchObject({ code: 'SOURCE_HISTORY_DIVERGED' });
  expect(sent).toEqual([]);
  await state.close();
  const freshDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(freshDir);
  const empty = await State.open(freshDir, CLUSTER);
  const same = loop(empty, writer, entries);
  await same.run(checkpoint);
  expect(sent).toEqual([4]);
  await empty.close();
});

test('does not let the writer wait for entries that are applied only after the batching delay', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-apply-loop-'));
  dirs.push(dir);
  const state = await State.open(dir, CLUSTER);
  const events: string[] = [];
  const applying = loop(
    state,
    {
      revokeOrphaned: async () => undefined,
      reconcileLeases: async () => undefined,
      waitForRoom: async () => undefined,
      submit: ({ position }, hasMore) => {
        events.push(`${position.index}, ${hasMore ? 'more' : 'last'}`);
        if (position.index === 1) applying.committed(4);
        if (position.index === 4) applying.stop();
      },
    },
    ENTRIES,
    { sourceIndex: () => 3, sleep: async () => events.push('delay') },
  );
  applying.committed(3);
  await applying.run({ ...CHECKPOINT, index: 0, term: 0 });
  expect(events).toEqual(['1, more', '2, more', '3, last', 'delay', '4, last']);
  await state.close();
});
