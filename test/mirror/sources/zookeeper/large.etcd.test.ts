// @module-tag nightly
// @module-tag large-size
// @module-tag zookeeper

import { expect, test } from 'vitest';
import { MemorySampler } from '../../../drills/memory.ts';
import { BIG_ENSEMBLE, fillRegistry, nodesOf } from './kit/big-registry.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const SESSIONS = 2_000;
/**
 * Excludes the local state, which is a memory-mapped file. About half of the peak is garbage that
 * V8 has not collected yet, so it varies by some percent around 295 MiB.
 */
const MEMORY_BYTES = 330 * 1024 * 1024;

test('replicates 200,000 nodes in 2,000 sessions within the memory limit', async () => {
  await using pair = await RegistryPair.start({
    ...BIG_ENSEMBLE,
    destinationFlags: ['--quota-backend-bytes=8589934592'],
  });
  const { ensemble, syncer, destination } = pair;
  using _sessions = await fillRegistry(ensemble, SESSIONS);
  const sampler = new MemorySampler(() => syncer.pid);
  syncer.start();
  await syncer.caughtUp(600_000);
  sampler.stop();
  const count = ['get', '/dubbo', '--prefix', '--count-only', '-w', 'fields'];
  expect(await destination.etcdctl(count)).toContain(`"Count" : ${nodesOf(SESSIONS)}`);
  expect(sampler.max.anonymous).toBeLessThan(MEMORY_BYTES);
}, 900_000);
