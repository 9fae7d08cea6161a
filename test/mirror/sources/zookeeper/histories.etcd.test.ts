// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { Ensemble } from './kit/ensemble.ts';
import { shellWith, stopWithKeys, waitForKeys } from './kit/expect-keys.ts';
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

  test.for(['observer', 'client'] as const)(
    'as %s, follows the deletion of a node, and refuses a restore that a new sibling would hide',
    async way => {
      await using pair = await RegistryPair.start({ way, tickTime: 500 });
      const { syncer, ensemble } = pair;
      const [server = expect.unreachable()] = ensemble.servers;
      const backup = join(ensemble.dir, 'backup');
      await using first = await shellWith(ensemble, '/a', '/a/kept', '/a/deleted');
      syncer.start();
      await stopWithKeys(pair, '/a', '/a/deleted', '/a/kept');
      await first.run('delete a /a/deleted');
      await server.stop();
      server.backUp(backup);
      server.start();
      await ensemble.ready();
      await using _lost = await shellWith(ensemble, '/a/lost1', '/a/lost2', '/a/lost3');
      syncer.start();
      const replicated = ['/a', '/a/kept', '/a/lost1', '/a/lost2', '/a/lost3'];
      await stopWithKeys(pair, ...replicated);

      await server.stop();
      server.restore(backup);
      // The second election takes the ensemble past the replicated epoch.
      for (const isLast of [false, true]) {
        server.start();
        await ensemble.ready();
        if (!isLast) await server.stop();
      }
      await using _later = await shellWith(ensemble, '/a/later');
      syncer.start();
      expect(await syncer.exited()).toBe(3);
      expect(syncer.output).toContain('but it has only ever had 3');
      await waitForKeys(pair, ...replicated);
    },
  );
});
