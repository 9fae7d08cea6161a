import { expect, test } from 'vitest';
import type { ZooKeeperEntry } from '../../../../src/mirror/sources/zookeeper/entries.ts';
import { ZooKeeperEntryQueue } from '../../../../src/mirror/sources/zookeeper/entry-queue.ts';

test('reports the write count as unknown, not zero, once those writes were dropped from the queue', () => {
  const queue = new ZooKeeperEntryQueue(key => key === '/replicated');
  for (const index of [1, 2, 3, 4]) {
    const writtenKeys = [index % 2 === 0 ? '/replicated' : '/other'];
    queue.push({ index, bytes: 1, writtenKeys } as unknown as ZooKeeperEntry);
  }
  expect(queue.writesAfter(1)).toBe(2);
  queue.drop(3);
  expect(queue.writesAfter(1)).toBeUndefined();
  expect(queue.writesAfter(2)).toBe(1);
  queue.drop(4);
  expect(queue.writesAfter(3)).toBeUndefined();
  expect(queue.writesAfter(4)).toBe(0);
});

test('reaches the start of an epoch although no transaction has that zxid', () => {
  const queue = new ZooKeeperEntryQueue(key => key === '/replicated');
  const epoch = 2 * 2 ** 32;
  queue.push({ index: epoch + 1, bytes: 1 } as ZooKeeperEntry);
  expect(queue.read(2 ** 32 + 8, epoch, 10)).toMatchObject([{ index: epoch, writtenKeys: [] }]);
});
