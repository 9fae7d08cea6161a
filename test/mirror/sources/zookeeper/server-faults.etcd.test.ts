// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { rmSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { firstVariant, nightlyTest } from '../../../kit/nightly.ts';
import { until } from '../../../kit/until.ts';
import { Ensemble } from './kit/ensemble.ts';
import { shellWith, stopWithKeys, waitForKeys } from './kit/expect-keys.ts';
import { addStaleNode } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const WAYS = ['observer', 'client'] as const;

describe('ZooKeeper server faults', () => {
  nightlyTest('variant')(
    'a digest that keeps differing is reported, and replication continues',
    async () => {
      const properties = ['file.encoding=US-ASCII'];
      await using pair = await RegistryPair.start({ tickTime: 1_000, properties });
      const { syncer } = pair;
      await using shell = await shellWith(pair.ensemble, '/a');
      syncer.start();
      await syncer.caughtUp();
      await shell.run('create a PERSISTENT /订单 1');
      await syncer.until(({ zookeeper }) => zookeeper?.snapshots === 2);
      await shell.run('create a PERSISTENT /b 1');
      await waitForKeys(pair, '/a', '/b', '/订单');
      await shell.run('set a /b 2');
      await syncer.until(({ last_errors }) =>
        last_errors.some(({ code }) => code === 'ZOOKEEPER_DIGEST_MISMATCH'),
      );
      await syncer.until(({ verdict }) => verdict?.code === 'ZOOKEEPER_DIGEST_MISMATCH');
      // Digest verification resumes without a snapshot once the cause is gone.
      await shell.run('delete a /订单');
      await waitForKeys(pair, '/a', '/b');
      const { zookeeper } = await syncer.status();
      expect(zookeeper).toMatchObject({ digest_differs: false, snapshots: 2, closed_nodes: 0 });
    },
  );

  test.each(firstVariant(WAYS))(
    'handles a stale ephemeral node that appears and vanishes (as %s)',
    async way => {
      await using pair = await RegistryPair.start({
        way,
        size: 3,
        tickTime: 500,
        followersServe: true,
      });
      const { syncer, ensemble } = pair;
      const leader = await ensemble.leader();
      const [faulty, healthy] = ensemble.servers.filter(server => server !== leader);
      if (faulty === undefined || healthy === undefined)
        throw new Error('two followers are needed');
      await using shell = await shellWith(ensemble, '/a');
      await shell.run('close a');
      await faulty.stop();
      await addStaleNode(ensemble, ensemble.servers.indexOf(faulty), '/a/stale');
      faulty.start();
      await ensemble.ready();
      for (const server of [healthy, faulty, healthy]) {
        // Only a snapshot that is newer than the state is applied.
        await shell.run('open a 20000');
        await shell.run('set a /a 2');
        syncer.start([
          way === 'client'
            ? `--source-client-endpoints=127.0.0.1:${server.clientPort}`
            : `--source-endpoints=127.0.0.1:${server.observerPort}`,
        ]);
        await syncer.caughtUp();
        await stopWithKeys(pair, '/a', ...(server === faulty ? ['/a/stale'] : []));
      }
    },
  );

  nightlyTest('variant')(
    'reports at startup a voter that is missing from --source-endpoints',
    async () => {
      await using pair = await RegistryPair.start({ size: 2, tickTime: 500 });
      const { syncer, ensemble } = pair;
      const leader = await ensemble.leader();
      const follower = ensemble.servers.find(server => server !== leader);
      syncer.start([`--source-endpoints=127.0.0.1:${leader.quorumPort}`]);
      await syncer.until(({ last_errors }) =>
        last_errors.some(({ message }) => message.includes(`=127.0.0.1:${follower?.quorumPort}`)),
      );
    },
  );

  test.each(firstVariant(WAYS))(
    'refuses a different ensemble with higher zxids (as %s)',
    async way => {
      await using pair = await RegistryPair.start({ way, tickTime: 500 });
      const { syncer } = pair;
      // All transactions of the other ensemble are in its second epoch, so none contradicts one of the first.
      await using other = await Ensemble.start({ tickTime: 500 });
      await other.servers[0]?.stop();
      other.servers[0]?.start();
      await other.ready();
      await using _ = await shellWith(pair.ensemble, '/a', '/a/ours');
      await using __ = await shellWith(other, '/a', '/a/theirs');
      syncer.start();
      await syncer.caughtUp();
      await syncer.kill('SIGTERM');
      if (way === 'client') rmSync(syncer.dataDir, { recursive: true });
      syncer.start(other.flags(way));
      await until(() => syncer.output.includes('SOURCE_HISTORY_DIVERGED'), 'the refusal');
      await waitForKeys(pair, '/a', '/a/ours');
    },
  );

  nightlyTest('variant')(
    'detects a different ensemble with the same paths and zxids by its values',
    async () => {
      await using pair = await RegistryPair.start({ tickTime: 500 });
      const { syncer } = pair;
      await using other = await Ensemble.start({ tickTime: 500 });
      await using _ = await shellWith(pair.ensemble, '/a');
      await using otherShell = await shellWith(other);
      await otherShell.run('create a PERSISTENT /a other');
      await otherShell.run('create a PERSISTENT /b other');
      syncer.start();
      await syncer.caughtUp();
      await syncer.kill('SIGTERM');
      syncer.start(other.flags());
      await until(() => syncer.output.includes('SOURCE_HISTORY_DIVERGED'), 'the refusal');
      await waitForKeys(pair, '/a');
    },
  );
});
