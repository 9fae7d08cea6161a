// @module-tag nightly
// @module-tag zookeeper

import { expect, test } from 'vitest';
import { until } from '../../../kit/until.ts';
import { shellWith } from './kit/expect-keys.ts';
import { RegistryPair } from './kit/registry-pair.ts';

test('--compact-standby compacts the dedicated standby of a registry', async () => {
  await using pair = await RegistryPair.start({
    args: ['--compact-standby', '--prefix=/x'],
    destinationFlags: ['--quota-backend-bytes=8000000'],
  });
  const { syncer, destination } = pair;
  await using shell = await shellWith(pair.ensemble, '/x');
  syncer.start();
  await syncer.caughtUp();
  let version = 0;
  await until(async () => {
    version += 1;
    await shell.run(`set a /x ${String(version).padEnd(30_000, 'x')}`);
    return syncer.output.includes('compacted the standby');
  }, 'a compaction');
  await expect(destination.etcdctl(['get', '/x', '--rev=1'])).rejects.toThrow('has been compacted');
});
