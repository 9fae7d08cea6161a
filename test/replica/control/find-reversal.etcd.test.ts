// @module-tag ci
// @module-tag data-safety

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { switchoverFile } from '../../../src/replica/records/switchover-record.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { createEtcdPki, pairTls } from '../../kit/etcd-pki.ts';
import { until } from '../../kit/until.ts';
import { run, startPair } from '../../replication/rehearsal-kit.ts';

const SWITCHOVER = ['switchover', '--yes'];

/** A pair that has lost every data directory. */
async function lostPair({ isReversed = true, count = 1 } = {}) {
  const flags = ['--mode=replica', '--after-promote', `--ha=${count > 1}`];
  const pair = await startPair(flags, count);
  await run(pair.source, 'put a 1');
  pair.syncer.start();
  await pair.syncer.caughtUp();
  for (const other of pair.instances.slice(1)) {
    other.start();
    await other.until(({ ha }) => ha?.standby?.warm === true);
  }
  if (isReversed) await pair.command(SWITCHOVER);
  await Promise.all(pair.instances.map(each => each.kill()));
  for (const { dataDir } of pair.instances) await rm(dataDir, { recursive: true });
  return pair;
}

async function expectReplication(from: EtcdCluster, to: EtcdCluster, key: string): Promise<void> {
  await run(from, `put ${key} 1`);
  await until(async () => (await to.etcdctl(['get', key, '--consistency=s'])) !== '', key);
}

test('a new data directory finds the reversed direction, and can switch back', async () => {
  await using pair = await lostPair();
  pair.syncer.start();
  await expectReplication(pair.standby, pair.source, 'reversed');
  await pair.syncer.caughtUp();
  await pair.command(SWITCHOVER);
  await expectReplication(pair.source, pair.standby, 'back');
});

test('a stale record does not reverse a recovered direction', async () => {
  await using pair = await startPair(['--mode=replica', '--after-promote', '--ha'], 2);
  const { syncer, instances } = pair;
  const other = instances[1] ?? expect.unreachable();
  const stale = switchoverFile(new DataDir(other.dataDir));
  await run(pair.source, 'put a 1');
  syncer.start();
  await syncer.caughtUp();
  other.start();
  await other.until(({ ha }) => ha?.standby?.warm === true);
  await pair.command(SWITCHOVER);
  await Promise.all(instances.map(each => each.kill()));
  const last = (await stale.read())?.last ?? expect.unreachable();
  await stale.write({ count: 2, last: { ...last, source: last.standby, standby: last.source } });
  await rm(syncer.dataDir, { recursive: true });
  syncer.start();
  await expectReplication(pair.standby, pair.source, 'recovered');
  const learnerAt = async (count: number) =>
    (await new DataDir(syncer.dataDir).afterSwitchovers(count).identity.read())?.memberId;
  const learner = (await learnerAt(1)) ?? expect.unreachable();

  other.start();
  for (const each of instances) await each.until(({ switchover }) => switchover?.count === 3);
  await expectReplication(pair.standby, pair.source, 'kept');
  expect(await learnerAt(3)).toBe(learner);

  await Promise.all(instances.map(each => each.kill()));
  await rm(new DataDir(syncer.dataDir).switchover);
  syncer.start();
  await expectReplication(pair.standby, pair.source, 'without-record');
  expect(await learnerAt(3)).toBe(learner);
});

test('reversed roles are found with a CA for each site, and with auth', async () => {
  using folder = new CertificateFolder();
  const { tls, ctlFlags, standbyTls, standbyCtlFlags, syncerArgs } = pairTls(
    await createEtcdPki(folder, 'a'),
    await createEtcdPki(folder, 'b'),
  );
  await using pair = await startPair(
    ['--mode=replica', '--source-user=root:secret', ...syncerArgs],
    1,
    { tls, ctlFlags },
    { tls: standbyTls, ctlFlags: standbyCtlFlags },
  );
  const { source, standby, syncer } = pair;
  await run(source, 'put a 1', 'user add root:secret', 'user grant-role root root', 'auth enable');
  for (const cluster of [source, standby])
    cluster.ctlFlags = [...cluster.ctlFlags, '--user=root:secret'];
  syncer.start();
  await syncer.caughtUp();
  await pair.command(SWITCHOVER);
  await syncer.kill();
  await rm(syncer.dataDir, { recursive: true });

  // No login works at a cluster without a leader, and its peer port is not the usual one.
  syncer.start([`--source-peers=${source.members[0]?.peerUrl}`]);
  await syncer.caughtUp();
  await expectReplication(standby, source, 'reversed');
  await pair.command(SWITCHOVER);
  await expectReplication(source, standby, 'back');
});

test('endpoints that are swapped by mistake reverse nothing', async () => {
  await using pair = await lostPair({ isReversed: false });
  const { source, standby, syncer } = pair;
  syncer.start([`--source-endpoints=${standby.endpoints}`, `--dest-endpoints=${source.endpoints}`]);
  await until(() => /identify the primary|ADOPTION_|SOURCE_/.test(syncer.output), 'the refusal');
  expect(existsSync(new DataDir(syncer.dataDir).switchover)).toBe(false);
});
