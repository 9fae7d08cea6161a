// @module-tag nightly
// @module-tag drill
// @module-tag sites

import { expect, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { type Configuration, SitePair } from '../kit/sites/site-pair.ts';

const BOTH = ['line', 'public'] as const;

const usesFallback = ({ source, destination }: Status): boolean =>
  source.peers.some(({ preferredUrl }) => preferredUrl !== undefined) ||
  destination.preferred_endpoint !== undefined;

async function expectFallbackAndReturn(pair: SitePair): Promise<void> {
  await pair.untilReplicated();
  await pair.syncer.until(usesFallback);
  await pair.sites.line.heal();
  await pair.syncer.until(status => !usesFallback(status));
  await pair.sites.public.cut();
  await pair.untilReplicated();
}

async function cutLine(configuration: Configuration, syncerSite: 'a' | 'b'): Promise<void> {
  await using pair = await SitePair.start({ configuration, syncerSite, dialedPaths: BOTH });
  await pair.replicate();
  expect(usesFallback(await pair.syncer.status())).toBe(false);
  await pair.sites.line.cut();
  await expectFallbackAndReturn(pair);
}

test('the watch source moves to the public path, and returns', () => cutLine('watch', 'b'));

test('the ZooKeeper source moves to the public path, and returns', { tags: ['zookeeper'] }, () =>
  cutLine('zookeeper', 'b'),
);

test('a mirror writes to a far destination on the public path, and returns', () =>
  cutLine('raft', 'a'));

test.each(['raft', 'replica'] as const)(
  '%s: adding the public addresses of three members during an outage needs only a restart',
  async configuration => {
    await using pair = await SitePair.start({ configuration, sourceSize: 3 });
    const { syncer, sourceHosts, syncerHosts } = pair;
    await pair.replicate();
    await pair.sites.line.cut();
    await syncer.kill('SIGTERM');
    syncer.start([
      `--source-endpoints=${pair.sourceEndpoints(BOTH)}`,
      `--source-peers=${pair.urls(sourceHosts, BOTH, 2380)}`,
      `--initial-advertise-peer-urls=${pair.urls(syncerHosts, BOTH, 2390)}`,
    ]);
    await expectFallbackAndReturn(pair);
    const members = await pair.source.etcdctl(['member', 'list']);
    expect(members).toContain(pair.urls(syncerHosts, ['public'], 2390));
    expect(members.trim().split('\n')).toHaveLength(4);
  },
);
