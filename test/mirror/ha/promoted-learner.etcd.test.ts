// @module-tag nightly
// @module-tag variant

import { describe, expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { HaPair, isWarm } from '../../kit/ha-pair.ts';
import { promoteLearnerAndKill } from '../../kit/promoted-learner.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const both = { source: release, destination: release };

describe('a source that lost quorum because the learner was made a voter', () => {
  test('recovers when the instance restarts and removes that member', async () => {
    await using instances = await HaPair.start(both);
    const { source } = instances;
    const active = await instances.startActive(0);
    await promoteLearnerAndKill({ source, syncer: active });
    active.start();
    expect(await active.exited()).toBe(3);
    expect(active.output).toContain('SEAT_PROMOTED');
    await source.etcdctl(['put', 'after', 'promotion']);
    expect(await source.etcdctl(['member', 'list'])).not.toContain(active.peerUrl);
  });

  test('also recovers if another instance has taken over, which exits first', async () => {
    await using instances = await HaPair.start(both);
    const { source } = instances;
    const active = await instances.startActive(0);
    const passive = instances.at(1);
    passive.start();
    await passive.until(isWarm);
    await promoteLearnerAndKill({ source, syncer: active });
    expect(await passive.exited()).toBe(3);
    expect(passive.output).toContain('SEAT_PROMOTED');
    active.start();
    expect(await active.exited()).toBe(3);
    await source.etcdctl(['put', 'after', 'promotion']);
    expect(await source.etcdctl(['member', 'list'])).not.toContain(active.peerUrl);
  });
});
