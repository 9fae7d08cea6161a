import { expect, test, vi } from 'vitest';
import { whyStale } from '../../src/archive/check/staleness.ts';
import { readHeader } from '../../src/history/archive/objects.ts';
import { minute, WrittenArchive } from '../history/archive/written-archive.ts';
import { useFakeClock } from '../kit/clock.ts';

const { signal } = new AbortController();
const AT_REST = { lacks: undefined, intervalMs: 5_000, waitMs: 0 };

test('a slow check takes the slices stored meanwhile into account', async () => {
  const archive = await new WrittenArchive().begin(1);
  const head = await readHeader(archive.store, 1, signal);
  useFakeClock();
  vi.setSystemTime(minute(10));
  expect(await whyStale(archive.store, head, AT_REST, signal)).toContain('the archive is stale');
  await archive.writeUpTo(9);
  expect(await whyStale(archive.store, head, AT_REST, signal)).toBeUndefined();
});
