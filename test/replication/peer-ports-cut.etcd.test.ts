// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { reportOf } from '../kit/promote-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

/* A firewall blocks only the primary's peer ports, so its clients keep writing. */

const programs = await binariesFor('3.5');

async function write({ endpoints }: EtcdCluster, count: number): Promise<void> {
  const client = new Etcd3({ hosts: endpoints });
  try {
    for (let written = 0; written < count; written += 100)
      await Promise.all(Array.from({ length: 100 }, () => client.put('lost').value('x').exec()));
  } finally {
    client.close();
  }
}

async function promote({ dataDir }: Syncer, ...flags: string[]): Promise<PromotionStatus> {
  await using command = new Program(['promote', '--json', `--data-dir=${dataDir}`, ...flags]);
  return reportOf(command, await command.exited());
}

test('a failover passes the primary after a restart during the cut', async () => {
  await using link = await FaultLink.start();
  await using pair = await Pair.start({
    source: programs,
    destination: programs,
    advertiseSourcePeer: async url => {
      link.target = url;
      return link.url;
    },
  });
  const { source, syncer } = pair;
  await source.etcdctl(['put', 'a', '1']);
  syncer.start();
  await until(async () => (await syncer.status()).phase === 'replicating', 'replication');
  await syncer.until(({ member_lists }) => member_lists?.source.members.length === 1);
  await syncer.kill('SIGTERM');
  link.set({ cutsAfterBytes: 0 });
  await write(source, 1_500);
  syncer.start();
  const { overview } = await syncer.until(({ verdict }) =>
    /still serves clients/.test(verdict?.text ?? ''),
  );
  expect(overview?.source.members).toMatchObject([{ state: 'up' }]);
  expect(JSON.stringify(overview)).not.toMatch(/If the primary is lost/);
  await using preflight = new Program(['preflight', `--data-dir=${syncer.dataDir}`]);
  await preflight.exited();
  expect(preflight.stdout).toContain('SOURCE_UNREACHABLE');
  expect(preflight.stdout).not.toContain('DEST_NOT_EMPTY');
  expect(syncer.isRunning, syncer.output).toBe(true);
  const result = await promote(syncer, '--accept-loss');
  expect(result.destination_revision).toBeGreaterThan(1_502);
});
