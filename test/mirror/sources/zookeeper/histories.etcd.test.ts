// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { rmSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { Ensemble } from './kit/ensemble.ts';
import { write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

describe('ZooKeeper history', () => {
  test('without the data directory, resumes with the same ensemble and refuses a different one', async () => {
    await using pair = await RegistryPair.start({ tickTime: 500 });
    const { syncer, ensemble } = pair;
    await write(ensemble, 200, { seed: 7 });
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill('SIGKILL');
    rmSync(syncer.dataDir, { recursive: true });
    await write(ensemble, 100, { seed: 8 });
    syncer.start();
    await syncer.caughtUp();
    await pair.waitUntilEqual();
    const before = await pair.keys();
    await syncer.kill('SIGKILL');
    rmSync(syncer.dataDir, { recursive: true });
    await using other = await Ensemble.start({ tickTime: 500 });
    // More transactions than the first ensemble had.
    await write(other, 1_000, { seed: 9 });
    syncer.start([`--source-endpoints=${other.quorum}`]);
    expect(await syncer.exited()).not.toBe(0);
    expect(syncer.output).toContain('SOURCE_HISTORY_DIVERGED');
    expect(await pair.keys()).toEqual(before);
  });
});
