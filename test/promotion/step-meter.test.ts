import { expect, test, vi } from 'vitest';
import { StepMeter } from '../../src/promotion/step-meter.ts';
import { describeStepProgress } from '../../src/promotion/types.ts';
import { useFakeClock } from '../kit/clock.ts';

test('a step that has stalled has no remaining time', async () => {
  useFakeClock();
  const meter = new StepMeter();
  const text = () => meter.progress && describeStepProgress(meter.progress);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(text()).toBeUndefined();
  meter.report(10, 100);
  expect(text()).toBe('10 of 100, 9 s left');
  await vi.advanceTimersByTimeAsync(9_000);
  expect(text()).toBe('10 of 100, stalled');
  meter.report(50, 100);
  expect(text()).toBe('50 of 100, 10 s left');
});
