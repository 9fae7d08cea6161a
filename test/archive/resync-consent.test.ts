import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { requestResync } from '../../src/archive/service/resync.ts';
import { createLogger } from '../../src/base/logger.ts';
import { loadConfig } from '../../src/config/load.ts';

vi.mock('../../src/watch/identify.ts', () => ({
  identifyByClientUrls: async () => ({ clusterId: 5n }),
}));
vi.mock('../../src/learner/membership/source-access.ts', () => ({
  requireKnownLearner: async () => undefined,
}));
vi.mock('../../src/server/admin-client.ts', () => ({
  openSocket: async () => ({
    call: async () => ({ archive: { problem: { code: 'ARCHIVE_REFUSED', text: 'refused' } } }),
    [Symbol.dispose]: () => undefined,
  }),
}));

test('a resync of a refused archive finds the consent that an earlier one has given', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-resync-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const config = loadConfig({ dataDir }, {});
  writeFileSync(config.dataDir.archiveOnly.path, '');
  const logger = createLogger({ level: 'silent', format: 'json' });
  const context = { config, environment: {}, logger };
  const resync = (dryRun: boolean) =>
    requestResync(context, { force: false, dryRun }, new AbortController().signal);
  expect(await resync(true)).toMatchObject({ asked_before: false });
  expect(await resync(false)).toMatchObject({ asked_before: false });
  expect(await resync(false)).toMatchObject({ asked_before: true });
});
