import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { checkPeerCertificate } from '../../../src/learner/preflight/certificate.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';

test.each([
  ['names the outgoing address', ['127.0.0.1'], 'ok'],
  ['names only another address', [], 'warning'],
  ['has a wildcard, which only the members can resolve', ['*.pods.example'], 'skipped'],
])('a peer certificate that %s', async (_, hosts, state) => {
  using folder = new CertificateFolder();
  const options = { name: 'syncer', hosts: ['127.0.0.2', ...hosts] };
  const { cert, key } = await folder.issue(await Authority.create('ca'), 'peer', options);
  const flags = {
    sourceEndpoints: 'https://127.0.0.1:2379',
    listenPeerUrls: 'https://127.0.0.2:2390',
    initialAdvertisePeerUrls: 'https://127.0.0.2:2390',
    peerCertFile: cert,
    peerKeyFile: key,
  };
  const tls = await TlsSource.open({ cert, key }, createLogger({ level: 'fatal', format: 'json' }));
  const findings = await checkPeerCertificate(loadConfig(flags, {}), tls).finally(() =>
    tls.close(),
  );
  expect(findings).toMatchObject([{ state }]);
});
