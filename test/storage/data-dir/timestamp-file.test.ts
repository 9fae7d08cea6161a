import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';

let dataDir: string;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-heard-'));
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(dataDir, { recursive: true });
});

test.each([
  ['advanced by an hour', 3_600_000, 3_600_000],
  ['was set back by a second', -1_000, 0],
  ['was set back by an hour (unknown)', -3_600_000, undefined],
])(
  'reports the time since the last contact with the source when the clock %s',
  async (_, elapsedMs, expected) => {
    new DataDir(dataDir).lastContact.record();
    await vi.waitFor(async () =>
      expect(await new DataDir(dataDir).lastContact.sinceMs()).toBeDefined(),
    );
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + elapsedMs });
    const since = await new DataDir(dataDir).lastContact.sinceMs();
    if (expected === undefined) expect(since).toBeUndefined();
    else expect(Math.abs((since ?? Number.NaN) - expected)).toBeLessThan(1_000);
  },
);
