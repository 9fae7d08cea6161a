import { readFileSync, statfsSync, truncateSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import {
  SnapshotIntake,
  type SnapshotIntakeOptions,
} from '../../../src/learner/node/snapshot-intake.ts';
import { PendingSnapshots } from '../../../src/storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { Folder, SAVED_BY_ETCD } from '../../storage/snapshot/file.ts';

test('rejects a snapshot before offering it to raft if there is no disk space to load it', async () => {
  using folder = new Folder();
  const file = folder.write(gunzipSync(readFileSync(SAVED_BY_ETCD)));
  await using snapshot = await SnapshotFile.open(file);
  const { index, term } = snapshot.meta;
  // A sparse file as large as the free space, in whole pages.
  const { bavail, bsize } = statfsSync(folder.dir);
  truncateSync(file, bavail * bsize);
  const pending = await PendingSnapshots.open(folder.path('pending'));
  const options: Partial<SnapshotIntakeOptions> = {
    pending,
    node: {
      offerSnapshot: () => expect.unreachable('the snapshot was offered to raft'),
    } as unknown as SnapshotIntakeOptions['node'],
    readIndex: { request: async () => index } as unknown as SnapshotIntakeOptions['readIndex'],
    signal: new AbortController().signal,
    logger: createLogger({ level: 'silent', format: 'json' }),
  };
  const message = {
    type: MessageType.Snap,
    snapshot: { index, term, data: Buffer.from('{}') },
  } as unknown as Message;
  const taking = new SnapshotIntake(options as SnapshotIntakeOptions).accept(message, file);
  await expect(taking).rejects.toThrow(/not enough disk space to load it: .* free/);
  expect(pending.find()).toBeUndefined();
});
