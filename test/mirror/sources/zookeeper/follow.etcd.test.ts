// @module-tag quick
// @module-tag zookeeper

import { describe, expect, test } from 'vitest';
import { Churn, write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

describe('a ZooKeeper ensemble', () => {
  test("is replicated as a snapshot followed by transactions, each matching the leader's digest", async () => {
    await using pair = await RegistryPair.start({
      properties: ['znode.container.checkIntervalMs=500'],
    });
    await write(pair.ensemble, 300);
    pair.syncer.start();
    await using churn = new Churn(pair.ensemble, { seed: 2 });
    await pair.syncer.until(({ zookeeper }) => (zookeeper?.digests_equal ?? 0) > 500);
    await churn.end();
    await pair.syncer.caughtUp();
    await pair.waitUntilEqual();
    const { zookeeper, overview } = await pair.syncer.status();
    expect(zookeeper).toMatchObject({ without_digest: 0, snapshots: 1 });
    expect(overview?.source).toMatchObject({
      name: `ZooKeeper at ${pair.ensemble.quorum}`,
      members: [{ url: pair.ensemble.quorum, state: 'up' }],
    });
  });
});
