// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { fill } from '../kit/bulk.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { expectReported, learnerIdAt } from './bad-input-helpers.ts';

const releases = await availableReleases();

/** A 3.5 leader rewinds to the end of the learner's log. A 3.7 leader never does. */
const minorVersions = ['3.5.30', '3.7.1'].flatMap(version => {
  const release = releases.find(found => found.version === version);
  return release === undefined ? [] : [[version, release] as const];
});
if (minorVersions.length === 0) throw new Error('no etcd binary is available: see `npm run etcd`');

describe.each(minorVersions)(
  'the data directory is lost, and the destination has the checkpoint: %s',
  (version, release) => {
    test('the learner continues or is replaced, and existing data is not written again', async () => {
      const syncerArgs = ['--join'];
      await using pair = await Pair.start({ source: release, destination: release, syncerArgs });
      const { endpoints } = pair.source;
      pair.syncer.start();
      await pair.syncer.caughtUp();
      await fill({ endpoints, from: 0, to: 2_000 }, number => `value ${number}`);
      expect(await pair.settledDifferences()).toEqual([]);
      const before = (await pair.syncer.status()).source.member_id;
      await pair.syncer.kill('SIGKILL');
      rmSync(pair.syncer.dataDir, { recursive: true });
      await fill({ endpoints, from: 1_900, to: 2_100 }, number => `changed ${number}`);
      pair.syncer.start();
      await pair.syncer.caughtUp(60_000);
      expect(await pair.settledDifferences()).toEqual([]);
      const { source, destination } = await pair.syncer.status();
      // 200 keys, plus the marker that `settledDifferences` writes.
      expect(destination.operations).toBeLessThan(250);
      expect(pair.syncer.output).toContain('LOG_LOST');
      expect(source.member_id === before).toBe(version.startsWith('3.5'));
      const members = await pair.source.etcdctl(['member', 'list']);
      expect(members.trim().split('\n')).toHaveLength(2);
    });
  },
);

nightlyTest('variant')(
  'an unreachable peer URL reports PEER_NOT_DIALED, and the learner is kept although its log is lost',
  async () => {
    // A leader of this release never rewinds to the end of the learner's log.
    const [, release] = minorVersions.at(-1) ?? [];
    if (release === undefined) throw new Error('no release');
    await using pair = await Pair.start({
      source: release,
      destination: release,
      syncerArgs: ['--join'],
    });
    const { source, syncer } = pair;
    await source.etcdctl(['member', 'remove', await learnerIdAt(source, syncer.peerUrl)]);
    const url = `http://127.0.0.1:${await freePort()}`;
    const unreachableFlags = [`--initial-advertise-peer-urls=${url}`];
    syncer.start(unreachableFlags);
    await syncer.caughtUp();
    const members = await source.etcdctl(['member', 'list']);
    await syncer.kill('SIGKILL');
    rmSync(syncer.dataDir, { recursive: true });
    syncer.start(unreachableFlags);
    await expectReported(syncer, 'PEER_NOT_DIALED');
    expect(syncer.output).toContain(
      `no member of the primary can connect to the learner's peer URL ${url}`,
    );
    await syncer.until(({ uptime_seconds }) => uptime_seconds > 12);
    expect(await source.etcdctl(['member', 'list'])).toBe(members);
  },
);
