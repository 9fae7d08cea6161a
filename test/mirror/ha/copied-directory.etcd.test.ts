import { cpSync } from 'node:fs';
import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { isWarm, isWriting, Replicas } from '../../kit/replicas.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

test("an instance started from a copy of another's data directory stays passive and can take over", async () => {
  await using replicas = await Replicas.start({ source: release, destination: release });
  const writer = await replicas.startWriter(0);
  const copy = replicas.at(1);
  await writer.kill('SIGTERM');
  cpSync(writer.dataDir, copy.dataDir, { recursive: true });
  await replicas.startWriter(0);
  copy.start();
  await copy.until(isWarm);
  expect(isWriting(await writer.status())).toBe(true);
  expect((await writer.status()).ha?.takeovers).toBe(1);
  await replicas.source.etcdctl(['put', 'key', 'v']);
  await writer.kill('SIGKILL');
  await copy.until(isWriting);
  expect(await replicas.settledDifferences()).toEqual([]);
  expect((await replicas.seats()).map(({ url }) => url)).toEqual([copy.peerUrl]);
});
