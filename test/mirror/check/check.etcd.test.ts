// @module-tag ci
// @module-tag data-safety

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { nightlyTest } from '../../kit/nightly.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { bulkKey, fill } from '../../kit/bulk.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { Load, PAUSE_MS } from '../../kit/load.ts';
import { Pair } from '../../kit/pair.ts';
import { checkPair, endpointsOf, runCheck } from './run-check.ts';

const all = await availableReleases();
const release = all.find(({ version }) => version === '3.5.30') ?? all.at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const programs = release;

const TIMEOUT_MS = 300_000;

async function startPair(...syncerArgs: readonly string[]): Promise<Pair> {
  const pair = await Pair.start({ source: programs, destination: programs, syncerArgs });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  return pair;
}

/** Waits until the destination has everything written to the source so far. */
async function waitForReplication(pair: Pair, markKey = 'arrived'): Promise<void> {
  const mark = String(Date.now());
  await pair.source.etcdctl(['put', markKey, mark]);
  const revision = await revisionOf(pair.source);
  await pair.syncer.until(status => status.positions.source_revision >= revision);
  await pair.syncer.caughtUp();
}

async function revisionOf(cluster: EtcdCluster): Promise<number> {
  const printed = await cluster.etcdctl(['get', 'x', '-w', 'json']);
  return (JSON.parse(printed) as { header: { revision: number } }).header.revision;
}

describe('with an idle source', () => {
  test(
    'finds direct writes to the destination although the checkpoint does not move',
    async () => {
      await using pair = await startPair();
      await fill({ endpoints: pair.source.endpoints, from: 0, to: 300 }, String);
      await waitForReplication(pair);
      expect(await checkPair(pair)).toMatchObject({ code: 0, report: { differences: 0 } });

      await pair.destination.etcdctl(['del', bulkKey(5)]);
      await pair.destination.etcdctl(['put', bulkKey(6), 'very secret']);
      const { code, report, stdout, stderr } = await checkPair(pair);
      expect([code, report.differences]).toEqual([1, 2]);
      expect(report.first).toMatchObject([
        { kind: 'key-missing', subject: bulkKey(5) },
        {
          kind: 'value',
          subject: bulkKey(6),
          source: '1 bytes, sha256 e7f6c011776e',
          destination: expect.stringMatching(/^11 bytes, sha256 [0-9a-f]{12}$/),
        },
      ]);
      expect(stdout + stderr).not.toContain('very secret');

      // --keys-only ignores values.
      expect((await checkPair(pair, ['--keys-only'])).report.by_kind).toMatchObject({
        'key-missing': 1,
        value: 0,
      });
      // Text output, with a limit below the number of differences.
      const shown = await runCheck([...endpointsOf(pair), '--limit=1']);
      expect(shown.code).toBe(1);
      expect(shown.stdout).toContain('2 differences: 1 key-missing, 1 value.');
      expect(shown.stdout).toContain('and 1 more');

      // This instance has admin requests disabled.
      const forbidden = await runCheck([...endpointsOf(pair), '--repair', '--yes']);
      expect([forbidden.code, forbidden.stderr]).toEqual([
        3,
        expect.stringContaining('HTTP_FORBIDDEN'),
      ]);
      const none = await runCheck(endpointsOf(pair).slice(0, 1));
      expect([none.code, none.stderr]).toEqual([2, expect.stringContaining('--dest-endpoints')]);
    },
    TIMEOUT_MS,
  );

  nightlyTest('variant')(
    'reports a missing user as certain with a running instance, and as unsettled without one',
    async () => {
      await using pair = await startPair();
      await pair.source.etcdctl(['user', 'add', 'ann:secret']);
      await waitForReplication(pair);
      await pair.destination.etcdctl(['user', 'delete', 'ann']);
      expect(await checkPair(pair)).toMatchObject({
        code: 1,
        report: { unsettled: 0, first: [{ kind: 'user-missing', subject: 'ann' }] },
      });
      for (const skip of ['--no-auth', '--auth=skip', '--dest-keep-users=ann']) {
        expect((await checkPair(pair, [skip])).code).toBe(0);
      }
      // Reading users creates raft entries, and the checkpoint does not advance past them
      // immediately.
      for (const [args, code] of [
        [await listenAsPod(), 'TLS_NAME'],
        [['--http-listen=127.0.0.1:1'], 'STATUS_UNREACHABLE'],
      ] as const) {
        const alone = await checkPair(pair, [...args, '--wait=1']);
        expect([alone.code, alone.report.unsettled, alone.report.differences]).toEqual([3, 1, 0]);
        expect(alone.report.first_unsettled).toMatchObject([{ kind: 'user-missing' }]);
        expect(alone.stderr.split(code)).toHaveLength(2);
      }
    },
    TIMEOUT_MS,
  );
});

nightlyTest('variant')(
  'compares only replicated keys, under their destination names',
  async () => {
    const filter = ['--prefix=/a/', '--exclude-prefix=/a/tmp/', '--dest-prefix=/z/'];
    await using pair = await startPair(...filter);
    const { source, destination } = pair;
    for (const key of ['/a/1', '/a/2', '/a/x/3', '/a/tmp/4', '/b/5']) {
      await source.etcdctl(['put', key, key]);
    }
    // At a shared destination, no user or role of the others is listed for deletion.
    await destination.etcdctl(['put', '/other', 'not ours']);
    await destination.etcdctl(['role', 'add', 'theirs']);
    await destination.etcdctl(['user', 'add', 'their-app:secret']);
    await destination.etcdctl(['role', 'add', 'tenant']);
    await destination.etcdctl(['role', 'grant-permission', 'tenant', 'read', '/other']);
    await destination.etcdctl(['user', 'add', 'tenant:secret']);
    await destination.etcdctl(['user', 'grant-role', 'tenant', 'tenant']);
    await source.etcdctl(['role', 'add', 'app']);
    await source.etcdctl(['role', 'grant-permission', 'app', 'readwrite', '--prefix', '/a/']);
    await source.etcdctl(['role', 'grant-permission', 'app', 'read', '/other']);
    await waitForReplication(pair, '/a/9');
    const equal = await checkPair(pair, filter);
    expect(equal).toMatchObject({
      code: 0,
      report: {
        compared: { keys: 4 },
        foreign: { keys: 0, users: [], roles: [] },
      },
    });
    const role = await destination.etcdctl(['role', 'get', 'app']);
    expect(role).toContain('[/z/, /z0)');
    expect(role).not.toMatch(/\/a\/|\/other/);
    // Without the filter, the two sides have different keys.
    expect((await checkPair(pair)).code).toBe(1);

    await destination.etcdctl(['put', '/z/x/3', 'wrong']);
    await destination.etcdctl(['put', '/z/extra', 'wrong']);
    const { report } = await checkPair(pair, filter);
    expect(report.first.map(({ kind, subject }) => `${kind} ${subject}`)).toEqual([
      'key-extra /z/extra',
      'value /z/x/3',
    ]);
    const narrow = await checkPair(pair, [...filter, '--only-prefix=/a/x/']);
    expect(narrow.report).toMatchObject({ differences: 1, compared: { keys: 1 } });
    const merged = await checkPair(pair, [...filter, '--on-nonempty=merge']);
    expect(merged.report).toMatchObject({ differences: 1, foreign: { keys: 1 } });
    const outside = await runCheck([...endpointsOf(pair), ...filter, '--only-prefix=/b/']);
    expect([outside.code, outside.stderr]).toEqual([
      2,
      expect.stringContaining('--only-prefix matches no keys'),
    ]);
  },
  TIMEOUT_MS,
);

test(
  'needs root users when auth is enabled on both sides, and names the side that refuses',
  async () => {
    const users = ['--source-user=root:source', '--dest-user=root:destination'];
    await using pair = await Pair.start({
      source: programs,
      destination: programs,
      syncerArgs: users,
    });
    const { source, destination, syncer } = pair;
    for (const [cluster, password] of [
      [source, 'source'],
      [destination, 'destination'],
    ] as const) {
      await cluster.etcdctl(['user', 'add', `root:${password}`]);
      await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
    }
    await source.etcdctl(['user', 'add', 'ann:secret']);
    await source.etcdctl(['put', 'k', 'v']);
    await source.etcdctl(['auth', 'enable']);
    await destination.etcdctl(['auth', 'enable']);
    syncer.start();
    await syncer.caughtUp();
    const equal = await checkPair(pair, users);
    expect([equal.code, equal.report.first], equal.stderr).toEqual([0, []]);
    expect(equal.report.compared).toMatchObject({ keys: 1, users: 2 });

    destination.ctlFlags = ['--user=root:destination'];
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-logins-'));
    try {
      const file = join(dir, 'logins');
      writeFileSync(file, '# who\nann:secret\nnobody:x\n', { mode: 0o600 });
      const args = [...users, `--logins=${file}`];
      expect((await checkPair(pair, args)).report).toMatchObject({
        result: 'unknown',
        differences: 0,
        compared: { logins: 1 },
        not_confirmed: [expect.stringContaining('"nobody"')],
      });
      await destination.etcdctl(['user', 'passwd', 'ann', '--interactive=false'], 'other\n');
      const { code, report, stdout, stderr } = await checkPair(pair, args);
      expect([code, report.first]).toMatchObject([
        1,
        [{ kind: 'login', subject: 'ann', source: 'logs in', destination: 'refused' }],
      ]);
      expect(stdout + stderr).not.toContain('secret');
      const without = await runCheck([...endpointsOf(pair), ...users, '--logins=/nowhere']);
      expect([without.code, without.stderr]).toEqual([2, expect.stringContaining('CONFIG_FILE')]);
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
    await destination.etcdctl(['user', 'delete', 'ann']);
    expect((await checkPair(pair, users)).report.first).toMatchObject([
      { kind: 'user-missing', subject: 'ann' },
    ]);
    for (const [args, code] of [
      [users.slice(1), 'SOURCE_UNAUTHORISED'],
      [['--source-user=ann:secret', ...users.slice(1)], 'SOURCE_PERMISSION'],
      [[...users.slice(0, 1), '--dest-user=root:wrong'], 'DEST_UNAUTHORISED'],
    ] as const) {
      const refused = await runCheck([...endpointsOf(pair), ...args]);
      expect([refused.code, refused.stderr]).toEqual([3, expect.stringContaining(code)]);
    }
  },
  TIMEOUT_MS,
);

nightlyTest('variant')(
  '--check-interval reports differences through metrics and an error',
  async () => {
    await using pair = await startPair(
      '--check-interval=1s',
      '--check-max-rate=0',
      '--check-max-load=100',
    );
    await fill({ endpoints: pair.source.endpoints, from: 0, to: 300 }, String);
    await waitForReplication(pair);
    await using load = new Load({
      endpoints: pair.source.endpoints,
      seed: 9,
      workers: 1,
      pauseMs: PAUSE_MS,
    });
    try {
      await untilMetric(pair, 'etcd_syncer_check_keys', keys => keys > 300);
      const since = Date.now() / 1_000;
      const last = 'etcd_syncer_check_last_success_timestamp_seconds';
      await untilMetric(pair, last, at => at > since);
      const ofValues = 'etcd_syncer_check_differences{kind="value"}';
      expect(await metricOf(pair, ofValues)).toBe(0);
      expect(await metricOf(pair, 'etcd_syncer_check_coverage_ratio')).toBe(1);
      expect(pair.syncer.output).not.toContain('CHECK_DIFFERENT');

      await pair.destination.etcdctl(['put', bulkKey(7), 'wrong']);
      await untilMetric(pair, ofValues, count => count === 1);
      await pair.syncer.until(({ last_errors }) =>
        last_errors.some(
          ({ code, message }) => code === 'CHECK_DIFFERENT' && message.includes(bulkKey(7)),
        ),
      );
      await pair.source.etcdctl(['put', bulkKey(7), 'right']);
      await untilMetric(pair, ofValues, count => count === 0);
    } finally {
      await load.stop();
    }
    expect(await metricOf(pair, 'etcd_syncer_check_failures_total')).toBe(0);
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
  },
  TIMEOUT_MS,
);

nightlyTest('variant')(
  'compares a snapshot file with the destination at that time, ignoring keys changed in between',
  async () => {
    await using pair = await startPair();
    const { source, destination } = pair;
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-snapshot-'));
    try {
      await fill({ endpoints: source.endpoints, from: 0, to: 300 }, String);
      await waitForReplication(pair);
      await destination.etcdctl(['put', bulkKey(3), 'wrong']);
      await destination.etcdctl(['del', bulkKey(4)]);
      await using load = new Load({
        endpoints: source.endpoints,
        seed: 3,
        workers: 2,
        pauseMs: PAUSE_MS,
      });
      await sleep(1_000);
      const file = join(dir, 'backup.db');
      await source.etcdctl(['snapshot', 'save', file]);
      await sleep(1_000);
      await load.stop();
      await waitForReplication(pair, bulkKey(5));
      const clusterId = (await pair.syncer.status()).source.cluster_id;
      const args = [`--snapshot=${file}`, `--cluster-id=${clusterId}`];
      const { code, report, stderr } = await checkPair(pair, args);
      expect(
        report.first.map(({ kind, subject }) => `${kind} ${subject}`),
        stderr,
      ).toEqual([`value ${bulkKey(3)}`, `key-missing ${bulkKey(4)}`]);
      expect(code).toBe(1);
      // The load keeps changing fifty keys of each kind. All other keys can be compared.
      expect(report.compared.keys).toBeGreaterThan(300);
      expect(report.unknown_keys).toBeLessThan(50);

      await destination.etcdctl(['compact', String(await revisionOf(destination))]);
      const gone = await runCheck([...endpointsOf(pair), ...args]);
      expect([gone.code, gone.stderr]).toEqual([3, expect.stringContaining('CHECK_NO_PAIR')]);
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
  TIMEOUT_MS,
);

/**
 * Listens until the test ends, like a pod whose certificate does not cover the loopback address.
 * Returns the flags that point `check` at it.
 */
async function listenAsPod(): Promise<readonly string[]> {
  const folder = new CertificateFolder();
  const authority = await Authority.create('pods');
  const server = createServer(await authority.issue({ name: 'pod', hosts: ['pod.test'] }));
  onTestFinished(() => {
    server.close();
    folder[Symbol.dispose]();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const ca = folder.write('ca.crt', authority.pem);
  return [`--http-url=https://127.0.0.1:${port}`, `--http-server-ca-file=${ca}`];
}

/** Returns NaN if the metric is absent. */
async function metricOf(pair: Pair, name: string): Promise<number> {
  const line = (await pair.syncer.get('/metrics'))
    .split('\n')
    .find(text => text.startsWith(`${name} `));
  return Number(line?.slice(name.length) ?? Number.NaN);
}

async function untilMetric(
  pair: Pair,
  name: string,
  condition: (value: number) => boolean,
): Promise<void> {
  const deadline = Date.now() + 90_000;
  while (!condition(await metricOf(pair, name))) {
    if (Date.now() > deadline)
      throw new Error(`timed out waiting for ${name} to reach the expected value`);
    await sleep(200);
  }
}
