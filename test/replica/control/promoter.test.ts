import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import { startTask } from '../../../src/base/tasks.ts';
import { FINISH_REQUEST, PromotionQueue } from '../../../src/server/operations/promotion-queue.ts';
import { Promoter } from '../../../src/replica/control/promoter.ts';
import { useFakeClock } from '../../kit/clock.ts';

test.each(['an undo', 'a task'])('the wait for a session counts from the end of %s', work => {
  useFakeClock();
  const isWorking = (): boolean => performance.now() < 119_000;
  const context = {
    promotions: new PromotionQueue(() => undefined),
    logger: pino({ enabled: false }),
    signal: new AbortController().signal,
    errors: { recent: [] },
  };
  const promoter = new Promoter(context, { isUndoing: () => work === 'an undo' && isWorking() });
  using task = startTask('reading the local log', 'bytes', 1_000);
  const waiting = promoter.enqueue(FINISH_REQUEST);
  for (; isWorking(); vi.advanceTimersByTime(1_000)) if (work === 'a task') task.advance();
  vi.advanceTimersByTime(50_000);
  expect(waiting.isFinished).toBe(false);
  vi.advanceTimersByTime(20_000);
  expect(waiting.status.step).toBe('refused');
});
