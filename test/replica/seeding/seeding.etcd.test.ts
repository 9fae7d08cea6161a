// @module-tag ci

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import { expect, onTestFinished, test } from 'vitest';
import { BucketName } from '../../../src/storage/snapshot/schema.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { firstRelease } from '../../kit/nightly.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import { Folder } from '../../storage/snapshot/file.ts';
import { succeed } from '../kit/operator.ts';

const DELETED = 'a-deleted-secret';

async function leafIds(path: string): Promise<number[]> {
  await using file = await SnapshotFile.open(path);
  const ids: number[] = [];
  for await (const { id } of file.leaves(BucketName.Key)) ids.push(id);
  return ids;
}

test.each(firstRelease(['3.5', '3.6', '3.7']))(
  'etcd %s works with a patched database',
  async minor => {
    const programs = await binariesFor(minor);
    await using pair = await ReplicaPair.start({ programs });
    using folder = new Folder();
    const { source, syncer } = pair;
    const [member = expect.unreachable()] = pair.members;
    const client = new Etcd3({ hosts: [...source.endpoints] });
    onTestFinished(() => client.close());
    const put = (prefix: string, count: number, text: string): Promise<unknown> =>
      Promise.all(
        Array.from({ length: count }, (_, i) =>
          client
            .put(`${prefix}${i}`)
            .value(text.repeat(i * 20))
            .exec(),
        ),
      );
    const purge = async (prefix: string): Promise<void> => {
      await client.delete().prefix(prefix);
      const { header } = await client.put('purged').value(prefix);
      await client.kv.compact({ revision: header.revision, physical: true });
    };
    await put('deleted', 40, DELETED);
    await put('key', 400, 'old');
    await purge('deleted');
    const [original, database] = [folder.path('source.db'), join(member.dataDir, 'member/snap/db')];
    await source.etcdctl(['snapshot', 'save', original]);
    expect(readFileSync(original).includes(DELETED)).toBe(true);

    syncer.start();
    await pair.untilEqual();
    await member.stop('SIGKILL');
    // A rewrite would have renumbered the pages.
    expect(await leafIds(database)).toEqual(await leafIds(original));
    expect(readFileSync(database).includes(DELETED)).toBe(false);

    // The member reuses the free pages, and merges pages that it got from the source.
    member.start();
    await put('key', 100, 'new');
    await purge('key2');
    await pair.untilEqual();
    await member.stop('SIGKILL');
    // This runs bbolt's integrity check.
    await promisify(execFile)(programs.etcdutl ?? '', ['snapshot', 'status', database]);
    member.start();
    await pair.untilEqual();
    await pair.ctl(['defrag']);
    await put('after', 10, 'defrag');
    await pair.untilEqual();
    expect(syncer.output.match(/sending snapshot to standby member/g)).toHaveLength(1);

    // A failover cancels watches with a patch to the standby's own database.
    const standby = new Etcd3({ hosts: member.clientUrl });
    onTestFinished(() => standby.close());
    const cancelled = once(await standby.watch().key('key0').create(), 'error');
    const keys = await client.getAll().prefix('key').strings();
    await source.members[0]?.stop('SIGKILL');
    await succeed(pair, 'promote', '--accept-loss');
    await cancelled;
    expect(await standby.getAll().prefix('key').strings()).toEqual(keys);
  },
);

test('a member accepts requests after a snapshot far beyond its log, at an idle source', async () => {
  await using pair = await ReplicaPair.start({ programs: await binariesFor('3.6') });
  const { source, syncer } = pair;
  const client = new Etcd3({ hosts: [...source.endpoints] });
  onTestFinished(() => client.close());
  syncer.start();
  await pair.untilEqual();
  await pair.ctl(['alarm', 'list']);
  await syncer.kill();
  // Without this record, every member is seeded again.
  rmSync(join(syncer.dataDir, 'standby.json'));
  for (let batch = 0; batch < 26; batch += 1)
    await Promise.all(Array.from({ length: 200 }, () => client.put('key').value(batch).exec()));

  syncer.start();
  await syncer.caughtUp();
  await until(async () => (await pair.ctl(['get', 'key'])) === 'key\n25\n', 'the snapshot');
  // This request goes through raft.
  await until(async () => (await pair.ctl(['alarm', 'list'])) === '', 'a proposal', 20_000);
});
