// @module-tag nightly
// @module-tag zookeeper

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { Program } from '../../../kit/program.ts';
import { Ensemble } from './kit/ensemble.ts';
import { Churn, write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

describe('ZooKeeper history', () => {
  test('loses nothing across SIGKILLs, and deletes nothing while the ensemble is down', async () => {
    await using pair = await RegistryPair.start({ tickTime: 500 });
    const { syncer, ensemble } = pair;
    syncer.start();
    await using churn = new Churn(ensemble, { seed: 3 });
    for (let i = 0; i < 3; i += 1) {
      await syncer.until(({ zookeeper }) => (zookeeper?.digests_equal ?? 0) > 100);
      await syncer.kill('SIGKILL');
      syncer.start();
    }
    await churn.end();
    await syncer.caughtUp();
    await pair.waitUntilEqual();
    const before = await pair.keys();
    expect(before.size).toBeGreaterThan(50);
    const [server] = ensemble.servers;
    await server?.stop();
    await syncer.until(({ last_errors }) =>
      last_errors.some(({ code }) => code === 'SOURCE_UNREACHABLE'),
    );
    // Neither a process that was connected nor one that starts during the outage deletes anything.
    expect(await pair.keys()).toEqual(before);
    await syncer.kill('SIGTERM');
    syncer.start();
    await syncer.until(({ last_errors }) =>
      last_errors.some(({ code }) => code === 'SOURCE_UNREACHABLE'),
    );
    expect(await pair.keys()).toEqual(before);
    server?.start();
    await ensemble.ready();
    await syncer.caughtUp();
    expect(await pair.differences()).toEqual([]);
  });

  test('an ensemble that was restored from a backup is not followed', async () => {
    await using pair = await RegistryPair.start({ tickTime: 500 });
    const { syncer, ensemble } = pair;
    const [server] = ensemble.servers;
    await write(ensemble, 100, { seed: 4 });
    await server?.stop();
    const backup = join(ensemble.dir, 'backup');
    server?.backUp(backup);
    server?.start();
    await ensemble.ready();
    syncer.start();
    await write(ensemble, 200, { seed: 5 });
    await syncer.caughtUp();
    const before = await pair.keys();
    await server?.stop();
    server?.restore(backup);
    server?.start();
    await ensemble.ready();
    // At least as many transactions as before, so zxids alone cannot reveal the restore.
    await write(ensemble, 400, { seed: 6 });
    expect(await syncer.exited()).not.toBe(0);
    expect(syncer.output).toContain('SOURCE_HISTORY_DIVERGED');
    expect(await pair.keys()).toEqual(before);
    syncer.start();
    expect(await syncer.exited()).not.toBe(0);
    expect(await pair.keys()).toEqual(before);
    // Replication resumes only after an operator runs `resync`.
    await using resync = new Program(['resync', `--data-dir=${syncer.dataDir}`, ...pair.args]);
    expect(await resync.exited(), resync.stderr).toBe(0);
    syncer.start();
    await syncer.caughtUp();
    expect(await pair.differences()).toEqual([]);
  });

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
