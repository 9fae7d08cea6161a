import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { readPkiFolder } from '../../src/base/tls/pki-folder.ts';
import { NewFiles } from '../../src/init/new-files.ts';
import { preparePeerIdentity } from '../../src/init/peer-identity.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';

test.for([
  { maxVersion: 'TLSv1.2', isMember: true },
  { maxVersion: 'TLSv1.3', isMember: true },
  { maxVersion: 'TLSv1.2', isMember: false },
  { maxVersion: 'TLSv1.3', isMember: false },
] as const)(
  "a request has a server's name only if the peer CA signed it: %j",
  async ({ maxVersion, isMember }) => {
    using folder = new CertificateFolder();
    using files = new NewFiles();
    const [serverCa, peerCa] = [await Authority.create('ca'), await Authority.create('ca')];
    const ca = folder.write('server-ca.crt', serverCa.pem);
    folder.write('peer-ca.crt', peerCa.pem);
    const presented = await (isMember ? peerCa : serverCa).issue({ name: 'their-name' });
    await using server = createServer({
      ...presented,
      ca: peerCa.pem,
      requestCert: true,
      maxVersion,
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    await preparePeerIdentity(
      {
        name: 'source-peer',
        pki: readPkiFolder(folder.dir, 'source').peer,
        folder: folder.dir,
        hosts: ['127.0.0.1'],
        mayIssue: false,
        client: { ca, ...(await folder.issue(serverCa, 'source', { name: 'etcd-syncer' })) },
        urls: [`https://127.0.0.1:${(server.address() as AddressInfo).port}`],
        config: { peerCertAllowedCn: [], peerCertAllowedHostname: [] },
      },
      files,
    );
    const request = folder.read(folder.path('source-peer.csr')).replaceAll(/^-.*/gm, '');
    expect(atob(request)).toContain(isMember ? 'their-name' : 'etcd-syncer');
  },
);
