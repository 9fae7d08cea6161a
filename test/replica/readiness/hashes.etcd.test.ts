// @module-tag ci
// @module-tag data-safety

import { open, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { DatabaseWriter, type Element } from '../../../src/etcd/bbolt/database-writer.ts';
import { BucketName } from '../../../src/storage/snapshot/schema.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';

const programs = await binariesFor('3.5');
const ROOT = { username: 'root', password: 'p' };

/** Rewrites a stopped member's database with one bit flipped at the end of its first row. */
async function damage(dataDir: string): Promise<void> {
  const path = join(dataDir, 'member', 'snap', 'db');
  {
    await using snapshot = await SnapshotFile.open(path);
    await using handle = await open(`${path}.new`, 'wx+', 0o600);
    const database = new DatabaseWriter(handle);
    for (const name of Object.values(BucketName)) {
      const elements: Element[] = [];
      for await (const leaf of snapshot.leaves(name)) {
        const bytes = Buffer.from(leaf.bytes);
        if (name === BucketName.Key && elements.length === 0) {
          const end = leaf.keyStart(0) + leaf.keySize(0) + leaf.valueSize(0);
          bytes[end - 1] = (bytes[end - 1] ?? 0) ^ 1;
        }
        for (let i = 0; i < leaf.count; i += 1) {
          const [start, keySize, valueSize] = [
            leaf.keyStart(i),
            leaf.keySize(i),
            leaf.valueSize(i),
          ];
          elements.push({ bytes, start, keySize, valueSize });
        }
      }
      await database.bucket(name, [elements]);
    }
    await database.end();
  }
  await rename(`${path}.new`, path);
}

test('detects the divergence of a 3.5 member that restarts under an alarm and rejects what the source allows', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { source, syncer, members } = pair;
  syncer.start();
  await syncer.caughtUp();
  const client = new Etcd3({ hosts: [...source.endpoints] });
  await client.put('a').value('1');
  await client.put('b').value('1');
  for (const change of ['user add root:p', 'user grant-role root root', 'auth enable']) {
    await source.etcdctl(change.split(' '));
  }
  const root = new Etcd3({ hosts: [...source.endpoints], auth: ROOT });
  await root.maintenance.alarm({ action: 'Activate', alarm: 'Nospace', memberID: 1 });
  await syncer.caughtUp();
  await members[0]?.stop('SIGTERM');
  members[0]?.start();
  // Members that saw the alarm being raised no longer require a login.
  await client.delete().key('a');
  await root.delete().key('b');
  const { header } = await root.delete().key('a');
  // Only the order of the deletes differs, which the hash of a compaction covers.
  await root.kv.compact({ revision: header.revision });
  client.close();
  root.close();
  expect(await syncer.exited()).toBe(3);
  expect(syncer.output).toContain('STANDBY_DIVERGED');
});

test('a member with a different value stops replication, also after a restart', async () => {
  await using pair = await ReplicaPair.start({ programs, syncerArgs: ['--check-interval=2s'] });
  await pair.source.etcdctl(['put', 'a', 'value']);
  pair.syncer.start();
  await pair.syncer.until(({ replica }) => (replica?.compared ?? 0) > 0);
  const [member] = pair.members;
  await member?.stop('SIGTERM');
  await damage(member?.dataDir ?? '');
  member?.start();
  expect(await pair.syncer.exited()).toBe(3);
  expect(pair.syncer.output).toContain('STANDBY_DIVERGED');
  const before = pair.syncer.output.length;
  pair.syncer.start();
  expect(await pair.syncer.exited()).toBe(3);
  expect(pair.syncer.output.slice(before)).toContain('STANDBY_DIVERGED');
});
