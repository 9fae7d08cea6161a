import { expect, test } from 'vitest';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { AckLossDetector } from '../../src/transport/ack-loss-detector.ts';

const rejection = (index: number) =>
  message({ type: MessageType.AppResp, term: 1, index, reject: true, rejectHint: 5 });
const append = (index: number) => message({ type: MessageType.App, term: 1, index });

/**
 * Sends a rejection at each of `seconds`, and returns for each whether the watch reported it as
 * lost.
 */
function reject(watch: AckLossDetector, index: number, seconds: readonly number[]): boolean[] {
  return seconds.map(second => watch.sent(rejection(index), 1_000 * second));
}

test('reports a rejection as lost, once, when it has no effect for three seconds', () => {
  const watch = new AckLossDetector();
  watch.received(append(20), 0);
  expect(reject(watch, 20, [0, 1, 2, 3, 4, 8])).toEqual([false, false, false, true, false, false]);
  // Further rejections are not reported either, because the leader's snapshot may be in flight.
  expect(reject(watch, 30, [9, 13])).toEqual([false, false]);
  watch.sent(message({ type: MessageType.AppResp, term: 1, index: 35 }), 14_000);
  expect(reject(watch, 40, [15, 18])).toEqual([false, true]);
});

test('treats a rejection as delivered when the leader backs up or its snapshot is accepted', () => {
  const watch = new AckLossDetector();
  expect(reject(watch, 20, [0, 2])).toEqual([false, false]);
  watch.received(append(5), 2_500);
  expect(reject(watch, 20, [4, 6])).toEqual([false, false]);
  watch.sent(message({ type: MessageType.AppResp, term: 1, index: 25 }), 6_500);
  expect(reject(watch, 20, [8])).toEqual([false]);
});

test('does not report a rejection as lost while the reply is queued behind other data on a slow link', () => {
  const watch = new AckLossDetector();
  const rejected = (second: number): boolean => {
    for (let ms = 0; ms < 1_000; ms += 100) watch.markDataArriving(1_000 * second - 900 + ms);
    return reject(watch, 20, [second])[0] === true;
  };
  const answer = message({ type: MessageType.ReadIndexResp, term: 1 });
  for (let second = 1; second < 60; second += 1) {
    expect(rejected(second)).toBe(false);
    // The leader answers a ReadIndex request that took the same path.
    if (second % 10 === 0) watch.received(answer, 1_000 * second);
  }
  // The leader stops answering.
  const lost = [60, 61, 62, 63, 64, 65, 66].map(rejected);
  expect(lost).toEqual([false, false, false, false, false, true, false]);
});

test('detects a stale commit index in heartbeats after 3 s, or after 15 s while entries are arriving', () => {
  const heartbeat = message({ type: MessageType.Heartbeat, term: 1, commit: 5 });
  const msUntilDetected = (isArriving: boolean): number => {
    const watch = new AckLossDetector();
    watch.received(message({ type: MessageType.App, term: 1, commit: 20 }), 0);
    watch.sent(message({ type: MessageType.AppResp, term: 1, index: 20 }), 0);
    let ms = 0;
    do {
      ms += 100;
      if (isArriving) watch.markDataArriving(ms);
    } while (!watch.received(heartbeat, ms));
    return ms;
  };
  // The first heartbeat counts as progress of the commit index.
  expect([msUntilDetected(false), msUntilDetected(true)]).toEqual([3_100, 15_100]);
});

test.each([
  ['sends only heartbeats', [MessageType.Heartbeat], [3, 6]],
  ['responds', [MessageType.Heartbeat, MessageType.ReadIndexResp], []],
  ['is silent', [], []],
])('checks the ReadIndex requests to an idle leader that %s', (_, replies, expected) => {
  const watch = new AckLossDetector();
  watch.received(append(20), 0);
  const reported = [0, 1, 2, 3, 4, 5, 6].filter(second => {
    const isLost = watch.sent(message({ type: MessageType.ReadIndex }), 1_000 * second);
    for (const type of replies) watch.received(message({ type, term: 1 }), 1_000 * second + 900);
    return isLost;
  });
  expect(reported).toEqual(expected);
});
