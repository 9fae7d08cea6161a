// @module-tag ci

import { describe, expect, test } from 'vitest';
import type { Finding } from '../../../src/base/errors/finding.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { checkVariables } from '../../../src/config/warnings.ts';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { maxRequestBytes, maxTxnOps } from '../../../src/etcd/client/request-limits.ts';
import { checkPatchLevel } from '../../../src/etcd/client/supported-releases.ts';
import { checkPeerPort } from '../../../src/learner/preflight/certificate.ts';
import { checkDestinationContents } from '../../../src/mirror/preflight/destination.ts';
import { checkRemoteAdmin } from '../../../src/preflight/host.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { GrpcProxy } from '../../kit/grpc-proxy.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { Pair } from '../../kit/pair.ts';
import { freePort } from '../../kit/ports.ts';
import { Program } from '../../kit/program.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { both } from '../../replication/bad-input-helpers.ts';
import { FakeDestination } from '../writer/fake-destination.ts';

const releases = await releasesForLongSuites(1);

/**
 * Runs `preflight` with a pair's clusters and ports. `states` maps each check to its code or state.
 */
async function preflight({ source, destination, syncer }: Pair, ...args: string[]) {
  const given = new Set(args.map(flagName));
  const defaults = [
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--dest-endpoints=${destination.endpoints.join(',')}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--http-listen=${syncer.httpAddress}`,
    `--data-dir=${syncer.dataDir}`,
    '--log-max-size=64MiB',
    '--json',
  ].filter(arg => !given.has(flagName(arg)));
  await using program = new Program(['preflight', ...defaults, ...args]);
  const code = await program.exited();
  expect(program.stderr).toBe('');
  const { findings } = JSON.parse(program.stdout) as { findings: Finding[] };
  const states = Object.fromEntries(
    findings.map(({ check, state, code: name }) => [check, name ?? state]),
  );
  return { code, findings, states };
}

function flagName(arg: string): string {
  return arg.split('=', 1)[0] ?? arg;
}

async function revisionOf(cluster: EtcdCluster): Promise<unknown> {
  const [member] = JSON.parse(
    await cluster.etcdctl(['endpoint', 'status', '--write-out=json']),
  ) as { Status: { header: { revision: number } } }[];
  return member?.Status.header.revision;
}

nightlyTest('variant')('warns about peer certificates when the peer port does not use TLS', () => {
  const states = (flags: GivenFlags) =>
    checkPeerPort(loadConfig(flags, {})).map(({ code }) => code);
  const files = { peerTrustedCaFile: '/tls/ca.pem' };
  expect(states({ ...files, listenPeerUrls: 'http://a:1' })).toEqual(['PEER_PORT_PLAIN']);
  expect(states({ ...files, listenPeerUrls: 'http://a:1,https://a:2' })).toEqual([]);
  expect(states({ listenPeerUrls: 'http://a:1' })).toEqual([]);
});

nightlyTest('variant')(
  'warns in advance if admin requests are disabled, since a promotion needs them',
  () => {
    const codes = (flags: GivenFlags) =>
      checkRemoteAdmin(loadConfig(flags, {})).map(({ code, state }) => code ?? state);
    expect(codes({})).toEqual(['notice']);
    expect(codes({ httpTokenFile: '/token' })).toEqual([]);
    expect(codes({ httpClientCaFile: '/ca.pem' })).toEqual([]);
  },
);

nightlyTest('variant')(
  'names a mistyped variable without its value, and ignores Kubernetes Service variables',
  () => {
    const environment = {
      ETCD_SYNCER_DEST_PASWORD: 'secret',
      ETCD_SYNCER_DEST_PASSWORD: 'secret',
      ETCD_SYNCER_DEST_ENDPOINTS: 'a:1',
      ETCD_SYNCER_PORT: 'tcp://10.0.0.1:9380',
      ETCD_SYNCER_SERVICE_HOST: '10.0.0.1',
      ETCD_SYNCER_SERVICE_PORT: '9380',
      ETCD_SYNCER_SERVICE_PORT_HTTP: '9380',
      ETCD_SYNCER_PORT_9380_TCP: 'tcp://10.0.0.1:9380',
      ETCD_SYNCER_PORT_9380_TCP_ADDR: '10.0.0.1',
      ETCD_SYNCER_PEER_SERVICE_HOST: '10.0.0.2',
    };
    expect(checkVariables(environment)).toEqual([
      {
        check: 'environment',
        state: 'warning',
        text: 'no option matches ETCD_SYNCER_DEST_PASWORD',
      },
    ]);
  },
);

nightlyTest('variant')(
  'asks for a later 3.5 patch first if 3.6 would not start with the learner present',
  () => {
    expect(checkPatchLevel(['3.5.30', '3.5.25'])?.code).toBe('SOURCE_PATCH_FIRST');
    expect(checkPatchLevel(['3.4.23', '3.5.26', '3.6.14', '3.7.1'])).toBeUndefined();
  },
);

test('warns that pruning after a merge deletes foreign keys', async () => {
  const merged = checkpointWith({ index: 1, term: 1, revision: 1 });
  const destination = new FakeDestination();
  destination.version = 1;
  destination.checkpoint = encodeCheckpoint(checkpointWith({ ...merged, keepsForeign: true }));
  const checkWith = (onNonempty: string): Promise<Finding> =>
    checkDestinationContents(
      loadConfig({ onNonempty }, {}),
      destination as unknown as EtcdClient,
      1n,
    );
  expect(await checkWith('prune')).toMatchObject({ state: 'warning', code: 'DEST_NOT_EMPTY' });
  for (const mode of ['refuse', 'merge']) expect((await checkWith(mode)).state).toBe('ok');
});

describe('preflight', () => {
  test('passes without changing anything', async () => {
    await using pair = await Pair.start(both);
    await pair.destination.etcdctl(['del', 'nothing']);
    const before = [await revisionOf(pair.source), await revisionOf(pair.destination)];
    const first = await preflight(pair);
    expect(first.states).toEqual({
      operators: 'notice',
      'http port': 'ok',
      MTU: 'ok',
      'source peer MTU': 'ok',
      'disk space': 'ok',
      disk: expect.stringMatching(/^(ok|DISK_SLOW)$/),
      'source members': 'ok',
      'source clocks': 'ok',
      seat: 'ok',
      'data directory': 'ok',
      'source rights': 'ok',
      'source v2 API': 'ok',
      'source space': 'ok',
      'snapshot space': 'ok',
      'source reaches us': 'ok',
      'without a seat': 'ok',
      'destination members': 'ok',
      'destination clocks': 'ok',
      'destination health': 'ok',
      'destination rights': 'ok',
      'destination contents': 'ok',
      'destination quota': 'ok',
      revisions: 'DEST_REVISION_LOW',
      'other etcd-syncers': 'ok',
      'limit of operations': 'ok',
      'limit of bytes': 'ok',
    });
    expect(first.code).toBe(0);
    expect([await revisionOf(pair.source), await revisionOf(pair.destination)]).toEqual(before);
    const bytes = first.findings.find(({ check }) => check === 'limit of bytes');
    expect(bytes?.text).toContain('standby accepts 1.5 MiB, the primary accepts 1.5 MiB');
  });

  nightlyTest('variant')('checks a destination whose client port serves only gRPC', async () => {
    const http = `http://127.0.0.1:${await freePort()}`;
    const destinationFlags = [`--listen-client-http-urls=${http}`];
    await using pair = await Pair.start({ ...both, destinationFlags });
    const { code, findings, states } = await preflight(pair);
    expect(states).toMatchObject({ 'destination members': 'ok', 'destination contents': 'ok' });
    const members = findings.find(({ check }) => check === 'destination members');
    expect(members?.text).toContain(both.destination.version);
    expect(code).toBe(0);
  });

  test("compares the options with the destination's limits", async () => {
    await using pair = await Pair.start({
      ...both,
      destinationFlags: ['--max-txn-ops=100', '--max-request-bytes=1048576'],
    });
    const usual = await preflight(pair);
    expect(usual.code).toBe(3);
    expect(usual.states).toMatchObject({
      'limit of operations': 'DEST_LIMITS',
      'limit of bytes': 'DEST_LIMITS',
    });
    const lowered = await preflight(pair, '--max-txn-ops=100', '--max-request-bytes=1MiB');
    expect(lowered.code).toBe(0);
    expect(lowered.states).toMatchObject({
      'limit of operations': 'ok',
      'limit of bytes': 'LIMITS_DIFFER',
    });
  });

  test('tells a user without the root role what will not work', async () => {
    await using pair = await Pair.start(both);
    const { source, destination } = pair;
    const asRoot = [
      ['user', 'add', 'root:root-password'],
      ['user', 'grant-role', 'root', 'root'],
      ['auth', 'enable'],
    ];
    for (const args of asRoot) await source.etcdctl(args);
    for (const args of [
      ['user', 'add', 'root:root-password'],
      ['user', 'grant-role', 'root', 'root'],
      ['user', 'add', 'some:some-password'],
      ['role', 'add', 'some'],
      ['role', 'grant-permission', '--prefix=true', 'some', 'readwrite', ''],
      ['user', 'add', 'none:none-password'],
      ['user', 'grant-role', 'some', 'some'],
      ['auth', 'enable'],
    ]) {
      await destination.etcdctl(args);
    }
    const atSource = async (...args: string[]) =>
      (await preflight(pair, ...args)).states['source rights'];
    expect(await atSource('--source-user=root:root-password')).toBe('ok');
    const refused = await preflight(pair, '--source-user=root:wrong');
    expect(refused.states.source).toBe('SOURCE_UNAUTHORISED');
    const anonymous = await preflight(pair, '--dest-user=root:root-password');
    // This release lists members only to authenticated users, so `run` would fail here too.
    expect(anonymous.states.source).toBe('SOURCE_UNAUTHORISED');
    const as = async (login: string) =>
      (await preflight(pair, `--dest-user=${login}`)).states['destination rights'];
    expect(await as('root:root-password')).toBe('ok');
    {
      const { programs, endpoints } = destination;
      await using proxy = await GrpcProxy.start({ programs, endpoints });
      const login = '--dest-user=root:root-password';
      const viaProxy = await preflight(pair, login, `--dest-endpoints=${proxy.url}`);
      expect(viaProxy.states['destination rights']).toBe('DEST_LEASES_END');
    }
    expect(await as('some:some-password')).toBe('DEST_PERMISSION');
    expect(await as('none:none-password')).toBe('DEST_PERMISSION');
    expect(await as('root:wrong-password')).toBe('DEST_UNAUTHORISED');
    expect((await preflight(pair)).states['destination rights']).toBe('DEST_UNAUTHORISED');
  });
});

test('reports the permissions of a source user who logs in with a certificate', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('clients');
  const ca = certs.write('ca.crt', authority.pem);
  const root = await certs.issue(authority, 'root', { name: 'root' });
  await using pair = await Pair.start({
    ...both,
    sourceTls: {
      client: [
        '--client-cert-auth',
        `--trusted-ca-file=${ca}`,
        `--cert-file=${root.cert}`,
        `--key-file=${root.key}`,
      ],
    },
    ctlFlags: [`--cacert=${ca}`, `--cert=${root.cert}`, `--key=${root.key}`],
  });
  for (const command of [
    'user add root:password',
    'user grant-role root root',
    'user add reader:password',
    'role add reader',
    'role grant-permission --from-key reader read \x01',
    'user grant-role reader reader',
    'user add none:password',
    'auth enable',
  ]) {
    await pair.source.etcdctl(command.split(' '));
  }
  const rightsOf = async (name: string) => {
    const { cert, key } = await certs.issue(authority, 'login', { name });
    const tls = [`--source-cacert=${ca}`, `--source-cert=${cert}`, `--source-key=${key}`];
    const { findings } = await preflight(pair, ...tls);
    return findings.find(({ check }) => check === 'source rights');
  };
  const lacksRoot = { state: 'warning', code: 'SOURCE_PERMISSION' };
  expect([await rightsOf('root'), await rightsOf('reader'), await rightsOf('none')]).toMatchObject([
    { state: 'ok', text: expect.stringContaining('has the root role') },
    lacksRoot,
    lacksRoot,
  ]);
});

describe('probing request limits', () => {
  test.each(releases)('finds the limits of etcd $version', async programs => {
    await using plain = await EtcdCluster.start({ programs });
    await using other = await EtcdCluster.start({
      programs,
      flags: ['--max-txn-ops=517', '--max-request-bytes=3000000'],
    });
    const found = async ({ endpoints }: { readonly endpoints: readonly string[] }) => {
      const login = { tls: undefined, user: undefined, password: undefined };
      const client = new EtcdClient({ endpoints, ...login });
      try {
        return [await maxRequestBytes(client), await maxTxnOps(client)];
      } finally {
        client.close();
      }
    };
    await using large = await EtcdCluster.start({
      programs,
      flags: ['--max-txn-ops=20000', '--max-request-bytes=33554432'],
    });
    expect(await found(large)).toEqual([
      { value: 15.5 * 1024 * 1024, isExact: false },
      { value: 8_192, isExact: false },
    ]);
    expect(await found(plain)).toEqual([
      { value: 1_572_864, isExact: true },
      { value: 128, isExact: true },
    ]);
    expect(await found(other)).toEqual([
      { value: 3_000_000, isExact: true },
      { value: 517, isExact: true },
    ]);

    const viaProxy = async ({ endpoints }: EtcdCluster, ...flags: string[]) => {
      await using proxy = await GrpcProxy.start({ programs, endpoints, flags });
      return await found({ endpoints: [proxy.url] });
    };
    const [bytes, ops] = await viaProxy(other);
    expect(bytes).toEqual({ value: 1_572_864, isExact: true });
    expect(ops).toEqual({ value: 517, isExact: true });
    const [raised] = await viaProxy(other, '--max-send-bytes=4000000');
    expect(raised).toEqual({ value: 3_000_000, isExact: true });
  });

  nightlyTest('variant').each(releases)(
    'neither allocates nor uploads the oversized read, with etcd $version',
    async programs => {
      await using cluster = await EtcdCluster.start({ programs });
      await using link = await FaultLink.start(cluster.endpoints[0], { records: true });
      link.set({ delayMs: 30, bytesPerSecond: 400_000 });
      const login = { tls: undefined, user: undefined, password: undefined };
      using client = new EtcdClient({ endpoints: [link.url], ...login });
      const before = process.memoryUsage().arrayBuffers;
      for (let i = 0; i < 3; i += 1) {
        expect(await maxRequestBytes(client)).toEqual({ value: 1_572_864, isExact: true });
        expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(2 ** 23);
      }
      expect(Buffer.concat(link.recorded.flatMap(({ sent }) => sent)).length).toBeLessThan(2 ** 21);
    },
  );
});
