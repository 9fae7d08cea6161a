// @module-tag ci

import { test } from 'vitest';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { availableReleases } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { waitForValue } from './bad-input-helpers.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

test('finds the only member through its client endpoints after missing a change of its peer URL', async () => {
  const link = await FaultLink.start();
  const advertisePeer = async (url: string): Promise<string> => {
    link.target = url;
    return link.url;
  };
  await using source = await EtcdCluster.start({ programs: release, advertisePeer });
  await using destination = await EtcdCluster.start({ programs: release });
  await using syncer = await Syncer.create([
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${destination.endpoints}`,
    '--join',
  ]);
  syncer.start();
  await syncer.caughtUp();
  const [member] = source.members;
  const id = /^([0-9a-f]+), started/m.exec(await source.etcdctl(['member', 'list']))?.[1] ?? '';
  // The entry with the new URL is lost along with the connections.
  link.set({ holds: 'both' });
  await source.etcdctl(['member', 'update', id, `--peer-urls=${member?.peerUrl}`]);
  await link[Symbol.asyncDispose]();
  await source.etcdctl(['put', 'after', 'the move']);
  await waitForValue(destination, 'after', 'the move');
  // The next start may have no other way to find the source.
  const isStored = async () =>
    (await new DataDir(syncer.dataDir).identity.read())?.sourcePeers?.includes(
      member?.peerUrl ?? '',
    ) === true;
  await until(isStored, 'the new URL in the data directory');
});
