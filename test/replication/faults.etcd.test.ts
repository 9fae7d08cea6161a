// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { readVersions } from '../kit/compare.ts';
import { Load, PAUSE_MS, seededRandom } from '../kit/load.ts';
import { atNight, nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { memberId, promoteLearner, promoteLearnerAndKill } from '../kit/promoted-learner.ts';
import { expectStop } from './bad-input-helpers.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
/** `npm run drills` does fifty kills. */
const KILLS = atNight('more-seeds', 10) ?? 5;
const LEADER_KILLS = 2;
const both = { source: release, destination: release };

describe('faults under load', () => {
  test('after SIGKILLs of etcd-syncer, each write is applied exactly once and positions never go back', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await using load = new Load({ endpoints: pair.source.endpoints, seed: 2, pauseMs: PAUSE_MS });
    const random = seededRandom(3);
    let checkpoint = 0;
    for (let round = 0; round < KILLS; round += 1) {
      // Every second process has written before it is killed. The others may still be starting.
      const before = checkpoint;
      if (round % 2 === 0) {
        await pair.syncer.until(({ positions }) => (positions.checkpoint ?? 0) > before);
      }
      await sleep(300 + random() * 900);
      const status = await pair.syncer.status().catch(() => undefined);
      const now = status?.positions.checkpoint ?? checkpoint;
      if (status?.phase === 'replicating' || status?.phase === 'catching-up') {
        if (now > 0) expect(now).toBeGreaterThanOrEqual(checkpoint);
        checkpoint = Math.max(checkpoint, now);
      }
      await pair.syncer.kill('SIGKILL');
      pair.syncer.start();
    }
    expect(checkpoint).toBeGreaterThan(0);
    await load.stop();
    expect(await pair.settledDifferences()).toEqual([]);
    // A key that is deleted and recreated within one batch keeps its version count. Keys that are
    // only put must not exceed the source's version.
    const onlyPut = Buffer.from('/registry/').toString('hex');
    const source = await readVersions(pair.source.endpoints);
    for (const [key, version] of await readVersions(pair.destination.endpoints)) {
      if (key.startsWith(onlyPut)) expect(version).toBeLessThanOrEqual(source.get(key) ?? 0);
    }
  });

  nightlyTest('variant')("replication survives repeated kills of the source's leader", async () => {
    await using pair = await Pair.start({ ...both, sourceSize: 3 });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await using load = new Load({ endpoints: pair.source.endpoints, seed: 4, pauseMs: PAUSE_MS });
    for (let round = 0; round < LEADER_KILLS; round += 1) {
      const leader = await pair.source.leader();
      await leader.stop('SIGKILL');
      await sleep(2_500);
      leader.start();
      await sleep(1_500);
    }
    await load.stop();
    await pair.source.ready();
    expect(await pair.settledDifferences()).toEqual([]);
  });
});

describe('a learner that is removed or promoted', () => {
  nightlyTest('variant')('removed: exits with 3 and SEAT_REMOVED', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.source.etcdctl(['member', 'remove', await memberId(pair)]);
    expect(await pair.syncer.exited()).toBe(3);
    expect(pair.syncer.output).toContain('SEAT_REMOVED');
  });

  test('promoted while running: removes itself, and the source stays available', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await promoteLearner(pair);
    expect(await pair.syncer.exited()).toBe(3);
    expect(pair.syncer.output).toContain('SEAT_PROMOTED');
    await pair.source.etcdctl(['put', 'after', 'promotion']);
    expect(await pair.source.etcdctl(['member', 'list'])).not.toContain(pair.syncer.peerUrl);
  });

  nightlyTest('variant')(
    'promoted while stopped: finds the source although it has no leader, and removes itself',
    async () => {
      await using pair = await Pair.start(both);
      pair.syncer.start();
      await promoteLearnerAndKill(pair);
      pair.syncer.start();
      expect(await pair.syncer.exited()).toBe(3);
      expect(pair.syncer.output).toContain('SEAT_PROMOTED');
      await pair.source.etcdctl(['put', 'after', 'promotion']);
      expect(await pair.source.etcdctl(['member', 'list'])).not.toContain(pair.syncer.peerUrl);
    },
  );

  test('promoted while stopped: removes itself before exiting, even if the destination rejects its login', async () => {
    await using pair = await Pair.start(both);
    const { source, destination, syncer } = pair;
    pair.syncer.start();
    await promoteLearnerAndKill(pair);
    await destination.etcdctl(['user', 'add', 'root:secret']);
    await destination.etcdctl(['user', 'grant-role', 'root', 'root']);
    await destination.etcdctl(['auth', 'enable']);
    syncer.start();
    await expectStop(syncer, 'DEST_UNAUTHORISED');
    await source.etcdctl(['put', 'after', 'promotion']);
    expect(await source.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
  });
});
