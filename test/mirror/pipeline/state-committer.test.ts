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
  await new StateCommitter(state, () => false).confirm(7, 5);
  expect(commits).toEqual([[7, 5]]);
});

it('merges later confirmations into one commit 50 ms after the last, with the highest indexes', async () => {
  const stateCommits = new StateCommitter(state, () => false);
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

it('defers a commit for half a second, or until that no longer saves work', async () => {
  let mayDefer = true;
  const stateCommits = new StateCommitter(state, () => mayDefer);
  await stateCommits.confirm(1, 1);
  void stateCommits.confirm(2, 2);
  await vi.advanceTimersByTimeAsync(499);
  void stateCommits.confirm(3, 3);
  expect(commits).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(1);
  expect(commits.at(-1)).toEqual([3, 3]);
  void stateCommits.confirm(4, 4);
  await vi.advanceTimersByTimeAsync(100);
  expect(commits).toHaveLength(2);
  mayDefer = false;
  await stateCommits.confirm(5, 5);
  expect(commits.slice(2)).toEqual([[5, 5]]);
});

it('flush() ends a deferral, and waits for the commit', async () => {
  const stateCommits = new StateCommitter(state, () => true);
  await stateCommits.flush();
  await stateCommits.confirm(1, 1);
  void stateCommits.confirm(2, 2);
  const flushed = stateCommits.flush();
  await vi.advanceTimersByTimeAsync(50);
  await flushed;
  expect(commits.at(-1)).toEqual([2, 2]);
});

it('a failure rejects every waiting confirmation, and flush() still resolves', async () => {
  const stateCommits = new StateCommitter(state, () => false);
  await stateCommits.confirm(1, 1);
  failure = new Error('the disk is full');
  const waiting = [stateCommits.confirm(2, 2), stateCommits.confirm(3, 3)];
  const results = Promise.allSettled(waiting);
  await vi.advanceTimersByTimeAsync(50);
  expect(await results).toMatchObject([{ reason: failure }, { reason: failure }]);
  await stateCommits.flush();
});
