import { expect, test } from 'vitest';
import type { ZooKeeperStep } from '../../../src/sources/zookeeper/entries.ts';
import { StepQueue } from '../../../src/sources/zookeeper/entry-queue.ts';

test('writes that are at the destination already do not pass for none', () => {
  const queue = new StepQueue();
  for (const index of [1, 2, 3, 4]) {
    queue.push({ index, bytes: 1, isWrite: index % 2 === 0 } as ZooKeeperStep);
  }
  expect(queue.writesAfter(1)).toBe(2);
  queue.drop(3);
  expect(queue.writesAfter(1)).toBeUndefined();
  expect(queue.writesAfter(2)).toBe(1);
  queue.drop(4);
  expect(queue.writesAfter(3)).toBeUndefined();
  expect(queue.writesAfter(4)).toBe(0);
});

test('the beginning of an epoch is reached, though no transaction stands there', () => {
  const queue = new StepQueue();
  const epoch = 2 * 2 ** 32;
  queue.push({ index: epoch + 1, bytes: 1 } as ZooKeeperStep);
  expect(queue.read(2 ** 32 + 8, epoch, 10)).toMatchObject([{ index: epoch, isWrite: false }]);
});
