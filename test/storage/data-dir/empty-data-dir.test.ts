import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { emptyDataDir } from '../../../src/storage/data-dir/former-state.ts';
import { closeStorage, openStorage } from '../../../src/storage/data-dir/storage.ts';
import { crashesIn } from '../crashes.ts';

vi.mock('node:fs/promises', { spy: true });

const logger = createLogger({ level: 'silent', format: 'json' });

async function inDataDir(work: (dataDir: string) => Promise<void>): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-history-'));
  try {
    await work(dataDir);
  } finally {
    rmSync(dataDir, { recursive: true });
  }
}

/** Creates every file that an instance writes, plus two entries that it does not own. */
async function fill(dataDir: string): Promise<void> {
  await closeStorage(await openStorage(new DataDir(dataDir), 0xabcn, 1 << 30, () => undefined));
  await new DataDir(dataDir).identity.write({ clusterId: 0xabcn, memberId: 5n, peerUrls: [] });
  for (const name of ['source-diverged', 'replica-id', 'seat-left-5', 'notes']) {
    writeFileSync(join(dataDir, name), 'text');
  }
  mkdirSync(join(dataDir, 'lost+found'));
}

test("emptying the directory removes only etcd-syncer's files, and keeps the former state until it is dropped", async () => {
  await inDataDir(async dataDir => {
    await fill(dataDir);
    await emptyDataDir(new DataDir(dataDir));
    expect(readdirSync(dataDir).sort()).toEqual(['former-state-abc', 'lost+found', 'notes']);
    await new DataDir(dataDir).history.write(1_000);
    const storage = await openStorage(new DataDir(dataDir), 0xdefn, 1 << 30, () => undefined);
    expect([storage.history, storage.log.lastIndex]).toEqual([1_000, 0]);
    expect((await storage.former.read(logger))?.revision).toBe(1);
    await storage.former.drop();
    expect(await storage.former.read(logger)).toBeUndefined();
    await closeStorage(storage);
  });
});

test('a directory whose emptying is interrupted at any step still identifies its source, or is empty', async () => {
  await inDataDir(async dataDir => {
    await fill(dataDir);
    const emptied = ['former-state-abc', 'lost+found', 'notes'];
    const seen = new Set<bigint | undefined>();
    for (const { dir } of await crashesIn(dataDir, () => emptyDataDir(new DataDir(dataDir)))) {
      const crashed = new DataDir(dir);
      // As at a start, locking removes the files that were already moved away.
      await (await crashed.lock()).release();
      const clusterId = await crashed.clusterId();
      seen.add(clusterId);
      // Without a cluster ID, the next source would take over whatever is left.
      if (clusterId !== undefined) await emptyDataDir(crashed);
      expect(
        readdirSync(dir)
          .filter(name => name !== 'lock')
          .sort(),
      ).toEqual(emptied);
    }
    expect([...seen]).toEqual([0xabcn, undefined]);
  });
});

test('a missing history file means the first history, and an unreadable one is an error', async () => {
  await inDataDir(async dataDir => {
    const { history } = new DataDir(dataDir);
    expect(await history.read()).toBeUndefined();
    writeFileSync(history.path, 'soon');
    await expect(history.read()).rejects.toMatchObject({ code: 'DATA_DIR' });
  });
});
