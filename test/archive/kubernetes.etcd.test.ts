// @module-tag nightly
// @module-tag foreign-program
// @module-tag kubectl
// @module-tag kube-apiserver
// @module-tag kube-controller-manager

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { required } from '../../src/base/util/required.ts';
import { Daemon } from '../drills/control-plane/daemon.ts';
import { startRestored, succeed, write } from '../history/commands.ts';
import { TestArchive, untilArchived } from '../kit/archive.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { findProgram } from '../kit/find-program.ts';
import { KubeApi } from '../kit/kube-api.ts';
import { Syncer } from '../kit/syncer.ts';

const programs = await binariesFor('3.6');

function pathOf(name: string): string {
  return required(findProgram(`${name.toUpperCase().replaceAll('-', '_')}_BIN`, [name]), name);
}

function startApi({ endpoints }: EtcdCluster): Promise<KubeApi> {
  return KubeApi.start(pathOf('kubectl'), pathOf('kube-apiserver'), endpoints);
}

async function objectsOf(api: KubeApi): Promise<string[]> {
  const get = (what: string) => api.kubectl(['get', what, '--namespace=shop', '-o', 'json']);
  const items = [
    JSON.parse(await get('namespace/shop')),
    ...JSON.parse(await get('secret,configmap,deployment')).items,
  ];
  return items.map(({ metadata: { name, uid, deletionTimestamp }, data }) =>
    JSON.stringify({ name, uid, deletionTimestamp, data }),
  );
}

test.each(['raft', 'watch'])(
  'a namespace that was deleted comes back from a %s archive, by a restore and by an undo',
  async source => {
    using archive = await TestArchive.create();
    await using primary = await EtcdCluster.start({ programs });
    await using api = await startApi(primary);
    await using _controllers = new Daemon(pathOf('kube-controller-manager'), [
      `--kubeconfig=${api.kubeconfig}`,
      ...['--secure-port=0', '--leader-elect=false', '--controllers=garbagecollector,namespace'],
    ]);
    const from = [
      source === 'raft' ? '--join' : '--source=watch',
      `--source-endpoints=${primary.endpoints}`,
    ];
    await using syncer = await Syncer.create([...from, ...archive.writerFlags]);
    syncer.start();
    await untilArchived(syncer);
    for (const line of [
      'namespace shop',
      'secret generic database --from-literal=password=1',
      'configmap prices --from-literal=apple=2',
      'deployment web --image=none',
    ])
      await api.kubectl(['create', '--namespace=shop', ...line.split(' ')]);
    const before = await objectsOf(api);
    await sleep(1_000);
    const time = new Date().toISOString();
    await sleep(1_000);
    await api.kubectl(['delete', 'namespace', 'shop']);
    await primary.etcdctl(['compact', String(await write(primary, 'put', 'marker', ''))]);
    await untilArchived(syncer);

    {
      const args = [...archive.readerFlags, `--time=${time}`];
      await using restored = await startRestored(programs, args, { isBumped: true });
      await using restoredApi = await startApi(restored);
      expect(await objectsOf(restoredApi)).toEqual(before);
    }

    const selection = ['--namespace=shop', `--since=${time}`];
    await succeed(
      'undo',
      ...archive.readerFlags,
      `--endpoints=${primary.endpoints}`,
      ...selection,
      '--apply',
    );
    await sleep(10_000);
    expect(await objectsOf(api)).toEqual(before);
  },
  600_000,
);
