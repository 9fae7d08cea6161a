import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../../src/checkpoint/types.ts';
import { promotionText } from '../../../src/cli/promote/report.ts';
import type { Permit } from '../../../src/clusters/overwrite/gate.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import type { PromotionRequest } from '../../../src/promotion/types.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { MirrorPromotion } from '../../../src/mirror/promote/promotion.ts';
import type { PromotionPipeline } from '../../../src/mirror/promote/promotion-pipeline.ts';
import { PromotionRecordStore } from '../../../src/mirror/promote/promotion-record-store.ts';
import {
  AuthRecheck,
  type AuthRecheckOptions,
} from '../../../src/mirror/writer/auth/auth-recheck.ts';
import type { DestinationParts } from '../../../src/mirror/writer/parts.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { advanceUntil, useFakeClock } from '../../kit/clock.ts';
import { printed } from '../../kit/printed.ts';
import { asWriter } from '../../kit/unguarded.ts';

const logger = createLogger({ level: 'fatal', format: 'json' });

const filter = keyFilterOf(loadConfig({}, {}));

// The fake clients do not store the promotion record.
beforeEach(() => {
  const permit = vi.spyOn(PromotionRecordStore.prototype, 'permit');
  permit.mockResolvedValue({ writer: asWriter } as unknown as Permit<'promotion'>);
  return () => permit.mockRestore();
});

function promotionOf(request: Partial<PromotionRequest>, flags: GivenFlags = {}): MirrorPromotion {
  const errors = new ErrorLog(logger, new Metrics());
  const context = { config: loadConfig(flags, {}), environment: {}, logger, errors };
  return new MirrorPromotion(context, {
    request: {
      dryRun: false,
      acceptLoss: false,
      check: false,
      bumpMargin: undefined,
      bumpLimit: 60,
      leaseGrace: 0,
      leaseLimit: 30,
      ...request,
    },
    clusterId: 1n,
    probe: { listeningSinceMs: 0, isAnswering: async () => false },
    compare: async () => 0,
  });
}

/** A client of an empty destination. */
const emptyClient = { range: async () => ({ kvs: [] }) };

/** A client of a destination whose revisions are all above the source's. */
function highClient(checkpoint: Checkpoint): object {
  const kvs = [{ value: encodeCheckpoint(checkpoint), create_revision: 5_000 }];
  return {
    range: async ({ revision }: { revision?: unknown }) => {
      const etcd = 'required revision has been compacted';
      if (revision !== undefined) throw new SyncerError('DEST_REFUSED', etcd, { etcd });
      return { kvs, header: { revision: 5_000 } };
    },
    mayCompact: async () => true,
    status: async () => ({ leader: toLong(1n) }),
    bulk: { txn: async () => ({}) },
  };
}

test('only warns about a low revision if --bump-revision is given after clients were admitted', async () => {
  const promotion = promotionOf({ bumpMargin: 0 });
  const client = { range: async () => ({ header: { revision: 70 } }) };
  const replication = {
    received: 5,
    committed: 5,
    storage: {
      state: {
        liveKeys: () => [],
        confirmed: { index: 5, term: 1 },
        confirmedReader: { leases: () => new Map() },
      },
    },
    destination: { client },
  };
  const promoted = {
    kind: 'promoted' as const,
    atMs: 1,
    isComplete: true,
    highestRevision: 100,
    bumpTo: undefined,
    openMs: 2,
    leaseGrace: 0,
    areLeasesSettled: true,
  };
  const found = checkpointWith({ index: 5, term: 1, revision: 100, writer: '' });
  const { signal } = new AbortController();
  await promotion.resume(
    replication as unknown as PromotionPipeline,
    { ...found, stage: promoted },
    signal,
  );
  const warningText = promotion.status.warnings.map(({ text }) => text).join();
  expect(warningText).toContain("the standby's revision (70) is not above the primary's (100)");
  expect(warningText).not.toContain('--bump-revision');
});

test('never promotes an empty destination if the source died before sending anything', async () => {
  const checkpoint = checkpointWith({ index: 0, term: 0, revision: 0, writer: '' });
  const replication = {
    received: 0,
    committed: 0,
    sourceCommitted: 900,
    isReady: true,
    isDrained: true,
    silentMs: 60_000,
    writes: 0,
    readIndex: async () => undefined,
    storage: {
      state: {
        liveKeys: () => [],
        confirmed: { index: 0, term: 0 },
        confirmedReader: { revision: 0, leases: () => new Map() },
      },
    },
    destination: {
      writer: { checkpoint, consistent: true },
      client: highClient(checkpoint),
      filter,
    },
  };
  const { signal } = new AbortController();
  const promotion = promotionOf({ acceptLoss: true, dryRun: true });
  await promotion.run(replication as unknown as PromotionPipeline, signal);
  const { ready, hindrances, warnings } = promotion.status;
  expect([ready, hindrances.map(({ code }) => code)]).toEqual([false, ['PROMOTE_INCONSISTENT']]);
  const warningText = warnings.map(({ text }) => text).join();
  expect(warningText).toContain('900 entries that the primary has committed never arrived');
  expect(warningText).toContain('it is not known when replication was last caught up');
});

/** A pipeline that has fully caught up. */
function replicationOf(hooks: {
  readonly freeze: () => Promise<void>;
  readonly promote: () => Promise<void>;
}): PromotionPipeline {
  const checkpoint = checkpointWith({ index: 5, term: 1, revision: 9, writer: '' });
  const auth = { users: new Map(), roles: new Map(), enabled: false };
  const replication = {
    received: 5,
    committed: 5,
    isReady: true,
    isDrained: true,
    silentMs: 0,
    writes: 0,
    readIndex: async () => 5,
    freeze: hooks.freeze,
    storage: {
      state: {
        liveKeys: () => [],
        confirmed: { index: 5, term: 1 },
        confirmedReader: { revision: 9, auth, leases: () => new Map() },
      },
    },
    destination: {
      writer: { checkpoint, consistent: true, promote: hooks.promote },
      client: highClient(checkpoint),
      filter,
    },
  };
  return replication as unknown as PromotionPipeline;
}

test('rechecks users that a delayed request may have changed before writing the promotion record', async () => {
  const done: string[] = [];
  const replication = replicationOf({
    freeze: async () => undefined,
    promote: async () => {
      done.push('mark');
      throw new Error('stopped');
    },
  });
  const { writer, client } = replication.destination;
  const ended = new AbortController();
  const late = new AuthRecheck(
    {} as DestinationParts,
    {
      signal: ended.signal,
      onDue: () => undefined,
    } as unknown as AuthRecheckOptions,
  );
  late.schedule('alice');
  const none = async () => [];
  const destination = {
    client: { ...client, userNames: none, roleNames: none },
    writer: { ...writer, unansweredAuth: late.subjects },
    auth: {
      held: [],
      target: (_: unknown, source: unknown) => source,
      reviewsOf: () => [],
      reapply: async (subject: string) => done.push(subject),
    },
    filter,
  };
  const running = promotionOf({}).run(
    { ...replication, destination } as unknown as PromotionPipeline,
    new AbortController().signal,
  );
  await expect(running).rejects.toThrow('stopped');
  ended.abort();
  expect(done).toEqual(['alice', 'mark']);
});

test('does not claim that replication continues if stopped while writing the promotion record', async () => {
  const replication = replicationOf({
    freeze: async () => undefined,
    promote: () => Promise.reject(new Error('stopped')),
  });
  const { signal } = new AbortController();
  const promotion = promotionOf({});
  const running = promotion.run(replication, signal);
  promotion.failed(toSyncerError(await running.catch((error: unknown) => error)));
  expect(promotion.status.error).toMatchObject({ code: 'INTERRUPTED' });
  expect(printed(promotionText(promotion.status))).not.toContain('replication continues');
});

test('can be cancelled while it waits for the last entries', async () => {
  const promotion = promotionOf({});
  const freeze = (): Promise<void> => {
    promotion.cancel();
    return new Promise(() => undefined);
  };
  const replication = replicationOf({ freeze, promote: async () => undefined });
  await expect(promotion.run(replication, new AbortController().signal)).rejects.toMatchObject({
    code: 'PROMOTE_CALLED_OFF',
  });
  expect(promotion.status.step).toBe('refused');
});

test('reports both the cancellation and the blockers if cancelled before the source responds', () => {
  const promotion = promotionOf({});
  promotion.cancel();
  expect(printed(promotionText(promotion.status))).toMatch(
    /PROMOTE_SOURCE_SILENT.*PROMOTE_CALLED_OFF/s,
  );
});

test('cannot be cancelled once the promotion record is being written', async () => {
  const promotion = promotionOf({});
  let isCancelled: boolean | undefined;
  const promote = async (): Promise<void> => {
    isCancelled = promotion.cancel();
    throw new Error('stopped');
  };
  const replication = replicationOf({ freeze: async () => undefined, promote });
  await expect(promotion.run(replication, new AbortController().signal)).rejects.toThrow('stopped');
  expect(isCancelled).toBe(false);
});

test('requires --accept-loss if the source dies before sending entries that it reported as committed', async () => {
  const checkpoint = checkpointWith({ index: 5, term: 1, revision: 9, writer: '' });
  const answers = [5, 6];
  const confirmedReader = { revision: 9, leases: () => new Map() };
  const replication = {
    received: 5,
    committed: 5,
    isReady: true,
    isDrained: true,
    silentMs: 60_000,
    writes: 0,
    readIndex: async () => answers.shift(),
    freeze: () => Promise.reject(new Error('replication was ended')),
    storage: { state: { liveKeys: () => [], confirmed: { index: 5, term: 1 }, confirmedReader } },
    destination: {
      writer: { checkpoint, consistent: true },
      client: highClient(checkpoint),
      filter,
    },
  };
  const { signal } = new AbortController();
  await expect(
    promotionOf({}).run(replication as unknown as PromotionPipeline, signal),
  ).rejects.toMatchObject({
    code: 'PROMOTE_SOURCE_SILENT',
  });
});

test('refuses if the source has accepted a write during a slow end of replication', async () => {
  useFakeClock();
  const promote = vi.fn(() => Promise.reject(new Error('the record was written')));
  const freeze = async (): Promise<void> => {
    vi.advanceTimersByTime(60_000);
    Object.assign(replication, { writesAfter: async () => 1 });
  };
  const replication = replicationOf({ freeze, promote });
  let error: unknown;
  const running = promotionOf({}).run(replication, new AbortController().signal);
  running.catch(thrown => (error = thrown));
  await advanceUntil(() => error !== undefined, 'the refusal');
  expect(error).toMatchObject({ code: 'PROMOTE_SOURCE_WRITTEN' });
  expect(promote).not.toHaveBeenCalled();
});

test('after a crash, renews leases before it raises the revision', async () => {
  const events: string[] = [];
  const held = new Set<bigint>();
  const leases = {
    has: (id: bigint) => held.has(id),
    isUnverified: () => true,
    ttlOf: () => 600,
    adopt: (id: bigint) => held.add(id),
    renew: async (ids: readonly bigint[]) => void events.push(`renew ${ids}`),
  };
  const client = {
    mayCompact: async () => true,
    status: async () => ({ leader: toLong(1n) }),
    range: async ({ range_end, count_only }: { range_end?: Uint8Array; count_only?: boolean }) => {
      // No key is missing its lease. The count request reads the destination's current revision.
      if (range_end !== undefined || count_only === true) return { kvs: [] };
      events.push('raise');
      throw new SyncerError('DEST_PERMISSION', 'refused');
    },
  };
  const replication = {
    received: 5,
    committed: 5,
    retire: async () => ({ text: '', missed: 0 }),
    storage: {
      state: {
        liveKeys: () => [],
        confirmed: { index: 5, term: 1 },
        confirmedReader: { leases: () => new Map([[7n, { ttl: 60 }]]) },
      },
    },
    destination: { client: { ...client, bulk: client }, leases, filter, writer: {} },
  };
  const promoted = {
    kind: 'promoted' as const,
    atMs: 1,
    isComplete: false,
    highestRevision: 100,
    bumpTo: 200,
    openMs: undefined,
    leaseGrace: 0,
    areLeasesSettled: false,
  };
  const found = checkpointWith({ index: 5, term: 1, revision: 100, writer: '' });
  const { signal } = new AbortController();
  const resumed = promotionOf({}).resume(
    replication as unknown as PromotionPipeline,
    { ...found, stage: promoted },
    signal,
  );
  await expect(resumed).rejects.toMatchObject({ code: 'DEST_PERMISSION' });
  expect(events).toEqual(['renew 7', 'raise']);
});

test('restores leases that expired during the downtime before it admits clients', async () => {
  const events: string[] = [];
  const held = new Set<bigint>();
  const leases = {
    has: (id: bigint) => held.has(id),
    isUnverified: () => true,
    adopt: (id: bigint) => held.add(id),
    // Only one of the two leases still exists.
    renew: async () => void held.delete(8n),
    grant: async (grants: ReadonlyMap<bigint, number>) => {
      events.push(`grant ${[...grants]}`);
      throw new SyncerError('DEST_PERMISSION', 'enough');
    },
  };
  const state = new MemoryState();
  state.advance([7n, 8n].map(id => ({ kind: 'lease-grant', id, ttl: 60 })));
  const replication = {
    received: 5,
    committed: 5,
    retire: async () => ({ text: '', missed: 0 }),
    storage: {
      state: { liveKeys: () => [], confirmed: { index: 5, term: 1 }, confirmedReader: state },
    },
    destination: {
      client: { ...emptyClient, bulk: emptyClient },
      leases,
      filter,
    },
  };
  const promoted = {
    kind: 'promoted' as const,
    atMs: 1,
    isComplete: false,
    highestRevision: 100,
    bumpTo: undefined,
    openMs: undefined,
    leaseGrace: 0,
    areLeasesSettled: false,
  };
  const found = checkpointWith({ index: 9, term: 1, revision: 100, writer: '' });
  const resumed = promotionOf({}).resume(
    replication as unknown as PromotionPipeline,
    { ...found, stage: promoted },
    new AbortController().signal,
  );
  await expect(resumed).rejects.toMatchObject({ code: 'DEST_PERMISSION' });
  expect(events).toEqual(['grant 8,60']);
});

test('keeps leases alive while it waits for the source to remove the learner', async () => {
  const events: string[] = [];
  const replication = {
    received: 5,
    committed: 5,
    retire: async () => {
      await sleep(50);
      events.push('retired');
      return { text: '', missed: 0 };
    },
    storage: {
      state: {
        liveKeys: () => [],
        confirmed: { index: 5, term: 1 },
        confirmedReader: { leases: () => new Map([[7n, { ttl: 5 }]]) },
      },
    },
    destination: {
      client: { ...emptyClient, bulk: emptyClient },
      filter,
      leases: {
        has: () => true,
        forget: () => undefined,
        isUnverified: () => false,
        ttlOf: () => 5,
        renew: async () => void events.push('renewed'),
        pause: () => {
          events.push('paused');
          throw new Error('enough');
        },
      },
    },
  };
  const promoted = {
    kind: 'promoted' as const,
    atMs: 1,
    isComplete: false,
    highestRevision: 100,
    bumpTo: undefined,
    openMs: undefined,
    leaseGrace: 0,
    areLeasesSettled: false,
  };
  const found = checkpointWith({ index: 5, term: 1, revision: 100, writer: '' });
  const { signal } = new AbortController();
  const promotion = promotionOf({});
  const resumed = promotion.resume(
    replication as unknown as PromotionPipeline,
    { ...found, stage: promoted },
    signal,
  );
  await expect(resumed).rejects.toThrow('enough');
  expect(events).toEqual(['retired', 'renewed', 'paused']);
});

test.each([
  [0, true],
  [2, false],
  [undefined, false],
])(
  'with %s missed writes, the promotion is recorded as complete: %s',
  async (missed, isComplete) => {
    const change = vi.spyOn(PromotionRecordStore.prototype, 'change');
    change.mockRejectedValue(new Error('enough'));
    onTestFinished(() => change.mockRestore());
    const replication = replicationOf({
      freeze: async () => undefined,
      promote: async () => undefined,
    });
    const { destination } = replication;
    Object.assign(replication, { promoted: vi.fn(), retire: async () => ({ text: '', missed }) });
    Object.assign(destination.client, {
      bulk: { ...destination.client.bulk, ...emptyClient },
      grantOwnLease: async () => ({ id: 7n }),
    });
    Object.assign(destination, { leases: { pause: async () => undefined } });
    const running = promotionOf({}).run(replication, new AbortController().signal);
    await expect(running).rejects.toThrow('enough');
    expect(change).toHaveBeenCalledWith(expect.objectContaining({ isComplete }));
  },
);

test('warns about leases that expire within --lease-grace, whatever the current TTL floor', async () => {
  const replication = replicationOf({
    freeze: async () => undefined,
    promote: async () => undefined,
  });
  const atDestination = new Map([
    [1n, 60],
    [2n, 60],
    [3n, 3_600],
  ]);
  const leases = new Map([
    [1n, { ttl: 15 }],
    [2n, { ttl: 55 }],
    [3n, { ttl: 3_600 }],
  ]);
  Object.assign(replication.storage.state.confirmedReader, {
    leases: () => leases,
    scanAttachments: () => [],
  });
  Object.assign(replication.destination, {
    leases: { ttlOf: (id: bigint) => atDestination.get(id) },
  });
  const warningsOf = async (leaseLimit: number): Promise<string> => {
    const request = { dryRun: true, leaseGrace: 30, leaseLimit };
    const promotion = promotionOf(request, { leaseTtlFloor: '10m' });
    await promotion.run(replication, new AbortController().signal);
    return promotion.status.warnings.map(({ text }) => text).join();
  };
  expect(await warningsOf(0)).toContain('1 lease will expire before --lease-grace is over');
  // Leases with their source TTL are kept alive for the grace period.
  expect(await warningsOf(30)).not.toContain('will expire before --lease-grace is over');
});
