// @module-tag ci

import { cpSync } from 'node:fs';
import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { HaPair, isActive, isWarm } from '../../kit/ha-pair.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

test("an instance started from a copy of another's data directory stays passive and can take over", async () => {
  await using instances = await HaPair.start({ source: release, destination: release });
  const active = await instances.startActive(0);
  const copy = instances.at(1);
  await active.kill('SIGTERM');
  cpSync(active.dataDir, copy.dataDir, { recursive: true });
  await instances.startActive(0);
  copy.start();
  await copy.until(isWarm);
  expect(isActive(await active.status())).toBe(true);
  expect((await active.status()).ha?.takeovers).toBe(1);
  await instances.source.etcdctl(['put', 'key', 'v']);
  await active.kill('SIGKILL');
  await copy.until(isActive);
  expect(await instances.settledDifferences()).toEqual([]);
  expect((await instances.learners()).map(({ url }) => url)).toEqual([copy.peerUrl]);
});
