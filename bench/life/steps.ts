import { deepStrictEqual, ok } from 'node:assert';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { countRestoredLeases } from '../leased-keys.ts';
import { RawClient, revisionOf } from '../raw-client.ts';
import { newMarker } from '../replica.ts';
import { until } from '../until.ts';
import { type Clients, HOT_KEYS } from './clients.ts';
import { keyAt, nextValue, putKeys } from './clusters.ts';
import { type Service, type Setup, STEP_TIMEOUT_MS } from './service.ts';

const POLL_MS = 100;
/** How long the operator takes to decide on a failover. */
const SILENT_MS = 6_000;
const CHANGED_KEYS = 100;
/** Each kind of write has its own keys. */
const TEST_KEYS = keysFrom(HOT_KEYS);
const LOST_KEYS = keysFrom(HOT_KEYS + CHANGED_KEYS);
const DELETED_KEY = keyAt(HOT_KEYS + 2 * CHANGED_KEYS);
const MANY_LOST_KEYS = 200_000;
/** So that the watchers' correction of all those keys stays within its limit of 64 MiB. */
export const SMALL_VALUE_BYTES = 64;

export interface Life extends Setup {
  readonly service: Service;
  readonly clients: Clients;
  readonly keys: number;
  readonly leases: number;
  primary: EtcdCluster;
  standby: EtcdCluster;
}

/** Wraps the part of a step that is measured. What surrounds it prepares or verifies. */
type Timed = (work: () => Promise<unknown>) => Promise<void>;
export type Step = (life: Life, timed: Timed) => Promise<void>;

/** In order: each begins in the state that the previous one leaves. */
export const STEPS: Readonly<Record<string, Step>> = {
  init: (life, timed) => timed(() => life.service.init(life, life.primary, life.standby)),
  'first copy': (life, timed) => timed(() => start(life)),
  'history base': (life, timed) => timed(() => untilRecorded(life)),
  restart: (life, timed) => timed(() => life.service.stop().then(() => start(life))),
  check,
  undo: (life, timed) => undoDelete(life, timed, { isCompacted: false }),
  'undo after compaction': (life, timed) => undoDelete(life, timed, { isCompacted: true }),
  restore,
  rehearsal: rehearse,
  'promote --undo': endRehearsal,
  'second rehearsal': rehearseAgain,
  'failover in rehearsal': failOver,
  failback: failBack,
  switchover: switchOver,
  'second check': check,
  failover: failOver,
};

/** Two failovers that let watches continue, so that each failback has to correct the watchers. */
export const LOST_KEYS_STEPS: Readonly<Record<string, Step>> = {
  init: (life, timed) => timed(() => life.service.init(life, life.primary, life.standby)),
  'first copy': (life, timed) => timed(() => start(life)),
  'failback, few keys': (life, timed) => loseKeys(life, timed, 20),
  'failback, many keys': (life, timed) =>
    loseKeys(life, timed, Math.min(life.keys, MANY_LOST_KEYS)),
};

async function start(life: Life): Promise<void> {
  life.service.start();
  await untilReplicated(life);
}

async function check(life: Life, timed: Timed): Promise<void> {
  await untilReady(life);
  await timed(() => life.service.run('check'));
}

async function undoDelete(
  life: Life,
  timed: Timed,
  { isCompacted }: { isCompacted: boolean },
): Promise<void> {
  using client = new RawClient(life.primary);
  const before = await read(life.primary, [DELETED_KEY]);
  await untilRecorded(life);
  const request = new Writer().byteStringField(1, DELETED_KEY).finish();
  const response = await client.call('KV/DeleteRange', request);
  const revision = revisionOf(pb.DeleteRangeResponse.decode(response));
  if (isCompacted) await client.compact(await client.put(newMarker(), nextValue()));
  await untilRecorded(life);
  await timed(() => life.service.run('undo', `--revisions=${revision}`, '--apply'));
  deepStrictEqual(await read(life.primary, [DELETED_KEY]), before);
}

async function restore(life: Life, timed: Timed): Promise<void> {
  using client = new RawClient(life.primary);
  const revision = await client.revision();
  const out = join(life.service.dir, 'restored.db');
  await untilRecorded(life);
  await timed(() => life.service.run('restore', `--revision=${revision}`, `--out=${out}`));
  rmSync(out);
}

async function rehearse(life: Life, timed: Timed): Promise<void> {
  await untilReady(life);
  await timed(() => promote(life, 'rehearse', '--yes'));
  await overwrite(life.standby, TEST_KEYS);
}

async function endRehearsal(life: Life, timed: Timed): Promise<void> {
  await timed(async () => {
    await life.service.run('promote', '--undo', '--yes');
    await untilReplicated(life);
  });
  deepStrictEqual(await read(life.standby, TEST_KEYS), await read(life.primary, TEST_KEYS));
}

async function rehearseAgain(life: Life, timed: Timed): Promise<void> {
  await life.service.run('rehearse', '--confirm-cleanup', '--yes');
  await rehearse(life, timed);
}

/** No write is in flight when the primary is lost, so the standby must end up with exactly its data. */
async function failOver(life: Life, timed: Timed, ...flags: string[]): Promise<void> {
  const { primary, standby, clients } = life;
  const changed = [...keysFrom(0), ...TEST_KEYS];
  await clients.stop();
  await overwrite(primary, keysFrom(0));
  const expected = await read(primary, changed);
  await sleep(SILENT_MS);
  await Promise.all(primary.members.map(member => member.stop('SIGKILL')));
  await sleep(SILENT_MS);

  await timed(() => promote(life, 'promote', '--accept-loss', ...flags));
  using client = new RawClient(standby);
  deepStrictEqual(await read(standby, changed), expected);
  deepStrictEqual(await client.count(), life.keys);
  await countRestoredLeases(client, life.leases);
  await swapRoles(life);
}

async function failBack(life: Life, timed: Timed): Promise<void> {
  const { standby: old, service } = life;
  for (const member of old.members) member.start();
  await old.ready();
  // The service does not stop the writes a second time.
  await service.run('fence', '--stop-writes');
  await old.etcdctl(['alarm', 'disarm']);
  await overwrite(old, LOST_KEYS);
  deepStrictEqual(await listedByFailback(life, timed), LOST_KEYS);
}

/** The service is stopped during the writes, or it would do much of the work before the failback. */
async function loseKeys(life: Life, timed: Timed, count: number): Promise<void> {
  await untilReady(life);
  await failOver(life, async work => void (await work()), '--skip-compaction');
  const { standby: old, service } = life;
  await service.stop();
  for (const member of old.members) member.start();
  await old.ready();
  await putKeys(old, count, SMALL_VALUE_BYTES);
  service.start();
  await service.untilEach(status => status.old_source !== undefined);
  deepStrictEqual((await listedByFailback(life, timed)).length, count);
  const status = await service.instances[0]?.status();
  ok(status?.switchover?.failback?.saved?.watches_continue, 'the watchers were not corrected');
}

/** Fails back, and returns the keys of the lost writes. */
async function listedByFailback(life: Life, timed: Timed): Promise<string[]> {
  const { service } = life;
  const earlier = listsOfLostWrites(service);
  await timed(async () => {
    await service.run('failback', '--yes');
    await untilReplicated(life);
  });
  const list = listsOfLostWrites(service).find(path => !earlier.includes(path));
  ok(list, 'the failback saved no list of lost writes');
  const lines = readFileSync(list, 'utf8').split('\n').filter(Boolean);
  // The old primary's leases expire if the failback takes long enough.
  const lost = lines.map(line => JSON.parse(line)).filter(change => !change.lease_ended);
  return lost.map(({ key }) => key);
}

async function switchOver(life: Life, timed: Timed): Promise<void> {
  if (life.mode !== 'replica') return;
  await untilReady(life);
  await timed(() => life.service.run('switchover', '--yes'));
  await swapRoles(life);
}

async function promote({ service, standby }: Life, ...command: string[]): Promise<void> {
  await service.run(...command, '--leases-in-background');
  await untilWritten(standby, newMarker());
}

async function swapRoles(life: Life): Promise<void> {
  [life.primary, life.standby] = [life.standby, life.primary];
  await life.clients.moveTo(life.primary);
}

async function untilWritten(cluster: EtcdCluster, key: ByteString): Promise<void> {
  using client = new RawClient(cluster);
  await until(async () => (await client.put(key, nextValue())) > 0, POLL_MS);
}

/** The first marker may arrive as part of an unfinished copy, but the second cannot. */
async function untilReplicated({ primary, standby }: Life): Promise<void> {
  for (const marker of [newMarker(), newMarker()]) {
    await untilWritten(primary, marker);
    for (const url of standby.endpoints) {
      using member = new RawClient(url);
      await until(() => member.has(marker), POLL_MS, STEP_TIMEOUT_MS);
    }
  }
}

/** Keeps the background work of one step out of the next. */
async function untilReady(life: Life): Promise<void> {
  await untilReplicated(life);
  await untilRecorded(life);
  for (const instance of life.service.instances)
    await until(async () => (await instance.code('/readyz')) === 200, POLL_MS);
}

/** Waits until each instance's history reaches the present. */
async function untilRecorded({ service }: Life): Promise<void> {
  const nowMs = Date.now();
  await service.untilEach(
    ({ history }) => Date.parse(history?.windows.at(-1)?.to ?? '') > nowMs + 1_000,
  );
}

function keysFrom(first: number): ByteString[] {
  return Array.from({ length: CHANGED_KEYS }, (_, i) => keyAt(first + i));
}

async function overwrite(cluster: EtcdCluster, keys: readonly ByteString[]): Promise<void> {
  using client = new RawClient(cluster);
  for (const key of keys) await client.put(key, nextValue());
}

/** Returns the start of each value, which identifies it. */
async function read(cluster: EtcdCluster, keys: readonly ByteString[]): Promise<string[]> {
  using client = new RawClient(cluster);
  const responses = await Promise.all(keys.map(key => client.range({ key: Buffer.from(key) })));
  return responses.map(({ kvs }) => Buffer.from(kvs[0]?.value ?? []).toString('latin1', 0, 32));
}

function listsOfLostWrites({ instances }: Service): string[] {
  return instances
    .flatMap(({ dataDir }) =>
      readdirSync(dataDir)
        .filter(name => name.startsWith('failback-'))
        .map(name => join(dataDir, name, 'changes.jsonl')),
    )
    .filter(path => existsSync(path));
}
