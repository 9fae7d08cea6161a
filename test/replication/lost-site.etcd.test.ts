// @module-tag ci
// @module-tag data-safety
// @module-tag sites

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { instancesIn, loseSourceSite, type Situation } from '../kit/sites/lost-site.ts';
import { type Configuration, SitePair } from '../kit/sites/site-pair.ts';
import { until } from '../kit/until.ts';

async function expectFailover(configuration: Configuration, situation: Situation): Promise<void> {
  const options = { configuration, usesNames: true, instances: instancesIn(situation) };
  await using pair = await SitePair.start(options);
  for (const host of pair.syncerHosts) host.setNameServers(['a']);
  await pair.replicate();
  for (const { dataDir } of pair.syncers) {
    const stored = (): Promise<string> => readFile(join(dataDir, 'addresses.json'), 'utf8');
    const wanted = situation === 'ha' ? pair.syncerHosts[0] : pair.destinationHosts[0];
    await until(async () => (await stored()).includes(`"${wanted?.dnsName()}"`), 'the stored name');
  }
  await using command = (await loseSourceSite(pair, situation, options))();
  expect(await command.exited(), command.stderr).toBe(0);
  expect(await pair.destination.etcdctl(['put', '/after', '1'])).toContain('OK');
}

test.for(
  firstVariant([
    ['raft', 'running'],
    ['raft', 'stopped'],
    ['raft', 'standby-only'],
    ['watch', 'ha'],
    ['replica', 'restarted'],
    ['replica', 'standby-only'],
  ]),
)('%s, %s: fails over without the name server of the lost site', ([kind, situation]) =>
  expectFailover(kind, situation),
);

nightlyTest('variant')(
  'ZooKeeper fails over without the name server',
  { tags: ['zookeeper'] },
  () => expectFailover('zookeeper', 'running'),
);

nightlyTest('variant')(
  'replication resumes after a cut while no name server responds, and the verdict says so',
  async () => {
    await using pair = await SitePair.start({ configuration: 'raft', usesNames: true });
    const { sites, syncer } = pair;
    // The members keep a name server. etcd has no fallback of its own.
    for (const host of pair.sourceHosts) host.setNameServers(['b']);
    for (const host of pair.syncerHosts) host.setNameServers(['a']);
    await pair.replicate();
    await sites.a.nameServer.disconnect();
    await sites.line.cut();
    await syncer.until(({ source }) => source.connected === false);
    await sites.line.heal();
    await pair.untilReplicated();
    await syncer.until(({ verdict }) => verdict?.code === 'DNS_FAILED');
    // The standby's name may fail first.
    await expect
      .poll(async () => (await syncer.status()).dns)
      .toContainEqual(expect.objectContaining({ name: 'a1.test', addresses: ['10.0.0.1'] }));
    await sites.a.nameServer.reconnect();
    await syncer.until(({ verdict }) => verdict?.state === 'good');
  },
);
