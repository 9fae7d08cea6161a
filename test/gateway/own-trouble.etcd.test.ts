// @module-tag ci

import { expect, test } from 'vitest';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { GatewayProcess } from '../kit/gateway.ts';
import { programs, run } from '../replication/rehearsal-kit.ts';
import { AS_READER, between, DOWN, WITH_READER } from './kit.ts';

/** Restarts the primary, and then the gateway. Clients must get through after each. */
async function expectBlindService(gateway: GatewayProcess, source: EtcdCluster): Promise<void> {
  const restartPrimary = async (): Promise<void> => {
    await source.members[0]?.stop('SIGKILL');
    await gateway.untilServing(undefined);
    source.members[0]?.start();
    await source.ready();
  };
  for (const restart of [restartPrimary, () => gateway.restart()]) {
    await restart();
    await gateway.until(({ verdict }) => verdict.text.includes('may miss a failover'));
    expect((await gateway.status()).verdict.state).toBe('bad');
    expect(await gateway.reaches(source)).toBe(true);
  }
}

test('a rejected login stops no client', async () => {
  await using source = await EtcdCluster.start({ programs });
  await run(source, ...WITH_READER);
  source.ctlFlags = ['--user=root:pw'];
  await using gateway = await GatewayProcess.start([...between(source, DOWN), ...AS_READER]);
  await gateway.untilServing('source');
  await run(source, 'user delete reader');
  await expectBlindService(gateway, source);
  await run(source, 'user add reader:pw', 'user grant-role reader reader');
  await gateway.until(({ verdict }) => verdict.state === 'warning');
});

test('a certificate is warned of before it expires, and stops no client afterwards', async () => {
  using files = new CertificateFolder();
  const authority = await Authority.create('ca');
  const ca = files.write('ca.crt', authority.pem);
  const { cert, key } = await files.issue(authority, 'member', { name: 'member' });
  await using source = await EtcdCluster.start({
    programs,
    tls: { client: [`--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${ca}`] },
    ctlFlags: [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`],
  });
  const own = await files.issue(authority, 'gateway', { name: 'gateway', days: 5 });
  await using gateway = await GatewayProcess.start([
    ...between(source, DOWN),
    ...[`--source-cacert=${ca}`, `--source-cert=${own.cert}`, `--source-key=${own.key}`],
  ]);
  await gateway.untilStatusHas('--renew');
  expect((await gateway.status()).verdict.state).toBe('warning');
  expect(await gateway.get('/metrics')).toContain('certificate_expiry_timestamp_seconds{');

  await files.issue(authority, 'gateway', { name: 'gateway', days: -1 });
  await gateway.restart();
  await expectBlindService(gateway, source);
});
