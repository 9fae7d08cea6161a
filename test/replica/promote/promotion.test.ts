import type { MemberProbe } from '../../../src/clusters/serving.ts';
import { failoverWith } from '../../../src/promotion/options.ts';
import { IndexGap } from '../../../src/replica/core/index-gap.ts';
// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { FINISH_REQUEST, PromotionQueue } from '../../../src/server/operations/promotion-queue.ts';
import type { PromotionRequest } from '../../../src/promotion/types.ts';
import type { ClientStreams } from '../../../src/download/database-sizes.ts';
import { Promoter } from '../../../src/replica/control/promoter.ts';
import { alreadyPromoted } from '../../../src/replica/core/admission.ts';
import type { Problem } from '../../../src/replica/core/readiness.ts';
import type { Promotable } from '../../../src/replica/promote/promotable.ts';
import type { PromotedLeases } from '../../../src/replica/promote/promoted-leases.ts';
import { ReplicaPromotion } from '../../../src/replica/promote/promotion.ts';
import type { DirectWrite } from '../../../src/replica/session/direct-writes.ts';
import { advanceUntil, useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

const streams = (open = {}) => ({ keepalives: 0, watches: 0, isPartial: false, ...open });

/**
 * A fake standby that has caught up with its source. The source answers `answers` ReadIndex
 * requests, then goes silent.
 */
class CaughtUpStandby implements Promotable {
  facts = () => this;
  kept = {};
  keptOptions = async () => this.kept;
  standbyId = 0xb2n;
  endReason = undefined;
  followsRehearsal = false;
  prepareRehearsal = async () => [];
  requireNoForwarding = () => undefined;
  markComplete = async () => undefined;
  readonly clusterId = 1n;
  readonly members = ['http://10.1.0.1:2380'];
  memberCount = 1;
  readonly clientUrls = ['http://10.1.0.1:2379'];
  readonly silentMs = 0;
  waitingMs = 0;
  readonly received = 50;
  readonly committed = 50;
  readonly confirmed = 50;
  readonly confirmedByAll = 50;
  forwardsWrites = true;
  revisionAtEnd: number | undefined;
  revision = 20;
  isCorrupt = false;
  hasQuorum = true;
  readonly isStalled = false;
  lacksSnapshot = false;
  readonly awaitsReseeding = false;
  resetOutcome = {};
  directWrite: DirectWrite | undefined;
  streams: ClientStreams = streams();
  readonly hasCompleteLog: boolean = true;
  readonly isMajorityCaughtUp = true;
  readonly areAllCaughtUp = true;
  hasEndedReplication = false;
  jump = 0;
  lost = { written: 1_000, jump: 0, excess: 0 };
  readonly endedAt = 50;
  readonly done: string[] = [];
  readonly isLeading: boolean;
  #answers: number;

  constructor(answers: number, isLeading = true) {
    this.#answers = answers;
    this.isLeading = isLeading;
  }

  async readIndex(_timeoutMs: number): Promise<number | undefined> {
    this.#answers -= 1;
    return this.#answers < 0 ? undefined : this.committed;
  }

  async writesAfter(): Promise<number> {
    return 0;
  }

  problems: Problem[] = [];
  isSourceRunning = async () => false;
  checkCompaction = async (): Promise<string[]> => [];
  checkReady = async () => this.problems;
  proveReady = async () => this.problems;
  lastDirectWrite = async () => this.directWrite;
  clientStreams = async () => this.streams;
  findAlarms = async () => (this.isCorrupt ? (['CORRUPT'] as const) : []);
  waitForProgress = () => sleep(1);
  sourceRevision = async () => 20;
  reported: number | undefined;
  skippedRevisions: number | undefined;
  trackSourceRevision = () => ({
    read: async () => (this.reported ? { revision: this.reported, responds: true } : undefined),
    [Symbol.dispose]: () => undefined,
  });
  standbyRevision = async () => this.revision;

  readonly prepareAnnouncement = async (): Promise<void> => undefined;
  stragglerProbes = (): readonly MemberProbe[] => [];
  readonly checkAnnouncement = async () => [];
  readonly withdrawAnnouncement = async (): Promise<void> => undefined;

  async prepareFailback(): Promise<void> {
    this.done.push('prepare');
  }

  holdWrites(): void {
    this.done.push('hold');
  }

  releaseWrites(): void {
    this.done.push('release');
  }

  keepsHistory = false;
  hasKubernetesData = async () => false;

  planSkip = async () => this.lost;
  lostRevisions = async () => this.lost.written;

  async endReplication(isSourceLost: boolean) {
    this.done.push(isSourceLost ? 'end without a source' : 'end');
    this.hasEndedReplication = true;
    if (isSourceLost) this.revisionAtEnd = this.revision;
    if (isSourceLost && !this.isCorrupt) this.revision += this.lost.written;
    return isSourceLost ? this.lost : undefined;
  }

  async transferLeadership(): Promise<void> {
    this.done.push('give away');
  }

  async removeLearner(timeoutMs: number): Promise<boolean> {
    this.done.push(`leave within ${timeoutMs} ms`);
    return true;
  }
}

async function promote(
  standby: Promotable,
  acceptLoss = false,
  dryRun = false,
  standbyId?: string,
) {
  const request = { ...failoverWith(), dryRun, acceptLoss, standbyId } as PromotionRequest;
  const promotion = new ReplicaPromotion({ request, standby, logger: pino({ enabled: false }) });
  await promotion.run(new AbortController().signal);
  return promotion.status;
}

test('nothing is lost if the source answers until the end', async () => {
  const standby = new CaughtUpStandby(3);
  expect(await promote(standby)).toMatchObject({ step: 'done', complete: true });
  expect(standby.done).toContain('end');
});

test.each([false, true])("--cluster-id must be the standby's (dry run: %s)", async dryRun => {
  const standby = new CaughtUpStandby(3);
  const status = await promote(standby, true, dryRun, 'a1');
  expect(status).toMatchObject({ step: 'refused', error: { code: 'CONFIG_INVALID' } });
  expect(standby.done).toEqual(['release']);
  expect(await promote(standby, true, dryRun, 'b2')).toMatchObject({ step: 'done' });
});

test('a promotion whose session is stopped has no internal error', async () => {
  const standby = new CaughtUpStandby(3);
  standby.transferLeadership = () => Promise.reject(AbortSignal.abort().reason);
  expect((await promote(standby)).error?.code).toBe('INTERRUPTED');
});

test.each([1, 2])('a source that dies after %i answers counts as lost', async answers => {
  const refused = new CaughtUpStandby(answers);
  const status = await promote(refused);
  expect(status).toMatchObject({ step: 'refused', error: { code: 'PROMOTE_SOURCE_SILENT' } });
  expect(refused.done).toEqual(['prepare', 'hold', 'release']);
  const lost = new CaughtUpStandby(answers);
  expect(await promote(lost, true)).toMatchObject({ complete: false, source_answers: false });
  expect(lost.done).toContain('end without a source');
});

test.each([
  { source: 'has long been silent', silentMs: 15_000, waits: [750] },
  { source: 'has just fallen silent', silentMs: 2_000, waits: [3_000] },
  { source: 'is electing a leader', silentMs: 15_000, isRunning: true, waits: [750, 4_250] },
  { source: 'sends a heartbeat', silentMs: 15_000, sends: true, waits: [750, 4_250] },
  { source: 'must not be lost', silentMs: 15_000, isPlanned: true, waits: [5_000] },
])('the wait for a source that $source', async row => {
  const standby = new CaughtUpStandby(0);
  const waits: number[] = [];
  standby.waitingMs = row.silentMs;
  standby.isSourceRunning = async () => row.isRunning === true;
  standby.readIndex = async timeoutMs => {
    waits.push(timeoutMs);
    standby.waitingMs = row.sends ? 0 : standby.waitingMs + timeoutMs;
    return undefined;
  };
  await promote(standby, !row.isPlanned);
  expect(waits).toEqual(row.waits);
});

test('a standby that is still waiting for its first snapshot is refused at once', async () => {
  const standby = Object.assign(new CaughtUpStandby(0), { confirmed: 0, hasCompleteLog: false });
  expect((await promote(standby, true)).error?.message).toContain('waiting for a snapshot');
});

test('a refusal without a leader does not report the whole log as not applied', async () => {
  const standby = Object.assign(new CaughtUpStandby(0, false), { confirmed: 0 });
  expect(await promote(standby)).toMatchObject({ step: 'refused', unapplied: 0 });
});

test('removing the learner does not wait long for a source that was already silent', async () => {
  const [answering, silent] = [new CaughtUpStandby(3), new CaughtUpStandby(0)];
  const resumed = Object.assign(new CaughtUpStandby(0), { hasEndedReplication: true });
  for (const standby of [answering, silent, resumed]) await promote(standby, true);
  expect([answering, silent, resumed].map(({ done }) => done.at(-1))).toEqual([
    'leave within 15000 ms',
    'leave within 100 ms',
    'leave within 15000 ms',
  ]);
});

test('promotes a standby that has no leader yet because the source died first', async () => {
  const standby = new CaughtUpStandby(0, false);
  expect(await promote(standby, true)).toMatchObject({ step: 'done' });
  const gap = Object.assign(new CaughtUpStandby(0, false), { hasCompleteLog: false });
  expect(await promote(gap, true)).toMatchObject({ error: { code: 'PROMOTE_INCONSISTENT' } });
});

test('warns if the source may have issued more revisions than are skipped', async () => {
  expect((await promote(new CaughtUpStandby(0), true)).warnings).toEqual([]);
  const standby = new CaughtUpStandby(0);
  standby.lost = { written: 100_000, jump: 0, excess: 20_000 };
  const { warnings } = await promote(standby, true);
  expect(warnings).toEqual([{ text: expect.stringContaining('issued 120,000') }]);
});

test.each([
  [{ jump: 7_100_000, excess: 0 }, '7,200,000 revisions would be skipped with a snapshot'],
  [{ jump: 0, excess: 20_000 }, 'only 100,000 revisions would be skipped'],
])('a dry run announces a skip with %j', async (plan, text) => {
  const standby = Object.assign(new CaughtUpStandby(0), { lost: { written: 100_000, ...plan } });
  const { warnings } = await promote(standby, true, true);
  expect(warnings).toEqual([{ text: expect.stringContaining(text) }]);
});

test('the report has the revisions of both sides', async () => {
  expect(await promote(new CaughtUpStandby(3))).toMatchObject({
    revision: 20,
    destination_revision: 20,
  });
  expect(await promote(new CaughtUpStandby(0), true)).toMatchObject({
    revision: 20,
    destination_revision: 1_020,
  });
});

test('warns if the revisions could not be skipped', async () => {
  const standby = Object.assign(new CaughtUpStandby(0), { isCorrupt: true });
  const { warnings } = await promote(standby, true);
  expect(warnings).toContainEqual({ text: expect.stringContaining('20 instead of 1020') });
});

test('a switchover warns of an inherited CORRUPT alarm', async () => {
  const { warnings } = await promote(Object.assign(new CaughtUpStandby(3), { isCorrupt: true }));
  expect(warnings).toEqual([{ kind: 'rejects-writes', text: expect.stringContaining('CORRUPT') }]);
});

test('warns if watches could not be cancelled', async () => {
  const standby = Object.assign(new CaughtUpStandby(0), {
    resetOutcome: { failure: 'permission denied' },
  });
  const { warnings } = await promote(standby, true);
  expect(warnings).toEqual([{ text: expect.stringMatching(/permission denied.*restart/) }]);
});

test('warns if the snapshot that skips revisions has failed', async () => {
  const standby = Object.assign(new CaughtUpStandby(0), {
    resetOutcome: { failure: 'full' },
    jump: 7e6,
  });
  const { warnings } = await promote(standby, true);
  expect(warnings).toEqual([{ text: expect.stringMatching(/7,000,000.*restart all clients/) }]);
});

const writtenAgo = (seconds: number): DirectWrite => {
  const key = '/registry/masterleases/a' as ByteString;
  return {
    at: new Date(),
    // A getter, because a table of cases is built long before its tests run.
    get atMs() {
      return performance.now() - 1_000 * seconds;
    },
    kind: 'put',
    key,
  };
};

test.concurrent.each<[string, Partial<CaughtUpStandby>, string, string | undefined]>([
  ['a write 10 s ago', { directWrite: writtenAgo(10) }, 'refused', 'masterleases/a'],
  ['a write a minute ago', { directWrite: writtenAgo(60) }, 'done', undefined],
  [
    'a write without forwarding',
    { directWrite: writtenAgo(1), forwardsWrites: false },
    'done',
    'masterleases/a',
  ],
  ['a keepalive stream', { streams: streams({ keepalives: 1 }) }, 'refused', 'renewing leases'],
  ['a watch', { streams: streams({ watches: 2 }) }, 'done', 'still watch'],
  ['unknown streams', { streams: streams({ isPartial: true }) }, 'done', '/metrics'],
])('a source with %s', async (_, use, step, text) => {
  const status = await promote(Object.assign(new CaughtUpStandby(3), use));
  const issues = [...status.hindrances, ...status.warnings].map(issue => issue.text);
  expect([status.step, issues]).toEqual([step, text ? [expect.stringContaining(text)] : []]);
});

test("an unreachable member does not hide the other members' keepalive streams", async () => {
  const standby = new CaughtUpStandby(3);
  standby.streams = streams({ keepalives: 1, isPartial: true });
  expect((await promote(standby)).step).toBe('refused');
});

test('--accept-loss skips revisions for a slow writer at the source', async () => {
  const standby = new CaughtUpStandby(3);
  standby.directWrite = writtenAgo(10);
  const warnings = [{}, { text: expect.stringMatching(/later writes will be lost$/) }];
  expect(await promote(standby, true)).toMatchObject({ step: 'done', complete: false, warnings });
  expect(standby.revision).toBe(1_020);
});

test('members that never fully catch up under steady writes do not block a promotion', async () => {
  const standby = new CaughtUpStandby(3);
  const isIdle = () => standby.done.includes('hold');
  Object.defineProperties(standby, {
    areAllCaughtUp: { get: isIdle },
    isMajorityCaughtUp: { get: isIdle },
  });
  expect(await promote(standby)).toMatchObject({ step: 'done', complete: true });
});

/** @param standby undefined if no session is open */
function promoterOf(standby: Promotable | undefined, needsSource = false) {
  const queue: PromotionQueue = new PromotionQueue(request => promoter.start(request, standby));
  const promoter = new Promoter(
    {
      promotions: queue,
      logger: pino({ enabled: false }),
      signal: new AbortController().signal,
      errors: { recent: [{ at: '', code: 'STANDBY_UNREACHABLE', message: 'refused' }] },
    },
    { needsSource: () => needsSource },
  );
  return { queue, promoter };
}

test('a promotion that is requested before a session is open waits for it', async () => {
  const { queue, promoter } = promoterOf(undefined);
  expect(queue.begin({ ...FINISH_REQUEST })).toMatchObject({ step: 'asking the source' });
  await queue.idle();
  promoter.onSession(new CaughtUpStandby(0));
  await queue.idle();
  expect(queue.current?.status).toMatchObject({ step: 'done', complete: false });
});

test.each([
  [false, { warnings: [{ text: expect.stringMatching(/waiting.*STANDBY_UNREACHABLE/) }] }],
  [true, { step: 'refused', error: { message: expect.stringContaining('never replicated') } }],
])('a waiting promotion soon explains itself (new data directory: %s)', (isNew, expected) => {
  const { queue } = promoterOf(undefined, isNew);
  useFakeClock();
  queue.begin({ ...FINISH_REQUEST });
  vi.advanceTimersByTime(5_000);
  expect(queue.current?.status).toMatchObject(expected);
});

test('a failover does not wait for the compaction check, but reports it', async () => {
  const standby = new CaughtUpStandby(0);
  standby.checkCompaction = async () => {
    await until(() => standby.done.includes('give away'), 'the transfer');
    return ['compact it'];
  };
  expect((await promote(standby, true)).warnings).toEqual([{ text: 'compact it' }]);
});

test('a resumed promotion reports the stored options, and takes the grace of a repeated command', async () => {
  const graces: number[] = [];
  const standby = Object.assign(new CaughtUpStandby(0), {
    hasEndedReplication: true,
    keepsHistory: true,
    kept: { leaseGrace: 300 },
  });
  const promotion = new ReplicaPromotion({
    request: FINISH_REQUEST,
    standby,
    logger: pino({ enabled: false }),
    beginGrace: async (_, { leaseGrace }) => {
      graces.push(leaseGrace);
      return { addTo: status => status } as PromotedLeases;
    },
  });
  await promotion.run(new AbortController().signal);
  expect(promotion.status.options).toEqual(['--lease-grace=300', '--skip-compaction']);
  await promotion.repeat(failoverWith());
  await promotion.repeat(failoverWith({ lease_grace: 400, keep_watches: true }));
  expect(promotion.status.options).toEqual(['--lease-grace=400', '--skip-compaction']);
  expect(graces).toEqual([300, 400]);
});

test('a waiting promotion reports why it was refused', () => {
  const { queue, promoter } = promoterOf(undefined);
  queue.begin({ ...FINISH_REQUEST });
  promoter.refuseWaiting(alreadyPromoted);
  expect(queue.current?.status?.error?.code).toBe('STANDBY_REMOVED');
});

test('a waiting promotion that was cancelled does not start with the session', async () => {
  const { queue, promoter } = promoterOf(undefined);
  const standby = new CaughtUpStandby(0);
  queue.begin({ ...FINISH_REQUEST });
  expect(await queue.cancel(FINISH_REQUEST)).toMatchObject({
    error: { code: 'PROMOTE_CALLED_OFF' },
  });
  promoter.onSession(standby);
  await queue.idle();
  expect(standby.done).toEqual([]);
});

test('a queued promotion that times out names the cause, and an interrupted one still completes', async () => {
  const { queue, promoter } = promoterOf(undefined);
  useFakeClock();
  queue.begin({ ...FINISH_REQUEST });
  vi.runAllTimers();
  expect(queue.current?.status?.error).toEqual({
    code: 'PROMOTE_INCONSISTENT',
    message: expect.stringMatching(/STANDBY_UNREACHABLE.*If etcd-syncer is lost too/),
  });
  promoter.onSession(Object.assign(new CaughtUpStandby(0), { hasEndedReplication: true }));
  await advanceUntil(() => queue.current?.status?.step === 'done', 'the promotion');
});

test.each([
  [50, { step: 'done' }],
  [40, { step: 'refused', error: { message: expect.stringContaining('no progress for 30 s') } }],
])('a failover waits while the members advance (up to entry %i of 50)', async (last, expected) => {
  useFakeClock();
  const standby = Object.defineProperty(new CaughtUpStandby(0), 'confirmed', {
    get: () => Math.min(last, Math.floor(performance.now() / 2_000)),
  });
  standby.waitForProgress = () => new Promise(resolve => setTimeout(resolve, 1_000));
  const status = promote(standby, true);
  await vi.advanceTimersByTimeAsync(150_000);
  expect(await status).toMatchObject(expected);
});

test('a dry run neither blocks a promotion nor cancels it', async () => {
  const { queue } = promoterOf(new CaughtUpStandby(10));
  const real = { ...FINISH_REQUEST, acceptLoss: false };
  const dryRun = { ...real, dryRun: true };
  queue.begin(dryRun);
  queue.begin(real);
  await expect(queue.cancel(dryRun)).rejects.toMatchObject({ code: 'PROMOTE_UNDER_WAY' });
  await queue.idle();
  expect(queue.current?.status).toMatchObject({ step: 'done', dry_run: false, complete: true });
});

test('writes that the source accepts after replication has ended are reported as lost', async () => {
  const standby = new CaughtUpStandby(3);
  standby.writesAfter = async () => (standby.hasEndedReplication ? 2 : 0);
  const { complete, warnings } = await promote(standby);
  expect([complete, warnings]).toEqual([
    false,
    [{ kind: 'known-loss', text: expect.stringContaining('2 more writes') }],
  ]);
});

test('replication from a running source does not end while the standby has no quorum', async () => {
  const standby = Object.assign(new CaughtUpStandby(Number.POSITIVE_INFINITY), {
    hasQuorum: false,
  });
  expect(await promote(standby, true)).toMatchObject({
    step: 'refused',
    error: { code: 'PROMOTE_INCONSISTENT' },
  });
});

test.each([{ hasQuorum: false }, { lacksSnapshot: true }])(
  "a failover's dry run is not ready with %o",
  async state => {
    const standby = Object.assign(new CaughtUpStandby(0), state);
    expect(await promote(standby, true, true)).toMatchObject({
      ready: false,
      error: { code: 'PROMOTE_INCONSISTENT' },
    });
  },
);

test("a failover's dry run reports no loss for entries that the election will deliver", async () => {
  const standby = Object.assign(new CaughtUpStandby(0, false), { confirmed: 0 });
  expect(await promote(standby, true, true)).toMatchObject({ ready: true, unapplied: 0 });
});

test.each([
  [{ source: 100, standby: 2_000 }, false],
  [{ source: 3_000, standby: 2_000 }, true],
])('with raft indexes %o, a failover warns of tokens: %s', async (indexes, warns) => {
  const [standby, gap] = [new CaughtUpStandby(0), new IndexGap(false)];
  gap.tokenIssued(2_000, 0);
  standby.problems = [...gap.problems(indexes)];
  expect(standby.problems).toHaveLength(1);
  const { warnings } = await promote(standby, true);
  expect(warnings.some(({ text }) => text.includes('tokens'))).toBe(warns);
});

test("a failover's dry run counts the revisions to skip", async () => {
  const standby = new CaughtUpStandby(0);
  expect((await promote(standby, true, true)).revisions_to_skip).toBe(standby.lost.written);
});

test('the report names a member that does not serve', async () => {
  const member = { name: 'm3', client_urls: ['http://m3:2379'] };
  const refuse = (): Promise<never> => Promise.reject(new Error('connection refused'));
  const standby = new CaughtUpStandby(3);
  standby.stragglerProbes = () => [{ member, ping: refuse, read: refuse, progress: refuse }];
  const { not_serving, warnings } = await promote(standby);
  expect(not_serving).toEqual([member]);
  expect(warnings).toContainEqual({ text: expect.stringContaining('off http://m3:2379') });
});

test.each([
  [1, 1],
  [3, 0],
])(
  'if one of %i members does not serve, it checks %i times for an erasure',
  async (count, checks) => {
    const member = { name: 'm1', client_urls: [] };
    const refuse = (): Promise<never> => Promise.reject(new Error('connection refused'));
    const standby = new CaughtUpStandby(3);
    standby.memberCount = count;
    standby.stragglerProbes = () => [{ member, ping: refuse, read: refuse, progress: refuse }];
    const refuseIfErased = vi.fn(async () => undefined);
    const logger = pino({ enabled: false });
    const promotion = new ReplicaPromotion({
      request: FINISH_REQUEST,
      standby,
      logger,
      refuseIfErased,
    });
    await promotion.run(new AbortController().signal);
    expect(promotion.status.step).toBe('done');
    expect(refuseIfErased).toHaveBeenCalledTimes(checks);
  },
);

test.each([
  [2, false],
  [3, true],
])('a failover whose estimate has grown %i times warns: %s', async (factor, warns) => {
  const standby = Object.assign(new CaughtUpStandby(0), { skippedRevisions: 5_000 });
  let couldSwitch: boolean | undefined;
  standby.lostRevisions = async () => {
    couldSwitch = promotion.status.complete !== undefined;
    return factor * standby.skippedRevisions;
  };
  const promotion = new ReplicaPromotion({
    request: { dryRun: false, acceptLoss: true } as PromotionRequest,
    standby,
    logger: pino({ enabled: false }),
  });
  await promotion.run(new AbortController().signal);
  expect(promotion.status.warnings.some(({ text }) => text.includes('by the end of'))).toBe(warns);
  expect(couldSwitch).toBe(false);
});

test('warns that the source was full, although the promotion clears its alarm', async () => {
  const { warnings } = await promote(Object.assign(new CaughtUpStandby(3), { isSourceFull: true }));
  expect(warnings).toEqual([{ text: expect.stringContaining('ran out of space') }]);
});

test.each([
  { reported: 25, warning: /accepted 5 more writes.*leases\)$/ },
  { reported: 1_520, warning: /accepted 1500 more writes.*: restart the clients/ },
  { reported: 3, warning: /^$/ },
])(
  'a failover compares its skip with revision $reported at the client ports',
  async ({ reported, warning }) => {
    const standby = Object.assign(new CaughtUpStandby(0), { reported, skippedRevisions: 1_000 });
    const status = await promote(standby, true);
    expect(status).toMatchObject({ complete: false, highest_revision: Math.max(20, reported) });
    expect(status.warnings.map(({ text }) => text).join()).toMatch(warning);
  },
);
