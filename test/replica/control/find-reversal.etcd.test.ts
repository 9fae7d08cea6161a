// @module-tag ci
// @module-tag data-safety

import { rm } from 'node:fs/promises';
import { CertificateFolder } from '../../kit/certs.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { createEtcdPki, pairTls } from '../../kit/etcd-pki.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { until } from '../../kit/until.ts';
import { run, startPair } from '../../replication/rehearsal-kit.ts';

const SWITCHOVER = ['switchover', '--yes'];

async function expectReplication(from: EtcdCluster, to: EtcdCluster, key: string): Promise<void> {
  await run(from, `put ${key} 1`);
  await until(async () => (await to.etcdctl(['get', key, '--consistency=s'])) !== '', key);
}

nightlyTest('variant')(
  'reversed roles are found with a CA for each site, and with auth',
  async () => {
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
    await run(
      source,
      'put a 1',
      'user add root:secret',
      'user grant-role root root',
      'auth enable',
    );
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
  },
);
