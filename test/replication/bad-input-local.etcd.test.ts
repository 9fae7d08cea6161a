// @module-tag ci
// @module-tag data-safety

import { chmodSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { makePromotable, memberId } from '../kit/promoted-learner.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { both, expectStop, waitForValue } from './bad-input-helpers.ts';

describe('the data directory', () => {
  test('stops with DATA_DIR if it is a file', async () => {
    await using syncer = await createUnconnected();
    rmSync(syncer.dataDir, { recursive: true });
    writeFileSync(syncer.dataDir, 'not a directory');
    syncer.start();
    await expectStop(syncer, 'DATA_DIR');
    expect(syncer.output).toContain(syncer.dataDir);
  });

  nightlyTest('variant')(
    'stops with DATA_DIR if it is read-only, and starts once it is writable',
    async () => {
      await using pair = await Pair.start({ ...both, syncerOptions: { launcher: unprivileged() } });
      chmodSync(pair.syncer.dataDir, 0o555);
      pair.syncer.start();
      await expectStop(pair.syncer, 'DATA_DIR');
      chmodSync(pair.syncer.dataDir, 0o777);
      pair.syncer.start();
      await pair.syncer.caughtUp();
    },
  );

  test('is accessible only to its owner', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await putMany(pair, 10);
    await waitForValue(pair.destination, 'k9', 'v9');
    const names = readdirSync(pair.syncer.dataDir, { recursive: true, encoding: 'utf8' });
    expect(names).toContain('state/0/data.mdb');
    const readable = names.filter(name => {
      const found = statSync(join(pair.syncer.dataDir, name), { throwIfNoEntry: false });
      return found?.isFile() && (found.mode & 0o077) !== 0;
    });
    expect(readable).toEqual([]);
  });
});

describe('running out of space', () => {
  test('a full disk pauses replication, which resumes without loss once there is space', {
    tags: ['tmpfs'],
  }, async () => {
    using disk = SmallDisk.mount(8);
    await using pair = await Pair.start({ ...both, syncerOptions: { dataDir: disk.dataDir } });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    // With the destination down, all entries accumulate in the log.
    await pair.destination.members[0]?.stop();
    await putLarge(pair, 12);
    await pair.syncer.until(({ verdict }) => /(LOG|STATE)_WRITE/.test(verdict?.code ?? ''));
    expect(pair.syncer.output).toMatch(/no space left on device/i);
    // No entry may have been acknowledged to the leader unless it is on disk.
    pair.destination.members[0]?.start();
    await pair.destination.ready();
    disk.resize(128);
    await pair.syncer.caughtUp();
    expect(pair.syncer.output).not.toContain('LOG_LOST');
    expect(await pair.settledDifferences()).toEqual([]);
  });

  nightlyTest('variant')(
    'a learner that was promoted to voter removes itself even when the disk is full',
    {
      tags: ['tmpfs'],
    },
    async () => {
      using disk = SmallDisk.mount(8);
      const syncerOptions = { dataDir: disk.dataDir };
      await using pair = await Pair.start({ ...both, sourceSize: 3, syncerOptions });
      const { source, syncer } = pair;
      syncer.start();
      await makePromotable(pair);
      await syncer.kill('SIGKILL');
      await source.etcdctl(['member', 'promote', await memberId(pair)]);
      await pair.destination.members[0]?.stop();
      await putLarge(pair, 12);
      // So small that the first append fills it, since the source may remove the member soon
      // afterwards.
      disk.resize(1);
      syncer.start();
      const isGone = async () =>
        !(await source.etcdctl(['member', 'list'])).includes(syncer.peerUrl);
      await until(isGone, 'the queried member to apply the removal');
      // If the disk filled before the removal, the process is waiting for space.
      disk.resize(128);
      expect(await syncer.exited(), syncer.output.slice(-2_000)).toBe(3);
      expect(syncer.output).toMatch(/ENOSPC|has removed itself/);
    },
  );
});

/** Creates an instance whose source and destination are unreachable. */
async function createUnconnected(): Promise<Syncer> {
  return await Syncer.create([
    '--source-peers=http://127.0.0.1:1',
    '--dest-endpoints=http://127.0.0.1:1',
  ]);
}

/** Returns a launcher that runs as the user `nobody`, because root ignores file permissions. */
function unprivileged(): string[] {
  return process.getuid?.() === 0
    ? ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups']
    : [];
}

/** Puts the keys k0, k1, ... with the values v0, v1, ... */
async function putMany({ source }: Pair, count: number): Promise<void> {
  const client = new Etcd3({ hosts: source.endpoints });
  try {
    for (let i = 0; i < count; i += 1) await client.put(`k${i}`).value(`v${i}`);
  } finally {
    client.close();
  }
}

/** Puts 1 MiB values, cycling through three keys. */
async function putLarge({ source }: Pair, count: number): Promise<void> {
  const client = new Etcd3({ hosts: source.endpoints });
  try {
    for (let i = 0; i < count; i += 1) {
      await client.put(`large${i % 3}`).value(`v${i}`.padEnd(1024 * 1024, 'x'));
    }
  } finally {
    client.close();
  }
}
