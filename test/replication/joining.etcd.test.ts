// @module-tag ci

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { EtcdMember, onLoopback } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

test('a new member that starts at once can join, although it asks the learner first for the member list', async () => {
  // A joining member queries its peers in the order of their URLs.
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  const both = { source: release, destination: release };
  await using pair = await Pair.start({ ...both, syncerOptions: { peerUrl } });
  const { source, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-joining-'));
  const [client, peer] = [await freePort(), await freePort()];
  const url = `http://127.0.0.1:${peer}`;
  const printed = await source.etcdctl(['member', 'add', 'm1', `--peer-urls=${url}`]);
  const cluster = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(printed)?.[1] ?? '';
  const args = [`--initial-cluster=${cluster}`, '--initial-cluster-state=existing'];
  const member = new EtcdMember('m1', release.etcd, dir, onLoopback(client, peer), args);
  try {
    member.start();
    await until(
      async () => (await source.etcdctl(['member', 'list'])).includes('started, m1'),
      'the member to join',
    );
    expect(await pair.settledDifferences()).toEqual([]);
  } finally {
    await member.stop('SIGKILL');
    rmSync(dir, { recursive: true, force: true });
  }
});
