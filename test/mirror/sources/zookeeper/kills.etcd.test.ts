// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { atNight, firstVariant } from '../../../kit/nightly.ts';
import { until } from '../../../kit/until.ts';
import { NEWEST_ZOOKEEPER, ZOOKEEPER_RELEASES } from './kit/jars.ts';
import { Churn } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const ROUNDS = atNight('more-seeds', 3) ?? 1;
const RELEASES = atNight('other-release', ZOOKEEPER_RELEASES) ?? [NEWEST_ZOOKEEPER];

/** 3.5 has no recursive watches. */
const CASES = [
  ...RELEASES.map(version => [version, 'observer'] as const),
  ...RELEASES.filter(version => !version.startsWith('3.5.')).map(
    version => [version, 'client'] as const,
  ),
];

/**
 * The load writes increasing values. Returns those that the destination received twice, or after a
 * later value for the same key.
 */
async function outOfOrder({ destination }: RegistryPair): Promise<string[]> {
  const client = new Etcd3({ hosts: destination.endpoints });
  const last = new Map<string, number>();
  const found: string[] = [];
  await client.put('/~end').value('v0');
  const watcher = client.watch().prefix('/').startRevision('1').watcher();
  watcher.on('put', ({ key, value }) => {
    const count = Number(/^v(\d+)$/.exec(String(value))?.[1]);
    if (count <= (last.get(String(key)) ?? -1)) found.push(`${key} ${value}`);
    last.set(String(key), count);
  });
  await until(() => last.has('/~end'), 'all events');
  await watcher.cancel();
  client.close();
  return found;
}

describe.each(firstVariant(CASES))('ZooKeeper %s under hostile load, as its %s', (version, way) => {
  test('replicates every node although leaders, the syncer and the destination are killed', async () => {
    await using pair = await RegistryPair.start({
      version,
      way,
      size: 3,
      tickTime: 500,
      properties: ['znode.container.checkIntervalMs=500'],
    });
    const { ensemble, syncer, destination } = pair;
    await using churn = new Churn(ensemble, { seed: 21 });
    await churn.waitForWrites(50);
    syncer.start();
    await syncer.caughtUp();
    for (let round = 0; round < ROUNDS; round += 1) {
      const leader = await ensemble.leader();
      await leader.stop();
      await churn.waitForWrites(100);
      await syncer.kill();
      leader.start();
      await churn.waitForWrites(100);
      syncer.start();
      await syncer.until(({ positions }) => positions.confirmed > 0);
      const [member] = destination.members;
      await member?.stop('SIGKILL');
      await churn.waitForWrites(100);
      member?.start();
      await syncer.caughtUp();
    }
    const written = await churn.end();
    await syncer.caughtUp();
    await pair.waitUntilEqual();
    // Each node holds the last write acknowledged to a client, unless its session has expired.
    const keys = await pair.keys();
    const last = new Map<string, string>();
    for (const line of written) last.set(line.split(' ')[1] ?? '', line);
    const persistent = [...last].filter(([path]) => keys.get(path)?.lease === '0');
    expect(persistent.length).toBeGreaterThan(10);
    for (const [path, line] of persistent) {
      if (!line.startsWith('wrote')) continue;
      const value = Buffer.from(keys.get(path)?.value ?? '', 'base64').toString('utf8');
      expect(`wrote ${path} ${value}`).toBe(line);
    }
    expect(await outOfOrder(pair)).toEqual([]);
    expect(syncer.output).not.toContain('ZOOKEEPER_COPY');
    const { zookeeper } = await syncer.status();
    // 3.5 sends no digests, and does not list the nodes of a closing session.
    expect(zookeeper?.[version.startsWith('3.5.') ? 'digests_equal' : 'without_digest']).toBe(0);
  });
});
