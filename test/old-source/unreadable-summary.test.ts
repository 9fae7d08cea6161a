import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { findEarlierSave } from '../../src/mirror/failback/earlier-save.ts';
import { RehearsalCopies } from '../../src/mirror/rehearsal/copies.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { SUMMARY_FILE } from '../../src/storage/saves/summary.ts';

const SAVED = { cluster_id: 'a', primary_id: 'b', common_revision: 3, revision: 5, changes: 2 };
const OF_UNDO = JSON.stringify(SAVED);
const OF_FAILBACK = JSON.stringify({
  ...SAVED,
  leases: 0,
  users: 0,
  roles: 0,
  cancels_watches: false,
});

function newDataDir(): DataDir {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-summaries-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return new DataDir(dir);
}

function writeSave(folder: string, summary?: string): void {
  mkdirSync(folder);
  if (summary !== undefined) writeFileSync(join(folder, SUMMARY_FILE), summary);
}

describe.for([
  ['truncated', '{"revision":'],
  ['in an unknown format', '{"format":99}'],
  ['oversized', ' '.repeat(17 * 1024 ** 2)],
] as const)('a summary that is %s', ([, unreadable]) => {
  test("is kept, and an older copy of the rehearsal's writes does not stand in for it", async () => {
    const first = `${newDataDir().failbackFolder(new Date(0))}-rehearsal`;
    const copies = new RehearsalCopies(first);
    const logger = { warn: vi.fn() };
    writeSave(first, OF_UNDO);
    writeSave(`${first}-3`);
    expect(await copies.latest(logger)).toMatchObject({ folder: first });

    writeSave(`${first}-2`, unreadable);
    const path = join(`${first}-2`, SUMMARY_FILE);
    expect(await copies.latest(logger)).toBeUndefined();
    expect(logger.warn.mock.calls).toEqual([
      [{ reason: expect.stringContaining(path) }, expect.any(String)],
    ]);
    expect(await copies.nextFolder()).toBe(`${first}-4`);
    expect(readFileSync(path)).toHaveLength(unreadable.length);
  });

  test("is not taken for a failback's save that is absent", async () => {
    const dataDir = newDataDir();
    const folderAt = (second: number): string => dataDir.failbackFolder(new Date(second * 1_000));
    const find = () =>
      findEarlierSave(dataDir, { old_id: 0xan, promoted_id: 0xbn, promoted_ms: 0 });
    writeSave(folderAt(1), OF_FAILBACK);
    writeSave(folderAt(2), OF_UNDO);
    writeSave(folderAt(3));
    expect(await find()).toMatchObject({ folder: folderAt(1) });

    writeSave(folderAt(4), unreadable);
    await expect(find()).rejects.toThrow(join(folderAt(4), SUMMARY_FILE));
  });
});
