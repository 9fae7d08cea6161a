import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { pause } from '../../../../src/base/util/pause.ts';
import type { WatchResources } from '../../../../src/mirror/sources/watch/resources.ts';
import { SourceQueries } from '../../../../src/watch/source-queries.ts';
import { useFakeClock } from '../../../kit/clock.ts';

test.for([
  { parts: 60, gapMs: 1_000, revision: 7 },
  { parts: 1, gapMs: 5_100, revision: undefined },
])('waits for a download only while it advances (every $gapMs ms)', async each => {
  useFakeClock();
  const { signal } = new AbortController();
  const context = { logger: createLogger({ level: 'silent', format: 'json' }) };
  const queries = new SourceQueries({ context } as WatchResources, signal);
  queries.recordProgress();
  const asking = queries.revisionWithin(5_000, signal, async until => {
    for (let part = 0; part < each.parts; part += 1) {
      await pause(each.gapMs, until);
      queries.recordProgress();
    }
    return 7;
  });
  await vi.advanceTimersByTimeAsync(70_000);
  expect(await asking).toBe(each.revision);
});
