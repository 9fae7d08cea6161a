// @module-tag ci

import { chmodSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Finding } from '../../src/base/errors/finding.ts';
import { binariesFor } from '../kit/binaries.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { CLIENT_ONLY, clientFlags, type Identity, memberTls, tlsFlags } from '../kit/etcd-pki.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';

/* The faults that the simulation does not model. Each run of `preflight` meets several at once. */

const programs = await binariesFor('3.6');
const both = { source: programs, destination: programs };

/** Returns `CHECK: CODE` for each finding that is not ok, or `CHECK: STATE` if it has no code. */
async function preflight(syncer: Syncer, args: readonly string[], env = {}): Promise<string[]> {
  const own = [`--http-listen=${syncer.httpAddress}`, `--data-dir=${syncer.dataDir}`];
  await using program = new Program(['preflight', '--json', ...own, ...args], env);
  await program.exited();
  expect(program.stdout, program.stderr).not.toBe('');
  const findings: Finding[] = JSON.parse(program.stdout).findings;
  return findings
    .filter(({ state }) => state !== 'ok')
    .map(({ check, state, code }) => `${check}: ${code ?? state}`);
}

const endpointsOf = ({ source, destination }: Pair): string[] => [
  `--source-endpoints=${source.endpoints}`,
  `--dest-endpoints=${destination.endpoints}`,
];

/** Returns a function that issues certificates of one CA, which expire in two days. */
async function expiringIssuer(folder: CertificateFolder) {
  const authority = await Authority.create('etcd-ca');
  const ca = folder.write(`${crypto.randomUUID()}.crt`, authority.pem);
  return async (name: string, options = {}): Promise<Identity> => ({
    ca,
    ...(await folder.issue(authority, name, { name, days: 2, ...options })),
  });
}

/** Returns the environment of a program whose clock is a minute ahead. */
function fastClock(folder: CertificateFolder): Record<string, string> {
  const script = 'const { now } = Date; Date.now = () => now() + 60_000;';
  return { NODE_OPTIONS: `--require=${folder.write('clock.cjs', script)}` };
}

test("preflight finds the faults of a mirror's host, certificates, quota and clock", async () => {
  using folder = new CertificateFolder();
  const issue = await expiringIssuer(folder);
  const identity = await issue('member');
  const tls = memberTls({ server: identity, peer: identity });
  await using pair = await Pair.start({
    ...both,
    sourceFlags: ['--quota-backend-bytes=1048576'],
    sourceTls: tls,
    destinationTls: tls,
    ctlFlags: clientFlags('', identity),
    isWatched: true,
  });
  await pair.source.etcdctl(['put', 'large'], 'x'.repeat(900_000));
  const token = folder.write('token', 'a-token-that-everyone-can-read');
  chmodSync(token, 0o644);
  chmodSync(folder.dir, 0o755);
  const args = [
    ...endpointsOf(pair),
    ...clientFlags('source-', identity),
    ...clientFlags('dest-', identity),
    ...tlsFlags('peer-', await issue('client-only', CLIENT_ONLY)),
    '--join',
    `--listen-peer-urls=${pair.syncer.peerUrl}`,
    `--http-token-file=${token}`,
    `--data-dir=${token}/data`,
  ];
  const env = { ...fastClock(folder), ETCD_SYNCER_DEST_PASWORD: 'mistyped' };
  expect(await preflight(pair.syncer, args, env)).toEqual(
    expect.arrayContaining([
      'environment: warning',
      'secret files: SECRET_FILE_EXPOSED',
      'disk: DATA_DIR',
      'peer port: PEER_PORT_PLAIN',
      'peer certificate: TLS_REFUSED',
      'our certificates: TLS_ENDS_SOON',
      'source certificates: TLS_ENDS_SOON',
      'destination certificates: TLS_ENDS_SOON',
      'source space: SOURCE_SPACE',
      'source clocks: CLOCK_SKEW',
      'destination clocks: CLOCK_SKEW',
    ]),
  );
});

test("preflight finds the faults of a replica's certificates and clock, and the verdict its other CA", async () => {
  using folder = new CertificateFolder();
  const primary = await (await expiringIssuer(folder))('primary', { days: 60 });
  const standby = await (await expiringIssuer(folder))('standby');
  await using pair = await ReplicaPair.start({
    programs,
    tls: { client: memberTls({ server: primary, peer: primary }).client ?? [] },
    standbyTls: memberTls({ server: standby, peer: standby }),
    ctlFlags: clientFlags('', primary),
    standbyCtlFlags: clientFlags('', standby),
    syncerArgs: [
      ...clientFlags('source-', primary),
      ...clientFlags('dest-', standby),
      ...tlsFlags('standby-peer-', standby),
    ],
    hasSwitchoverPorts: false,
  });
  const { syncer } = pair;
  await pair.source.etcdctl(['put', '/registry/namespaces/default', 'value']);
  const endpoints = `--dest-endpoints=${pair.members.map(({ clientUrl }) => clientUrl)}`;
  syncer.start([endpoints]);
  await syncer.until(({ conditions = [] }) =>
    conditions.some(({ name, state }) => name === 'clients' && state === 'unmet'),
  );
  const args = [...pair.pairArgs, endpoints, `--listen-peer-urls=${syncer.peerUrl}`];
  expect(await preflight(syncer, args, fastClock(folder))).toEqual(
    expect.arrayContaining(['standby certificates: TLS_ENDS_SOON', 'standby clocks: CLOCK_SKEW']),
  );
});

test('preflight finds the limits that a busy primary would exceed', async () => {
  await using pair = await Pair.start({
    ...both,
    destinationFlags: ['--quota-backend-bytes=1048576'],
    isWatched: true,
  });
  await using _load = new Load({
    endpoints: pair.source.endpoints,
    seed: 1,
    workers: 16,
    pauseMs: PAUSE_MS,
  });
  const args = [
    ...endpointsOf(pair),
    '--join',
    `--listen-peer-urls=${pair.syncer.peerUrl}`,
    '--history-retention=720h',
    '--log-max-size=64MiB',
  ];
  // The write rate is sampled, and a busy machine can stall the load for that long.
  await expect
    .poll(() => preflight(pair.syncer, args), { timeout: 60_000 })
    .toEqual(
      expect.arrayContaining([
        'source log: SNAPSHOT_ROUNDS',
        'history: HISTORY_SHORTENED',
        'destination quota: DEST_NOSPACE',
      ]),
    );
});

test('preflight finds what a proxy or a limited user hides from a watch', async () => {
  await using pair = await Pair.start({ ...both, isWatched: true });
  const { source, syncer } = pair;
  const watch = [...endpointsOf(pair).slice(1), '--source=watch', '--prefix=app/'];
  {
    await using proxy = await GrpcProxy.start({ programs, endpoints: source.endpoints });
    expect(await preflight(syncer, [...watch, `--source-endpoints=${proxy.url}`])).toContain(
      'source proxy: SOURCE_GRPC_PROXY',
    );
  }
  const [, lease] = (await source.etcdctl(['lease', 'grant', '600'])).split(' ');
  for (const command of [
    `put --lease=${lease} other/key value`,
    'user add root:password',
    'user grant-role root root',
    'user add limited:password',
    'role add limited',
    'role grant-permission --prefix limited read app/',
    'user grant-role limited limited',
    'auth enable',
  ]) {
    await source.etcdctl(command.split(' '));
  }
  const login = [`--source-endpoints=${source.endpoints}`, '--source-user=limited:password'];
  expect(await preflight(syncer, [...watch, '--prefix=other/', ...login])).toEqual(
    expect.arrayContaining([
      'source keys: SOURCE_PERMISSION',
      'source leases: SOURCE_PERMISSION',
      'source users: SOURCE_PERMISSION',
    ]),
  );
});
