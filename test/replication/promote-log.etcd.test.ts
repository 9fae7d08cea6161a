// @module-tag ci

import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type Entry, EntryType } from '../../src/etcd/wire/types.ts';
import { SegmentedLog } from '../../src/storage/log/segmented-log.ts';
import { availableReleases } from '../kit/binaries.ts';
import { PromotePair } from '../kit/promote-pair.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

/**
 * Appends entries that cannot be applied, as if from a leader whose entries the source never
 * committed.
 */
async function appendUncommitted(dataDir: string, cluster: string, count: number): Promise<void> {
  const clusterId = BigInt(`0x${cluster}`);
  const log = await SegmentedLog.open({ dir: join(dataDir, 'log'), clusterId });
  const { lastIndex, lastTerm: term } = log;
  const entries = Array.from(
    { length: count },
    (_, i): Entry => ({
      index: lastIndex + 1 + i,
      term,
      type: EntryType.Normal,
      data: Buffer.from([0xff]),
    }),
  );
  log.append(entries);
  await log.close();
}

test.each([
  ['ends before the checkpoint', 0],
  ['ends before the checkpoint, in uncommitted entries', 5],
  ['extends past the checkpoint, in uncommitted entries', 100],
])(
  "with a log that %s, promotes from the destination's position without waiting",
  async (_, uncommitted) => {
    await using setup = await PromotePair.start({ source: release, destination: release });
    const { source, destination, syncer } = setup.pair;
    const [member] = source.members;
    if (member === undefined) throw new Error('no member');
    syncer.start();
    await syncer.caughtUp();
    await destination.members[0]?.stop('SIGKILL');
    await source.etcdctl(['put', 'key/early', 'v']);
    // The entry is in the local log, but not at the destination.
    await syncer.until(({ positions }) => positions.durable > positions.confirmed);
    await syncer.kill('SIGKILL');
    destination.members[0]?.start();
    await destination.ready();
    const earlier = `${syncer.dataDir}-earlier`;
    // The killed process has left its sockets, which cannot be copied.
    const filter = (file: string): boolean => !/(lock|\.sock)$/.test(file);
    cpSync(syncer.dataDir, earlier, { recursive: true, filter });
    try {
      if (uncommitted > 0) {
        // The member elects itself again, in the next term.
        await member.stop('SIGKILL');
        member.start();
        await source.ready();
      }
      syncer.start();
      await syncer.caughtUp();
      for (let i = 0; i < 20; i += 1) await source.etcdctl(['put', `key/${i}`, `v${i}`]);
      await syncer.caughtUp();
      const before = await syncer.status();
      await syncer.kill('SIGKILL');
      await member.stop('SIGKILL');
      // As if another instance had been active since the copy was made.
      rmSync(syncer.dataDir, { recursive: true });
      cpSync(earlier, syncer.dataDir, { recursive: true });
      await appendUncommitted(syncer.dataDir, before.source.cluster_id, uncommitted);
      const { code, status } = await setup.promote(['--accept-loss']);
      expect({ code, status }).toMatchObject({
        code: 0,
        status: { step: 'done', complete: false },
      });
      expect(status.confirmed).toBeGreaterThanOrEqual(before.positions.confirmed);
      expect(await destination.etcdctl(['get', 'key/', '--prefix', '--keys-only'])).toContain(
        'key/19',
      );
    } finally {
      rmSync(earlier, { recursive: true, force: true });
    }
  },
);
