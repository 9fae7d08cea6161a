// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { CheckpointWatch } from '../../drills/checkpoint-watch.ts';
import { isActive, isWarm } from '../../kit/ha-pair.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { Syncer } from '../../kit/syncer.ts';
import { Churn } from '../sources/zookeeper/kit/java-client.ts';
import { RegistryPair } from '../sources/zookeeper/kit/registry-pair.ts';

const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-token-'));
const token = join(dir, 'token');
writeFileSync(token, `${'0123456789abcdef'.repeat(2)}\n`, { mode: 0o600 });
const args = ['--ha', `--http-token-file=${token}`];

afterAll(() => rmSync(dir, { recursive: true, force: true }));

nightlyTest('variant')(
  'with a ZooKeeper source, the instance that takes over has all nodes and sessions without a new snapshot',
  async () => {
    await using pair = await RegistryPair.start({ size: 3, tickTime: 500, args });
    await using watch = await CheckpointWatch.start(pair.destination.endpoints);
    const { ensemble } = pair;
    await using other = await Syncer.create([...pair.args, '--instance-name=other']);
    await using churn = new Churn(ensemble, { seed: 22 });
    let [active, passive] = [pair.syncer, other];
    active.start();
    await active.caughtUp();
    passive.start();
    for (const signal of ['SIGKILL', 'SIGTERM', 'SIGKILL'] as const) {
      await passive.until(isWarm);
      await churn.waitForWrites(100);
      await active.kill(signal);
      await churn.waitForWrites(50);
      await passive.until(isActive);
      expect((await passive.status()).zookeeper?.snapshots).toBe(1);
      active.start();
      [active, passive] = [passive, active];
    }
    await churn.end();
    await active.caughtUp();
    await pair.waitUntilEqual();
    await watch.complete();
    expect(watch.faults()).toEqual([]);
    expect(watch.writers).toBe(4);
  },
  300_000,
);

test('the instance that takes over keeps all sessions alive while the ensemble is down', async () => {
  await using pair = await RegistryPair.start({ tickTime: 500, args });
  await using passive = await Syncer.create([...pair.args, '--instance-name=other']);
  await using churn = new Churn(pair.ensemble, { seed: 23 });
  await churn.waitForWrites(100);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  passive.start();
  await passive.until(isWarm);
  // The ensemble's last write might otherwise reach only one instance. The sessions outlive the client.
  await churn[Symbol.asyncDispose]();
  await Promise.all(pair.ensemble.servers.map(server => server.stop()));
  const reached = await pair.syncer.until(({ lag }) => lag.entries === 0);
  const { leases } = reached.destination;
  expect(leases).toBeGreaterThan(0);
  const keys = await pair.keys();
  await pair.syncer.kill('SIGKILL');
  await passive.until(
    ({ ha, destination }) => ha?.role === 'writer' && (destination.leases ?? 0) > 0,
  );
  expect((await passive.status()).destination.leases).toBe(leases);
  expect(await pair.keys()).toEqual(keys);
}, 120_000);
