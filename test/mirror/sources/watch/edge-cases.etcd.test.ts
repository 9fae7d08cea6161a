// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import { GrpcProxy } from '../../../kit/grpc-proxy.ts';
import { Load, PAUSE_MS } from '../../../kit/load.ts';
import { Pair } from '../../../kit/pair.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const watched = { source: release, destination: release, isWatched: true };

test('follows a source behind grpc-proxy', async () => {
  await using pair = await Pair.start(watched);
  const { source, syncer } = pair;
  await using proxy = await GrpcProxy.start({ programs: release, endpoints: source.endpoints });
  await using load = new Load({ endpoints: source.endpoints, seed: 11, pauseMs: PAUSE_MS });
  syncer.start([`--source-endpoints=${proxy.url}`]);
  await syncer.caughtUp();
  const { done } = load;
  await syncer.until(() => load.done > done + 100);
  await load.stop();
  expect(await pair.settledDifferences()).toEqual([]);
});
