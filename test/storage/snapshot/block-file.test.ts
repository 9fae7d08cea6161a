import type { FileHandle } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { BLOCK_BYTES, BlockFile } from '../../../src/etcd/bbolt/block-file.ts';
import { seededRandom } from '../../kit/load.ts';

/**
 * A fake file of numbered 32-bit words that returns at most `atMost` bytes per read, and counts
 * reads and bytes.
 */
class SlowFile {
  readonly data: Buffer;
  readonly #atMost: number;
  reads = 0;
  bytesRead = 0;

  constructor(blocks: number, atMost: number) {
    this.data = Buffer.alloc(Math.round(blocks * BLOCK_BYTES));
    for (let at = 0; at + 4 <= this.data.length; at += 4) this.data.writeUInt32LE(at, at);
    this.#atMost = atMost;
  }

  readv(buffers: readonly Buffer[], position: number): Promise<{ bytesRead: number }> {
    this.reads += 1;
    let bytesRead = 0;
    for (const buffer of buffers) {
      const end = Math.min(position + bytesRead + buffer.length, this.data.length);
      const part = this.data
        .subarray(position + bytesRead, end)
        .subarray(0, this.#atMost - bytesRead);
      part.copy(buffer);
      bytesRead += part.length;
    }
    this.bytesRead += bytesRead;
    return Promise.resolve({ bytesRead });
  }

  blockFile(bytes = this.data.length): BlockFile {
    return new BlockFile('slow', this as unknown as FileHandle, bytes);
  }
}

describe('a block file', () => {
  test.each([1_000, 100_000, Number.MAX_SAFE_INTEGER])(
    'returns the right bytes in any order when each read returns at most %i bytes',
    async atMost => {
      const slow = new SlowFile(20.5, atMost);
      const file = slow.blockFile();
      const random = seededRandom(5);
      for (let i = 0; i < 200; i += 1) {
        const start = Math.floor(random() * slow.data.length);
        const length = Math.min(Math.floor(random() ** 8 * 500_000) + 1, slow.data.length - start);
        const bytes = await file.read(start, length);
        expect(bytes.equals(slow.data.subarray(start, start + length)), `${start} ${length}`).toBe(
          true,
        );
        const cached = file.cached(start, length);
        if (cached !== undefined) expect(cached.equals(bytes)).toBe(true);
      }
    },
  );

  test.each([
    ['forwards', (i: number, last: number) => Math.min(i, last)],
    ['backwards', (i: number, last: number) => last - i],
  ])('reads each block once, in large chunks, when scanned %s', async (_, blockOf) => {
    const blocks = 64;
    const slow = new SlowFile(blocks, Number.MAX_SAFE_INTEGER);
    const file = slow.blockFile();
    for (let i = 0; i < blocks; i += 1) await file.read(blockOf(i, blocks - 1) * BLOCK_BYTES, 100);
    expect(slow.bytesRead).toBe(slow.data.length);
    expect(slow.reads).toBeLessThan(8);
  });

  test('keeps reading ahead when reads elsewhere interrupt a scan', async () => {
    const slow = new SlowFile(64, Number.MAX_SAFE_INTEGER);
    const file = slow.blockFile();
    for (const block of [0, 40, 1, 50, 5]) await file.read(block * BLOCK_BYTES, 1);
    expect(file.cached(20 * BLOCK_BYTES, 1)).toBeDefined();
  });

  test('reads each block once when the ranges span blocks', async () => {
    const slow = new SlowFile(64, Number.MAX_SAFE_INTEGER);
    const file = slow.blockFile();
    for (let i = 0; i < 63; i += 1) await file.read(i * BLOCK_BYTES + 4_096, BLOCK_BYTES);
    expect(slow.bytesRead).toBe(slow.data.length);
  });

  test('evicts the least recently used blocks', async () => {
    const slow = new SlowFile(300, Number.MAX_SAFE_INTEGER);
    const file = slow.blockFile();
    for (let block = 0; block < 300; block += 1) await file.read(block * BLOCK_BYTES, 1);
    expect(file.cached(0, 1)).toBeUndefined();
    expect(file.cached(299 * BLOCK_BYTES, 1)).toBeDefined();
  });

  test('reports a read past the end, and a truncated file, as SNAPSHOT_DAMAGED', async () => {
    const slow = new SlowFile(2, Number.MAX_SAFE_INTEGER);
    await expect(slow.blockFile(5_000).read(4_990, 11)).rejects.toMatchObject({
      code: 'SNAPSHOT_DAMAGED',
    });
    expect(slow.reads).toBe(0);
    await expect(slow.blockFile(3 * BLOCK_BYTES).read(2 * BLOCK_BYTES, 10)).rejects.toMatchObject({
      code: 'SNAPSHOT_DAMAGED',
    });
  });

  test('reports a file system error as SNAPSHOT_READ', async () => {
    const failing = { readv: () => Promise.reject(new Error('EIO: i/o error')) };
    const file = new BlockFile('bad', failing as unknown as FileHandle, 100);
    await expect(file.read(0, 10)).rejects.toMatchObject({ code: 'SNAPSHOT_READ' });
  });
});
