import { randomBytes } from 'node:crypto';
import { type FileHandle, open, readFile } from 'node:fs/promises';
import { expect, test, vi } from 'vitest';
import { WriteBehind } from '../../src/base/util/write-behind.ts';
import { seededRandom } from '../kit/load.ts';
import { Folder } from '../storage/snapshot/file.ts';

const MIB = 1024 * 1024;

test.each([0, 100, 2 * MIB, 7 * MIB + 1])('writes %i bytes from chunks of any size', async size => {
  using folder = new Folder();
  await using file = await open(folder.path('file'), 'w');
  const [data, random, writer] = [randomBytes(size), seededRandom(size), new WriteBehind(file)];
  for (let at = 0; at < size;) {
    const chunk = data.subarray(at, at + Math.floor(random() ** 6 * 3 * MIB));
    await writer.write(chunk);
    at += chunk.length;
  }
  await writer.end();
  expect((await readFile(folder.path('file'))).equals(data)).toBe(true);
});

test.each(['writev', 'datasync', 'sync'] as const)('reports a %s that fails once', async call => {
  const file = {
    writev: vi.fn(async () => ({ bytesWritten: MIB })),
    datasync: vi.fn(async () => undefined),
    sync: vi.fn(async () => undefined),
  };
  file[call].mockRejectedValueOnce(new Error('EIO'));
  const writer = new WriteBehind(file as unknown as FileHandle);
  await expect(writer.write(Buffer.alloc(130 * MIB)).then(() => writer.end())).rejects.toThrow(
    'EIO',
  );
});
