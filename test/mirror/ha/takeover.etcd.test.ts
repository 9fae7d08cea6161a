// @module-tag ci

import { describe, expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { fill } from '../../kit/bulk.ts';
import { HaPair, isActive, isWarm } from '../../kit/ha-pair.ts';
import { firstRelease } from '../../kit/nightly.ts';

const releases = await availableReleases();

/**
 * One minor version whose leaders back up to the end of the learner's log, and one whose leaders
 * never do.
 */
const versions = firstRelease(['3.7.1', '3.5.30']).flatMap(version => {
  const release = releases.find(found => found.version === version);
  return release === undefined ? [] : [[version, release] as const];
});
if (versions.length === 0) throw new Error('no etcd release is available: see `npm run etcd`');

describe.each(versions)('takeover on etcd %s', (_, release) => {
  test('a warm passive instance replaces a killed one, with its own learner and without a snapshot', async () => {
    await using instances = await HaPair.start({ source: release, destination: release });
    const { endpoints } = instances.source;
    const writer = await instances.startActive(0);
    const passive = instances.at(1);
    await fill({ endpoints, from: 0, to: 500 }, number => `value ${number}`);
    passive.start();
    await passive.until(isWarm);
    expect(await passive.code('/readyz')).toBe(200);
    await fill({ endpoints, from: 500, to: 1_000 }, number => `value ${number}`);
    expect(await instances.settledDifferences()).toEqual([]);
    expect((await instances.learners()).map(({ url }) => url)).toEqual([writer.peerUrl]);
    await writer.kill('SIGKILL');
    await fill({ endpoints, from: 950, to: 1_050 }, number => `changed ${number}`);
    await passive.until(isActive, 60_000);
    expect(await instances.settledDifferences()).toEqual([]);
    expect((await instances.learners()).map(({ url }) => url)).toEqual([passive.peerUrl]);
    expect(passive.output).toContain('"warm":true');
    expect(passive.output).not.toContain('loading a snapshot');
    // The 100 changed keys and a few marker keys. Nothing that was already there is written again.
    expect((await passive.status()).destination.operations).toBeLessThan(110);
    // The killed instance restarts as a passive one.
    writer.start();
    await writer.until(status => isWarm(status) && status.ha?.writer?.name === 'r1');
    expect((await instances.learners()).map(({ url }) => url)).toEqual([passive.peerUrl]);
  });
});
