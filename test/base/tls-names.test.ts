import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { checkServerIdentity, isValidForHost } from '../../src/base/tls/tls-names.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { PeerHttp } from '../../src/transport/peer-http.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';

const authority = await Authority.create('names');

async function altNamesFor(...hosts: readonly string[]): Promise<string | undefined> {
  const { cert } = await authority.issue({ name: 'common.example', hosts });
  return new X509Certificate(cert).subjectAltName;
}

describe("host name matching follows Go's rules", () => {
  test.each([
    // A wildcard matches exactly one label, the first, however few labels follow.
    ['*.etcd', 'etcd-0.etcd', true],
    ['*.etcd', 'a.etcd-0.etcd', false],
    ['*.etcd', 'etcd', false],
    ['*.etcd', '.etcd', false],
    ['*', 'etcd', false],
    ['*.etcd.ns.svc.cluster.local', 'etcd-0.etcd.ns.svc.cluster.local', true],
    ['etcd.*.svc', 'etcd.ns.svc', false],
    ['etcd-*.svc', 'etcd-0.svc', false],
    ['*.*.svc', 'etcd-0.etcd.svc', false],
    // Case, trailing dots and unusual characters.
    ['ETCD-0.Etcd', 'etcd-0.eTCD', true],
    ['etcd-0.etcd', 'etcd-0.etcd.', true],
    ['etcd-0.etcd.', 'etcd-0.etcd', false],
    ['etcd-0.etcd.', 'etcd-0.etcd.', true],
    ['*.etcd_peers', 'etcd_0.etcd_peers', true],
    ['*.etcd', '-0.etcd', false],
    // IP addresses and DNS names never match each other.
    ['10.0.0.1', '10.0.0.1', true],
    ['10.0.0.1', '10.0.0.2', false],
    ['10.0.0.1', '::ffff:10.0.0.1', true],
    ['*.0.0.1', '10.0.0.1', false],
    ['2001:db8::1', '2001:db8:0:0::1', true],
    ['2001:db8::1', '[2001:db8::1]', true],
    ['2001:db8::1', '2001:db8::2', false],
    ['fe80::1', 'fe80::1%eth0', false],
    // A name that contains the separator must not be read as two entries.
    ['a, DNS:etcd-0.etcd', 'etcd-0.etcd', false],
  ])('%s, dialed as %s: %s', async (name, host, expected) => {
    expect(isValidForHost(await altNamesFor('other.example', name), host)).toBe(expected);
  });

  test('the Kelvin sign is not lowercased to k', () => {
    expect(isValidForHost('DNS:\u212aube.example', 'kube.example')).toBe(false);
  });

  test('the common name is not used as a host name', async () => {
    const { cert } = await authority.issue({ name: 'common.example', hosts: [] });
    const { subjectAltName } = new X509Certificate(cert);
    expect(isValidForHost(subjectAltName, 'common.example')).toBe(false);
    expect(checkServerIdentity('common.example', {})).toMatchObject({
      code: 'ERR_TLS_CERT_ALTNAME_INVALID',
    });
  });
});

test('peer and destination connections reject a common name that Node.js would accept', async () => {
  using certs = new CertificateFolder();
  const server = createServer(await authority.issue({ name: 'localhost', hosts: [] }));
  server.listen(0, 'localhost');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url = `https://localhost:${(server.address() as AddressInfo).port}`;
  const logger = createLogger({ level: 'fatal', format: 'json' });
  const tls = await TlsSource.open({ ca: certs.write('ca.crt', authority.pem) }, logger);
  const http = new PeerHttp(tls);
  const client = new EtcdClient({ endpoints: [url], tls, user: undefined, password: undefined });
  onTestFinished(() => {
    http.close();
    client.close();
  });
  await expect(http.get(`${url}/version`)).rejects.toMatchObject({ code: 'TLS_NAME' });
  await expect(client.status()).rejects.toMatchObject({ code: 'TLS_NAME' });
});
