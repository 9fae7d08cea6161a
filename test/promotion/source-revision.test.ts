import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { contextOf } from '../../src/config/context.ts';
import { loadConfig } from '../../src/config/load.ts';
import { estimateLostRevisions, MAX_JUMP, planSkip } from '../../src/promotion/skip-plan.ts';
import {
  readSourceRevision,
  SourceRevision,
  warnOfLead,
} from '../../src/promotion/source-revision.ts';
import { SOURCE_PROBE_MS } from '../../src/promotion/source-wait.ts';
import { storeRevision } from '../../src/promotion/stored-revision.ts';
import { useFakeClock } from '../kit/clock.ts';

test('a silent endpoint is waited for once, and its late answer counts', async () => {
  useFakeClock();
  const slow = new Promise<number>(resolve => setTimeout(() => resolve(90), 2 * SOURCE_PROBE_MS));
  const revisionAt = async (endpoint: string) => ({
    memberId: 1n,
    revision: endpoint === 'slow' ? await slow : 7,
  });
  using source = new SourceRevision({ endpoints: ['slow', 'behind'], revisionAt }, 1n);
  const first = source.read();
  await vi.advanceTimersByTimeAsync(SOURCE_PROBE_MS);
  expect([await first, await source.read()]).toMatchObject([{ revision: 7 }, { revision: 7 }]);
  await vi.advanceTimersByTimeAsync(SOURCE_PROBE_MS);
  expect(await source.read()).toEqual({ revision: 90, responds: true });
});

test('a reported revision never lowers the skip, and raises it only up to the limit', () => {
  expect([estimateLostRevisions(0, 0, -5_000), estimateLostRevisions(1_000, 9, 5)]).toEqual([
    1_000, 20_000,
  ]);
  const plan = planSkip(estimateLostRevisions(0, 0, Number.MAX_SAFE_INTEGER), {}, {});
  expect(plan).toMatchObject({ written: 100_000, jump: MAX_JUMP });
  expect(plan.excess).toBeGreaterThan(0);
});

test('a stored revision counts for its cluster until replication catches up', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'seen-revision-'));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const logger = createLogger({ level: 'fatal', format: 'json' });
  const context = contextOf(loadConfig({ dataDir }, {}), logger);
  const { seenRevision } = context.config.dataDir;
  await writeFile(seenRevision.path, 'damaged');
  expect(await readSourceRevision(context, 1n)).toBeUndefined();

  for (const revision of [90, 7]) await storeRevision(context, 1n, revision);
  expect(await readSourceRevision(context, 1n)).toEqual({ revision: 90, responds: false });
  expect(await readSourceRevision(context, 2n)).toBeUndefined();

  await seenRevision.write({ clusterId: 1n, revision: 90, atMs: Date.now() - 60_000 });
  await writeFile(join(dataDir, 'source-level'), '0');
  expect(await readSourceRevision(context, 1n)).toBeUndefined();
});

test('a dry run does not warn of a stored revision that has been replicated since', () => {
  expect(warnOfLead({ revision: 3, responds: false }, 52)).toBeUndefined();
  expect(warnOfLead({ revision: 52, responds: false }, 52)).toBeUndefined();
  expect(warnOfLead({ revision: 53, responds: false }, 52)).toContain('1 revision ahead');
  expect(warnOfLead({ revision: 3, responds: true }, 52)).toContain('restored from a backup');
});
