// @module-tag ci

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { anyBinaries, availableReleases } from '../kit/binaries.ts';
import { fill } from '../kit/bulk.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair, type PairOptions } from '../kit/pair.ts';
import { registryValue } from '../kit/registry-values.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { outgrowLog, restartSource, shortLog } from './snapshot-helpers.ts';

/* A rate limit stands in for a slow link. test/replication/slow-line.etcd.test.ts has a real one. */

const releases = await availableReleases();
const programs = await anyBinaries('3.5');
const LIMITED = '--snapshot-rate-limit=1MB';
const REPLACED = "downloading a snapshot in place of the leader's transfer";
const KEPT = "could not download a snapshot, continuing with the leader's transfer";

const count = ({ output }: Syncer, text: string): number => output.split(text).length - 1;

function fillRegistry({ endpoints }: EtcdCluster, keys = 2_000): Promise<void> {
  return fill({ endpoints, from: 0, to: keys }, number => String(registryValue(number, 3_000)));
}

async function startPair(options: Partial<PairOptions>, release = programs): Promise<Pair> {
  const sourceFlags = shortLog(release);
  const pair = await Pair.start({ source: release, destination: release, sourceFlags, ...options });
  await fillRegistry(pair.source);
  await outgrowLog(pair.source, release);
  return pair;
}

async function replicateUnderLoad(source: EtcdCluster, syncer: Syncer): Promise<void> {
  await using _load = new Load({ endpoints: source.endpoints, seed: 1, pauseMs: PAUSE_MS });
  syncer.start();
  await syncer.until(({ phase }) => phase === 'replicating');
}

describe.concurrent('mirror mode', () => {
  async function replacesSnapshots(release = programs): Promise<void> {
    await using pair = await startPair({ syncerArgs: [LIMITED] }, release);
    const { source, syncer } = pair;
    await replicateUnderLoad(source, syncer);
    expect(await pair.settledDifferences()).toEqual([]);
    expect(count(syncer, REPLACED)).toBe(1);

    await syncer.kill();
    await restartSource(source);
    await source.etcdctl(['del', 'bulk/000001', '--prefix']);
    await outgrowLog(source, release);
    await replicateUnderLoad(source, syncer);
    expect(await pair.settledDifferences()).toEqual([]);
    expect([count(syncer, REPLACED), count(syncer, KEPT)]).toEqual([2, 0]);
    await until(() => source.members[0]?.log().split('sent merged').length === 3, 'both to end');
  }

  test('downloads the first snapshot and a later one in gzip, under load', () =>
    replacesSnapshots());

  nightlyTest('other-release').for(
    releases.filter(each => each.line !== '3.4' && each !== programs),
  )('does so from etcd $version', release => replacesSnapshots(release));

  nightlyTest('large-size')("keeps the leader's snapshot on a fast link", async () => {
    await using pair = await startPair({});
    pair.syncer.start();
    expect(await pair.settledDifferences()).toEqual([]);
    expect(pair.syncer.output).not.toContain('gzip');
    expect(count(pair.syncer, REPLACED)).toBe(0);
  });

  nightlyTest('large-size')(
    "shows the progress of the leader's snapshot under a rate limit",
    async () => {
      await using pair = await startPair({ syncerArgs: [LIMITED, '--compression=off'] });
      pair.syncer.start();
      await pair.syncer.until(({ verdict }) =>
        / of .* \(\d+ %\).* left/.test(verdict?.detail ?? ''),
      );
      expect(await pair.settledDifferences()).toEqual([]);
      expect(count(pair.syncer, REPLACED)).toBe(0);
    },
  );

  nightlyTest('variant')(
    "continues with the leader's snapshot if the login is not root",
    async () => {
      using folder = new Folder();
      const passwordFile = join(folder.dir, 'password');
      writeFileSync(passwordFile, 'secret', { mode: 0o600 });
      const login = ['--source-user=reader', `--source-password-file=${passwordFile}`];
      await using pair = await startPair({
        syncerArgs: ['--compression=on', '--auth=skip', ...login],
      });
      const { source, destination, syncer } = pair;
      for (const command of [
        'user add reader:secret',
        'user add root:root',
        'user grant-role root root',
        'auth enable',
      ])
        await source.etcdctl(command.split(' '));
      syncer.start();
      await syncer.caughtUp();
      expect(count(syncer, KEPT)).toBe(1);
      expect(await destination.etcdctl(['get', 'bulk/00001999'])).toContain('shop.order');
    },
  );

  nightlyTest('other-release').for(releases.filter(({ line }) => line === '3.4'))(
    'replicates etcd $version, which has no gzip',
    async release => {
      for (const isWatched of [false, true]) {
        await using pair = await startPair(
          { isWatched, syncerArgs: ['--compression=on'] },
          release,
        );
        pair.syncer.start();
        expect(await pair.settledDifferences()).toEqual([]);
        expect(pair.syncer.output).toContain(isWatched ? 'refuses gzip' : KEPT);
      }
    },
  );

  test('reads pages and watches in gzip', async () => {
    const syncerArgs = ['--compression=on', '--prefix=bulk/'];
    await using pair = await startPair({ isWatched: true, syncerArgs });
    const { source, destination, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    await fillRegistry(source, 2_500);
    const read = (cluster: EtcdCluster) => cluster.etcdctl(['get', 'bulk/', '--prefix']);
    const expected = await read(source);
    await until(async () => (await read(destination)) === expected, 'the new keys');
    expect(syncer.output).not.toContain('refuses gzip');
  });
});

nightlyTest('large-size').concurrent.for([
  ['its snapshot', true],
  ['its whole log', false],
] as const)('replica mode downloads once if the leader offers %s', async ([, isTrimmed]) => {
  const sourceFlags = isTrimmed ? shortLog(programs) : [];
  const syncerArgs = ['--snapshot-rate-limit=4MB'];
  await using pair = await ReplicaPair.start({ programs, sourceFlags, syncerArgs });
  const { source, syncer } = pair;
  await fillRegistry(source, 6_000);
  await outgrowLog(source, programs);
  await replicateUnderLoad(source, syncer);
  await source.etcdctl(['put', 'last', '1']);
  await pair.untilEqual();
  expect([count(syncer, REPLACED), count(syncer, KEPT)]).toEqual([1, 0]);
  expect(count(syncer, 'verified the snapshot')).toBe(1);
});
