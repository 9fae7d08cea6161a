import { appendFileSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import {
  appendDeletions,
  beginDeletionLog,
  readDeletionLog,
} from '../../src/old-source/deletions/deletion-log.ts';

const [A, B] = ['/a\0\xff', '/b'] as [ByteString, ByteString];

async function logAfter(revision: number): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-deletions-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'log');
  await beginDeletionLog(path, revision);
  return path;
}

test('continues after a torn record, and with a second writer', async () => {
  const path = await logAfter(10);
  await appendDeletions(path, { after: 10, revision: 12 }, [{ key: A, revision: 11 }]);
  appendFileSync(path, '\n{"after":12,"revision":99,"dele');
  await appendDeletions(path, { after: 11, revision: 15 }, [{ key: A, revision: 14 }]);
  const log = await readDeletionLog(path);
  expect(log).toMatchObject({ after: 10, revision: 15 });
  expect([A, B].map(key => log?.deletedAt(key))).toEqual([14, 0]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test('ends at a hole', async () => {
  const path = await logAfter(10);
  await appendDeletions(path, { after: 10, revision: 12 }, []);
  await appendDeletions(path, { after: 13, revision: 20 }, []);
  expect((await readDeletionLog(path))?.revision).toBe(12);
});

test('a file without its header proves nothing', async () => {
  const path = await logAfter(10);
  rmSync(path);
  expect(await readDeletionLog(path)).toBeUndefined();
  await appendDeletions(path, { after: 10, revision: 12 }, []);
  expect(await readDeletionLog(path)).toBeUndefined();
});
