import { expect, test } from 'vitest';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../../src/etcd/wire/types.ts';
import {
  SnapshotStallDetector,
  type StallFacts,
} from '../../../src/learner/node/snapshot-stall.ts';

const RESPONSE = message({ type: MessageType.HeartbeatResp, from: 9n, to: 1n });
const STUCK: StallFacts = { isMissing: true, isReceivingSnapshot: false, isServing: true };

type Between = (detector: SnapshotStallDetector) => void;
const respond: Between = detector => detector.sent([RESPONSE]);

/** Polls every 5 s for a minute. Returns when the stall was detected, in seconds. */
function stalledAt(
  facts: Partial<StallFacts>,
  between: readonly Between[],
  detector = new SnapshotStallDetector(),
): number | undefined {
  for (let seconds = 0; seconds <= 60; seconds += 5) {
    for (const event of between) event(detector);
    detector.poll({ ...STUCK, ...facts }, seconds * 1_000);
    if (detector.isStalled) return seconds;
  }
  return undefined;
}

test('a leader that sends a lagging learner only heartbeats is stuck, until anything arrives', () => {
  const detector = new SnapshotStallDetector();
  expect(stalledAt({}, [respond], detector)).toBe(15);
  detector.markProgress();
  expect(detector.isStalled).toBe(false);
});

test('an unfinished transfer shows that the leader can connect, although its streams are dead', () => {
  const detector = new SnapshotStallDetector();
  detector.markTransferStarted();
  expect(stalledAt({ isServing: false }, [respond], detector)).toBe(15);
});

test('a transfer that the learner has aborted is unfinished too, since the leader may not know', () => {
  const detector = new SnapshotStallDetector();
  detector.markTransferStarted();
  detector.restartWait();
  expect(stalledAt({ isServing: false }, [respond], detector)).toBe(15);
});

test.each<[string, Partial<StallFacts>, Between[]]>([
  ['nothing is missing', { isMissing: false }, [respond]],
  ['a snapshot is arriving', { isReceivingSnapshot: true }, [respond]],
  ['the members cannot connect', { isServing: false }, [respond]],
  ['the learner ignores the leader after refusing a snapshot', {}, []],
  ['appends arrive, but the log is full', {}, [respond, each => each.markProgress()]],
  ['the stream of appends keeps breaking', {}, [respond, each => each.restartWait()]],
  ['the leader keeps starting again', {}, [respond, each => each.markTransferStarted()]],
])('no stall is detected while %s', (_, facts, between) => {
  expect(stalledAt(facts, between)).toBeUndefined();
});
