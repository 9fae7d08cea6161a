// @module-tag ci

import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import { cleanEnvironment, EtcdCluster, type EtcdMember } from '../../kit/cluster.ts';
import { clientFlags, tlsFlags } from '../../kit/etcd-pki.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { freePort } from '../../kit/ports.ts';
import { Program } from '../../kit/program.ts';
import { runCommand } from '../../kit/run-command.ts';
import { type Certificate, MAIN_ROWS, MORE_ROWS, PASSWORD, type Row, root } from './rows.ts';

const programs = await binariesFor('3.6');
const KEY = '/the-key';

test.each(Object.entries(MAIN_ROWS))('etcdctl and etcd-syncer agree on %s', (_, row) =>
  compare(row),
);

describe.each(Object.entries(MORE_ROWS))('%s', (_, rows) => {
  nightlyTest('foreign-program').each(Object.entries(rows))('%s', (_, row) => compare(row));
});

/** Has both programs list the cluster's key, with the same flags and variables. */
async function compare(row: Row): Promise<void> {
  using folder = new CertificateFolder();
  const server = await issue({ name: 'server', ...(row.server !== 'without TLS' && row.server) });
  await using cluster = await startCluster(row, server, folder);
  await prepare(row, cluster);
  await using silent = createServer(socket => socket.resume().on('error', () => socket.destroy()));
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  const { endpoints = 'https://127.0.0.1:PORT' } = row;
  const settings = Object.entries({
    endpoints: endpoints
      .replaceAll('PORT', portOf(cluster))
      .replace('SILENT', `${(silent.address() as AddressInfo).port}`)
      .replace('DEAD', `${await freePort()}`),
    ...(await writeClientFiles(row, server.leaf, folder)),
    ...row.login,
  });
  const flags: string[] = [];
  const variables = installSystemCa(row, folder);
  for (const [name, value] of settings) {
    if (row.usesVariables) variables[`ETCDCTL_${name.toUpperCase()}`] = value;
    else flags.push(`--${name}=${value}`);
  }

  await using syncer = new Program(
    ['history', '--from-cluster', `--work-dir=${folder.dir}`, ...flags],
    variables,
  );
  // etcdctl reports a failed handshake only at its timeout.
  const timeout = row.etcdctl === undefined ? '20s' : '2s';
  const printed = await runCommand(
    programs.etcdctl,
    [
      'get',
      KEY,
      '--print-value-only',
      '--dial-timeout=20s',
      `--command-timeout=${timeout}`,
      ...flags,
    ],
    { env: { ...cleanEnvironment(), ...variables } },
  ).catch(String);
  expect(printed).toMatch(row.etcdctl ?? /^value\n$/);
  expect((await syncer.exited()) === 0, syncer.stderr).toBe(row.syncer === undefined);
  if (row.syncer === undefined) expect(syncer.stdout).toContain(KEY);
  else expect(syncer.stderr).toMatch(row.syncer);
  for (const secret of [PASSWORD, 'PRIVATE KEY']) expect(syncer.stderr).not.toContain(secret);
}

type Issued = Record<'leaf' | 'cert' | 'key', string>;

async function issue(options: Certificate & { name: string }): Promise<Issued> {
  const { issuer = root, hasChain } = options;
  const { cert: leaf, key } = await issuer.issue(options);
  return { leaf, cert: hasChain ? leaf + issuer.pem : leaf, key };
}

async function startCluster(
  row: Row,
  server: Issued,
  folder: CertificateFolder,
): Promise<EtcdCluster> {
  const ca = folder.write('root.crt', root.pem);
  const own = {
    ca,
    cert: folder.write('server.crt', server.cert),
    key: folder.write('server.key', server.key),
  };
  const admin = { ca, ...(await folder.issue(root, 'admin', { name: 'admin' })) };
  return await EtcdCluster.start({
    programs,
    flags: ['--heartbeat-interval=10', '--election-timeout=100', ...(row.serverFlags ?? [])],
    tls:
      row.server === 'without TLS' ? {} : { client: ['--client-cert-auth', ...tlsFlags('', own)] },
    ctlFlags: [...clientFlags('', admin), '--insecure-skip-tls-verify'],
  });
}

async function prepare(row: Row, cluster: EtcdCluster): Promise<void> {
  if (row.endpoints?.includes('[')) {
    const member = cluster.members[0] as EtcdMember;
    await member.stop();
    member.start([`--listen-client-urls=${member.clientUrl},https://[::1]:${portOf(cluster)}`]);
    await cluster.ready();
  }
  await cluster.etcdctl(['put', KEY, 'value']);
  if (row.login === undefined) return;
  await cluster.etcdctl(['user', 'add', 'root', `--new-user-password=${PASSWORD}`]);
  await cluster.etcdctl(['auth', 'enable']);
}

function portOf({ endpoints: [url = ''] }: EtcdCluster): string {
  return new URL(url).port;
}

async function writeClientFiles(
  row: Row,
  serverCert: string,
  folder: CertificateFolder,
): Promise<Record<string, string>> {
  const { cert, key } = await issue({ name: 'client', ...row.client });
  const usual = { cacert: root.pem, cert, key };
  const paths: Record<string, string> = {};
  for (const [flag, contents] of Object.entries({ ...usual, ...row.files?.(usual, serverCert) })) {
    if (contents === undefined) continue;
    paths[flag] = folder.path(flag);
    writeFileSync(folder.path(flag), contents, { mode: 0o600 });
  }
  return paths;
}

function installSystemCa({ systemCa }: Row, folder: CertificateFolder): Record<string, string> {
  if (systemCa === undefined) return {};
  mkdirSync(folder.path('system'));
  const file = folder.write('system/company.crt', root.pem);
  return { [systemCa]: systemCa === 'SSL_CERT_FILE' ? file : folder.path('system') };
}
