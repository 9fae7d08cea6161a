import { readdirSync, readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { SnapshotInstall } from '../../../src/mirror/pipeline/snapshot-install.ts';
import type { SeedingTarget } from '../../../src/mirror/writer/seeding/seeding.ts';
import type { DestinationWriter } from '../../../src/mirror/writer/writer.ts';
import { PendingSnapshots } from '../../../src/storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { State } from '../../../src/storage/state/state.ts';
import { type CheckpointFields, checkpointWith, seedingAt } from '../../checkpoint/build.ts';
import { PERMITS } from '../../clusters/overwrite/permits.ts';
import { Folder, SAVED_BY_ETCD } from '../../storage/snapshot/file.ts';

const CLUSTER = 0xf00dn;
const USER = 'ann' as ByteString;
const auth = {
  ...NEW_AUTH_STATE,
  users: new Map([[USER, { name: USER, password: Buffer.alloc(0), roles: [], noPassword: true }]]),
};

/**
 * Installs a snapshot with the state at entry 2 and the destination at `checkpoint`. Returns the
 * calls to the writer's `seed`.
 */
async function installed(checkpoint: CheckpointFields) {
  using folder = new Folder();
  const file = folder.write(gunzipSync(readFileSync(SAVED_BY_ETCD)));
  await using snapshot = await SnapshotFile.open(file);
  const { index, term } = snapshot.meta;
  const state = await State.open(folder.path('state'), CLUSTER);
  state.advance({ index: 1, term: 1 }, []);
  state.advance({ index: 2, term: 1 }, [{ kind: 'auth', auth, mutation: { kind: 'disable' } }]);
  await state.confirm(2, 2);
  const seedCalls: { before: boolean; users: readonly ByteString[] }[] = [];
  const writer: Partial<DestinationWriter> = {
    isBlank: false,
    checkpoint: checkpointWith({
      clusterId: CLUSTER,
      term: 1,
      revision: 1,
      index: 0,
      ...checkpoint,
    }),
    setDoubt: (_doubt: string | undefined) => undefined,
    seed: async (_: unknown, { before, owned }: SeedingTarget) => {
      const users = [...(owned?.()?.auth.users.keys() ?? [])];
      seedCalls.push({ before: before() !== undefined, users });
      return { base: 'state', compared: 0, puts: 0, deletes: 0 };
    },
  };
  const install = new SnapshotInstall({
    pending: await PendingSnapshots.open(folder.path('pending')),
    state,
    writer: writer as DestinationWriter,
    permit: async () => PERMITS.comparison,
    logger: createLogger({ level: 'error', format: 'json' }),
    signal: new AbortController().signal,
    onInstalled: () => undefined,
  });
  await install.apply({ file, position: { index, term }, membership: undefined, rows: 0 });
  expect(state.confirmed.index).toBe(index);
  await state.close();
  return seedCalls;
}

test('uses a state at the checkpoint as the base of the comparison', async () => {
  expect(await installed({ index: 2 })).toEqual([{ before: true, users: [USER] }]);
});

test('uses a state behind the checkpoint only to tell which data was replicated', async () => {
  expect(await installed({ index: 4 })).toEqual([{ before: false, users: [USER] }]);
});

test('does not use a state as the base if it advanced while the destination was loading a snapshot', async () => {
  const seeding = { index: 9, term: 1, reached: '' as ByteString, base: 'state' as const };
  expect(await installed({ index: 1, stage: seedingAt(seeding) })).toEqual([
    { before: false, users: [USER] },
  ]);
  expect(await installed({ index: 2, stage: seedingAt(seeding) })).toEqual([
    { before: true, users: [USER] },
  ]);
});

test('does not use a state as the base if its next entry is partly written', async () => {
  for (const part of [{ partsDone: 1 }, { isChangingAuth: true } as const]) {
    expect(await installed({ index: 2, ...part })).toEqual([{ before: false, users: [USER] }]);
  }
});

test('leaves a destination alone if the log has already brought it past the snapshot', async () => {
  expect(await installed({ index: 1_000_000_000, term: 9 })).toEqual([]);
});

test("refuses a snapshot that is not after the destination's position, but has a later term", async () => {
  await expect(installed({ index: 1_000_000_000, term: 1 })).rejects.toMatchObject({
    code: 'SOURCE_HISTORY_DIVERGED',
  });
});

test('frees the disk space of an interrupted load', async () => {
  using folder = new Folder();
  const file = folder.write(gunzipSync(readFileSync(SAVED_BY_ETCD)));
  await using snapshot = await SnapshotFile.open(file);
  const { index, term } = snapshot.meta;
  const state = await State.open(folder.path('state'), CLUSTER);
  const install = new SnapshotInstall({
    pending: await PendingSnapshots.open(folder.path('pending')),
    state,
    writer: { isBlank: false } as DestinationWriter,
    permit: async () => PERMITS.comparison,
    logger: createLogger({ level: 'error', format: 'json' }),
    signal: AbortSignal.abort(new Error('the disk is full')),
    onInstalled: () => undefined,
  });
  const pending = { file, position: { index, term }, membership: undefined, rows: 0 };
  const compare = async () => expect.unreachable('the snapshot must not finish loading');
  for (const work of [() => install.apply(pending), () => install.preview(pending, compare)]) {
    await expect(work()).rejects.toThrow('the disk is full');
    expect(readdirSync(folder.path('state'))).toEqual(['0']);
  }
  await state.close();
});
