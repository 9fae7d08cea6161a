import { expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { Poll } from '../../../src/server/status/probes/poll.ts';
import { useFakeClock } from '../../kit/clock.ts';

test('never gives the result for one state as that of another', async () => {
  useFakeClock();
  let state = 'first';
  const release = vi.fn();
  const poll = new Poll({
    subject: () => state,
    read: async subject => subject,
    release,
    intervalMs: 60_000,
  });
  await using _ = poll.start();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(poll.result).toEqual({ value: 'first' });
  state = 'second';
  expect(poll.result).toBeUndefined();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(poll.result).toEqual({ value: 'second' });
  expect(release).toHaveBeenCalledOnce();
});

test('drops its result if the next check hangs, and stops without waiting for it', async () => {
  useFakeClock();
  const read = vi.fn(() => new Promise(() => undefined)).mockResolvedValueOnce('fine');
  const poll = new Poll({ subject: () => '', read, intervalMs: 1_000 });
  await using _ = poll.start();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(poll.result).toEqual({ value: 'fine' });
  await vi.advanceTimersByTimeAsync(30_000);
  expect(poll.result).toBeUndefined();
});

test('repeats a rejected login rarely, and reports it meanwhile', async () => {
  useFakeClock();
  const error = new SyncerError('DEST_UNAUTHORISED', 'wrong password');
  const read = vi.fn().mockRejectedValue(error);
  const poll = new Poll({ subject: () => '', read, intervalMs: 1_000 });
  await using _ = poll.start();
  await vi.advanceTimersByTimeAsync(20_000);
  expect([poll.result, read.mock.calls.length]).toEqual([{ error }, 1]);
});

test('a check that takes some time is still repeated within its interval', async () => {
  useFakeClock();
  const startsMs: number[] = [];
  const read = (): Promise<void> => {
    startsMs.push(performance.now());
    return new Promise(resolve => setTimeout(resolve, 20));
  };
  await using _ = new Poll({ subject: () => '', read, intervalMs: 2_000 }).start();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(startsMs).toEqual([0, 2_000, 4_000]);
});
