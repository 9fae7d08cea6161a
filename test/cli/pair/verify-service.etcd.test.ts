// @module-tag ci

import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { verifyService } from '../../../src/cli/pair/verify-service.ts';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { HaPair } from '../../kit/ha-pair.ts';

const programs = await binariesFor('3.6');
const logger = createLogger({ level: 'silent', format: 'json' });

test("a service on a stopped pair's port must write to that pair's destination", async () => {
  await using pair = await HaPair.start({ source: programs, destination: programs });
  await using other = await EtcdCluster.start({ programs });
  using folder = new CertificateFolder();
  await pair.startActive(0);
  const status = await pair.at(0).status();
  const verify = (...endpoints: string[]): Promise<void> => {
    const file = folder.write(
      'last-run.yaml',
      `data-dir: ${folder.dir}\ndest-endpoints: ${endpoints}`,
    );
    const context = contextOf(loadConfig({ config: file }, {}), logger);
    const port = { url: pair.at(0).httpAddress, usesSocket: false };
    return verifyService(context, new Set(['dataDir']), port, status);
  };
  await expect(verify(...other.endpoints)).rejects.toThrow('but --dest-endpoints is cluster');
  await expect(verify(...other.endpoints, ...pair.destination.endpoints)).resolves.toBeUndefined();
});
