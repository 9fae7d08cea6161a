// @module-tag nightly

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { longTest } from '../kit/long.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { checkPair } from '../mirror/check/run-check.ts';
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
  test('at start-up is reported as DEST_UNREACHABLE and not ready, until it is back', async () => {
    await using pair = await Pair.start(both);
    await pair.destination.members[0]?.stop();
    pair.syncer.start();
    await expectReported(pair.syncer, 'DEST_UNREACHABLE');
    expect(await pair.syncer.code('/readyz')).toBe(503);
    expect(await pair.syncer.code('/livez')).toBe(200);
    pair.destination.members[0]?.start();
    await pair.syncer.caughtUp();
    await until(async () => (await pair.syncer.code('/readyz')) === 200, 'etcd-syncer to be ready');
  });

  longTest('at a start with nothing to write delays readiness only until it is back', async () => {
    await using pair = await Pair.start(both);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    await pair.destination.members[0]?.stop();
    pair.syncer.start();
    await expectReported(pair.syncer, 'DEST_UNREACHABLE');
    pair.destination.members[0]?.start();
    await until(async () => (await pair.syncer.code('/readyz')) === 200, 'etcd-syncer to be ready');
  });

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

  longTest('stops with DEST_UNAUTHORISED when no user is given', async () => {
    await using pair = await Pair.start(both);
    await enableAuth(pair.destination);
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_UNAUTHORISED');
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

  test('renews tokens that expire every two seconds, without errors or loss', async () => {
    await using pair = await Pair.start({
      ...both,
      destinationFlags: ['--auth-token-ttl=2'],
      syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: PASSWORD } },
    });
    await enableAuth(pair.destination);
    pair.syncer.start(['--dest-user=root']);
    await pair.syncer.caughtUp();
    for (const value of ['first', 'second']) {
      await pair.source.etcdctl(['put', 'renewed', value]);
      await waitForValue(pair.destination, 'renewed', value);
      // Longer than the TTL of an idle token.
      await new Promise(resolve => setTimeout(resolve, 4_000));
    }
    expect((await pair.syncer.status()).last_errors).toEqual([]);
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    await expectNoSecrets(pair.syncer, [PASSWORD]);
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
  test('reports DEST_NOSPACE and retries until there is space', async () => {
    await using pair = await Pair.start({
      ...both,
      destinationFlags: ['--quota-backend-bytes=2097152'],
    });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const value = 'x'.repeat(100 * 1024);
    for (let i = 0; i < 40; i += 1) await pair.source.etcdctl(['put', 'fills'], `${i}${value}`);
    await expectReported(pair.syncer, 'DEST_NOSPACE');
    expect(await pair.syncer.code('/readyz')).toBe(503);
    await freeSpace(pair);
    expect(await pair.settledDifferences()).toEqual([]);
    await until(async () => (await pair.syncer.code('/readyz')) === 200, 'etcd-syncer to be ready');
  });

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

  longTest('stops with DEST_LIMITS and suggests --max-request-bytes, which fixes it', async () => {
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

  test('stops with DEST_TOO_LARGE for a value that fits in no request, and neither writes nor logs it', async () => {
    await using pair = await Pair.start({
      ...both,
      destinationFlags: ['--max-request-bytes=65536'],
      syncerArgs: ['--max-request-bytes=64KiB'],
    });
    await pair.source.etcdctl(['put', 'large'], 'x'.repeat(100 * 1024));
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_TOO_LARGE');
    expect(pair.syncer.output).not.toContain('xxxx');
    expect(await pair.destination.etcdctl(['get', 'large'])).toBe('');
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
  test('foreign keys stop with DEST_NOT_EMPTY; merge keeps them, also when a later start compares keys', async () => {
    await using pair = await Pair.start(both);
    await pair.destination.etcdctl(['put', 'foreign', 'key']);
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_NOT_EMPTY');
    pair.syncer.start(['--on-nonempty=merge', '--auth=skip']);
    await pair.source.etcdctl(['put', 'ours', 'key']);
    await waitForValue(pair.destination, 'ours', 'key');
    await pair.syncer.caughtUp();
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await until(() => pair.syncer.output.includes('"msg":"seeded"'), 'the comparison to finish');
    await waitForValue(pair.destination, 'foreign', 'key');
    const { code, report } = await checkPair(pair);
    expect([code, report.foreign.keys]).toEqual([0, 1]);
  });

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

  longTest('prune deletes foreign keys', async () => {
    await using pair = await Pair.start(both);
    await pair.destination.etcdctl(['put', 'foreign', 'key']);
    pair.syncer.start(['--on-nonempty=prune']);
    expect(await pair.settledDifferences()).toEqual([]);
    expect((await readContents(pair.destination.endpoints)).keys.size).toBe(
      (await readContents(pair.source.endpoints)).keys.size,
    );
  });

  test('keys from a different filter stop with DEST_NOT_EMPTY; prune adds the newly included keys', async () => {
    await using pair = await Pair.start(both);
    await pair.source.etcdctl(['put', 'a/1', 'old']);
    await pair.source.etcdctl(['put', 'b/1', 'old']);
    pair.syncer.start(['--prefix=a/']);
    await waitForValue(pair.destination, 'a/1', 'old');
    await pair.syncer.caughtUp();
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    pair.syncer.start();
    await expectStop(pair.syncer, 'DEST_NOT_EMPTY');
    pair.syncer.start(['--on-nonempty=prune']);
    await waitForValue(pair.destination, 'b/1', 'old');
    expect(await pair.settledDifferences()).toEqual([]);
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    pair.syncer.start();
    await pair.source.etcdctl(['put', 'b/1', 'new']);
    await waitForValue(pair.destination, 'b/1', 'new');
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

/** Compacts, defragments and disarms the alarm, as an operator would. */
async function freeSpace({ destination }: Pair): Promise<void> {
  const status = await destination.etcdctl(['endpoint', 'status', '-w', 'fields']);
  const revision = /"Revision" : (\d+)/.exec(status)?.[1] ?? '';
  await destination.etcdctl(['compact', revision, '--physical']);
  await destination.etcdctl(['defrag']);
  await destination.etcdctl(['alarm', 'disarm']);
}

async function putMany({ source }: Pair, count: number): Promise<void> {
  const load: Promise<string>[] = [];
  for (let i = 0; i < count; i += 20) {
    const puts = Array.from({ length: 20 }, (_, j) => `put k${i + j} v`).join('\n');
    load.push(source.etcdctl(['txn'], `\n${puts}\n\n\n`));
  }
  await Promise.all(load);
}
