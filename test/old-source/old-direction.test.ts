import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { loadConfig } from '../../src/config/load.ts';
import type { OldSource } from '../../src/old-source/etcd-observer.ts';
import { resumeWrites } from '../../src/old-source/promoted-writes.ts';

test('the observer writes nothing into a direction that has ended, and the survey of clients stays', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-direction-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const config = loadConfig({ dataDir }, {});
  const logger = createLogger({ level: 'silent', format: 'json' });
  let isCurrent = true;
  const source = { promotionId: 0, isCurrent: () => isCurrent } as OldSource;
  const { save } = await resumeWrites({ config, environment: {}, logger }, source);
  await save?.({ revision: 1 });
  expect(readdirSync(dataDir)).toEqual(['promoted-writes.json']);
  writeFileSync(config.dataDir.evidence('clients'), '');

  isCurrent = false;
  await config.dataDir.removeDirectionsExcept(1);
  await save?.({ revision: 2 });
  expect(readdirSync(dataDir)).toEqual(['clients.json']);
});
