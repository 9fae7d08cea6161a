import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { readSeenRevision } from '../../../src/cli/pair/find/gateways.ts';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { SEARCH_ROOT_VARIABLE } from '../../../src/config/names.ts';
import { CertificateFolder } from '../../kit/certs.ts';

test('a failover gives a frozen gateway only a short timeout', async () => {
  using folder = new CertificateFolder();
  vi.stubEnv(SEARCH_ROOT_VARIABLE, folder.dir);
  onTestFinished(() => void vi.unstubAllEnvs());
  const config = loadConfig({ dataDir: folder.dir }, {});
  mkdirSync(config.dataDir.gateway.path);
  const server = createServer(() => {}).listen(config.dataDir.gateway.adminSocket);
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, 'listening');
  const logger = createLogger({ level: 'silent', format: 'json' });
  const warn = vi.spyOn(logger, 'warn');
  expect(await readSeenRevision(contextOf(config, logger))).toBeUndefined();
  expect(warn.mock.calls).toEqual([
    [{ reason: expect.stringContaining('no response within 0.25 s') }, expect.any(String)],
  ]);
});
