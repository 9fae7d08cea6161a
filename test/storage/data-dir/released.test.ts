import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { refuseIfLeft } from '../../../src/storage/data-dir/left-learner.ts';
import { closeStorage, openStorage } from '../../../src/storage/data-dir/storage.ts';
import { Folder } from '../snapshot/file.ts';

/**
 * The data directory that commit 719d9bc wrote: `run --ha` replicated k1 to k21 and one leased key
 * from a 3.5.30 source, followed by `leave`.
 */
const RELEASED = join(import.meta.dirname, '../../../testdata/data-dir');

test('reads the learner, instance ID, versions, log and state from the data directory of an earlier release', async () => {
  using folder = new Folder();
  cpSync(RELEASED, folder.dir, { recursive: true });
  const dataDir = new DataDir(folder.dir);
  const lock = await dataDir.lock();
  const identity = await dataDir.identity.read();
  if (identity === undefined) throw new Error('the data directory has no identity');
  expect(identity).toMatchObject({
    memberId: 0x6fd549d7a21820bn,
    peerUrls: ['http://127.0.0.1:31390'],
    sourcePeers: ['http://127.0.0.1:31380'],
  });
  expect(await dataDir.clusterId()).toBe(identity.clusterId);
  expect(await dataDir.instanceId()).toBe('c45e24fa-8550-4bed-b0f8-654f29ccf523');
  expect(await dataDir.sourceVersions.read()).toEqual({ now: ['3.5.30'], eras: [] });
  await expect(refuseIfLeft(dataDir, identity.memberId)).rejects.toMatchObject({
    code: 'SEAT_LEFT',
  });

  const storage = await openStorage(dataDir, identity.clusterId, 1 << 30, () => undefined);
  const { log, state, history } = storage;
  expect([history, log.base.index, log.lastIndex]).toEqual([0, 0, 29]);
  expect([state.confirmed.index, state.revision]).toEqual([29, 23]);
  const keys = state.liveKeys(utf8ToByteString(''), undefined);
  const leased = state.getKey(utf8ToByteString('leased'));
  expect([keys.length, leased && state.getLease(leased.lease)?.ttl]).toEqual([22, 3_600]);
  await closeStorage(storage);
  await lock.release();
});
