// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { expect } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import { bulkKey, fill } from '../../../kit/bulk.ts';
import { FaultLink } from '../../../kit/fault-link.ts';
import { HaPair, isActive } from '../../../kit/ha-pair.ts';
import { nightlyTest } from '../../../kit/nightly.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const watched = { source: release, destination: release, syncerArgs: ['--source=watch'] };
/** Makes an initial copy of 20 MB take ten seconds. */
const SLOW_BYTES = 2_000_000;

nightlyTest('large-size')(
  'keys deleted after the active instance was killed during the initial copy do not reappear',
  async () => {
    await using pair = await HaPair.start(watched);
    const { source, destination } = pair;
    const { endpoints } = source;
    await using slow = await FaultLink.start(destination.endpoints[0]);
    slow.set({ bytesPerSecond: SLOW_BYTES });
    await fill({ endpoints, from: 0, to: 20_000 }, number => `${number}`.padEnd(1_000, '.'));
    const [active, passive] = [pair.at(0), pair.at(1)];
    active.start([`--dest-endpoints=${slow.url}`]);
    await active.until(status => status.destination.operations > 1_000);
    passive.start();
    await passive.until(({ ha }) => ha?.role === 'standby');
    expect(await active.status()).toMatchObject({ phase: 'bootstrapping' });
    await active.kill('SIGKILL');
    // Delete both keys that were already copied and keys that were not.
    const client = new Etcd3({ hosts: endpoints });
    for (const [from, to] of [
      [500, 700],
      [19_000, 19_500],
    ] as const) {
      const range = { key: Buffer.from(bulkKey(from)), range_end: Buffer.from(bulkKey(to)) };
      await client.kv.deleteRange(range);
    }
    client.close();
    await fill({ endpoints, from: 100, to: 300 }, () => 'changed');
    await passive.until(isActive);
    expect(await pair.settledDifferences()).toEqual([]);
  },
  300_000,
);
