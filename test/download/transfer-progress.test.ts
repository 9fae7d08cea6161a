import { expect, test, vi } from 'vitest';
import { describeBytes, describeCount } from '../../src/status/phase.ts';
import { TransferProgress } from '../../src/download/transfer-progress.ts';
import { BootstrapProgress } from '../../src/mirror/pipeline/bootstrap-progress.ts';
import { useFakeClock } from '../kit/clock.ts';

const MIB = 1024 * 1024;

test('shows no remaining time while nothing arrives', () => {
  useFakeClock();
  const progress = new TransferProgress();
  vi.advanceTimersByTime(1_000);
  progress.report(MIB, 4 * MIB);
  expect(describeBytes(progress.current)).toMatch(/ left$/);
  vi.advanceTimersByTime(6_000);
  progress.report(MIB, 4 * MIB);
  expect(describeBytes(progress.current)).toBe('1.0 MiB of 4.0 MiB (25 %), stalled');
  progress.report(2 * MIB, 4 * MIB);
  expect(describeBytes(progress.current)).toMatch(/ left$/);
  progress.report(4 * MIB, 4 * MIB);
  vi.advanceTimersByTime(60_000);
  expect(progress.isStalled).toBe(false);
});

test('allows for pages that take long to arrive', () => {
  useFakeClock();
  const progress = new TransferProgress();
  vi.advanceTimersByTime(12_000);
  progress.report(100, 400);
  vi.advanceTimersByTime(20_000);
  expect(progress.isStalled).toBe(false);
  vi.advanceTimersByTime(11_000);
  expect(describeCount(progress.current)).toBe('100 of 400 (25 %), stalled');
});

test('a bootstrap step that has stalled shows no remaining time either', async () => {
  useFakeClock();
  const progress = new BootstrapProgress();
  await progress.track(async () => {
    progress.start('comparing', 0, 400);
    progress.report(100, 0);
    vi.advanceTimersByTime(6_000);
    expect(progress.current?.stalled).toBe(true);
    progress.start('loading', 0, 10);
    expect(progress.current?.stalled).toBeUndefined();
  });
});
