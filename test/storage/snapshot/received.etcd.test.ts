// @module-tag ci

import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import type { Message } from '../../../src/etcd/wire/types.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { compareVersions } from '../../kit/binaries-types.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { until } from '../../kit/until.ts';
import { joinAsLearner } from '../../transport/follower.ts';
import { keysOf, stateOfFile } from './compare.ts';
import { readAll } from './file.ts';

const releases = await releasesForLongSuites(2);
if (releases.length === 0) throw new Error('no etcd release is available: see `npm run etcd`');

/**
 * Entries that a leader retains after taking a snapshot, up to 3.5. Later versions retain fewer.
 */
const CATCH_UP_ENTRIES = 5_000;

describe.each(releases)('etcd $version', programs => {
  test('reads the snapshot that a leader sends to a lagging learner, at the index in the message', async () => {
    await using cluster = await EtcdCluster.start({ programs, flags: ['--snapshot-count=100'] });
    const client = new Etcd3({ hosts: cluster.endpoints });
    try {
      await putMany(
        client,
        compareVersions(programs.version, '3.6.0') < 0 ? CATCH_UP_ENTRIES + 400 : 400,
      );
      const received: { message: Message; file: string }[] = [];
      await using follower = await joinAsLearner(cluster, {
        onSnapshot: async (message, file) => {
          // The file is removed when the follower is disposed.
          received.push({ message, file });
        },
      });
      await until(() => received.length > 0, 'the leader to send a snapshot');
      const { message, file } = received[0] ?? expect.unreachable();
      const contents = await readAll(file);
      expect(contents.meta).toMatchObject({ hasHash: false, index: message.snapshot?.index });
      if (programs.line !== '3.4') expect(contents.meta.term).toBe(message.snapshot?.term);
      expect(contents.meta.membership.members.get(follower.memberId)).toMatchObject({
        isLearner: true,
      });
      expect(stateOfFile(contents).keys).toEqual(await keysOf(client));
      await using opened = await SnapshotFile.open(file);
      expect(opened.meta.bytes).toBe(contents.meta.bytes);
    } finally {
      client.close();
    }
  });
});

/** Writes 50 keys at a time, because sequential puts would each wait for the disk. */
async function putMany(client: Etcd3, count: number): Promise<void> {
  for (let first = 0; first < count; first += 50) {
    await Promise.all(
      Array.from({ length: 50 }, (_, i) => client.put(`k${(first + i) % 700}`).value(`v${first}`)),
    );
  }
}
