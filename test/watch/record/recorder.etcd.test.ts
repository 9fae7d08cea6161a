// @module-tag ci
// @module-tag data-safety

import { truncate } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { listTimelines } from '../../../src/history/store/layout.ts';
import { watchBugsOf } from '../../../src/watch/watch-bugs.ts';
import {
  fail,
  listed,
  startRestored,
  succeed,
  untilRecorded,
  write,
} from '../../history/commands.ts';
import { keepingRoot, rootOf } from '../../history/oracle-load.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { Pair } from '../../kit/pair.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { compactAll, keysOf, putAll } from '../../mirror/sources/watch/servers.ts';
import type { Fields } from '../../oracle/client.ts';
import { clearAlarms } from '../../oracle/end-to-end.ts';
import { Generator } from '../../oracle/generate.ts';
import { PASSWORDS } from '../../oracle/generate-auth.ts';
import { OracleLoad } from '../../oracle/load.ts';
import { backUp, restoredWith } from '../../replication/recoveries.ts';

const SEED = Number(process.env.HISTORY_SEED ?? 55);
const ROOT = `root:${PASSWORDS[0]}`;

function folderOf({ members }: EtcdCluster): string {
  return dirname(members[0]?.dataDir ?? '');
}

async function startRecording(source: EtcdCluster, ...flags: string[]): Promise<Syncer> {
  const syncer = await Syncer.create([
    '--source=watch',
    `--source-endpoints=${source.endpoints}`,
    `--archive=${join(folderOf(source), 'archive')}`,
    '--archive-unencrypted',
    ...flags,
  ]);
  syncer.start();
  return syncer;
}

/** Leaves out the TTL of a reused lease ID, and etcd's duplicates of a permission, whose types depend on their order. */
function comparable(read: Awaited<ReturnType<ReturnType<typeof rootOf>['read']>>) {
  const rangeOf = (each: Fields) => JSON.stringify([each.key, each.range_end]);
  const auth = Array.from(read.auth, ([name, values]) =>
    name.startsWith('role') ? [name, new Set((values as Fields[]).map(rangeOf))] : [name, values],
  );
  return { ...read, leases: new Set(read.leases.keys()), auth };
}

test.each(await releasesForLongSuites(1))(
  'on $version, restores after a random load and a kill equal the source',
  async programs => {
    await using source = await EtcdCluster.start({ programs, flags: ['--bcrypt-cost=4'] });
    const generator = new Generator({ seed: SEED, line: programs.line, memberIds: [] });
    // On such a release, a compaction of the last second's revisions ends the timeline.
    const skipped = watchBugsOf(programs.version).losesEvents ? 'KV/Compact' : undefined;
    const load = new OracleLoad(keepingRoot(generator, skipped), source.endpoints, SEED, 8);
    using _load = { [Symbol.dispose]: () => load.close() };
    const root = rootOf(load);
    await load.run(generator.preparations, 1);
    await using syncer = await startRecording(source, `--source-user=${ROOT}`);
    const sample = async () => {
      await load.run(500);
      await clearAlarms(load, []);
      await until(root.revokeShortLeases, 'the end of the short leases');
      await root.put();
      return await root.read();
    };
    const restored = async (revision: number) => {
      const args = [`--data-dir=${syncer.dataDir}`, `--revision=${revision}`];
      await using cluster = await startRestored(programs, args, { ctlFlags: [`--user=${ROOT}`] });
      const client = new OracleLoad(generator, cluster.endpoints, SEED, 1);
      return await rootOf(client)
        .read()
        .finally(() => client.close());
    };
    await untilRecorded(syncer);
    const first = await sample();
    const last = await sample();
    await syncer.kill('SIGKILL');
    syncer.start();

    // Leases, users and compactions are polled, so they may be recorded later.
    await expect
      .poll(async () => comparable(await restored(last.revision)), {
        timeout: 60_000,
        interval: 1_000,
      })
      .toEqual(comparable(last));
    expect((await restored(first.revision)).keys).toEqual(first.keys);
  },
  300_000,
);

test('undo works, a compaction leaves a gap, and a restored source stops the recorder until resync', async () => {
  const programs = await binariesFor('3.6');
  await using source = await EtcdCluster.start({ programs });
  await putAll(source, 'k/1', 'k/2');
  const backup = await backUp(source);
  await using syncer = await startRecording(source);
  const dataDir = `--data-dir=${syncer.dataDir}`;
  await untilRecorded(syncer);
  const deleted = await write(source, 'del', 'k/', '--prefix');
  await untilRecorded(syncer);
  const writes = (await listed(dataDir)).filter(({ revision }) => revision === deleted);
  expect(JSON.stringify(writes)).toContain('k/2');
  await succeed('undo', dataDir, `--revisions=${deleted}`, '--apply');
  expect(await keysOf(source, 'k/')).toEqual(['k/1', 'k/2']);

  await syncer.kill('SIGTERM');
  const lost = await write(source, 'put', 'lost', 'x');
  await putAll(source, 'k/3', 'k/4');
  await compactAll(source);
  syncer.start();
  await untilRecorded(syncer, 2);
  const out = (name: string) => `--out=${join(folderOf(source), name)}`;
  expect(await fail('restore', dataDir, `--revision=${lost}`, out('gap.db'))).toContain('in a gap');
  expect(JSON.parse(await succeed('restore', dataDir, '--json', out('new.db'))).keys).toBe(5);

  await restoredWith(programs)(source, backup);
  await source.ready();
  await syncer.untilLogged('SOURCE_HISTORY_DIVERGED');
  await syncer.kill('SIGTERM');
  await succeed('resync', dataDir);
  syncer.start();
  await untilRecorded(syncer, 3);
  expect(JSON.parse(await succeed('restore', dataDir, '--json', out('old.db'))).keys).toBe(2);
}, 300_000);

nightlyTest('variant')(
  'a watching mirror keeps a history, which begins again after damage to its base',
  async () => {
    const programs = await binariesFor('3.6');
    await using pair = await Pair.start({
      source: programs,
      destination: programs,
      isWatched: true,
      syncerArgs: ['--history-retention=1h'],
    });
    const { source, syncer } = pair;
    syncer.start();
    await untilRecorded(syncer);
    await putAll(source, 'k/1');
    await syncer.kill('SIGTERM');
    const [timeline] = await listTimelines(join(syncer.dataDir, 'timelines'));
    await truncate(timeline?.bases[0]?.path ?? '', 8_192);
    await putAll(source, 'k/2');
    syncer.start();
    await syncer.until(({ history }) => history?.windows.at(-1)?.from_revision === 3);
    await putAll(source, 'k/3');
    await untilRecorded(syncer);
    const args = [`--data-dir=${syncer.dataDir}`, `--out=${join(folderOf(source), 'new.db')}`];
    expect(JSON.parse(await succeed('restore', '--json', ...args)).keys).toBe(3);
  },
  300_000,
);
