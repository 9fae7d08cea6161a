// @module-tag nightly

import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { compareEndpoints } from '../../src/config/compare-endpoints.ts';
import { loadConfig } from '../../src/config/load.ts';
import { reverseConfig } from '../../src/mirror/failback/reverse-options.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { release } from '../replication/bad-input-helpers.ts';

test('names the option that holds a mixed list, also when the roles are reversed', async ({
  signal,
}) => {
  await using one = await EtcdCluster.start({ programs: release });
  await using other = await EtcdCluster.start({ programs: release });
  const configured = loadConfig({ destEndpoints: [...one.endpoints, ...other.endpoints] }, {});
  const logger = createLogger({ level: 'silent', format: 'json' });
  const directions = [
    ['dest', configured],
    ['source', reverseConfig(configured)],
  ] as const;
  for (const [side, config] of directions) {
    const mismatch = await compareEndpoints(side, { config, environment: {}, logger }, signal);
    expect(mismatch).toContain('remove the wrong one from --dest-endpoints');
  }
});
