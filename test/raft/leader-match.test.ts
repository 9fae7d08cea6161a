import { expect, test } from 'vitest';
import { LeaderMatch } from '../../src/raft/leader-match.ts';

test.each([
  ['no heartbeat yet', 10, [], false],
  ['a leader that remembers the whole log', 10, [10], true],
  ['a new leader that has resent the end of the log', 10, [0, 0, 12], true],
  ['a new leader', 10, [0], false],
  ['a leader that shares only a part of the log', 10, [0, 7], false],
  ['a leader that has restarted in the same term', 10, [10, 15, 0], false],
  ['a leader whose memory was rolled back', 10, [10, 15, 12, 12], false],
  ['a new leader of a log that began empty', 0, [0], false],
])('%s: with commit index %i, the heartbeats %j give %s', (_, commit, heartbeats, isProven) => {
  const match = new LeaderMatch(commit);
  for (const each of heartbeats) match.observeHeartbeat(each);
  expect(match.isProven).toBe(isProven);
});
