import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { ErrorLog } from '../../../../src/base/errors/error-log.ts';
import { SyncerError } from '../../../../src/base/errors/errors.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import { Metrics } from '../../../../src/base/metrics.ts';
import { utf8ToByteString } from '../../../../src/base/model/bytes.ts';
import { loadConfig } from '../../../../src/config/load.ts';
import type { Entry } from '../../../../src/etcd/wire/types.ts';
import {
  endFrame,
  entriesFrame,
  type FeedPositions,
  partFrame,
  positionsFrame,
} from '../../../../src/learner/ha/feed-frames.ts';
import {
  feedRoutes,
  LOG_PATH,
  LogFeed,
  STATE_PATH,
} from '../../../../src/mirror/sources/raft/ha/log-feed.ts';
import { PassiveFollower } from '../../../../src/mirror/sources/raft/ha/passive-follower.ts';
import { HeldAuthFiles } from '../../../../src/mirror/writer/auth/held-auth.ts';
import type { Route } from '../../../../src/server/http/routes.ts';
import { HttpServer } from '../../../../src/server/http/server.ts';
import { DataDir } from '../../../../src/storage/data-dir/data-dir.ts';
import {
  closeStorage,
  openStorage,
  type Storage,
} from '../../../../src/storage/data-dir/storage.ts';
import { ambiguousPut } from '../../../kit/ambiguous.ts';
import { until } from '../../../kit/until.ts';

const logger = createLogger({ level: 'silent', format: 'json' });
const cleanUps: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).toReversed()) await cleanUp();
});

/** Creates an instance's data directory, containing the shared token. */
function newDataDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-standby-'));
  cleanUps.push(() => rmSync(dir, { recursive: true, force: true }));
  writeFileSync(join(dir, 'token'), 'correct-horse-battery-staple\n');
  return dir;
}

async function storageOf(dataDir: string, entries: readonly Entry[]): Promise<Storage> {
  const storage = await openStorage(new DataDir(dataDir), 0xf00dn, 2 ** 20, () => undefined);
  cleanUps.push(() => closeStorage(storage));
  storage.log.append(entries);
  await storage.log.sync();
  return storage;
}

/** The positions of an active instance whose whole log has reached the destination. */
function positionsOf({ log, settled }: Storage): FeedPositions {
  const { lastIndex: index, lastTerm: term } = log;
  const source = { versions: ['3.5.30'], voters: 3, eras: [] };
  return {
    commit: index,
    confirmed: index,
    checkpoint: index,
    term,
    ...source,
    settled: settled.entries,
  };
}

/** Serves these routes as the active instance and returns its URL. */
async function serve(routes: readonly Route[]): Promise<string> {
  const tls = { ca: undefined, cert: undefined, key: undefined };
  const tokenFile = join(newDataDir(), 'token');
  const http = new HttpServer({ listen: '127.0.0.1:0', tls, tokenFile }, logger);
  http.add(...routes);
  await http.listen();
  cleanUps.push(() => http.close());
  return `http://127.0.0.1:${http.port}`;
}

async function serveLog(
  entries: readonly Entry[],
  prepare: (storage: Storage) => Promise<void> = async () => undefined,
): Promise<string> {
  const dataDir = newDataDir();
  const storage = await storageOf(dataDir, entries);
  await prepare(storage);
  const positions = () => positionsOf(storage);
  const feed = new LogFeed({ ...storage, dataDir: new DataDir(dataDir), positions, logger });
  return await serve(feedRoutes(() => feed));
}

function follow(
  url: string,
  dataDir: string,
  storage: Storage,
  logMaxSize = 1024 ** 2,
): { standby: PassiveFollower; errors: ErrorLog } {
  const given = loadConfig({ dataDir, httpTokenFile: join(dataDir, 'token') }, {});
  const config = { ...given, logMaxSize };
  const metrics = new Metrics();
  const errors = new ErrorLog(logger, metrics);
  const standby = new PassiveFollower(
    { config, environment: {}, logger, errors, metrics },
    storage,
  );
  cleanUps.push(() => standby.stop());
  standby.start();
  standby.follow(url);
  return { standby, errors };
}

/** An entry that grants a lease. */
function leaseGrant(id: number, index: number, term: number): Entry {
  return { type: 0, term, index, data: Buffer.from([0x42, 4, 0x08, 60, 0x10, id]) };
}

test('does not apply uncommitted entries from a former active instance, even when the log is full', async () => {
  const first = leaseGrant(1, 1, 5);
  const dataDir = newDataDir();
  const storage = await storageOf(dataDir, [first, leaseGrant(66, 2, 5), leaseGrant(67, 3, 5)]);
  storage.log.setHardState({ term: 5, vote: 0n, commit: 1 });
  const url = await serveLog([first, leaseGrant(2, 2, 6), leaseGrant(3, 3, 6)]);
  follow(url, dataDir, storage, 100);
  await until(() => storage.state.confirmed.index === 3, 'all committed entries to be applied');
  expect([...storage.state.confirmedReader.leases()].map(([id]) => id)).toEqual([1n, 2n, 3n]);
});

test('does not commit its own uncommitted entries if the positions arrive before their replacements', async () => {
  const dataDir = newDataDir();
  const storage = await storageOf(dataDir, [leaseGrant(1, 1, 5), leaseGrant(66, 2, 5)]);
  storage.log.setHardState({ term: 5, vote: 0n, commit: 1 });
  const frame = positionsFrame({ ...positionsOf(storage), term: 6 });
  const handle: Route['handle'] = (_, response) => void response.write(frame);
  const url = await serve([{ method: 'GET', path: LOG_PATH, access: 'operator', handle }]);
  follow(url, dataDir, storage);
  await until(() => storage.state.confirmed.index > 0, 'the positions to be applied');
  expect(storage.log.hardState.commit).toBe(1);
  expect([...storage.state.confirmedReader.leases()].map(([id]) => id)).toEqual([1n]);
});

test('keeps a field that is sent only once, even if the next frame arrives in the same chunk', async () => {
  const dataDir = newDataDir();
  const entry = leaseGrant(1, 1, 1);
  const storage = await storageOf(dataDir, [entry]);
  const positions = positionsOf(storage);
  const item = { code: 'AUTH_HELD', what: 'grant', subject: 'ann', since: '2024-01-01' } as const;
  const frames = Buffer.concat([
    entriesFrame([entry]),
    positionsFrame({ ...positions, held: [item] }),
    positionsFrame(positions),
  ]);
  const handle: Route['handle'] = (_, response) => void response.write(frames);
  const url = await serve([{ method: 'GET', path: LOG_PATH, access: 'operator', handle }]);
  follow(url, dataDir, storage);
  await until(() => storage.state.confirmed.index === 1, 'the positions to be applied');
  expect(new HeldAuthFiles(new DataDir(dataDir).heldAuth).items).toEqual([item]);
});

test("stores the source's versions for when the source is unreachable", async () => {
  const dataDir = newDataDir();
  const storage = await storageOf(dataDir, []);
  follow(await serveLog([leaseGrant(1, 1, 1)]), dataDir, storage);
  await until(() => storage.state.confirmed.index === 1, 'the entry to be applied');
  expect((await new DataDir(dataDir).sourceVersions.read())?.now).toEqual(['3.5.30']);
});

test("adopts the active instance's caught-up time only once it has all of that instance's entries", async () => {
  const dataDir = newDataDir();
  const entries = [leaseGrant(1, 1, 1), leaseGrant(2, 2, 1)];
  const storage = await storageOf(dataDir, []);
  const positions = {
    ...positionsOf(storage),
    term: 1,
    commit: 2,
    confirmed: 1,
    levelSeconds: 0,
    rate: 900,
  };
  const isCaughtUp = async () => (await new DataDir(dataDir).lastCaughtUp.sinceMs()) !== undefined;
  let wasCaughtUp: boolean | undefined;
  const handle: Route['handle'] = async (_, response) => {
    response.write(Buffer.concat([entriesFrame(entries.slice(0, 1)), positionsFrame(positions)]));
    await until(() => storage.state.confirmed.index === 1, 'the first entry to be applied');
    wasCaughtUp = await isCaughtUp();
    response.write(
      Buffer.concat([
        entriesFrame(entries.slice(1)),
        positionsFrame({ ...positions, confirmed: 2 }),
      ]),
    );
  };
  const url = await serve([{ method: 'GET', path: LOG_PATH, access: 'operator', handle }]);
  follow(url, dataDir, storage);
  await until(isCaughtUp, 'the passive instance to catch up');
  expect(wasCaughtUp).toBe(false);
  await until(async () => (await new DataDir(dataDir).lastCaughtUp.rate()) === 900, 'the rate');
});

/** The v2 request with which etcd up to 3.5 records the cluster version. */
function versionSet(index: number, version: string): Entry {
  const fields = ['PUT', '/0/version', version].map((text, at) =>
    Buffer.concat([Buffer.of(((at + 2) << 3) | 2, text.length), Buffer.from(text)]),
  );
  return { type: 0, term: 1, index, data: Buffer.concat(fields) };
}

test('applies entries written two minor versions ago once the destination confirms them', async () => {
  const dataDir = newDataDir();
  const entries = [versionSet(1, '3.4.0'), versionSet(2, '3.5.0')];
  const storage = await storageOf(dataDir, []);
  const positions = { ...positionsOf(storage), term: 1, commit: 2 };
  const before = positionsFrame({ ...positions, confirmed: 1 });
  const upgraded = { versions: ['3.7.1'], eras: [{ versions: positions.versions }] };
  const after = positionsFrame({ ...positions, confirmed: 2, ...upgraded });
  const handle: Route['handle'] = async (_, response) => {
    response.write(Buffer.concat([entriesFrame(entries), before]));
    await until(() => storage.state.confirmed.index === 1, 'the first entry to be applied');
    response.write(after);
  };
  const url = await serve([{ method: 'GET', path: LOG_PATH, access: 'operator', handle }]);
  follow(url, dataDir, storage);
  await until(() => storage.state.confirmed.index === 2, 'all entries to be applied');
  expect(storage.state.membership.clusterVersion).toBe('3.5.0');
});

const refused = { index: 1, term: 1, reading: '3.5.30 as the proposer' };
const refusedThen = { ...refused, reading: '3.6.14 as the proposer' };

test.each([
  ['receives the outcome', { forgotten: 0, readings: [refused] }],
  [
    'receives the outcome for a version that no member runs any more',
    { forgotten: 0, readings: [refusedThen] },
  ],
  ['copies the state if the outcome is no longer stored', { forgotten: 1, readings: [] }],
])(
  'resolves an ambiguous entry as the active instance did: the passive instance %s',
  async (_, settled) => {
    const key = utf8ToByteString('a');
    const url = await serveLog([ambiguousPut(key, 1)], async writer => {
      await writer.settled.replace(settled);
      writer.state.advance({ index: 1, term: 1 }, []);
      await writer.state.confirm(1, 1);
    });
    const dataDir = newDataDir();
    const { state, ...storage } = await storageOf(dataDir, []);
    follow(url, dataDir, { state, ...storage });
    await until(() => state.confirmed.index === 1, 'the entry to be applied');
    expect(state.getKey(key)).toBeUndefined();
  },
);

/** The FileHandle prototype, for spying on all open files. */
async function fileHandlePrototype(): Promise<FileHandle> {
  const file = await open(join(newDataDir(), 'token'));
  await file.close();
  return Object.getPrototypeOf(file) as FileHandle;
}

/** Serves as an active instance that forces the passive instance to copy its state. */
async function serveCopy(handle: Route['handle']): Promise<string> {
  const behind = (): never => {
    throw new SyncerError('PASSIVE_BEHIND', 'its entries are gone');
  };
  return await serve([
    { method: 'GET', path: LOG_PATH, access: 'operator', handle: behind },
    { method: 'GET', path: STATE_PATH, access: 'operator', handle },
  ]);
}

test('flushes a state copy to disk while it arrives, not only at the end', async () => {
  const dataDir = newDataDir();
  // Opened first, because its log is flushed too.
  const storage = await storageOf(dataDir, []);
  const flush = vi.spyOn(await fileHandlePrototype(), 'datasync');
  cleanUps.push(() => flush.mockRestore());
  // The stream never completes.
  const sendPartialCopy: Route['handle'] = (_, response) => {
    for (let i = 0; i < 40; i += 1) response.write(partFrame(Buffer.alloc(2 ** 20)));
  };
  const url = await serveCopy(sendPartialCopy);
  follow(url, dataDir, storage);
  await until(() => flush.mock.calls.length >= 2, 'the received data to be flushed');
});

test('stays cold, but able to take over, when there is no disk space for a state copy', async () => {
  const dataDir = newDataDir();
  const storage = await storageOf(dataDir, []);
  const full = Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
  const write = vi.spyOn(await fileHandlePrototype(), 'writeFile').mockRejectedValue(full);
  cleanUps.push(() => write.mockRestore());
  const handle: Route['handle'] = (_, response) => void response.write(partFrame(Buffer.alloc(9)));
  const url = await serveCopy(handle);
  const { standby, errors } = follow(url, dataDir, storage);
  await until(() => errors.recent.length > 0, 'the error to be reported');
  expect(errors.recent).toMatchObject([
    { code: 'PASSIVE_COLD', message: expect.stringContaining('ENOSPC') },
  ]);
  expect(standby.failure).toBeUndefined();
});

test('stays cold when this release cannot read the state copy', async () => {
  const handle: Route['handle'] = (_, response) => {
    response.end(Buffer.concat([partFrame(Buffer.alloc(10_000)), endFrame()]));
  };
  const url = await serveCopy(handle);
  const dataDir = newDataDir();
  const { standby, errors } = follow(url, dataDir, await storageOf(dataDir, []));
  await until(() => errors.recent.length > 0, 'the error to be reported');
  expect(errors.recent).toMatchObject([
    { code: 'PASSIVE_COLD', message: expect.stringContaining('does not have a valid lmdb header') },
  ]);
  expect(standby.failure).toBeUndefined();
});

test('keeps running after an internal error in the active instance', async () => {
  const handle: Route['handle'] = () => {
    throw new Error('a fault of the writer');
  };
  const url = await serve([{ method: 'GET', path: LOG_PATH, access: 'operator', handle }]);
  const dataDir = newDataDir();
  const { standby, errors } = follow(url, dataDir, await storageOf(dataDir, []));
  await until(() => errors.recent.length > 0, 'the error to be reported');
  expect(errors.recent).toMatchObject([{ code: 'PASSIVE_COLD' }]);
  expect(standby.failure).toBeUndefined();
});
