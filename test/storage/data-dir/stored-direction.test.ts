import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { emptyDataDir } from '../../../src/storage/data-dir/former-state.ts';

const DIRECTION = {
  sourceId: 0xfedcba9876543211n,
  sourceEndpoints: ['b:2379'],
  destEndpoints: ['a:2379'],
};
const STORED = {
  format: 1,
  source_id: 'fedcba9876543211',
  source_endpoints: ['b:2379'],
  dest_endpoints: ['a:2379'],
};

function newDataDir(): DataDir {
  const path = mkdtempSync(join(tmpdir(), 'etcd-syncer-direction-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return new DataDir(path);
}

test('the direction keeps all 64 bits of the ID, and survives emptying the directory', async () => {
  const dataDir = newDataDir();
  expect(await dataDir.direction.read()).toBeUndefined();
  await dataDir.direction.write(DIRECTION);
  expect(JSON.parse(readFileSync(join(dataDir.path, 'direction.json'), 'utf8'))).toEqual(STORED);
  await emptyDataDir(dataDir);
  expect(await dataDir.direction.read()).toEqual(DIRECTION);
});

test.each([
  ['truncated JSON', '{"format":'],
  ['a later format', JSON.stringify({ ...STORED, format: 2 })],
  ['an invalid ID', JSON.stringify({ ...STORED, source_id: 'xyz' })],
  ['no endpoints', JSON.stringify({ ...STORED, dest_endpoints: undefined })],
])('a file with %s is reported by name', async (_, text) => {
  const { direction } = newDataDir();
  writeFileSync(direction.path, text);
  await expect(direction.read()).rejects.toMatchObject({
    code: 'DATA_DIR',
    message: expect.stringContaining(direction.path),
  });
});
