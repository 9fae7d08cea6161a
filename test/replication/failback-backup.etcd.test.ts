// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Program } from '../kit/program.ts';
import { sumOfMetric } from '../kit/source-load.ts';
import { Syncer } from '../kit/syncer.ts';

const programs = await binariesFor('3.6');
const KEYS = 200;
const VALUE_BYTES = 10_000;
const USED_BACKUP = "compared the state with the old primary's backup";

async function fill({ endpoints }: EtcdCluster, text: string): Promise<void> {
  const client = new Etcd3({ hosts: endpoints });
  for (let i = 0; i < KEYS; i += 1)
    await client.put(`key/${i}`).value(`${text} ${i}.`.padEnd(VALUE_BYTES));
  client.close();
}

/** Promotes a standby, and stops the service, so that a test can act between the failback's steps. */
async function promoted(beforePromotion: (standby: EtcdCluster) => Promise<unknown>) {
  const a = await EtcdCluster.start({ programs });
  const b = await EtcdCluster.start({ programs });
  const options = [`--source-endpoints=${a.endpoints}`, `--dest-endpoints=${b.endpoints}`];
  const syncer = await Syncer.create([]);
  const command = async (...args: string[]): Promise<string> => {
    const own = [`--data-dir=${syncer.dataDir}`, `--http-listen=${syncer.httpAddress}`];
    await using program = new Program([...args, ...options, ...own, ...syncer.peerFlags]);
    expect(await program.exited(), program.stdout + program.stderr).toBe(0);
    return program.stdout;
  };
  await fill(a, 'first');
  syncer.start([...options, '--join']);
  await syncer.caughtUp();
  await beforePromotion(b);
  await a.members[0]?.stop('SIGKILL');
  await command('promote', '--accept-loss', '--bump-limit=0');
  await syncer.kill();
  await b.etcdctl(['put', 'key/1', 'later 1.'.padEnd(VALUE_BYTES)]);
  await b.etcdctl(['del', 'key/2']);
  await b.etcdctl(['put', 'key/new', 'new']);
  return {
    a,
    syncer,
    failBack: () => command('failback', '--yes', '--join'),
    async expectEqual() {
      syncer.start([...options, '--join']);
      await syncer.caughtUp();
      const sentBytes = await sumOfMetric(a, /^etcd_network_client_grpc_sent_bytes_total/);
      const [atA, atB] = await Promise.all(
        [a, b].map(each => each.etcdctl(['get', 'key/', '--prefix'])),
      );
      expect(atA?.replaceAll(/ +/g, ' ')).toBe(atB?.replaceAll(/ +/g, ' '));
      return sentBytes;
    },
    async [Symbol.asyncDispose]() {
      for (const each of [syncer, a, b]) await each[Symbol.asyncDispose]();
    },
  };
}

test("reads only the values that differ, including another client's write at the standby", async () => {
  await using pair = await promoted(standby => standby.etcdctl(['put', 'key/3', 'foreign']));
  const { a } = pair;
  a.members[0]?.start();
  await a.ready();
  await a.etcdctl(['put', 'key/4', 'lost']);
  await a.etcdctl(['put', 'key/lost', 'lost']);
  await pair.failBack();
  await a.etcdctl(['del', 'key/5']);
  const before = await sumOfMetric(a, /^etcd_network_client_grpc_sent_bytes_total/);
  expect((await pair.expectEqual()) - before).toBeLessThan((KEYS * VALUE_BYTES) / 4);
  expect(pair.syncer.output).toContain(USED_BACKUP);
});
