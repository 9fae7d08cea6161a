// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { fill } from '../../kit/bulk.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { PromotePair } from '../../kit/promote-pair.ts';

const release = await binariesFor('3.5');

test('deletes no destination keys if the source dies before it was read completely', async () => {
  await using slow = await FaultLink.start();
  await using setup = await PromotePair.start({
    source: release,
    destination: release,
    syncerArgs: ['--on-nonempty=prune'],
    advertiseSourcePeer: async url => {
      slow.target = url;
      return slow.url;
    },
  });
  const { source, destination, syncer } = setup.pair;
  await fill({ endpoints: source.endpoints, from: 0, to: 20_000 }, () => 'v'.repeat(1_000));
  for (const cluster of [source, destination]) await cluster.etcdctl(['put', 'last', 'x']);
  slow.set({ bytesPerSecond: 1_000_000 });
  syncer.start();
  await syncer.until(({ positions }) => (positions.durable ?? 0) > 0);
  slow.set({ holds: 'both' });
  await syncer.until(() => syncer.output.includes('claimed the checkpoint'));
  await syncer.kill('SIGKILL');
  await source.members[0]?.stop('SIGKILL');
  const { code, status } = await setup.promote(['--accept-loss']);
  expect(await destination.etcdctl(['get', 'last', '--print-value-only'])).toBe('x\n');
  expect([code, status.error?.code]).toEqual([3, 'PROMOTE_INCONSISTENT']);
});
