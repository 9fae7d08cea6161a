// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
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

test("does not replicate checkpoint keys stored in the source, including this pair's", async () => {
  await using pair = await Pair.start(watched);
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  const { cluster_id: id } = (await syncer.status()).source;
  for (const name of [id, 'another']) {
    await source.etcdctl(['put', `__etcd_syncer__/${name}`, 'from a copy']);
  }
  await source.etcdctl(['put', 'after', 'x']);
  await syncer.until(({ lag, positions }) => lag.entries === 0 && positions.confirmed >= 4);
  const checkpoints = await destination.etcdctl(['get', '__etcd_syncer__/', '--prefix']);
  expect(checkpoints).not.toContain('from a copy');
  expect(await destination.etcdctl(['get', 'after', '--print-value-only'])).toBe('x\n');
  await syncer.kill('SIGKILL');
  syncer.start();
  await syncer.caughtUp();
});

test('loses nothing when a destination outage outlasts the log size limit', async () => {
  await using pair = await Pair.start(watched);
  const { source, destination, syncer } = pair;
  syncer.start(['--log-max-size=1MiB']);
  await syncer.caughtUp();
  await destination.members[0]?.stop('SIGKILL');
  const client = new Etcd3({ hosts: source.endpoints });
  const value = 'v'.repeat(10_000);
  for (let i = 0; i < 600; i += 1) await client.put(`key/${i}`).value(value);
  client.close();
  await syncer.until(({ last_errors }) => last_errors.some(({ code }) => code === 'LOG_FULL'));
  expect((await syncer.status()).log_bytes).toBeLessThan(6_000_000);
  destination.members[0]?.start();
  await destination.ready();
  expect(await pair.settledDifferences()).toEqual([]);
});

test('does not mistake a transaction that deletes its own put for a different history', async () => {
  await using pair = await Pair.start({ source: release, destination: release, isWatched: true });
  const { source, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  // etcd refuses a put and a delete of one key, unless the delete's range has no end.
  await source.etcdctl(['txn'], '\nput a 1\nput z 1\ndel y --from-key\n\n\n');
  await syncer.until(({ positions }) => positions.confirmed === 2);
  await syncer.kill('SIGTERM');
  await source.etcdctl(['put', 'b', '1']);
  syncer.start();
  await syncer.caughtUp();
  expect(await pair.settledDifferences()).toEqual([]);
});
