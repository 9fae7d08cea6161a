import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { pino } from 'pino';
import { describe, expect, test, vi } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { decodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { identifyRaftSource } from '../../../src/learner/membership/source-access.ts';
import { NewStandby } from '../../../src/mirror/bootstrap/new-standby.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { closeStorage, openStorage } from '../../../src/storage/data-dir/storage.ts';
import { crashesIn } from '../../storage/crashes.ts';
import { Folder, readAll } from '../../storage/snapshot/file.ts';
import { etcdImage, field, lease, row, tombstone, uint64 } from '../../storage/snapshot/records.ts';

vi.mock('node:fs/promises', { spy: true });

const CLUSTER = 0xabcn;
const CHECKPOINT = '__etcd_syncer__/abc';

/** Covers every kind of key history. Lease 8 has expired. */
const image = etcdImage({
  key: [
    row(2, '/a/often'),
    row(3, '/a/once', { value: 'x', lease: 7n }),
    row(4, '/b/other', { lease: 8n }),
    row(5, '/a/often', { create: 2, version: 2, value: 'new' }),
    row(6, '/a/gone'),
    tombstone(7, '/a/gone'),
    row(8, '__etcd_syncer__/123', { value: 'of another pair' }),
    row(9, '/a/back'),
    tombstone(10, '/a/back'),
    row(11, '/a/back', { value: 'again' }),
  ],
  lease: [lease(7n, 5), lease(-2n, 10_000, 20)],
  auth: [
    { key: 'authEnabled', value: Buffer.from([1]) },
    { key: 'authRevision', value: uint64(9) },
  ],
  authUsers: [
    { key: 'ann', value: Buffer.concat([field(1, 'ann'), field(2, 'hash'), field(3, 'reader')]) },
    { key: 'root', value: Buffer.concat([field(1, 'root'), field(2, 'hash'), field(3, 'root')]) },
  ],
  authRoles: [
    {
      key: 'reader',
      value: Buffer.concat([field(1, 'reader'), field(2, Buffer.concat([field(2, '/a/once')]))]),
    },
  ],
});

function standbyOf(
  folder: Folder,
  flags: Readonly<Record<string, unknown>> = {},
  data: Buffer = image.build(),
): NewStandby {
  const environment = { ETCD_SYNCER_DEST_PASSWORD: 'ours' };
  return new NewStandby({
    config: loadConfig({ dataDir: folder.path('data'), destUser: 'root', ...flags }, environment),
    environment,
    logger: pino({ level: 'silent' }),
    snapshot: folder.write(data, 'source.db'),
    clusterId: CLUSTER,
    identify: identifyRaftSource,
    out: folder.path('standby.db'),
    revision: undefined,
  });
}

/** Reads the standby's file back. The checkpoint is returned separately from the other keys. */
async function readStandby(folder: Folder) {
  const { meta, rows, leases } = await readAll(folder.path('standby.db'));
  const keys = rows.map(({ key, revision, record }) => {
    const { createRevision, version, value, lease: id } = record ?? {};
    return [key, revision, createRevision, version, String(value), id];
  });
  const last = rows.at(-1);
  const checkpoint = decodeCheckpoint(last?.record?.value ?? new Uint8Array(0));
  return { meta, keys: keys.slice(0, -1), last, checkpoint, leases };
}

describe('the snapshot file of a new standby', () => {
  test("keeps the source revisions of each key and compacts at the standby's first revision", async () => {
    using folder = new Folder();
    const report = await standbyOf(folder).run();
    const { meta, keys, last, checkpoint, leases } = await readStandby(folder);
    const gone = [undefined, undefined, 'undefined', undefined];
    expect(keys).toEqual([
      ['/a/often', 2, 2, 1, 'v', 0n],
      ['/a/once', 3, 3, 1, 'x', 7n],
      // Its lease has expired.
      ['/b/other', 4, 4, 1, 'v', 0n],
      ['/a/often', 5, 2, 2, 'new', 0n],
      ['/a/gone', 6, 6, 1, 'v', 0n],
      ['/a/gone', 7, ...gone],
      ['/a/back', 9, 9, 1, 'v', 0n],
      ['/a/back', 10, ...gone],
      ['/a/back', 11, 11, 1, 'again', 0n],
    ]);
    expect([last?.key, last?.revision]).toEqual([CHECKPOINT, 2e12]);
    expect(checkpoint).toMatchObject({ clusterId: CLUSTER, index: 99, term: 3, revision: 11 });
    expect(meta).toMatchObject({ revision: 2e12, compactRevision: 2e12, hasHash: true });
    expect(leases).toEqual([
      [7n, { ttl: 600, remainingTtl: 0 }],
      [-2n, { ttl: 10_000, remainingTtl: 0 }],
    ]);
    expect(report).toMatchObject({ revision: 2e12, sourceRevision: 11 });
    expect(statSync(folder.path('standby.db')).mode & 0o777).toBe(0o600);
  });

  test('applies the filter and the destination prefix to keys and to role permissions', async () => {
    using folder = new Folder();
    await standbyOf(folder, { prefix: '/a/', excludePrefix: '/a/b', destPrefix: '/z/' }).run();
    const { keys, meta } = await readStandby(folder);
    const names = ['/z/often', '/z/once', '/z/often', '/z/gone', '/z/gone'];
    expect(keys.map(([key]) => key)).toEqual(names);
    const role = meta.auth.roles.get('reader' as ByteString);
    expect(role?.permissions).toEqual([{ permType: 0, key: '/z/once', rangeEnd: '' }]);
  });

  test('contains the users, and enables auth if etcd-syncer can log in', async () => {
    using folder = new Folder();
    const report = await standbyOf(folder).run();
    const { auth } = (await readStandby(folder)).meta;
    expect([auth.enabled, [...auth.users.keys()]]).toEqual([true, ['ann', 'root']]);
    expect(report).toMatchObject({
      isAuthOn: true,
      held: [],
    });
  });

  test('is not written if auth would stay off because etcd-syncer has no login', async () => {
    using folder = new Folder();
    await expect(standbyOf(folder, { destUser: undefined }).run()).rejects.toThrow('--auth=skip');
    expect(readdirSync(folder.dir)).not.toContain('standby.db');
  });

  test('contains no users with --auth=skip, which the checkpoint records', async () => {
    using folder = new Folder();
    await standbyOf(folder, { auth: 'skip' }).run();
    const { meta, checkpoint } = await readStandby(folder);
    expect([meta.auth.enabled, meta.auth.users.size]).toEqual([false, 0]);
    expect(checkpoint.policy.skipsAuth).toBe(true);
  });

  test('contains only the checkpoint if the source has no keys', async () => {
    using folder = new Folder();
    await standbyOf(folder, {}, etcdImage({}).build()).run();
    const { keys, last } = await readStandby(folder);
    expect([keys, last?.key]).toEqual([[], CHECKPOINT]);
  });
});

describe('a repeated run', () => {
  test('completes a run that was interrupted before the file was renamed into place', async () => {
    using folder = new Folder();
    const stopped = standbyOf(folder);
    const running = stopped.run();
    stopped.stop();
    await expect(running).rejects.toMatchObject({ code: 'INTERRUPTED' });
    expect(readdirSync(folder.dir).filter(name => name.includes('standby'))).toEqual([]);
    const crashes = await crashesIn(folder.dir, () => standbyOf(folder).run());
    const { keys, leases } = await readStandby(folder);

    const seen = new Set<boolean>();
    for (const crashed of crashes) {
      const isPublished = existsSync(crashed.path('standby.db'));
      seen.add(isPublished);
      // A run refuses to overwrite the file, so everything else must be in place before it.
      if (!isPublished) await standbyOf(crashed).run();
      expect(readdirSync(crashed.path('data/snapshot')).sort()).toEqual(['99-3.db', '99-3.json']);
      expect(await readStandby(crashed)).toMatchObject({ keys, leases });
    }
    expect([...seen]).toEqual([false, true]);
  });

  test('refuses to overwrite a file or to use a snapshot older than the data directory', async () => {
    using folder = new Folder();
    await standbyOf(folder).run();
    await expect(standbyOf(folder).run()).rejects.toMatchObject({ code: 'SNAPSHOT_WRITE' });

    const storage = await openStorage(
      new DataDir(folder.path('data')),
      CLUSTER,
      2 ** 30,
      () => undefined,
    );
    storage.state.advance({ index: 100, term: 3 }, []);
    await storage.state.confirmResolved();
    await closeStorage(storage);
    rmSync(folder.path('standby.db'));
    const late = standbyOf(folder).run();
    await expect(late).rejects.toMatchObject({ code: 'SNAPSHOT_OLD' });
    expect(existsSync(folder.path('standby.db'))).toBe(false);
  });
});
