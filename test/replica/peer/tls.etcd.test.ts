// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { firstVariant } from '../../kit/nightly.ts';
import { Program } from '../../kit/program.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';

const programs = await binariesFor('3.5');

test.each(
  firstVariant([
    ['one CA', false],
    ['an intermediate CA for each site', true],
  ]),
)(
  'a standby is seeded, replicates and is promoted with mutual TLS on all ports and %s',
  async (_, hasOwnCa) => {
    using certs = new CertificateFolder();
    const root = hasOwnCa ? await Authority.create('the company') : undefined;
    const authority = await Authority.create('the authority', root);
    const ca = certs.write('ca.crt', authority.pem);
    const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
    const syncerCert = await certs.issue(authority, 'our', { name: 'ours' });
    const client = [
      '--client-cert-auth',
      `--trusted-ca-file=${ca}`,
      `--cert-file=${cert}`,
      `--key-file=${key}`,
    ];
    const peer = [
      '--peer-client-cert-auth',
      `--peer-trusted-ca-file=${ca}`,
      `--peer-cert-file=${cert}`,
      `--peer-key-file=${key}`,
    ];
    const other = await Authority.create('the other site', root);
    const otherCa = certs.write('other-ca.crt', other.pem);
    const member = await certs.issue(other, 'member', { name: 'member' });
    const standbyPeerCert = await certs.issue(other, 'ours-there', { name: 'ours' });
    const peerFlags = (prefix: string, files: typeof member) => [
      `--${prefix}-trusted-ca-file=${otherCa}`,
      `--${prefix}-cert-file=${files.cert}`,
      `--${prefix}-key-file=${files.key}`,
    ];
    await using pair = await ReplicaPair.start({
      programs,
      tls: { client, peer },
      standbyPeerTls: hasOwnCa ? ['--peer-client-cert-auth', ...peerFlags('peer', member)] : peer,
      ctlFlags: [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`],
      syncerOptions: { scheme: 'https' },
      syncerArgs: [
        `--source-cacert=${ca}`,
        `--source-cert=${syncerCert.cert}`,
        `--source-key=${syncerCert.key}`,
        `--peer-trusted-ca-file=${ca}`,
        `--peer-cert-file=${syncerCert.cert}`,
        `--peer-key-file=${syncerCert.key}`,
        ...(hasOwnCa ? peerFlags('standby-peer', standbyPeerCert) : []),
        '--check-interval=1s',
      ],
    });
    await pair.source.etcdctl(['put', 'a', '1']);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.source.etcdctl(['put', 'b', '2']);
    await pair.untilEqual();
    await pair.syncer.until(({ replica }) => replica?.compared_at !== undefined);
    const command = new Program(['promote', ...pair.operatorArgs]);
    expect(await command.exited()).toBe(0);
    expect(await pair.ctl(['put', 'c', '3'])).toBe('OK\n');
  },
);
