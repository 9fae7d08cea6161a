// @module-tag ci

import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import {
  identifyRaftSource,
  requireSourceLeader,
} from '../../../src/learner/membership/source-access.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { until } from '../../kit/until.ts';

const releases = await releasesForLongSuites(1);
const logger = createLogger({ level: 'silent', format: 'json' });

test.each(releases)(
  'a $version source that has lost quorum is reachable but has no leader',
  async programs => {
    await using source = await EtcdCluster.start({ programs, size: 3 });
    const sourcePeers = source.members.map(({ peerUrl }) => peerUrl);
    const config = loadConfig({ sourceEndpoints: source.endpoints, sourcePeers }, {});
    await requireSourceLeader({ config, environment: {}, logger });
    await Promise.all(source.members.slice(1).map(member => member.stop('SIGKILL')));
    await until(async () => {
      await expect(requireSourceLeader({ config, environment: {}, logger })).rejects.toMatchObject({
        code: 'SOURCE_UNREACHABLE',
      });
      return true;
    }, 'the last member to notice that it has no leader');
    await identifyRaftSource({ config, environment: {}, logger });
  },
);
