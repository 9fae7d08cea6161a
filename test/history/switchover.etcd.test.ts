// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import type { ReplicaPair } from '../kit/replica-pair.ts';
import { switchOver } from '../kit/switchover.ts';
import type { Syncer } from '../kit/syncer.ts';
import { HaInstances } from '../replica/kit/ha-instances.ts';
import { OrdinaryPair } from '../replica/kit/ordinary-pair.ts';
import { ClientsOnBothSides } from '../replica/switchover/clients.ts';
import { listed, startRestored, succeed, untilRecorded, write } from './commands.ts';

const programs = await binariesFor('3.6');
const RETENTION = '--history-retention=1h';
const SMALL = { programs, sourceSize: 1, size: 1, syncerArgs: [RETENTION] };

/** The clients write each key once, so the cluster itself lists their writes. */
async function expectAllWrites(pair: ReplicaPair, syncer: Syncer, timelines: number) {
  await untilRecorded(syncer, timelines);
  const { kvs } = JSON.parse(await pair.ctl(['get', 'w/', '--prefix', '-w', 'json']));
  const written = kvs.map(
    (kv: { key: string; mod_revision: number }) => `${atob(kv.key)}@${kv.mod_revision}`,
  );
  const lines = await listed(`--data-dir=${syncer.dataDir}`, '--prefix=w/');
  const puts = lines.filter(({ type }) => type === 'put');
  expect(puts.map(({ key, revision }) => `${key}@${revision}`).sort()).toEqual(written.sort());
  expect(new Set(puts.map(({ timeline }) => timeline)).size).toBe(timelines);
  expect(lines.filter(({ type }) => type === 'gap' || type === 'uncertain')).toEqual([]);
  expect(syncer.output).not.toContain('HISTORY_FAILED');
}

nightlyTest('drill')(
  'each instance lists every write around two switchovers under load',
  async () => {
    await using ha = await HaInstances.create(SMALL);
    const { pair } = ha;
    const { active, passive } = await ha.settle();
    for (const instance of ha.instances) await untilRecorded(instance);
    const members = [...pair.source.members, ...pair.members];
    using clients = await ClientsOnBothSides.start(members);
    for (const isReversed of [true, false]) {
      await clients.untilWriting();
      await switchOver({ syncer: active });
      await passive.until(({ switchover }) => switchover?.reversed === isReversed);
      await ha.settle();
    }
    await clients.untilWriting();
    await clients.assertOneHistory(members);
    for (const instance of ha.instances) await expectAllWrites(pair, instance, 3);
  },
);

test('a restore from after a switchover has the hash of the new source', async () => {
  await using pair = await OrdinaryPair.start({ programs });
  pair.args.push(RETENTION);
  const instance = await pair.createInstance();
  await write(pair.a, 'put', 'first', 'x');
  instance.start();
  await instance.caughtUp();
  await untilRecorded(instance);
  const [, id = ''] = (await pair.a.etcdctl(['lease', 'grant', '600'])).split(' ');
  await write(pair.a, 'put', 'leased', 'x', `--lease=${id}`);
  await pair.operate(instance, 'switchover');
  await pair.b.etcdctl(['lease', 'revoke', id]);
  const revision = await write(pair.b, 'put', 'first', 'y');
  await untilRecorded(instance, 2);

  const args = [`--data-dir=${instance.dataDir}`, `--revision=${revision}`];
  const report = await succeed('restore', ...args, '--json', `--out=${instance.dataDir}/out.db`);
  // The second key is the primary record.
  expect(JSON.parse(report)).toMatchObject({ cluster_version: '3.6.0', keys: 2, leases: 0 });
  await using restored = await startRestored(programs, args);
  const hashOf = async (cluster: EtcdCluster): Promise<number> =>
    JSON.parse(await cluster.etcdctl(['endpoint', 'hashkv', '-w', 'json']))[0].HashKV.hash;
  expect(await hashOf(restored)).toBe(await hashOf(pair.b));
});
