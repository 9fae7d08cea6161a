import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { RunContext } from '../../../src/config/context.ts';
import type { SourceAccess } from '../../../src/learner/membership/source-access.ts';
import { BaseSnapshot } from '../../../src/replica/rehearsal/base.ts';
import type { Prospect } from '../../../src/replica/rehearsal/base-suppliers.ts';
import type { Storage } from '../../../src/storage/data-dir/storage.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

test('an instance without a base turns to the source only once its supplier stalls', async () => {
  useFakeClock();
  let prospect: Prospect = 'working';
  // The source has no client, so each attempt to download is reported.
  const report = vi.fn();
  const stop = new AbortController();
  const base = new BaseSnapshot({ errors: { report } } as unknown as RunContext, {
    source: {} as SourceAccess,
    sourceId: 1n,
    storage: {
      log: { base: { index: 1 }, fitToDisk: vi.fn() },
      snapshots: { dir: join(tmpdir(), 'no-snapshots'), find: vi.fn() },
    } as unknown as Storage,
    suppliers: [async () => prospect],
    isFollowing: () => true,
    signal: stop.signal,
  });
  const keeping = base.keep();
  onTestFinished(async () => {
    stop.abort();
    await expect(keeping).rejects.toBe(stop.signal.reason);
  });
  const untilIdle = () => until(async () => vi.getTimerCount() > 0, 'the next pause');
  const pollAfter = async (delayMs: number): Promise<void> => {
    vi.advanceTimersByTime(delayMs);
    await untilIdle();
  };
  await untilIdle();

  for (let i = 0; i < 3; i += 1) await pollAfter(600_000);
  expect(base.isRenewing).toBe(true);
  prospect = 'soon';
  await pollAfter(1_000);
  await pollAfter(59_000);
  expect(base.isRenewing).toBe(false);
  expect(report).not.toHaveBeenCalled();
  await pollAfter(1_000);
  expect(report).toHaveBeenCalledOnce();
});
