import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LogTerms } from '../../src/base/model/log-terms.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../src/etcd/wire/types.ts';
import { Learner } from '../../src/raft/learner.ts';
import { ReorderBuffer } from '../../src/raft/reorder-buffer.ts';

function append(prev: number, count: number, bytes = 0): Message {
  const entries = Array.from({ length: count }, (_, i) => ({
    type: EntryType.Normal,
    term: 1,
    index: prev + 1 + i,
    data: new Uint8Array(bytes),
  }));
  const logTerm = prev === 0 ? 0 : 1;
  const fields = { to: 9n, from: 1n, term: 1, index: prev, logTerm, entries };
  return message({ type: MessageType.App, ...fields });
}

test('appends in any order produce the same log, with each entry emitted once and in order', async () => {
  const sizes = fc.array(fc.integer({ min: 0, max: 4 }), { minLength: 1, maxLength: 20 });
  const batch = sizes.chain(counts => {
    let prev = 0;
    const messages = counts.map(count => {
      const next = append(prev, count);
      prev += count;
      return next;
    });
    return fc.shuffledSubarray(messages, {
      minLength: messages.length,
      maxLength: messages.length,
    });
  });
  await fc.assert(
    fc.property(batch, messages => {
      const learner = new Learner({
        id: 9n,
        terms: new LogTerms({ index: 0, term: 0 }),
        hardState: { term: 1, vote: 0n, commit: 0 },
        electionTimeoutMs: 1_000,
      });
      const written: number[] = [];
      for (const received of messages) {
        const { entries, immediate } = learner.step(received, 0);
        written.push(...entries.map(({ index }) => index));
        expect(immediate).toEqual([]);
      }
      const last = Math.max(...messages.map(({ index, entries }) => index + entries.length));
      expect(written).toEqual(Array.from({ length: last }, (_, i) => i + 1));
      const acknowledged = learner.synced(learner.syncToken(), last);
      expect(acknowledged.map(({ index, reject }) => [index, reject])).toEqual([[last, false]]);
    }),
    { numRuns: 300 },
  );
});

test("buffers as many appends as the leader's window, and accepts a dropped one when it is resent", () => {
  const buffer = new ReorderBuffer();
  for (let i = 0; i < 512; i += 1) expect(buffer.hold(append(10 + i, 1), 0)).toBe(true);
  expect(buffer.hold(append(600, 1), 0)).toBe(false);
  // A duplicate takes no extra space.
  expect(buffer.hold(append(10, 1), 0)).toBe(true);
  expect(buffer.size).toBe(512);
  expect(buffer.takeNext(9)).toBeUndefined();
  expect(buffer.takeNext(10)?.index).toBe(10);
  expect(buffer.hold(append(600, 1), 0)).toBe(true);
});

test('limits the buffered bytes, and releases them when appends are removed', () => {
  const buffer = new ReorderBuffer();
  const large = 100 * 1024 * 1024;
  expect(buffer.hold(append(10, 1, large), 0)).toBe(true);
  expect(buffer.hold(append(20, 1, large), 0)).toBe(true);
  expect(buffer.hold(append(30, 1, large), 0)).toBe(false);
  expect(buffer.hold(append(30, 1), 0)).toBe(true);
  expect(buffer.takeNext(10)?.index).toBe(10);
  expect(buffer.hold(append(40, 1, large), 0)).toBe(true);
  buffer.clear();
  expect(buffer.size).toBe(0);
  expect(buffer.nextToReject(10_000)).toBeUndefined();
  expect(buffer.hold(append(50, 1, large), 0)).toBe(true);
  expect(buffer.hold(append(60, 1, large), 0)).toBe(true);
});

test('rejects a probe on time, even though a busy leader keeps resending it with more entries', () => {
  const buffer = new ReorderBuffer();
  for (let ms = 0; ms < 150; ms += 50) {
    buffer.hold(append(10, 1 + ms), ms);
    expect(buffer.nextToReject(ms)).toBeUndefined();
  }
  expect(buffer.nextToReject(150)?.entries).toHaveLength(101);
  // After the rejection the missing entries are in flight. The first of them evicts the probe,
  // however large it has grown.
  buffer.hold(append(10, 400), 160);
  buffer.markProgress(170);
  expect(buffer.size).toBe(0);
});

test('waits for a batch in reverse order, even after a broken stream cut the previous batch short', () => {
  const learner = new Learner({
    id: 9n,
    terms: new LogTerms({ index: 0, term: 0 }),
    hardState: { term: 1, vote: 0n, commit: 0 },
    electionTimeoutMs: 1_000,
  });
  let nowMs = 0;
  const rejected: number[] = [];
  /**
   * Delivers an append over two seconds. The link stalls for 600 ms at a time, as it does after a
   * lost packet.
   */
  const deliverSlowly = (prev: number): void => {
    for (let ms = 0; ms < 2_000; ms += 50) {
      nowMs += 50;
      if (ms % 600 === 0) learner.markPartialAppend(nowMs);
      rejected.push(...learner.tick(nowMs).immediate.map(({ index }) => index));
    }
    learner.step(append(prev, 10), nowMs);
  };
  for (const prev of [40, 30]) deliverSlowly(prev);
  learner.appendsLost(1n);
  for (const prev of [50, 40, 30, 20, 10, 0]) deliverSlowly(prev);
  expect(rejected).toEqual([]);
  expect(learner.lastIndex).toBe(60);
});
