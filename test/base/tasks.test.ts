import { expect, test, vi } from 'vitest';
import { runningTasks, startTask, type TaskStatus, withTask } from '../../src/base/tasks.ts';
import { useFakeClock } from '../kit/clock.ts';

const MIB = 1024 * 1024;
const STEP = 'testing';

function after(seconds: number): TaskStatus | undefined {
  vi.advanceTimersByTime(seconds * 1_000);
  return runningTasks().find(({ step }) => step === STEP);
}

test('work is listed from its first second until it ends, also by failing', async () => {
  useFakeClock();
  const work = withTask(STEP, async () => {
    expect(after(0.5)).toBeUndefined();
    expect(after(1.5)).toEqual({ step: STEP, detail: '2.0 s so far', seconds: 2 });
    throw new Error('it broke');
  });
  await expect(work).rejects.toThrow('it broke');
  expect(after(0)).toBeUndefined();
});

test("neither an initial wait nor an earlier run's work counts towards the rate", () => {
  useFakeClock();
  using task = startTask(STEP, 'keys', 10_000);
  expect(after(60)?.detail).toBe('0 of 10,000 keys, 60.0 s so far');
  task.report(5_000);
  after(2);
  task.advance(1_000);
  expect(after(0)).toEqual({
    step: STEP,
    detail: '6,000 of 10,000 keys, 500/s, 8.0 s left',
    seconds: 62,
    unit: 'keys',
    done: 6_000,
    total: 10_000,
    seconds_left: 8,
  });
});

test('a stall has no remaining time, and a restart gets a new rate', () => {
  useFakeClock();
  using task = startTask(STEP, 'bytes');
  task.report(3 * MIB, 4 * MIB);
  expect(after(6)).toMatchObject({ detail: '3.0 MiB of 4.0 MiB, stalled', stalled: true });
  task.report(0);
  task.report(MIB);
  expect(after(1)?.detail).toBe('1.0 MiB of 4.0 MiB, 1.0 MiB/s, 3.0 s left');
});

test.each([
  [0, '20 rows, 1.0 s so far'],
  [15, '20 of 20 rows, 1.0 s so far'],
])('work beyond a total of %i promises no end', (total, detail) => {
  useFakeClock();
  using task = startTask(STEP, 'rows', total);
  task.advance(10);
  task.advance(10);
  expect(after(1)?.detail).toBe(detail);
});
