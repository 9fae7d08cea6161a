import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { untilAborted } from '../../../src/base/util/pause.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { PromotionQueue } from '../../../src/server/operations/promotion-queue.ts';
import { SOURCE_PROBE_MS, SOURCE_TIMEOUT_MS } from '../../../src/promotion/source-wait.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import type { Pipeline } from '../../../src/mirror/pipeline/pipeline.ts';
import { Promoter } from '../../../src/mirror/promote/promoter.ts';
import { RaftOfflineSource } from '../../../src/mirror/sources/raft/offline-source.ts';
import { OperationController } from '../../../src/server/operations/controller.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { asWriter } from '../../kit/unguarded.ts';
import { FakeDestination } from '../writer/fake-destination.ts';

const request = {
  dryRun: true,
  acceptLoss: true,
  check: false,
  bumpMargin: undefined,
  bumpLimit: 0,
  leaseGrace: 0,
  leaseLimit: 30,
};

const storage = { state: { confirmedReader: { compactRevision: -1 } } };
const logger = createLogger({ level: 'fatal', format: 'json' });

function promotionsOf(
  flags: GivenFlags = {},
  replication?: Partial<Pipeline>,
  errors = new ErrorLog(logger, new Metrics()),
) {
  const queue = new PromotionQueue(asked =>
    replication?.isWriting ? promoter.run(asked, replication as Pipeline) : promoter.enqueue(asked),
  );
  const config = loadConfig({ dataDir: '/srv/empty', ...flags }, {});
  const context = {
    config,
    environment: {},
    logger,
    errors,
    promotions: queue,
    observedLoss: () => undefined,
    operations: new OperationController(errors),
  };
  const promoter: Promoter = new Promoter(context, {
    source: { openOffline: RaftOfflineSource.open, isAnswering: async () => false },
    pipeline: () => replication as Pipeline | undefined,
  });
  return Object.assign(promoter, { queue });
}

test.each([
  [true, 'overdue'],
  [false, 'waiting'],
])('a standalone `promote` with dryRun=%s starts as %s', (dryRun, waiting) => {
  const promotions = promotionsOf();
  promotions.enqueueAsCommand({ ...request, dryRun });
  expect([promotions.isPromoteCommand, promotions.waiting]).toEqual([true, waiting]);
});

test('does not run a refused promotion later', async () => {
  const promotions = promotionsOf();
  promotions.queue.begin({ ...request, dryRun: false });
  expect(promotions.waiting).toBe('overdue');
  promotions.refuse(new SyncerError('PROMOTE_STANDBY', 'passive'));
  expect(promotions.queue.current?.status).toMatchObject({
    step: 'refused',
    error: { code: 'PROMOTE_STANDBY' },
  });
  const { signal } = new AbortController();
  expect(await promotions.withConnectTimeout(signal, async search => search.aborted)).toBe(false);
  const unreachable = new SyncerError('SOURCE_UNREACHABLE', 'away');
  expect(promotions.beginOffline(unreachable, 1n)).toBeUndefined();
});

test('resumes connecting to the source if the promotion that interrupted it is cancelled', async () => {
  const promotions = promotionsOf();
  const asked = { ...request, dryRun: false };
  const { signal } = new AbortController();
  const connect = (search: AbortSignal): Promise<never> =>
    new Promise((_, reject) => search.addEventListener('abort', () => reject(search.reason)));
  const ended = promotions.withConnectTimeout(signal, connect).catch((error: unknown) => error);
  promotions.queue.begin(asked);
  expect(() => promotions.queue.begin({ ...asked, check: true })).toThrow(
    expect.objectContaining({ code: 'PROMOTE_UNDER_WAY' }),
  );
  const status = await promotions.queue.cancel(asked);
  expect(status).toMatchObject({ step: 'refused', error: { code: 'PROMOTE_CALLED_OFF' } });
  expect(await ended).toMatchObject({ code: 'PROMOTE_SOURCE_SILENT' });
  expect(promotions.waiting).toBe('none');
  expect(await promotions.withConnectTimeout(signal, async search => search.aborted)).toBe(false);
});

test('can connect to the source again after a promotion requested before the first connection is refused', async () => {
  const promotions = promotionsOf();
  promotions.queue.begin({ ...request, dryRun: false });
  const { signal } = new AbortController();
  const readIndex = () => Promise.reject(new SyncerError('DEST_PERMISSION', 'refused'));
  const replication = {
    source: { identity: { clusterId: 1n }, contact: {} },
    endSignal: signal,
    readIndex,
    storage,
  };
  promotions.onWriting(replication as unknown as Pipeline);
  await promotions.idle();
  expect(promotions.queue.current?.status?.step).toBe('refused');
  expect(await promotions.withConnectTimeout(signal, async search => search.aborted)).toBe(false);
});

test.each([
  ['the same', SOURCE_PROBE_MS],
  ['another', SOURCE_TIMEOUT_MS],
])('after silence in a rehearsal, a failover with %s pipeline waits %d ms', async (which, ms) => {
  useFakeClock();
  const promotions = promotionsOf();
  let waitedMs: number | undefined;
  const pipeline = {
    source: { identity: { clusterId: 1n }, contact: {} },
    endSignal: new AbortController().signal,
    storage,
    async readIndex(_: number, signal: AbortSignal) {
      const startedMs = performance.now();
      await untilAborted(signal);
      waitedMs = performance.now() - startedMs;
      throw new SyncerError('DEST_PERMISSION', 'refused');
    },
  } as unknown as Pipeline;
  promotions.onReceiving(which === 'the same' ? pipeline : ({} as Pipeline));
  await vi.advanceTimersByTimeAsync(SOURCE_TIMEOUT_MS);
  promotions.queue.begin({ ...request, dryRun: false });
  promotions.noteRehearsalEnded();
  promotions.onWriting(pipeline);
  await vi.advanceTimersByTimeAsync(2 * SOURCE_TIMEOUT_MS);
  expect(waitedMs).toBeCloseTo(ms, -1);
});

test('cannot cancel the remaining work once the promotion record is written', async () => {
  const promotions = promotionsOf({ afterPromote: true });
  const error = new SyncerError('DEST_PROMOTED', 'marked');
  expect(promotions.beginOffline(error, 1n)).toBeDefined();
  const status = await promotions.queue.cancel({ ...request, dryRun: false, acceptLoss: true });
  expect(status?.step).not.toBe('refused');
});

test('a failed dry run does not stop a pipeline that another promotion has frozen', async () => {
  const ended: unknown[] = [];
  const replication = {
    isWriting: true,
    isFrozen: true,
    storage,
    source: { identity: { clusterId: 1n }, contact: {} },
    endSignal: new AbortController().signal,
    readIndex: () => Promise.reject(new SyncerError('DATA_DIR', 'full')),
    abandon: (error: unknown) => ended.push(error),
  };
  const promotions = promotionsOf({}, replication as unknown as Partial<Pipeline>);
  promotions.queue.begin(request);
  await promotions.idle();
  expect(promotions.queue.current?.status).toMatchObject({ error: { code: 'DATA_DIR' } });
  expect(ended).toEqual([]);
});

test.each([
  ['INTERRUPTED', undefined],
  ['DEST_FENCED', new SyncerError('DEST_FENCED', 'another instance is active')],
])('reports %s, not a bug, if replication ends while a promotion waits', async (code, reason) => {
  const ended = new AbortController();
  const replication = {
    isWriting: true,
    storage,
    source: { identity: { clusterId: 1n }, contact: {} },
    endSignal: ended.signal,
    readIndex: () => {
      ended.abort(reason);
      return sleep(60_000, undefined, { signal: ended.signal });
    },
  };
  const promotions = promotionsOf({}, replication as unknown as Partial<Pipeline>);
  promotions.queue.begin({ ...request, dryRun: false });
  await promotions.idle();
  expect(promotions.queue.current?.status).toMatchObject({ step: 'refused', error: { code } });
});

test('an offline promotion can be cancelled while the destination accepts no writes', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-promotions-'));
  const promotions = promotionsOf({ dataDir });
  const asked = { ...request, dryRun: false };
  promotions.queue.begin(asked);
  const promotion = promotions.beginOffline(new SyncerError('SOURCE_UNREACHABLE', 'away'), 1n);
  if (promotion === undefined) throw new Error('the promotion did not start');
  const destination = new FakeDestination();
  let attempts = 0;
  destination.txn = async () => {
    attempts += 1;
    if (attempts === 2) void promotions.queue.cancel(asked);
    throw new SyncerError('DEST_NOSPACE', 'full');
  };
  const client = asWriter(destination);
  const { signal } = new AbortController();
  const without = { clusterId: 1n, client, fence: undefined, signal };
  expect(await promotions.runOffline(promotion, without)).toBe(false);
  expect(promotion.status.error).toMatchObject({ code: 'PROMOTE_CALLED_OFF' });
  rmSync(dataDir, { recursive: true });
});

test('reports an earlier promotion at startup and to a repeated request', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-promotions-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const errors = new ErrorLog(logger, new Metrics());
  const promotions = promotionsOf({ dataDir, afterPromote: true }, undefined, errors);
  const promotion = promotions.beginOffline(new SyncerError('DEST_PROMOTED', 'marked'), 1n);
  if (promotion === undefined) throw new Error('the promotion did not start');
  const promoted = {
    kind: 'promoted' as const,
    atMs: 0,
    isComplete: true,
    highestRevision: 9,
    bumpTo: undefined,
    openMs: 1,
    leaseGrace: 0,
    areLeasesSettled: true,
  };
  const found = checkpointWith({ index: 5, term: 1, revision: 9, writer: '' });
  const destination = Object.assign(new FakeDestination(), {
    version: 1,
    checkpoint: encodeCheckpoint({ ...found, stage: promoted }),
  });
  const client = destination as unknown as EtcdClient;
  const { signal } = new AbortController();
  await promotions.runOffline(promotion, { clusterId: 1n, client, fence: undefined, signal });
  expect(errors.recent).toMatchObject([
    { code: 'DEST_PROMOTED', message: expect.stringContaining('1970-01-01') },
  ]);
  const status = promotions.queue.begin({ ...request, dryRun: false });
  expect(status).toMatchObject({ step: 'done', complete: true, promoted_before: true });
});
