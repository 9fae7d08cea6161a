import type { FileHandle } from 'node:fs/promises';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { PageReader, readRange, reusedMemory } from '../../../src/etcd/bbolt/page-reader.ts';
import { seededRandom } from '../../kit/load.ts';

const PAGE = 4096;

/** A file of pages that are filled with their IDs. It returns at most `atMost` bytes per read. */
class FakeFile {
  readonly data: Buffer;
  readonly #atMost: number;
  reads = 0;
  bytesRead = 0;

  constructor(pages: number, overflows: Record<number, number> = {}, atMost = Infinity) {
    this.data = Buffer.alloc(pages * PAGE);
    for (let id = 0; id < pages; id += 1) {
      this.data.fill(`${id},`, id * PAGE, (id + 1) * PAGE);
      this.data.writeUInt32LE(overflows[id] ?? 0, id * PAGE + 12);
    }
    this.#atMost = atMost;
  }

  async read(buffer: Buffer, offset: number, length: number, position: number) {
    const part = this.data.subarray(position, position + Math.min(length, this.#atMost));
    this.reads += 1;
    this.bytesRead += part.copy(buffer, offset);
    return { bytesRead: part.length };
  }

  pages(first: number, count = 1): Buffer {
    return this.data.subarray(first * PAGE, (first + count) * PAGE);
  }

  reader(highWater = this.data.length / PAGE): PageReader {
    const meta = { pageSize: PAGE, highWater, root: 2, freelist: undefined, transaction: 1n };
    return new PageReader('fake', this as unknown as FileHandle, meta);
  }
}

const numbers = (count: number, numberAt: (i: number) => number) =>
  Array.from({ length: count }, (_, i) => numberAt(i));

describe('a page reader', () => {
  test.each([1_000, Infinity])(
    'returns the right pages in any order, when each read returns at most %s bytes',
    async atMost => {
      const overflows: Record<number, number> = { 7: 2, 100: 15, 101: 1, 296: 3 };
      const file = new FakeFile(300, overflows, atMost);
      const [random, memory] = [seededRandom(5), reusedMemory()];
      for (let round = 1; round < 60; round += 1) {
        const ids = numbers(round, () => 2 + Math.floor(random() * 298));
        const pages = await file.reader().readAll(ids, memory);
        for (const id of ids)
          expect(pages.get(id)?.equals(file.pages(id, (overflows[id] ?? 0) + 1))).toBe(true);
      }
    },
  );

  test.each([
    ['forwards', (i: number) => 2 + i],
    ['backwards', (i: number) => 101 - i],
    ['with small gaps', (i: number) => 2 + 3 * i],
  ])('reads pages that follow each other %s in one call', async (_, idAt) => {
    const file = new FakeFile(400);
    await file.reader().readAll(numbers(100, idAt));
    expect(file.reads).toBe(1);
  });

  test('reads nothing between pages that are far apart', async () => {
    const file = new FakeFile(1_000);
    await file.reader().readAll(numbers(10, i => 2 + 100 * i));
    expect(file.bytesRead).toBe(10 * PAGE);
  });

  test('leaves out the pages that are large or out of range', async () => {
    const file = new FakeFile(100, { 10: 16, 98: 2 });
    const pages = await file.reader().readAll([0, 1, 10, 50, 98, 100, 2 ** 60]);
    expect([...pages.keys()]).toEqual([50]);
  });

  test('reports a truncated file as SNAPSHOT_DAMAGED', async () => {
    const reading = new FakeFile(4).reader(10).readAll([3, 4]);
    await expect(reading).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
  });

  test('reports a file system error as SNAPSHOT_READ', async () => {
    const file = new FakeFile(4);
    file.read = () => Promise.reject(new Error('EIO: i/o error'));
    await expect(file.reader().read(2, 1)).rejects.toMatchObject({ code: 'SNAPSHOT_READ' });
  });
});

test("a range's chunk keeps its bytes while the next is read", async () => {
  const file = new FakeFile(1_000);
  const [start, end] = [PAGE, 999 * PAGE];
  const copies: Buffer[] = [];
  for await (const chunk of readRange('fake', file as unknown as FileHandle, start, end)) {
    await setImmediate();
    copies.push(Buffer.from(chunk));
  }
  expect(Buffer.concat(copies).equals(file.data.subarray(start, end))).toBe(true);
});
