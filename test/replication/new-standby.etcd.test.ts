// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { differences, readContents, settledDifferences } from '../kit/compare.ts';
import { startRestoredStandby } from '../kit/new-standby.ts';
import { Program } from '../kit/program.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { ROOT_PASSWORD, SYNCER_PASSWORD } from './auth-helpers.ts';
import { release, waitForValue } from './bad-input-helpers.ts';
import { leaseIdOf } from './snapshot-helpers.ts';

const releases = await releasesForLongSuites(1);

class Folder {
  readonly path = mkdtempSync(join(tmpdir(), 'etcd-syncer-standby-'));

  file(name: string): string {
    return join(this.path, name);
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

interface Row {
  readonly mod_revision: number;
  readonly create_revision: number;
  readonly version: number;
}

async function rowOf(cluster: EtcdCluster, key: string): Promise<Row> {
  const { kvs } = JSON.parse(await cluster.etcdctl(['get', key, '-w', 'json']));
  return kvs[0];
}

/** Whether a compare-and-swap on this mod revision succeeds. */
async function swaps(cluster: EtcdCluster, key: string, modRevision: number): Promise<boolean> {
  const printed = await cluster.etcdctl(
    ['txn'],
    `mod("${key}") = "${modRevision}"\n\nput ${key} swapped\n\n\n`,
  );
  return printed.startsWith('SUCCESS');
}

describe.each(releases.map(programs => [programs.version, programs] as const))(
  'a standby of %s that is created from a snapshot file',
  (_, programs) => {
    test('has identical members and rejects old revisions, and `run` continues from the snapshot', async () => {
      using folder = new Folder();
      await using source = await EtcdCluster.start({ programs: release });
      const lease = leaseIdOf(await source.etcdctl(['lease', 'grant', '20']));
      for (let i = 0; i < 10; i += 1) await source.etcdctl(['put', 'often', `value ${i}`]);
      await source.etcdctl(['put', 'leased', 'v', `--lease=${lease}`]);
      await source.etcdctl(['put', 'once', 'v']);
      await source.etcdctl(['put', 'gone', 'v']);
      await source.etcdctl(['del', 'gone']);
      await source.etcdctl(['snapshot', 'save', folder.file('backup.db')]);
      const saved = await readContents(source.endpoints);

      const peer = `--source-endpoints=${source.endpoints.join()}`;
      await using syncer = await Syncer.create([peer, '--join']);
      const { standby, made } = await startRestoredStandby({ programs, size: 3 }, [
        `--snapshot=${folder.file('backup.db')}`,
        peer,
        `--data-dir=${syncer.dataDir}`,
      ]);
      await using _standby = standby;
      expect(differences(saved, await readContents(standby.endpoints))).toEqual([]);
      const hashes = JSON.parse(await standby.etcdctl(['endpoint', 'hashkv', '-w', 'json']));
      expect(
        new Set(hashes.map(({ HashKV }: { HashKV: { hash: number } }) => HashKV.hash)).size,
      ).toBe(1);

      syncer.start([`--dest-endpoints=${standby.endpoints.join()}`]);
      await syncer.caughtUp();
      expect(syncer.output).not.toMatch(/"seeding"|received a snapshot from the leader/);
      expect(await settledDifferences(source, standby)).toEqual([]);

      await using check = new Program([
        'check',
        peer,
        `--dest-endpoints=${standby.endpoints.join()}`,
      ]);
      expect(await check.exited(), check.stdout).toBe(0);

      const often = await rowOf(source, 'often');
      expect(await rowOf(standby, 'often')).toEqual(often);
      expect(await swaps(standby, 'often', often.mod_revision - 1)).toBe(false);
      expect(await swaps(standby, 'often', often.mod_revision)).toBe(true);
      expect((await rowOf(standby, 'often')).mod_revision).toBeGreaterThan(made.revision);
      await expect(
        standby.etcdctl(['get', 'once', `--rev=${made.sourceRevision}`]),
      ).rejects.toThrow('required revision has been compacted');
    });
  },
);

describe('a standby that is created from a snapshot file', () => {
  test("starts with auth enabled, with the passwords of etcd-syncer and of the source's users", async () => {
    using folder = new Folder();
    await using source = await EtcdCluster.start({ programs: release, flags: ['--bcrypt-cost=4'] });
    for (const args of [
      ['put', '/a/key', 'v'],
      ['put', '/b/key', 'v'],
      ['user', 'add', `root:${ROOT_PASSWORD}`],
      ['user', 'grant-role', 'root', 'root'],
      ['user', 'add', 'ann:her own'],
      ['role', 'add', 'reader'],
      ['role', 'grant-permission', 'reader', 'read', '/a/', '--prefix'],
      ['user', 'grant-role', 'ann', 'reader'],
      ['auth', 'enable'],
    ]) {
      await source.etcdctl(args);
    }
    source.ctlFlags = [`--user=root:${ROOT_PASSWORD}`];
    await source.etcdctl(['snapshot', 'save', folder.file('backup.db')]);

    const args = [
      `--source-endpoints=${source.endpoints.join()}`,
      '--source-user=root',
      '--dest-user=syncer',
      '--prefix=/a/',
      '--dest-prefix=/z/',
    ];
    const env = {
      ETCD_SYNCER_SOURCE_PASSWORD: ROOT_PASSWORD,
      ETCD_SYNCER_DEST_PASSWORD: SYNCER_PASSWORD,
    };
    await using syncer = await Syncer.create(['--join', ...args], { env });
    const { standby, made } = await startRestoredStandby(
      { programs: release, ctlFlags: [`--user=syncer:${SYNCER_PASSWORD}`] },
      [`--snapshot=${folder.file('backup.db')}`, `--data-dir=${syncer.dataDir}`, ...args],
      env,
    );
    await using _standby = standby;
    expect(made).toMatchObject({ isAuthOn: true, held: [] });
    standby.ctlFlags = ['--user=ann:her own'];
    expect(await standby.etcdctl(['get', '/z/', '--prefix'])).toBe('/z/key\nv\n');
    await expect(standby.etcdctl(['get', '/a/key'])).rejects.toThrow('permission denied');

    syncer.start([`--dest-endpoints=${standby.endpoints.join()}`]);
    await syncer.caughtUp();
    await source.etcdctl(['put', '/a/key', 'later']);
    await source.etcdctl(['user', 'add', 'ben:his own']);
    await waitForValue(standby, '/z/key', 'later');
    standby.ctlFlags = [`--user=syncer:${SYNCER_PASSWORD}`];
    await until(
      async () => (await standby.etcdctl(['user', 'list'])) === 'ann\nben\nroot\nsyncer\n',
      'the new user to arrive',
    );
    expect((await syncer.status()).auth_held).toEqual([]);
    expect(syncer.output).not.toContain('seeding');
  });
});
