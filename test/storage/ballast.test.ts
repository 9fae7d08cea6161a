import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freeBytes } from '../../src/base/util/files.ts';
import { Ballast } from '../../src/storage/data-dir/ballast.ts';

vi.mock('../../src/base/util/files.ts');

const MIB = 1024 ** 2;

test('takes only spare room, and gives up no more than a full disk needs', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ballast-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const ballast = new Ballast(dir);
  let diskBytes = 35 * MIB;
  vi.mocked(freeBytes).mockImplementation(async () => diskBytes - (await ballast.size()));
  await ballast.keep(8 * MIB);
  await ballast.makeRoom();
  expect(await ballast.size()).toBe(4 * MIB);

  diskBytes = 4 * MIB;
  await ballast.makeRoom();
  await ballast.makeRoom();
  await ballast.keep(8 * MIB);
  expect(await ballast.size()).toBe(3 * MIB);
  await ballast.release();
  expect(await ballast.size()).toBe(0);
});
