// @module-tag ci
// @module-tag data-safety

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { until } from '../../kit/until.ts';
import { backUp, restoredWith } from '../../replication/recoveries.ts';
import {
  programs,
  REHEARSE,
  run,
  startPair,
  untilReceived,
} from '../../replication/rehearsal-kit.ts';

/* Invariant 34 during a rehearsal, when only the data directory has the primary's latest writes. */

type Pair = Awaited<ReturnType<typeof startPair>>;

/** The service stops, since a restart finds the accident sooner than a timeout does. */
async function loseWriteInRehearsal(pair: Pair): Promise<void> {
  const { source, standby, syncer, command } = pair;
  await run(source, 'put /k/before 1');
  syncer.start();
  await syncer.caughtUp();
  const backup = await backUp(source);
  await run(source, 'put /lost 1');
  await syncer.caughtUp();
  await command(REHEARSE);
  await run(standby, 'put /k/test 1');
  await run(source, 'put /k/during 1');
  await untilReceived(syncer, source);
  await syncer.kill('SIGTERM');
  await restoredWith(programs, undefined)(source, backup);
  await source.ready();
}

function keysAt(cluster: EtcdCluster): Promise<string> {
  return cluster.etcdctl(['get', '/k/', '--prefix', '--consistency=s']);
}

async function idOf(cluster: EtcdCluster): Promise<string> {
  const status = await cluster.etcdctl(['endpoint', 'status', '-w', 'json']);
  return BigInt(/"cluster_id":(\d+)/.exec(status)?.[1] ?? 0).toString(16);
}

nightlyTest('variant')(
  "after `adopt`, the write that the primary has lost is put back, but not the test's",
  async () => {
    await using pair = await startPair(['--mode=replica']);
    const { source, standby, syncer, command } = pair;
    await loseWriteInRehearsal(pair);
    expect(await command(['reset', '--yes'], 3)).toContain('PROMOTE_UNDER_WAY');
    await run(standby, 'put /lost test', 'del /k/before');
    await command(['reset', '--force', '--yes']);
    await command(['adopt', `--overwrite=${await idOf(standby)}`, '--force', '--yes']);
    syncer.start();
    await until(async () => (await keysAt(standby)) === '/k/before\n1\n', 'the standby to follow');
    await syncer.caughtUp();

    const folder = join(syncer.dataDir, 'saves');
    const saved = `--saved=${join(folder, readdirSync(folder).sort().at(-1) ?? '')}`;
    await syncer.until(({ saves }) => saves?.[0]?.undo.args[1] === saved);
    const target = [`--endpoints=${source.endpoints}`, `--allow-cluster=${await idOf(source)}`];
    await command(['undo', saved, ...target, '--apply']);
    expect(await keysAt(source)).toBe('/k/before\n1\n');
    expect(await source.etcdctl(['get', '/lost'])).toBe('/lost\n1\n');
  },
);
