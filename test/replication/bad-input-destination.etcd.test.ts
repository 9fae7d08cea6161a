// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import {
  both,
  expectNoSecrets,
  expectReported,
  expectStop,
  release,
  waitForValue,
} from './bad-input-helpers.ts';

const PASSWORD = 'a-password-of-root';
const WRONG = 'another-password';

describe('an unreachable destination', () => {
  test('during replication is reported as not ready, and nothing is lost', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await pair.syncer.code('/readyz')).toBe(200);
    await pair.destination.members[0]?.stop('SIGKILL');
    await using load = new Load({ endpoints: pair.source.endpoints, seed: 11, pauseMs: PAUSE_MS });
    await expectReported(pair.syncer, 'DEST_UNREACHABLE');
    expect(await pair.syncer.code('/readyz')).toBe(503);
    await load.stop();
    pair.destination.members[0]?.start();
    await pair.destination.ready();
    expect(await pair.settledDifferences()).toEqual([]);
    await until(async () => (await pair.syncer.code('/readyz')) === 200, 'etcd-syncer to be ready');
  });
});

describe('a destination with auth', () => {
  test('stops with DEST_UNAUTHORISED for a wrong password, accepts the right one, and shows neither', async () => {
    await using pair = await Pair.start({
      ...both,
      syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: WRONG } },
    });
    await enableAuth(pair.destination);
    pair.syncer.start(['--dest-user=root']);
    await expectStop(pair.syncer, 'DEST_UNAUTHORISED');
    pair.syncer.output = '';
    pair.syncer.start([`--dest-user=root:${PASSWORD}`, '--log-level=trace']);
    await pair.source.etcdctl(['put', 'secret-key', 'the-secret-value']);
    await waitForValue(pair.destination, 'secret-key', 'the-secret-value');
    await expectNoSecrets(pair.syncer, [PASSWORD, WRONG, 'the-secret-value']);
  });

  test('stops with DEST_PERMISSION for a user without permissions, and writes nothing', async () => {
    await using pair = await Pair.start({
      ...both,
      syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: WRONG } },
    });
    await pair.destination.etcdctl(['user', 'add', `weak:${WRONG}`]);
    await enableAuth(pair.destination);
    pair.syncer.start(['--dest-user=weak']);
    await expectStop(pair.syncer, 'DEST_PERMISSION');
    expect(await pair.destination.etcdctl(['get', '', '--prefix'])).toBe('');
    await expectNoSecrets(pair.syncer, [WRONG]);
  });

  test('stops with DEST_UNAUTHORISED when auth is enabled during replication, and resumes with a user', async () => {
    await using pair = await Pair.start({
      ...both,
      syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: PASSWORD } },
    });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await enableAuth(pair.destination);
    await pair.source.etcdctl(['put', 'late', 'value']);
    await expectStop(pair.syncer, 'DEST_UNAUTHORISED');
    pair.syncer.start(['--dest-user=root']);
    await waitForValue(pair.destination, 'late', 'value');
  });
});

describe('a destination with low limits', () => {
  test('stops with DEST_LIMITS and suggests --max-txn-ops, which fixes it', async () => {
    await using pair = await Pair.start({ ...both, destinationFlags: ['--max-txn-ops=8'] });
    await pair.destination.members[0]?.stop();
    await putMany(pair, 300);
    await pair.destination.members[0]?.start();
    await pair.destination.ready();
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_LIMITS');
    expect(pair.syncer.output).toContain('lower --max-txn-ops');
    pair.syncer.start(['--max-txn-ops=8']);
    expect(await pair.settledDifferences()).toEqual([]);
  });

  test('stops with DEST_LIMITS and suggests --max-request-bytes, which fixes it', async () => {
    await using pair = await Pair.start({
      ...both,
      destinationFlags: ['--max-request-bytes=65536'],
    });
    const value = 'x'.repeat(20 * 1024);
    for (let i = 0; i < 20; i += 1) await pair.source.etcdctl(['put', `k${i}`], value);
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_LIMITS');
    expect(pair.syncer.output).toContain('lower --max-request-bytes');
    pair.syncer.start(['--max-request-bytes=64KiB']);
    expect(await pair.settledDifferences()).toEqual([]);
  });
});

test('every command stops with SAME_CLUSTER before writing if the destination is the source', async () => {
  await using pair = await Pair.start(both);
  const { source, syncer } = pair;
  await source.etcdctl(['put', 'a', '1']);
  const folder = mkdtempSync(join(tmpdir(), 'etcd-syncer-same-'));
  const snapshot = join(folder, 'backup.db');
  await source.etcdctl(['snapshot', 'save', snapshot]);
  const everything = (): Promise<string> => source.etcdctl(['get', '', '--prefix', '-w', 'json']);
  const before = await everything();
  const endpoints = ['source', 'dest'].map(side => `--${side}-endpoints=${source.endpoints[0]}`);
  try {
    syncer.start([...endpoints, '--on-nonempty=prune']);
    await expectStop(syncer, 'SAME_CLUSTER');
    // The proxy lists itself as the only member.
    await using proxy = await GrpcProxy.start({ programs: release, endpoints: source.endpoints });
    syncer.output = '';
    syncer.start([...endpoints, `--dest-endpoints=${proxy.url}`, '--dest-prefix=copy/']);
    await expectStop(syncer, 'SAME_CLUSTER');
    const seed = ['bootstrap', `--snapshot=${snapshot}`, `--data-dir=${join(folder, 'data')}`];
    const http = `--http-listen=${syncer.httpAddress}`;
    for (const command of [seed, [...seed, '--dry-run'], ['check']]) {
      const args = command[0] === 'check' ? [] : ['--on-nonempty=merge'];
      await using program = new Program([...command, ...args, ...endpoints, http]);
      expect(await program.exited()).toBe(3);
      expect(program.stderr).toContain('SAME_CLUSTER: ');
    }
    expect(await everything()).toBe(before);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

test("accepts a standby with the source's cluster ID, because the learner is not among its members", async () => {
  const flags = ['--initial-cluster-token=etcd-cluster'];
  await using source = await EtcdCluster.start({ programs: release, flags });
  const [member] = source.members;
  const advertisePeer = async (url: string): Promise<string> => member?.peerUrl ?? url;
  await using standby = await EtcdCluster.start({ programs: release, flags, advertisePeer });
  const args = [`--source-endpoints=${source.endpoints}`, `--dest-endpoints=${standby.endpoints}`];
  await using syncer = await Syncer.create(args);
  await until(
    () =>
      source.addLearner(syncer.peerUrl).then(
        () => true,
        () => false,
      ),
    'the learner to be added',
  );
  syncer.start();
  await source.etcdctl(['put', 'a', '1']);
  await waitForValue(standby, 'a', '1');
  await syncer.caughtUp();
  const expectEqual = async (): Promise<void> => {
    await using check = new Program(['check', ...args, `--http-listen=${syncer.httpAddress}`]);
    expect(await check.exited(), check.stderr).toBe(0);
  };
  await expectEqual();
  // The source was once a standby itself, and still has its promotion record.
  const { source: followed } = await syncer.status();
  const key = `__etcd_syncer__/${followed.cluster_id}`;
  const checkpoint = await standby.etcdctl(['get', key, '--print-value-only']);
  const mark = { ...JSON.parse(checkpoint), writer: 'before', format: 2 };
  const promoted = { at_ms: 1, complete: true, highest_revision: 1, lease_grace: 0 };
  const value = JSON.stringify({ ...mark, promoted: { ...promoted, leases_settled: true } });
  await source.etcdctl(['put', key, value]);
  await expectEqual();
  const clusters = [source, standby].map(async cluster => {
    const json = await cluster.etcdctl(['get', 'a', '-w', 'json']);
    return /"cluster_id":(\d+)/.exec(json)?.[1];
  });
  const [sourceId, standbyId] = await Promise.all(clusters);
  expect(sourceId).toBe(standbyId);
});

describe('a destination with existing data', () => {
  test("merge applies the source's deletes when it finishes the seeding of another instance", async () => {
    await using pair = await Pair.start(both);
    await pair.destination.etcdctl(['put', 'a/foreign', 'key']);
    for (const key of ['a/one', 'a/range/1', 'a/range/2', 'a/recreated']) {
      await pair.source.etcdctl(['put', key, 'old']);
    }
    pair.syncer.start(['--on-nonempty=merge']);
    await waitForValue(pair.destination, 'a/recreated', 'old');
    await pair.syncer.caughtUp();
    const checkpointKey = `__etcd_syncer__/${(await pair.syncer.status()).source.cluster_id}`;
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    await pair.source.etcdctl(['del', 'a/one']);
    await pair.source.etcdctl(['del', '--prefix', 'a/r']);
    await pair.source.etcdctl(['put', 'a/recreated', 'new']);
    // The other instance received these entries as a snapshot, and died as it began to write it.
    const [{ Status }] = JSON.parse(await pair.source.etcdctl(['endpoint', 'status', '-w=json']));
    const seeding = { index: Status.raftIndex, term: Status.raftTerm, reached: '', base: 'state' };
    const stored = await pair.destination.etcdctl(['get', checkpointKey, '--print-value-only']);
    const marked = JSON.stringify({ ...JSON.parse(stored), seeding });
    await pair.destination.etcdctl(['put', checkpointKey, marked]);
    pair.syncer.start();
    await until(() => pair.syncer.output.includes('"msg":"seeded"'), 'the comparison to finish');
    await pair.syncer.caughtUp();
    const found = await pair.destination.etcdctl(['get', '--prefix', 'a/']);
    expect(found.trim().split('\n')).toEqual(['a/foreign', 'key', 'a/recreated', 'new']);
  });

  test("another source's data stops with DEST_NOT_EMPTY, and its keys and checkpoint are kept", async () => {
    await using first = await Pair.start(both);
    await using second = await EtcdCluster.start({ programs: release });
    first.syncer.start();
    await first.source.etcdctl(['put', 'a', 'first']);
    await waitForValue(first.destination, 'a', 'first');
    await using other = await Syncer.create([
      `--source-endpoints=${second.endpoints.join(',')}`,
      `--dest-endpoints=${first.destination.endpoints.join(',')}`,
      '--join',
    ]);
    other.start();
    await expectStop(other, 'DEST_NOT_EMPTY');
    await first.source.etcdctl(['put', 'a', 'again']);
    await waitForValue(first.destination, 'a', 'again');
  });

  test('a foreign, older or newer-format checkpoint stops with its own code, and nothing is written', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.source.etcdctl(['put', 'a', 'b']);
    await waitForValue(pair.destination, 'a', 'b');
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    const [key = '', value = ''] = (
      await pair.destination.etcdctl(['get', '__etcd_syncer__/', '--prefix'])
    ).split('\n');
    for (const [changes, code] of [
      [{ cluster_id: 'abc' }, 'DEST_CHECKPOINT_FOREIGN'],
      [{ term: 4711 }, 'DEST_CHECKPOINT_FOREIGN'],
      [{ index: 1 }, 'DEST_CHECKPOINT_OLDER'],
      [{ format: 99 }, 'DEST_CHECKPOINT_FORMAT'],
    ] as const) {
      const forged = { ...(JSON.parse(value) as object), ...changes };
      await pair.destination.etcdctl(['put', key, JSON.stringify(forged)]);
      const before = await pair.destination.etcdctl(['get', '', '--prefix', '-w', 'json']);
      pair.syncer.output = '';
      pair.syncer.start();
      await expectStop(pair.syncer, code);
      expect(await pair.destination.etcdctl(['get', '', '--prefix', '-w', 'json'])).toBe(before);
    }
  });
});

async function enableAuth(cluster: EtcdCluster): Promise<void> {
  await cluster.etcdctl(['user', 'add', `root:${PASSWORD}`]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  cluster.ctlFlags = [`--user=root:${PASSWORD}`];
}

async function putMany({ source }: Pair, count: number): Promise<void> {
  const load: Promise<string>[] = [];
  for (let i = 0; i < count; i += 20) {
    const puts = Array.from({ length: 20 }, (_, j) => `put k${i + j} v`).join('\n');
    load.push(source.etcdctl(['txn'], `\n${puts}\n\n\n`));
  }
  await Promise.all(load);
}
