import { expect, test, vi } from 'vitest';
import { semanticsOf } from '../../../src/apply/semantics.ts';
import { LogTerms } from '../../../src/base/model/log-terms.ts';
import { LearnerWatch } from '../../../src/learner/node/learner-watch.ts';
import { PeerTracker } from '../../../src/learner/node/peer-tracker.ts';
import { Learner } from '../../../src/raft/learner.ts';
import { useFakeClock } from '../../kit/clock.ts';

/** Longer than the interval between two proposals. */
const NEXT_MS = 700;

test('a learner promoted to voter keeps proposing its own removal until it is stopped', async () => {
  useFakeClock();
  let proposals = 0;
  const watch = new LearnerWatch({
    memberId: 9n,
    learner: new Learner({
      id: 9n,
      terms: new LogTerms({ index: 0, term: 0 }),
      hardState: { term: 0, vote: 0n, commit: 0 },
      electionTimeoutMs: 1_000,
    }),
    peers: new PeerTracker(
      { memberId: 9n, peerUrls: [], isVoter: false, others: [] },
      () => semanticsOf('3.5.30'),
      () => new Set(),
    ),
    propose: () => {
      proposals += 1;
    },
    report: () => undefined,
    onEnd: () => undefined,
    onPeers: () => undefined,
  });
  watch.handlePromoted();
  const left = watch.leave(50, new AbortController().signal);
  await vi.advanceTimersByTimeAsync(50);
  expect(await left).toBe(false);
  expect(proposals).toBe(2);
  await vi.advanceTimersByTimeAsync(NEXT_MS);
  expect(proposals).toBe(3);
  watch.stop();
  await vi.advanceTimersByTimeAsync(NEXT_MS);
  expect(proposals).toBe(3);
});
