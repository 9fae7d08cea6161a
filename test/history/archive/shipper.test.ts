// @module-tag ci

import { randomBytes } from 'node:crypto';
import { readdirSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { consentToFollow } from '../../../src/archive/consent.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { periodsOf, readCatalog } from '../../../src/history/archive/catalog.ts';
import { fingerprintOf, generateKeyPair } from '../../../src/history/archive/format/keys.ts';
import { sliceName } from '../../../src/history/archive/format/names.ts';
import { Workspace } from '../../../src/history/replay/workspace.ts';
import { readTimelines } from '../../../src/history/restore/inherited-base.ts';
import { type BaseFile, pathOf } from '../../../src/history/store/layout.ts';
import { factsFile } from '../../../src/history/store/source-facts.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { CLUSTER_ID, put } from '../recording.ts';
import { MemoryStore } from './memory-store.ts';
import { Host, keysIn, runFor, runUntil } from './shipping.ts';

vi.setConfig({ testTimeout: 60_000 });

const { signal } = new AbortController();
const refuse = () => {
  throw new SyncerError('ARCHIVE_STORE', 'the store is down');
};

let store: MemoryStore;

beforeEach(() => {
  useFakeClock();
  store = new MemoryStore();
});

async function shipping(keys = 3): Promise<Host> {
  const host = (await Host.create(store, keys)).start();
  await host.shipped();
  return host;
}

const storedBases = () => [...store.objects.keys()].filter(name => name.startsWith('bases/'));
const newestSlice = () =>
  [...store.objects.keys()].findLast(name => name.startsWith('slices/')) ?? '';
const codesOf = (host: Host) => host.errors.map(({ code }) => code);

/** Adds a base at the end of the local history, as the recorder would. */
async function addLocalBase(host: Host, isComputed = true): Promise<void> {
  await runFor(2_000);
  const { recording } = host;
  const target = { kind: 'index', at: recording.log.lastIndex } as const;
  const { out, index, revision } = await recording.restore(target, isComputed);
  renameSync(
    out,
    pathOf.base((await recording.folder()).dir, { index, revision, timeMs: Date.now() }),
  );
}

describe('one writer', () => {
  test('every moment can be restored, and a restart needs no base', async () => {
    const host = await shipping();
    const firstMs = Date.now();
    await runFor(1_000);
    await host.write(2);
    await host.shipped();
    await host.stop();
    await host.write(4);
    await host.start().shipped();

    expect(await keysIn(store)).toBe(9);
    expect(await keysIn(store, { kind: 'time', at: firstMs })).toBe(3);
    expect(await keysIn(store, { kind: 'revision', at: 6 })).toBe(5);
    expect(storedBases()).toHaveLength(1);
    expect(host.status).toMatchObject({ state: 'shipping', periods: [{ from_revision: 4 }] });
    expect(readdirSync(host.recording.dataDir.archiveSpool)).toEqual([]);
    expect(host.errors).toEqual([]);
  });

  test('a shutdown ships the last writes, but does not wait for a store that hangs', async () => {
    const host = (await Host.create(store, 3)).start({ intervalMs: 3_600_000 });
    await host.shipped();
    await runUntil(() => host.head?.number === 2);
    await host.write(2);
    await runFor(10_000);
    expect(await keysIn(store)).toBe(3);
    await host.stop();
    expect(await keysIn(store)).toBe(5);

    await host.start().shipped();
    store.before = () => new Promise(() => undefined);
    await host.write(1);
    await runFor(10_000);
    await host.stop();
    store.before = () => undefined;
    expect(await keysIn(store)).toBe(5);
  });

  test('an entry that a new leader replaces is never shipped', async () => {
    const host = await shipping();
    await host.recording.append([put('k4'), put('lost'), put('lost too')], { commit: 4 });
    await runUntil(() => host.head?.last === 4);
    await host.recording.append([put('k1'), put('k2')], { after: 4, term: 2 });
    await host.shipped();
    expect(await keysIn(store)).toBe(4);
  });

  test('at rest it lists nothing, and loses nothing until the primary is silent', async () => {
    const host = await shipping();
    store.requests.length = 0;
    await runFor(300_000);
    expect(store.requests).toEqual([`create ${sliceName(2)}`, `read ${storedBases()[0]}`]);
    expect(host.status.loss_seconds).toBe(0);
    host.isConnected = false;
    await runFor(20_000);
    expect(host.status.loss_seconds).toBeGreaterThanOrEqual(20);
  });

  test('a restart at rest does not postpone the empty slice', async () => {
    const host = await shipping();
    await host.stop();
    const { size } = store.objects;
    vi.advanceTimersByTime(230_000);
    await host.start().shipped();
    await runFor(20_000);
    expect(store.objects.size).toBe(size + 1);
  });

  test('a slice with a multiple of 32 repeats its predecessors', async () => {
    const host = (await Host.create(store, 1)).start({ intervalMs: 1_000 });
    await host.shipped();
    while ((host.head?.number ?? 0) < 32) {
      await host.write(1);
      await host.shipped();
    }
    expect(host.head).toMatchObject({ number: 32, first: 1, after: 1, last: 32 });
    expect(await keysIn(store)).toBe(32);
  });

  test('other recipients get a timeline of their own, without a gap', async () => {
    const host = await shipping();
    await host.stop();
    const { recipient, identityFile } = await generateKeyPair();
    await host.write(1, 'a secret');
    await host.start({ recipients: [recipient] }).shipped();
    const secret = identityFile.trim().split('\n').at(-1) ?? '';
    const identities = [{ secret, fingerprint: fingerprintOf(recipient) }];
    expect(await keysIn(store, undefined, identities)).toBe(4);
    await expect(keysIn(store)).rejects.toMatchObject({ code: 'ARCHIVE_KEY' });
    expect(host.status.periods).toMatchObject([{ timeline: 1 }, { timeline: 2, continues: true }]);
    expect(store.objects.values().some(({ bytes }) => bytes.includes('a secret'))).toBe(false);
  });
});

describe('a failing store', () => {
  test('a lost response is recognized', async () => {
    const host = await shipping();
    store.after = vi.fn().mockImplementationOnce(refuse);
    await host.write(1);
    await host.shipped();
    expect(host.head).toMatchObject({ number: 2, timeline: 1 });
    expect(codesOf(host)).toEqual(['ARCHIVE_STORE']);
  });

  test('a backlog is kept, counts as loss, and is shipped in bounded slices', async () => {
    const host = await shipping();
    const downMs = Date.now();
    store.before = refuse;
    await host.write(1);
    await runUntil(() => host.status.problem);
    await host.write(40, randomBytes(375_000).toString('base64'));
    await runFor(30_000);
    expect(host.status).toMatchObject({ state: 'blocked', problem: { code: 'ARCHIVE_STORE' } });
    expect(host.status.loss_seconds).toBeGreaterThanOrEqual(30);
    expect(host.shipper.shippedUpToMs).toBeLessThanOrEqual(downMs);

    store.before = () => undefined;
    await host.shipped();
    expect(await keysIn(store)).toBe(44);
    expect(Math.max(...store.objects.values().map(({ bytes }) => bytes.length))).toBeLessThan(8e6);
    expect(host.status).toMatchObject({ state: 'shipping', periods: [{ timeline: 1 }] });
  });

  test('nothing is claimed before the first base is stored, and a restart resumes its upload', async () => {
    store.before = (request, name) =>
      request === 'create' && name.startsWith('bases/') ? refuse() : undefined;
    const host = (await Host.create(store, 3)).start();
    await runUntil(() => host.status.problem);
    await host.write(2);
    await runUntil(() => host.head?.last === 5);
    expect(host.status).toMatchObject({ periods: [], loss_seconds: undefined });
    await host.stop();
    store.before = () => undefined;
    await host.start().shipped();
    expect(host.status.periods).toMatchObject([{ timeline: 1, from_revision: 4 }]);
    expect(await keysIn(store)).toBe(5);
  });

  test('a backlog that was deleted leaves a gap, which is a problem until the next base', async () => {
    const host = await shipping();
    await host.stop();
    await host.write(2);
    await addLocalBase(host);
    rmSync((await host.recording.folder()).bases[0]?.path ?? '');
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    store.before = (request, name) =>
      request === 'create' && name.startsWith('bases/') ? released : undefined;
    host.start();
    await runUntil(() => host.head?.timeline === 2);
    expect(host.status).toMatchObject({ problem: { code: 'HISTORY_SHORTENED' }, periods: [{}] });
    release();
    await host.shipped();
    expect(host.status.problem).toBeUndefined();
    expect(host.status.periods?.map(({ continues }) => continues)).toEqual([undefined, undefined]);
    expect(await keysIn(store)).toBe(5);
  });

  describe.each([
    ['is emptied', () => store.objects.clear()],
    ['has a damaged newest slice', () => store.objects.get(newestSlice())?.bytes.fill(0)],
    ['has lost its newest slice', () => store.objects.delete(newestSlice())],
  ])('an archive that %s is reported, and begun again', (_, damage) => {
    test.each(['while it is written', 'at a start'])('%s', async when => {
      const host = await shipping();
      await host.write(1);
      await host.shipped();
      host.isConnected = false;
      await host.stop();
      if (when === 'at a start') damage();
      host.start();
      await runUntil(() => host.status.state !== 'opening');
      if (when !== 'at a start') damage();
      vi.advanceTimersByTime(20 * 60_000);
      await runUntil(() => codesOf(host).includes('ARCHIVE_DAMAGED'));
      host.isConnected = true;
      await host.write(1);
      await host.shipped();
      expect(await keysIn(store)).toBe(5);
      expect(host.status.problem).toBeUndefined();
    });
  });

  test.each([
    ['everything', () => store.objects.clear()],
    ['its newest slice', () => store.objects.delete(newestSlice())],
  ])('a store that has lost %s is noticed at the next write', async (_, lose) => {
    const host = await shipping();
    await host.write(1);
    await host.shipped();
    lose();
    await host.write(1);
    await runUntil(() => codesOf(host).includes('ARCHIVE_DAMAGED'), 20_000);
    await host.shipped();
    expect(await keysIn(store)).toBe(5);
  });

  test.each(['within a minute of writes', 'at a start'])(
    'a lost base is noticed %s, and reported for an hour after its replacement',
    async when => {
      const host = await shipping();
      await host.shipper.record({ proven_ms: Date.now() }, signal);
      await addLocalBase(host);
      if (when === 'at a start') await host.stop();
      rmSync((await host.recording.folder()).bases[0]?.path ?? '');
      store.objects.delete(storedBases()[0] ?? '');
      if (when === 'at a start') host.start();
      vi.advanceTimersByTime(60_000);
      await host.write(1);
      await runUntil(() => codesOf(host).includes('ARCHIVE_DAMAGED'), 20_000);
      await host.shipped();
      expect(await keysIn(store)).toBe(4);
      expect(host.status.proof_problem?.code).toBe('ARCHIVE_DAMAGED');
      await host.stop();
      vi.advanceTimersByTime(3_600_000);
      expect(host.status.proof_problem).toBeUndefined();
    },
  );

  test('an emptied store is noticed at the next empty slice', async () => {
    const host = await shipping();
    store.objects.clear();
    vi.advanceTimersByTime(240_000);
    await runUntil(() => codesOf(host).includes('ARCHIVE_DAMAGED'), 20_000);
    await host.shipped();
    expect(await keysIn(store)).toBe(3);
  });

  test('a start notices a hole after the newest base', async () => {
    const host = await shipping();
    for (const _ of [2, 3]) {
      await host.write(1);
      await host.shipped();
    }
    await host.stop();
    store.objects.delete(sliceName(2));
    await host.start().shipped();
    expect(codesOf(host)).toEqual(['ARCHIVE_DAMAGED']);
    expect(await keysIn(store)).toBe(5);
  });

  test.each(['create', 'read'])('a store that hangs at a %s is named as the cause', async kind => {
    const host = await shipping();
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    store.before = request => (request === kind ? released : undefined);
    await host.write(1);
    await runUntil(() => host.status.problem, 30_000);
    expect(host.errors).toMatchObject([{ code: 'ARCHIVE_STORE', message: /has not answered/ }]);
    release();
    await host.shipped();
    expect(host.status.problem).toBeUndefined();
  });

  test('a store that overwrites gets no slice', async () => {
    store.before = (request, name) => void (request === 'create' && store.objects.delete(name));
    const host = (await Host.create(store, 3)).start();
    await runUntil(() => host.status.problem?.text.includes('created twice'));
    expect([...store.objects.keys()]).toEqual([]);
  });
});

describe('two writers', () => {
  test('a takeover leaves no gap', async () => {
    const [first, second] = [await Host.create(store, 3), await Host.create(store, 3)];
    second.role = { kind: 'passive' };
    second.start();
    await runFor(2_000);
    await first.start().shipped();
    await Promise.all([first.write(2), second.write(2)]);
    await first.shipped();
    expect(second.status).toEqual({ state: 'passive' });
    [first.role, second.role] = [second.role, first.role];
    await second.write(1);
    await second.shipped();
    expect(second.status.periods).toMatchObject([{}, { from_revision: 6, continues: true }]);
    expect(await keysIn(store)).toBe(6);
    expect([...first.errors, ...second.errors]).toEqual([]);
  });

  test('the loser of a race steps down until the other has been silent for 5 minutes', async () => {
    const first = await shipping();
    const second = await shipping();
    await Promise.all([first.write(1), second.write(1)]);
    await second.shipped();
    await runUntil(() => first.status.problem?.code === 'ARCHIVE_REFUSED');
    await second.stop();
    await first.write(1);
    await runFor(240_000);
    expect(first.status.state).toBe('blocked');
    expect(await keysIn(store)).toBe(4);
    await runUntil(() => first.status.state === 'shipping', 240_000);
    await first.shipped();
    expect(await keysIn(store)).toBe(5);
  });

  test('a process that defers leaves the archive to its writer', async () => {
    const first = await shipping();
    const second = await Host.create(store, 3);
    second.role = { kind: 'active', primary: CLUSTER_ID, predecessors: [], defers: true };
    await runFor(1_000);
    second.start();
    await runFor(20_000);
    await first.write(1);
    await first.shipped();
    expect(second.status).toEqual({ state: 'passive' });
    expect(first.head?.timeline).toBe(1);
  });
});

describe('another primary', () => {
  test.each([
    ['another cluster', 9n, 20, /belongs to cluster 7, but the primary is cluster 9/],
    ['a restored cluster', CLUSTER_ID, 2, /has been restored/],
  ])('%s is refused until the operator consents', async (_, clusterId, keys, reason) => {
    await (await shipping(5)).stop();
    const before = [...store.objects.keys()];
    const host = (await Host.create(store, keys, clusterId)).start();
    await runUntil(() => host.status.problem);
    await runFor(65_000);
    await host.write(10);
    await runFor(5_000);
    expect(host.errors).toMatchObject([{ code: 'ARCHIVE_REFUSED', message: reason }]);
    await host.stop();
    host.start();
    await runUntil(() => host.status.problem ?? host.head);
    expect(host.status.problem?.text).toMatch(reason);
    expect([...store.objects.keys()]).toEqual(before);
    expect(host.status.loss_seconds === undefined).toBe(clusterId !== CLUSTER_ID);

    await consentToFollow(host.recording.dataDir);
    await host.shipped();
    expect(await keysIn(store)).toBe(keys + 10);
    expect(host.status.periods).toHaveLength(2);
    expect(readdirSync(host.recording.dataDir.path)).not.toContain('archive-consent');
  });

  test('a data directory that was restored with the primary does not continue its timeline', async () => {
    const first = await shipping(5);
    await first.stop();
    const host = await Host.create(store, 2);
    const writerFile = async ({ recording }: Host) =>
      `${(await recording.folder()).dir}/archive-writer`;
    renameSync(await writerFile(first), await writerFile(host));
    host.start();
    await runUntil(() => host.status.problem);
    await host.write(10, 'other');
    await runFor(10_000);
    expect([host.status.problem?.code, await keysIn(store)]).toEqual(['ARCHIVE_REFUSED', 5]);

    await consentToFollow(host.recording.dataDir);
    await host.shipped();
    expect([host.head?.timeline, host.head?.continues]).toEqual([2, undefined]);
    expect(await keysIn(store)).toBe(12);
  });

  test("a former primary's rest does not hide the loss at the new one", async () => {
    const host = await shipping();
    host.role = { kind: 'active', primary: 8n, predecessors: [CLUSTER_ID] };
    await runFor(20_000);
    expect(host.status.loss_seconds).toBeGreaterThanOrEqual(15);
  });

  test("a watch's revision shows that the primary has gone back", async () => {
    const recordByWatch = async (keys: number): Promise<Host> => {
      const host = await Host.create(store, keys);
      const facts = { source: 'watch' as const, min_lease_ttl: 2, eras: [], readings: [] };
      await factsFile((await host.recording.folder()).dir).write(facts);
      return host.start();
    };
    const first = await recordByWatch(1);
    await first.shipped();
    await first.write(5);
    first.role = { kind: 'active', primary: CLUSTER_ID, predecessors: [], revision: 7 };
    await runUntil(() => first.head?.revision === 7, 300_000);
    await first.stop();
    const restored = await recordByWatch(4);
    await runUntil(() => restored.status.problem?.text.includes('has been restored'));
    expect(await keysIn(store)).toBe(6);
  });

  test('a switchover leaves no gap, even if the last commit has no mark', async () => {
    const host = await shipping();
    const { recording } = host;
    await recording.append([put('k4')], { commit: 3 });
    await recording.close();
    const to = { clusterId: 8n, index: 50, term: 9 };
    await recording.open({ from: { clusterId: CLUSTER_ID, index: 4, term: 1 }, to, members: [] });
    await recording.log.reset(to);
    await recording.append([put('k5')], { term: 9 });
    await recording.tap?.idle();
    using workspace = await Workspace.create({
      parent: recording.dataDir.path,
      historyRoot: undefined,
    });
    const base = (await readTimelines(recording.dataDir.timelines, workspace))[1]
      ?.start as BaseFile;
    renameSync(base.path, pathOf.base((await recording.folder()).dir, base));
    host.role = { kind: 'active', primary: 8n, predecessors: [CLUSTER_ID] };
    await host.shipped();
    expect(host.status.periods).toMatchObject([{}, { cluster_id: '8', continues: true }]);
    expect(await keysIn(store)).toBe(5);
  });

  test('after a clock was far ahead, a new timeline has the true times', async () => {
    const trueMs = Date.now();
    vi.setSystemTime(trueMs + 86_400_000);
    const ahead = await shipping();
    await ahead.stop();
    vi.setSystemTime(trueMs);
    const host = await shipping(4);
    await host.write(1);
    await host.shipped();
    expect(host.head?.time_ms).toBeLessThanOrEqual(Date.now());
    expect(await keysIn(store, { kind: 'time', at: host.head?.time_ms ?? 0 })).toBe(5);
  });
});

describe('later bases', () => {
  test('a replayed file becomes a base, and findings are carried forward', async () => {
    const host = await shipping();
    await host.write(2);
    await host.shipped();
    {
      await using replayed = await host.shipper.replayShipped(signal);
      await host.write(1);
      await host.shipped();
      await host.shipper.publish(replayed, signal);
    }
    const base = host.shipper.catalog?.bases.at(-1);
    expect(base).toMatchObject({ index: 5, revision: 6, firstSlice: 3, announcer: 4 });
    await host.shipper.record({ proven_ms: 1_000, oldest: 3 }, signal);
    for (const name of [storedBases()[0] ?? '', sliceName(1), sliceName(2)])
      store.objects.delete(name);
    await host.write(1);
    await host.shipped();
    expect(host.head).toMatchObject({ proven_ms: 1_000, oldest: 3 });
    expect(host.status.periods).toMatchObject([{ from_revision: 6 }]);
    expect(await keysIn(store)).toBe(7);
    expect(readdirSync(host.recording.dataDir.archiveSpool)).toEqual([]);
  });

  test('a local base is passed on only if it came from the primary', async () => {
    const host = await shipping();
    await host.write(1);
    await addLocalBase(host);
    await host.write(1);
    await addLocalBase(host, false);
    await host.write(1);
    await runUntil(() => host.shipper.catalog?.bases.length === 2);
    await host.shipped();
    expect(host.shipper.catalog?.bases.map(({ index }) => index)).toEqual([3, 5]);
    expect(await keysIn(store)).toBe(6);
  });

  test.each([
    ['a failed proof', (host: Host) => host.shipper.beginAgain(signal)],
    [
      'a wrong result',
      async ({ recording }: Host) => {
        const mistakes = [{ after: 3, last: 4 }];
        const facts = { min_lease_ttl: 2, eras: [], readings: [], mistakes };
        await factsFile((await recording.folder()).dir).write(facts);
      },
    ],
  ])('%s leads to a new timeline', async (_, find) => {
    const host = await shipping();
    await host.write(2);
    await addLocalBase(host);
    await host.shipped();
    await find(host);
    await host.write(1);
    await runUntil(() => host.status.periods?.length === 2);
    await host.shipped();
    expect(host.head?.continues).toBeUndefined();
    expect(await keysIn(store)).toBe(6);
  });

  test('a wrong result ends the period at the last base before it', async () => {
    const host = await shipping();
    for (let i = 0; i < 2; i += 1) {
      await host.write(2);
      await host.shipped();
      await using replayed = await host.shipper.replayShipped(signal);
      await host.shipper.publish(replayed, signal);
    }
    const facts = { min_lease_ttl: 2, eras: [], readings: [], mistakes: [{ after: 6, last: 7 }] };
    await factsFile((await host.recording.folder()).dir).write(facts);
    await host.write(1);
    await runUntil(() => host.head?.last === 8);
    const { periods = [] } = host.status;
    expect(periodsOf(await readCatalog(store, signal))).toEqual(periods);
    const ends = periods.map(({ to }) => keysIn(store, { kind: 'time', at: Date.parse(to) }));
    expect(await Promise.all(ends)).toEqual([5]);
    expect(await keysIn(store, { kind: 'index', at: 6 })).toBe(6);
  });

  test('damage to the local log is not shipped, and the next local base ends it', async () => {
    const host = await shipping();
    await host.stop();
    await host.write(2);
    await host.write(1);
    await addLocalBase(host);
    const { segments } = await host.recording.folder();
    truncateSync(segments.find(({ index }) => index === 3)?.path ?? '', 60);
    await host.start().shipped();
    expect(codesOf(host)).toEqual(['HISTORY_DAMAGED']);
    expect(host.status.periods).toMatchObject([{ from_revision: 4 }, { from_revision: 7 }]);
    expect(await keysIn(store)).toBe(6);
  });
});
