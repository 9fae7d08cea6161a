import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import type { PromotionPipeline } from '../../../src/mirror/promote/promotion-pipeline.ts';
import { PromotionReadiness } from '../../../src/mirror/promote/readiness.ts';
import { useFakeClock } from '../../kit/clock.ts';

test('counts entries that a returning source commits as late writes, even if they were received earlier', async () => {
  useFakeClock();
  const { signal } = new AbortController();
  let isSourceUp = false;
  const replication = {
    received: 1_000,
    get committed() {
      return isSourceUp ? 1_000 : 950;
    },
    readIndex: async () => (isSourceUp ? 1_000 : undefined),
    writesAfter: async (index: number) => 1_000 - index,
    storage: { state: { confirmed: { index: 950, term: 1 }, confirmedReader: { revision: 9 } } },
    destination: { writer: { checkpoint: undefined, consistent: true } },
  } as unknown as PromotionPipeline;
  const logger = createLogger({ level: 'silent', format: 'json' });
  const context = { config: { checkpointPrefix: '' }, logger };
  const readiness = new PromotionReadiness(context, {
    request: {
      dryRun: false,
      acceptLoss: true,
      check: false,
      bumpMargin: undefined,
      bumpLimit: 0,
      leaseGrace: 0,
      leaseLimit: 30,
    },
    clusterId: 1n,
    retry: async (_, attempt) => await attempt(),
  });
  await readiness.query(replication, signal);
  isSourceUp = true;
  vi.advanceTimersByTime(60_000);
  await readiness.recheckSource(replication, signal);
  expect(readiness.facts.lateWrites).toBe(50);
  expect(() => readiness.requireReady()).toThrow(
    expect.objectContaining({ code: 'PROMOTE_SOURCE_WRITTEN' }),
  );
});
