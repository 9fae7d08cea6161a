// @module-tag quick

import { describe, expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { atNight } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';

const releases = await availableReleases();
const old = releases.find(({ version }) => version.startsWith('3.4.'));
const current = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (current === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const destinations = [...new Set([old, current])].filter(release => release !== undefined);

/** The number of requests in the mixed workload. */
const LOAD = 200;

describe.concurrent.each(releases)('source $version', source => {
  // The newest source covers everything that an old destination cannot accept, so the other
  // combinations add nothing.
  const usesAllDestinations = atNight('other-release', true) ?? source === releases.at(-1);
  test.each(usesAllDestinations ? destinations : [current])(
    'to destination $version: keys, values, leases and their attachments are equal',
    async destination => {
      await using pair = await Pair.start({ source, destination });
      pair.syncer.start();
      // From 3.6 on, a leader sends a snapshot to a new member that is more than 100 entries
      // behind.
      await pair.syncer.caughtUp();
      await using load = new Load({ endpoints: pair.source.endpoints, seed: 1, pauseMs: PAUSE_MS });
      await until(() => load.done >= LOAD, 'the load to finish');
      await load.stop();
      expect(await pair.settledDifferences()).toEqual([]);
      await pair.syncer.caughtUp();
      expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    },
  );
});
