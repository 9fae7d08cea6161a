import { expect, test } from 'vitest';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { AckWatch } from '../../src/transport/ack-watch.ts';

const rejection = (index: number) =>
  message({ type: MessageType.AppResp, term: 1, index, reject: true, rejectHint: 5 });
const append = (index: number) => message({ type: MessageType.App, term: 1, index });

/** Rejects an append once a second; whether that was found to be lost, each time. */
function reject(watch: AckWatch, index: number, seconds: readonly number[]): boolean[] {
  return seconds.map(second => watch.sent(rejection(index), 1_000 * second));
}

test('a rejection that changes nothing for three seconds is lost, which is said once', () => {
  const watch = new AckWatch();
  watch.received(append(20), 0);
  expect(reject(watch, 20, [0, 1, 2, 3, 4, 8])).toEqual([false, false, false, true, false, false]);
  // Also while the next ones are rejected: its snapshot may be on its way.
  expect(reject(watch, 30, [9, 13])).toEqual([false, false]);
  watch.sent(message({ type: MessageType.AppResp, term: 1, index: 35 }), 14_000);
  expect(reject(watch, 40, [15, 18])).toEqual([false, true]);
});

test('a leader that goes back has heard it, and so has one whose snapshot was taken', () => {
  const watch = new AckWatch();
  expect(reject(watch, 20, [0, 2])).toEqual([false, false]);
  watch.received(append(5), 2_500);
  expect(reject(watch, 20, [4, 6])).toEqual([false, false]);
  watch.sent(message({ type: MessageType.AppResp, term: 1, index: 25 }), 6_500);
  expect(reject(watch, 20, [8])).toEqual([false]);
});

test('what answers a rejection comes behind all that is under way: over a slow link that is no lost answer', () => {
  const watch = new AckWatch();
  const rejected = (second: number): boolean => {
    for (let ms = 0; ms < 1_000; ms += 100) watch.arriving(1_000 * second - 900 + ms);
    return reject(watch, 20, [second])[0] === true;
  };
  const answer = message({ type: MessageType.ReadIndexResp, term: 1 });
  for (let second = 1; second < 60; second += 1) {
    expect(rejected(second)).toBe(false);
    // The leader answers a question that went the same way.
    if (second % 10 === 0) watch.received(answer, 1_000 * second);
  }
  // It answers no more.
  const lost = [60, 61, 62, 63, 64, 65, 66].map(rejected);
  expect(lost).toEqual([false, false, false, false, false, true, false]);
});

test('heartbeats that stay behind for three seconds are found out; while entries come, after fifteen', () => {
  const heartbeat = message({ type: MessageType.Heartbeat, term: 1, commit: 5 });
  const found = (isArriving: boolean): number => {
    const watch = new AckWatch();
    watch.received(message({ type: MessageType.App, term: 1, commit: 20 }), 0);
    watch.sent(message({ type: MessageType.AppResp, term: 1, index: 20 }), 0);
    let ms = 0;
    do {
      ms += 100;
      if (isArriving) watch.arriving(ms);
    } while (!watch.received(heartbeat, ms));
    return ms;
  };
  // The first one shows that its commit index moves.
  expect([found(false), found(true)]).toEqual([3_100, 15_100]);
});
