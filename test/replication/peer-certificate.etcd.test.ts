// @module-tag ci

import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { Authority, CertificateFolder, type CertificateOptions } from '../kit/certs.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import { both, release } from './bad-input-helpers.ts';
import { fillAndOutgrowLog, restartSource, shortLog } from './snapshot-helpers.ts';

const TIMEOUT_MS = 180_000;

test(
  'explains why members reject the peer certificate, and recovers with a valid one',
  async () => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('peers');
    const ca = certs.write('ca.crt', authority.pem);
    const member = await certs.issue(authority, 'member', { name: 'member' });
    const issue = (options: Omit<CertificateOptions, 'name'>) =>
      certs.issue(authority, 'ours', { name: 'ours', ...options });
    const syncerCert = await issue({ uses: ['clientAuth'] });
    const filesOf = ({ cert, key }: typeof syncerCert) => [
      `--peer-trusted-ca-file=${ca}`,
      `--peer-cert-file=${cert}`,
      `--peer-key-file=${key}`,
    ];
    await using pair = await Pair.start({
      ...both,
      sourceTls: { peer: ['--peer-client-cert-auth', ...filesOf(member)] },
      syncerOptions: { scheme: 'https' },
      syncerArgs: filesOf(syncerCert),
    });
    const { syncer } = pair;
    const waitForError = async (code: string, text: string): Promise<void> =>
      until(
        async () =>
          (await syncer.status()).last_errors.some(
            error => error.code === code && error.message.includes(text),
          ),
        `${code}: ${text}`,
      );
    syncer.start();
    await waitForError('TLS_PEER_CERTIFICATE', 'for clients only');
    await waitForError(
      'TLS_REFUSED',
      "a client of the peer port rejected etcd-syncer's certificate",
    );

    expect(await syncer.kill('SIGTERM')).toBe(0);
    await issue({ uses: ['serverAuth'] });
    syncer.start();
    await waitForError('TLS_REFUSED', 'for servers only');

    expect(await syncer.kill('SIGTERM')).toBe(0);
    await issue({ hosts: ['etcd-syncer.example'] });
    syncer.start();
    await waitForError('TLS_PEER_CERTIFICATE', 'does not name 127.0.0.1');
    await waitForError(
      'TLS_REFUSED',
      'does not name 127.0.0.1, the address that etcd-syncer connects from',
    );

    await issue({});
    await syncer.caughtUp();
  },
  TIMEOUT_MS,
);

test(
  'with --peer-auto-tls, trusts the copied certificates whatever their names, and receives a snapshot',
  async () => {
    using certs = new CertificateFolder();
    await using pair = await Pair.start({
      ...both,
      sourceFlags: shortLog(release),
      sourceTls: { peer: ['--peer-auto-tls'] },
      // The certificate is for the address that the member listens on.
      advertiseSourcePeer: async url => url.replace('127.0.0.1', 'localhost'),
      syncerArgs: [`--peer-trusted-ca-file=${certs.write('members.crt', '')}`],
    });
    const { source, syncer } = pair;
    await fillAndOutgrowLog(pair, release, 100);
    await restartSource(source);
    certs.write('members.crt', await certificateAt(source.members[0]?.peerUrl ?? ''));
    syncer.start();
    await syncer.caughtUp();
    expect(syncer.output).toContain('received a snapshot from the leader');
    expect(await pair.settledDifferences()).toEqual([]);
  },
  TIMEOUT_MS,
);

/** Fetches the certificate that an operator would copy from DATA_DIR/fixtures/peer/cert.pem. */
function certificateAt(url: string): Promise<string> {
  const { hostname, port } = new URL(url);
  return new Promise((resolve, reject) => {
    const socket = connect({ host: hostname, port: Number(port), rejectUnauthorized: false });
    socket.once('error', reject);
    socket.once('secureConnect', () => {
      resolve(socket.getPeerX509Certificate()?.toString() ?? '');
      socket.destroy();
    });
  });
}
