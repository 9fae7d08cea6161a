import { beforeEach, expect, it, vi } from 'vitest';
import { StateCommitter } from '../../../src/mirror/pipeline/state-committer.ts';
import { useFakeClock } from '../../kit/clock.ts';

type Confirmed = readonly [index: number, checkpointIndex: number];

let commits: Confirmed[];
let failure: Error | undefined;
const state = {
  async confirm(index: number, checkpointIndex: number): Promise<void> {
    if (failure !== undefined) throw failure;
    commits.push([index, checkpointIndex]);
  },
};

beforeEach(() => {
  useFakeClock();
  vi.advanceTimersByTime(1_000);
  commits = [];
  failure = undefined;
});

it('commits the first confirmation immediately', async () => {
  await new StateCommitter(state).confirm(7, 5);
  expect(commits).toEqual([[7, 5]]);
});

it('merges later confirmations into one commit 50 ms after the last, with the highest indexes', async () => {
  const stateCommits = new StateCommitter(state);
  await stateCommits.confirm(7, 5);
  const both = Promise.all([stateCommits.confirm(8, 9), stateCommits.confirm(12, 0)]);
  await vi.advanceTimersByTimeAsync(49);
  expect(commits).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(1);
  await both;
  expect(commits).toEqual([
    [7, 5],
    [12, 9],
  ]);
  await vi.advanceTimersByTimeAsync(50);
  await stateCommits.confirm(13, 9);
  expect(commits).toHaveLength(3);
});

it('defers a commit while that saves work, for at most half a second', async () => {
  let shouldDefer = true;
  const stateCommits = new StateCommitter(state, () => shouldDefer);
  void stateCommits.confirm(1, 1);
  await vi.advanceTimersByTimeAsync(400);
  void stateCommits.confirm(2, 2);
  expect(commits).toEqual([]);
  await vi.advanceTimersByTimeAsync(100);
  expect(commits).toEqual([[2, 2]]);
  void stateCommits.confirm(3, 3);
  await vi.advanceTimersByTimeAsync(100);
  expect(commits).toHaveLength(1);
  shouldDefer = false;
  await vi.advanceTimersByTimeAsync(50);
  expect(commits).toHaveLength(2);
});

it('idle() waits for pending commits', async () => {
  const stateCommits = new StateCommitter(state);
  await stateCommits.idle();
  await stateCommits.confirm(1, 1);
  void stateCommits.confirm(2, 2);
  const idle = stateCommits.idle();
  await vi.advanceTimersByTimeAsync(50);
  await idle;
  expect(commits.at(-1)).toEqual([2, 2]);
});

it('a failure rejects every waiting confirmation, and idle() still resolves', async () => {
  const stateCommits = new StateCommitter(state);
  await stateCommits.confirm(1, 1);
  failure = new Error('the disk is full');
  const waiting = [stateCommits.confirm(2, 2), stateCommits.confirm(3, 3)];
  const results = Promise.allSettled(waiting);
  await vi.advanceTimersByTimeAsync(50);
  expect(await results).toMatchObject([{ reason: failure }, { reason: failure }]);
  await stateCommits.idle();
});
