// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { promoteLearner } from '../kit/promoted-learner.ts';
import { Syncer } from '../kit/syncer.ts';
import { release, waitForValue } from './bad-input-helpers.ts';

/** Extracts the etcdctl arguments that an error message suggests. */
function commandIn(output: string): string[] {
  const [, command = ''] = /run: etcdctl ([^"\n]+)/.exec(output) ?? [];
  return command.split(' ');
}

test('after the learner was promoted to voter, no new one is added until the suggested command is run', async () => {
  await using source = await EtcdCluster.start({ programs: release });
  await using destination = await EtcdCluster.start({ programs: release });
  await using syncer = await Syncer.create([
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--dest-endpoints=${destination.endpoints.join(',')}`,
    '--join',
  ]);
  await source.etcdctl(['put', 'k3s/etcd/learnerProgress', '{}']);
  syncer.start();
  await syncer.caughtUp();
  await promoteLearner({ source, syncer });
  for (const run of ['the first run', 'after a restart']) {
    expect(await syncer.exited(), run).toBe(3);
    expect(syncer.output).toMatch(/\nSEAT_PROMOTED: .* k3s/);
    expect(await source.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
    syncer.output = '';
    syncer.start();
  }
  await syncer.exited();
  await source.etcdctl(commandIn(syncer.output));
  await source.etcdctl(['put', 'a', 'b']);
  syncer.start();
  await waitForValue(destination, 'a', 'b');
});

test('follows a source through --source-peers when its advertised names do not resolve', async () => {
  const advertisePeer = async (url: string): Promise<string> =>
    url.replace('127.0.0.1', 'etcd1.invalid');
  await using source = await EtcdCluster.start({ programs: release, advertisePeer });
  await using destination = await EtcdCluster.start({ programs: release });
  await using syncer = await Syncer.create([
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--source-peers=${source.members[0]?.peerUrl}`,
    `--dest-endpoints=${destination.endpoints.join(',')}`,
    '--join',
  ]);
  syncer.start();
  await syncer.caughtUp();
});
