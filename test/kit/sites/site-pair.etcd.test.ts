// @module-tag nightly
// @module-tag drill
// @module-tag sites

import { expect, test } from 'vitest';
import { CONFIGURATIONS, SitePair } from './site-pair.ts';

test.for(CONFIGURATIONS.filter(each => each !== 'zookeeper'))(
  '%s replicates over the line, with TLS and host names',
  async configuration => {
    await using pair = await SitePair.start({ configuration, hasTls: true, usesNames: true });
    await expectReplicationOver('line', pair);
  },
);

test('ZooKeeper replicates over the public path', { tags: ['zookeeper'] }, async () => {
  await using pair = await SitePair.start({ configuration: 'zookeeper', dialedPaths: ['public'] });
  await expectReplicationOver('public', pair);
});

test('two instances replicate three members that advertise both paths', async () => {
  await using pair = await SitePair.start({
    configuration: 'raft',
    sourceSize: 3,
    instances: 2,
    advertisedPaths: ['line', 'public'],
  });
  await pair.replicate();
  await pair.syncers[1]?.until(({ ha }) => ha?.passive?.warm === true);
  const members = await pair.source.etcdctl(['member', 'list']);
  expect(members).toContain('http://10.0.0.3:2380,http://10.200.0.3:2380');
  expect(members).toContain('http://10.1.0.2:2390,http://10.201.0.2:2390');
});

async function expectReplicationOver(path: 'line' | 'public', pair: SitePair): Promise<void> {
  await pair.replicate();
  const before = pair.sites[path].bytesFrom('a');
  await pair.write('/large', 'x'.repeat(50_000));
  await pair.untilReplicated();
  expect(pair.sites[path].bytesFrom('a')).toBeGreaterThan(before);
  const status = pair.command(['status', '--json']);
  await status.exited();
  expect(JSON.parse(status.stdout)).toMatchObject({ phase: 'replicating' });
}
