import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { CheckpointWatch } from '../../drills/checkpoint-watch.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { bulkKey, fill } from '../../kit/bulk.ts';
import { readVersions } from '../../kit/compare.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { Load, PAUSE_MS } from '../../kit/load.ts';
import { Program } from '../../kit/program.ts';
import { isWarm, isWriting, Replicas } from '../../kit/replicas.ts';
import type { Syncer } from '../../kit/syncer.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const watched = { source: release, destination: release, syncerArgs: ['--source=watch'] };
const ROUNDS = 4;
/** Makes an initial copy of 20 MB take ten seconds. */
const SLOW_BYTES = 2_000_000;
/**
 * `LeaseSweep` needs two passes to claim a lease that a killed process granted and that has since
 * expired at the source.
 */
const SWEPT_MS = 100_000;

/** Starts an active and a passive instance. */
async function startBoth(replicas: Replicas): Promise<readonly [Syncer, Syncer]> {
  const writer = await replicas.startWriter(0);
  const standby = replicas.at(1);
  standby.start();
  await standby.until(isWarm);
  return [writer, standby];
}

test('loses and duplicates nothing when the instances are killed in turn under load', async () => {
  await using replicas = await Replicas.start(watched);
  await using watch = await CheckpointWatch.start(replicas.destination.endpoints);
  const { source, destination } = replicas;
  let [writer, standby] = await startBoth(replicas);
  await using load = new Load({ endpoints: source.endpoints, seed: 5, pauseMs: PAUSE_MS });
  for (let round = 0; round < ROUNDS; round += 1) {
    await standby.until(isWarm);
    await writer.kill('SIGKILL');
    await standby.until(isWriting);
    writer.start();
    [writer, standby] = [standby, writer];
  }
  await load.stop();
  expect(await replicas.settledDifferences(SWEPT_MS)).toEqual([]);
  await watch.complete();
  expect(watch.faults()).toEqual([]);
  expect(watch.writers).toBe(ROUNDS + 1);
  // A key deleted and recreated within one batch keeps its version count. Keys that are only put
  // must never exceed the source's version.
  const onlyPut = Buffer.from('/registry/').toString('hex');
  const versions = await readVersions(source.endpoints);
  for (const [key, version] of await readVersions(destination.endpoints)) {
    if (key.startsWith(onlyPut)) expect(version).toBeLessThanOrEqual(versions.get(key) ?? 0);
  }
  // Each process read all keys once, and never because of a takeover.
  for (const { output } of replicas.syncers) {
    expect(output.match(/read all keys of the source/g)).toHaveLength(1);
  }
}, 300_000);

test('the passive instance takes over immediately when the active one gets SIGTERM', async () => {
  await using replicas = await Replicas.start({
    ...watched,
    syncerArgs: [...watched.syncerArgs, '--ha-lease-ttl=60s'],
  });
  const [writer, standby] = await startBoth(replicas);
  expect(await writer.kill('SIGTERM')).toBe(0);
  await replicas.source.etcdctl(['put', 'after', 'x']);
  // Shorter than the lease TTL, so the takeover cannot be due to expiry.
  await standby.until(isWriting, 30_000);
  expect(await replicas.settledDifferences()).toEqual([]);
});

test('an active instance that was frozen writes nothing when it resumes, and becomes passive', async () => {
  await using replicas = await Replicas.start(watched);
  await using watch = await CheckpointWatch.start(replicas.destination.endpoints);
  const { endpoints } = replicas.source;
  const [writer, standby] = await startBoth(replicas);
  await using load = new Load({ endpoints, seed: 6, pauseMs: PAUSE_MS });
  await standby.until(({ ha }) => (ha?.standby?.confirmed ?? 0) > 100);
  writer.signal('SIGSTOP');
  await standby.until(isWriting);
  writer.signal('SIGCONT');
  await writer.until(status => isWarm(status) && status.ha?.writer?.name === 'r1');
  await load.stop();
  expect(await replicas.settledDifferences(SWEPT_MS)).toEqual([]);
  await watch.complete();
  expect(watch.faults()).toEqual([]);
  expect(watch.writers).toBe(2);
  expect(writer.output).toContain('standing by again');
}, 300_000);

test('keys deleted after the active instance was killed during the initial copy do not reappear', async () => {
  await using replicas = await Replicas.start(watched);
  const { source, destination } = replicas;
  const { endpoints } = source;
  await using slow = await FaultLink.start(destination.endpoints[0]);
  slow.set({ bytesPerSecond: SLOW_BYTES });
  await fill({ endpoints, from: 0, to: 20_000 }, number => `${number}`.padEnd(1_000, '.'));
  const [writer, standby] = [replicas.at(0), replicas.at(1)];
  writer.start([`--dest-endpoints=${slow.url}`]);
  await writer.until(status => status.destination.operations > 1_000);
  standby.start();
  await standby.until(({ ha }) => ha?.role === 'standby');
  expect(await writer.status()).toMatchObject({ phase: 'bootstrapping' });
  await writer.kill('SIGKILL');
  // Delete both keys that were already copied and keys that were not.
  const client = new Etcd3({ hosts: endpoints });
  for (const [from, to] of [
    [500, 700],
    [19_000, 19_500],
  ] as const) {
    const range = { key: Buffer.from(bulkKey(from)), range_end: Buffer.from(bulkKey(to)) };
    await client.kv.deleteRange(range);
  }
  client.close();
  await fill({ endpoints, from: 100, to: 300 }, () => 'changed');
  await standby.until(isWriting);
  expect(await replicas.settledDifferences()).toEqual([]);
}, 300_000);

test('the active instance performs the promotion, and the passive one exits', async () => {
  await using replicas = await Replicas.start(watched);
  const [writer, standby] = await startBoth(replicas);
  const token = `--http-token-file=${replicas.tokenFile}`;
  const ask = async (syncer: Syncer): Promise<Program> => {
    const program = new Program(['promote', `--http-url=${syncer.httpAddress}`, token]);
    await program.exited();
    return program;
  };
  await replicas.source.etcdctl(['put', 'last', 'x']);
  expect((await ask(standby)).stderr).toContain('PROMOTE_STANDBY');
  const program = await ask(writer);
  expect(await program.exited(), program.stderr).toBe(0);
  expect(await standby.exited()).toBe(3);
  expect(standby.output).toContain('DEST_PROMOTED');
  await replicas.source.etcdctl(['put', 'late', 'x']);
  expect(await replicas.destination.etcdctl(['get', 'l', '--prefix', '--keys-only'])).toBe(
    'last\n\n',
  );
});
