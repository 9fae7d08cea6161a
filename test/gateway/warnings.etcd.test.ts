// @module-tag ci

import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { required } from '../../src/base/util/required.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { GatewayProcess } from '../kit/gateway.ts';
import { freePort } from '../kit/ports.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';

const programs = required((await releasesForLongSuites(1)).at(-1), 'an etcd release');

test('the status and the log warn if only the standby requires a client certificate', async () => {
  using folder = new CertificateFolder();
  const authority = await Authority.create('ca');
  const ca = folder.write('ca.crt', authority.pem);
  const { cert, key } = await folder.issue(authority, 'etcd', { name: 'etcd' });
  const client = [`--cert-file=${cert}`, `--key-file=${key}`];
  const ctlFlags = [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`];
  const strict = [...client, '--client-cert-auth', `--trusted-ca-file=${ca}`];
  await using source = await EtcdCluster.start({ programs, ctlFlags, tls: { client } });
  await using standby = await EtcdCluster.start({ programs, ctlFlags, tls: { client: strict } });
  await using gateway = await GatewayProcess.start([
    `--source-endpoints=${source.endpoints}`,
    `--source-cacert=${ca}`,
    `--dest-endpoints=${standby.endpoints}`,
    ...ctlFlags.map(flag => flag.replace('--', '--dest-')),
  ]);
  const warning = `clients without a certificate can use ${source.endpoints}, but not ${standby.endpoints}`;
  await until(() => gateway.program.stdout.includes(warning), 'the warning', 90_000);
  await gateway.untilStatusHas(warning);
  expect(await gateway.reaches(source)).toBe(true);
});

test('more clients than open files are rejected, and the gateway keeps working', async () => {
  await using source = await EtcdCluster.start({ programs });
  await using standby = await EtcdCluster.start({ programs });
  const port = await freePort();
  const flags = [`--source-endpoints=${source.endpoints}`, `--dest-endpoints=${standby.endpoints}`];
  await using gateway = await GatewayProcess.start(flags, port);
  await gateway.restart({ launcher: ['prlimit', '--nofile=200'] });
  await gateway.untilServing('source');

  const clients = Array.from({ length: 250 }, () => connect(port, '127.0.0.1'));
  const closeClients = (): void => {
    for (const client of clients) client.destroy();
  };
  onTestFinished(closeClients);
  await gateway.untilStatusHas('"limit":50,"rejected":200');
  expect(gateway.program.stdout).toContain('raise `ulimit -n`');
  closeClients();
  expect(await gateway.reaches(source)).toBe(true);
});
