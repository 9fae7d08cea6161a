import { setTimeout as sleep } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import type { AuthWriter } from '../../../src/mirror/writer/auth/auth-writer.ts';
import { LeaseKeeper } from '../../../src/mirror/writer/leases/lease-keeper.ts';
import { DestinationWriter, type WriterOptions } from '../../../src/mirror/writer/writer.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { advanceUntil, useFakeClock } from '../../kit/clock.ts';
import { asWriter } from '../../kit/unguarded.ts';
import { CHECKPOINT_KEY, FakeDestination, type Fate } from './fake-destination.ts';

const LOCAL = { clusterId: 1n, confirmed: { index: 0, term: 0 }, checkpointIndex: 0 };

/** A writer whose batches hold a single put. */
function writerTo(
  destination: FakeDestination,
  confirmed: number[] = [],
  options: Partial<WriterOptions> = {},
): DestinationWriter {
  const client = asWriter(destination);
  const logger = createLogger({ level: 'silent', format: 'json' });
  return new DestinationWriter({
    client,
    leases: new LeaseKeeper(client, 0, logger, () => undefined),
    auth: undefined,
    saves: { create: () => expect.unreachable(), list: () => expect.unreachable() },
    filter: new KeyFilter({
      prefixes: [],
      excludePrefixes: [],
      destPrefix: undefined,
      checkpointPrefix: CHECKPOINT_KEY,
    }),
    limits: txnLimits(2, 1_572_864),
    clusterId: 1n,
    checkpointKey: CHECKPOINT_KEY,
    onNonempty: 'merge',
    writerName: 'w',
    logger,
    onConfirmed: async ({ index }) => {
      confirmed.push(index);
    },
    ...options,
  });
}

test('fills a batch while more entries are coming, but does not wait for them forever', async () => {
  useFakeClock();
  const confirmed: number[] = [];
  const limits = txnLimits(5, 1_572_864);
  const writer = writerTo(new FakeDestination(), confirmed, { limits });
  await writer.open(LOCAL);
  const running = writer.run();
  let index = 0;
  const confirmedAfter = async (entries: number, hasMore: boolean): Promise<number[]> => {
    for (let i = 0; i < entries; i += 1) {
      index += 1;
      const effects = [
        { kind: 'put', key: bytes(`k${index}`), value: bytesOf(index), lease: 0n } as const,
      ];
      writer.submit({ position: { index, term: 1 }, revision: index, effects }, hasMore);
    }
    await vi.advanceTimersByTimeAsync(5);
    return confirmed.splice(0);
  };
  expect(await confirmedAfter(1, true)).toEqual([1]);
  expect(await confirmedAfter(2, true)).toEqual([]);
  expect(await confirmedAfter(1, false)).toEqual([4]);
  expect(await confirmedAfter(limits.batchOps - 1, true)).toEqual([]);
  expect(await confirmedAfter(1, true)).toEqual([index]);
  expect(await confirmedAfter(1, true)).toEqual([]);
  await vi.advanceTimersByTimeAsync(50);
  expect(confirmed).toEqual([index]);
  writer.stop();
  await running;
});

test('applies every batch once and in order when requests are reordered or lost', async () => {
  const fate = fc.constantFrom<Fate>(
    ...(['answered', 'answered', 'overtaken', 'overtaken', 'late', 'repeated'] as const),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(fate, { maxLength: 30 }), async fates => {
      const destination = new FakeDestination();
      const confirmed: number[] = [];
      const writer = writerTo(destination, confirmed);
      await writer.open(LOCAL);
      destination.fates = [...fates];
      const running = writer.run();
      const indexes = Array.from({ length: 12 }, (_, i) => i + 1);
      for (const index of indexes) {
        const put = {
          kind: 'put',
          key: bytes(`k${index}`),
          value: bytesOf(index),
          lease: 0n,
        } as const;
        writer.submit({ position: { index, term: 1 }, revision: index, effects: [put] });
      }
      expect(await writer.drain(60_000)).toBe(true);
      writer.stop();
      await running;
      expect(destination.done).toEqual(indexes.map(String));
      expect(confirmed).toEqual(indexes);
    }),
    { numRuns: 25 },
  );
}, 60_000);

test('compares users and roles after --auth=skip is dropped, even after a refused offline promotion', async () => {
  const destination = new FakeDestination();
  const auth = {} as AuthWriter;
  await writerTo(destination).open(LOCAL);
  const promoting = writerTo(destination, [], { auth });
  await promoting.open({ ...LOCAL, isGone: true });
  expect(promoting.consistent).toBe(true);
  const next = writerTo(destination, [], { auth });
  await next.open(LOCAL);
  expect(next.checkpoint).toMatchObject({
    stage: { progress: { base: 'destination' } },
    policy: { skipsAuth: false },
  });
});

test('never prunes without the source, and keeps the record that foreign keys exist', async () => {
  const destination = new FakeDestination();
  await writerTo(destination, [], { onNonempty: 'merge' }).open(LOCAL);
  const promoting = writerTo(destination, [], { onNonempty: 'prune' });
  await promoting.open({ ...LOCAL, isGone: true });
  expect([promoting.consistent, promoting.checkpoint?.policy.keepsForeign]).toEqual([true, true]);
  const next = writerTo(destination, [], { onNonempty: 'prune' });
  await next.open(LOCAL);
  expect(next.checkpoint).toMatchObject({
    stage: { progress: { base: 'destination' } },
    policy: { keepsForeign: false },
  });
});

test('warns once after a prefix change that keys outside the new prefixes remain', async () => {
  const destination = new FakeDestination();
  await writerTo(destination).open(LOCAL);
  const lines: string[] = [];
  const logger = createLogger({
    level: 'warn',
    format: 'json',
    destination: { write: line => lines.push(line) },
  });
  const filter = new KeyFilter({
    prefixes: [bytes('a/')],
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: CHECKPOINT_KEY,
  });
  await writerTo(destination, [], { filter, logger }).open(LOCAL);
  await writerTo(destination, [], { filter, logger }).open(LOCAL);
  expect(lines).toEqual([expect.stringContaining('delete them manually')]);
});

test('runs concurrent requests one after the other', async () => {
  const writer = writerTo(new FakeDestination());
  await writer.open(LOCAL);
  const promoted = {
    kind: 'promoted' as const,
    atMs: 1,
    isComplete: true,
    highestRevision: 1,
    openMs: undefined,
    bumpTo: undefined,
    leaseGrace: 0,
    areLeasesSettled: false,
  };
  const promote = (): Promise<void> => writer.promote({ index: 0, term: 0 }, 1, promoted);
  const both = Promise.allSettled([promote(), promote()]);
  const running = writer.run();
  expect(await both).toMatchObject([
    { status: 'fulfilled' },
    { status: 'rejected', reason: { code: 'DEST_PROMOTED' } },
  ]);
  writer.stop();
  await running;
});

function bytesOf(index: number): Uint8Array {
  return Buffer.from(String(index));
}

test('rejects requests after it has stopped', async () => {
  const writer = writerTo(new FakeDestination());
  await writer.open(LOCAL);
  writer.stop();
  await writer.run();
  const promoted = {
    kind: 'promoted' as const,
    atMs: 1,
    isComplete: true,
    highestRevision: 1,
    openMs: undefined,
    bumpTo: undefined,
    leaseGrace: 0,
    areLeasesSettled: false,
  };
  await expect(writer.promote({ index: 1, term: 1 }, 1, promoted)).rejects.toThrow('aborted');
});

test('restores a lease that is lost during startup after the ones already being restored', async () => {
  const destination = new FakeDestination();
  const granted: bigint[] = [];
  const leaseGrant = async (id: bigint, ttl: number) => {
    granted.push(id);
    if (granted.length === 1) writer.onLeaseLost(1n);
    // The lease that is lost in the meantime takes longer to grant than the earlier ones.
    await sleep(granted.length * 20);
    return { id, ttl };
  };
  Object.assign(destination, { leases: async () => ({ leases: [{ ID: 1 }] }), leaseGrant });
  const writer = writerTo(destination);
  await writer.open(LOCAL);
  const running = writer.run();
  const state = new MemoryState();
  state.advance([1n, 2n].map(id => ({ kind: 'lease-grant', id, ttl: 60 })));
  await writer.reconcileLeases(state);
  expect(await writer.drain(60_000)).toBe(true);
  writer.stop();
  await running;
  expect(granted).toEqual([2n, 1n]);
  expect(writer.consistent).toBe(true);
});

test('does not repeat completed revocations when one fails', async () => {
  const destination = new FakeDestination();
  const revoked: bigint[] = [];
  const leaseRevoke = async (id: bigint) => {
    revoked.push(id);
    await sleep(1);
    if (revoked.length === 200) throw new SyncerError('DEST_UNREACHABLE', 'lost');
  };
  const leaseTimeToLive = async () => ({ TTL: 60, grantedTTL: 60, keys: [] });
  Object.assign(destination, { leaseRevoke, leaseTimeToLive });
  const writer = writerTo(destination);
  await writer.open(LOCAL);
  const ids = Array.from({ length: 300 }, (_, i) => BigInt(i + 1));
  const effects = ids.map(id => ({ kind: 'lease-revoke', id }) as const);
  writer.submit({ position: { index: 1, term: 1 }, revision: 1, effects });
  const running = writer.run();
  expect(await writer.drain(60_000)).toBe(true);
  writer.stop();
  await running;
  expect(new Set(revoked)).toEqual(new Set(ids));
  // Only those in flight at the time of the failure may be repeated.
  expect(revoked.length - ids.length).toBeLessThanOrEqual(64);
});

test('keeps the leases of an old state alive until the new state replaces them', async () => {
  const destination = new FakeDestination();
  const existing = [1, 2, 3].map(ID => ({ ID }));
  Object.assign(destination, { leases: async () => ({ leases: existing }) });
  const leases = new LeaseKeeper(
    asWriter(destination),
    60,
    createLogger({ level: 'silent', format: 'json' }),
    () => undefined,
  );
  const held = () => [1n, 2n, 3n, 4n].filter(id => leases.has(id));
  const stateOf = (...ids: readonly bigint[]): MemoryState => {
    const state = new MemoryState();
    state.advance(ids.map(id => ({ kind: 'lease-grant', id, ttl: 60 })));
    return state;
  };
  const writer = writerTo(destination, [], { leases });
  await writer.open(LOCAL);
  await writer.keepLeases(stateOf(1n, 2n, 4n));
  expect(held()).toEqual([1n, 2n]);
  const running = writer.run();
  await writer.reconcileLeases(stateOf(2n, 3n));
  expect(held()).toEqual([2n, 3n]);
  writer.stop();
  await running;
});

test('notices an unreachable destination within a minute even if the source is idle', async () => {
  useFakeClock();
  const destination = new FakeDestination();
  const confirmed: number[] = [];
  const noted: string[] = [];
  const writer = writerTo(destination, confirmed, {
    onRetry: ({ code }) => noted.push(code),
    onRecovered: () => noted.push('recovered'),
  });
  await writer.open(LOCAL);
  const running = writer.run();
  // The entry has no effects, so the checkpoint is not written yet.
  writer.submit({ position: { index: 7, term: 1 }, revision: 3, effects: [] });
  await advanceUntil(() => confirmed.length > 0, 'the confirmation', 1_000);
  expect(confirmed).toEqual([7]);
  expect(writer.checkpoint?.index).toBe(0);
  destination.fates = ['refused'];
  await vi.advanceTimersByTimeAsync(60_000);
  await advanceUntil(() => noted.length > 1, 'the retry', 1_000);
  expect(noted).toEqual(['DEST_UNREACHABLE', 'recovered']);
  expect(writer.checkpoint).toMatchObject({ index: 7, term: 1, revision: 3 });
  const { version } = destination;
  await vi.advanceTimersByTimeAsync(50_000);
  expect(destination.version).toBe(version);
  writer.stop();
  await running;
});
