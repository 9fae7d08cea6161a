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
    isLogAtLeader: () => false,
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

test("a full log is not replaced by a download unless the source's leader has its entries", async () => {
  useFakeClock();
  const maxBytes = 1_000;
  const report = vi.fn();
  const warn = vi.fn();
  const stop = new AbortController();
  const context = { config: { logMaxSize: maxBytes }, errors: { report }, logger: { warn } };
  const base = new BaseSnapshot(context as unknown as RunContext, {
    source: { client: {} } as SourceAccess,
    sourceId: 1n,
    storage: {
      log: {
        base: { index: 1 },
        lastIndex: 9,
        hardState: { commit: 9 },
        sizeBytes: maxBytes,
        disk: { limitBytes: maxBytes },
        bytesAfter: () => maxBytes,
        fitToDisk: vi.fn(),
        trim: vi.fn(),
      },
      snapshots: { find: () => ({ position: { index: 1 } }), removeUpTo: vi.fn() },
    } as unknown as Storage,
    suppliers: [],
    isFollowing: () => true,
    isLogAtLeader: () => false,
    signal: stop.signal,
  });
  const keeping = base.keep();
  onTestFinished(async () => {
    stop.abort();
    await expect(keeping).rejects.toBe(stop.signal.reason);
  });

  await until(async () => report.mock.calls.length > 0, 'the refusal');
  expect(report).toHaveBeenCalledWith(expect.objectContaining({ code: 'SNAPSHOT_REFUSED' }));
  expect(warn).not.toHaveBeenCalled();
});
