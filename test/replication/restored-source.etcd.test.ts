// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import type { ErrorCode } from '../../src/base/errors/error-codes.ts';
import { fill } from '../kit/bulk.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { runCommand } from '../kit/run-command.ts';
import { snapshotTool, toolEnvironment } from '../storage/snapshot/restored.ts';
import { both, expectStop, release } from './bad-input-helpers.ts';

/** Restores the only member from a fresh snapshot, as etcd's documentation describes. */
async function restore(source: EtcdCluster, token: string): Promise<void> {
  const [member] = source.members;
  if (member === undefined) throw new Error('no member');
  const { dataDir, name, peerUrl } = member;
  const backup = join(dirname(dataDir), 'backup.db');
  await source.etcdctl(['snapshot', 'save', backup]);
  await member.stop();
  rmSync(dataDir, { recursive: true });
  const flags = [
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--initial-cluster=${name}=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster-token=${token}`,
  ];
  await runCommand(snapshotTool(release), ['snapshot', 'restore', backup, ...flags], {
    env: toolEnvironment(),
  });
  member.start();
  await source.ready();
}

test.each<[string, ErrorCode, (source: EtcdCluster) => string]>([
  ['with the same token', 'SEAT_REMOVED', ({ members }) => dirname(members[0]?.dataDir ?? '')],
  ['with a new token', 'SOURCE_CLUSTER_MISMATCH', () => 'restored'],
])(
  'a source that is restored from a backup %s stops replication with %s',
  async (_, code, tokenOf) => {
    await using pair = await Pair.start(both);
    const { source, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    await restore(source, tokenOf(source));
    await expectStop(syncer, code);
    // The old data directory must not get a new learner.
    expect(syncer.output).not.toContain('member add');
    expect(await source.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
  },
);

test("a restored source's new entries are not mistaken for replicated ones, even without a data directory", async () => {
  await using pair = await Pair.start({ ...both, syncerArgs: ['--join'] });
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  await fill({ endpoints: source.endpoints, from: 0, to: 500 }, number => `value ${number}`);
  expect(await pair.settledDifferences()).toEqual([]);
  await syncer.kill('SIGTERM');
  rmSync(syncer.dataDir, { recursive: true });
  await restore(source, dirname(source.members[0]?.dataDir ?? ''));
  syncer.start();
  await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
  // That also holds once the new log is longer than the old one.
  await fill({ endpoints: source.endpoints, from: 0, to: 1_000 }, () => 'anew');
  syncer.start();
  await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
  expect(await destination.etcdctl(['get', '--prefix', ''])).not.toContain('anew');
});
