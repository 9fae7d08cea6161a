import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

const RECORDED_MS = Date.UTC(2020, 0, 1);

let dataDir: string;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-heard-'));
});
afterEach(() => {
  rmSync(dataDir, { recursive: true });
});

test.each([
  ['advanced by an hour', 3_600_000, 3_600_000],
  ['was set back by a second', -1_000, 0],
  ['was set back by an hour (unknown)', -3_600_000, undefined],
])(
  'reports the time since the last contact with the source when the clock %s',
  async (_, elapsedMs, expected) => {
    useFakeClock();
    vi.setSystemTime(RECORDED_MS);
    new DataDir(dataDir).lastContact.record();
    const { lastContact } = new DataDir(dataDir);
    await until(async () => (await lastContact.sinceMs()) === 0, 'the time to be recorded');
    vi.setSystemTime(RECORDED_MS + elapsedMs);
    expect(await lastContact.sinceMs()).toBe(expected);
  },
);
