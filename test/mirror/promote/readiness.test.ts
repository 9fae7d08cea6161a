import { afterEach, expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import type { CutOverPipeline } from '../../../src/mirror/promote/promotion-pipeline.ts';
import { Outlook } from '../../../src/mirror/promote/readiness.ts';

afterEach(() => {
  vi.useRealTimers();
});

test('counts entries that a returning source commits as late writes, even if they were received earlier', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const { signal } = new AbortController();
  let isSourceThere = false;
  const replication = {
    received: 1_000,
    get committed() {
      return isSourceThere ? 1_000 : 950;
    },
    readIndex: async () => (isSourceThere ? 1_000 : undefined),
    writesAfter: async (index: number) => 1_000 - index,
    storage: { state: { confirmed: { index: 950, term: 1 }, confirmedReader: { revision: 9 } } },
    destination: { writer: { checkpoint: undefined, consistent: true } },
  } as unknown as CutOverPipeline;
  const logger = createLogger({ level: 'silent', format: 'json' });
  const context = { config: { checkpointPrefix: '' }, logger };
  const outlook = new Outlook(context, {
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
  await outlook.ask(replication, signal);
  isSourceThere = true;
  vi.advanceTimersByTime(60_000);
  await outlook.lookAgain(replication, signal);
  expect(outlook.standing.lateWrites).toBe(50);
  expect(() => outlook.requireReady()).toThrow(
    expect.objectContaining({ code: 'PROMOTE_SOURCE_WRITTEN' }),
  );
});
