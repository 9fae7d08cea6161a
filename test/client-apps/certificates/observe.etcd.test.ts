// @module-tag ci

import { describe, expect, test } from 'vitest';
import { compareCertificates } from '../../../src/client-apps/certificates/compare.ts';
import {
  type ClusterAccess,
  observeMembers,
} from '../../../src/client-apps/certificates/observe.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';

const GATEWAY = 'gateway.test';
const ca = await Authority.create('etcd-ca');
const namesake = await Authority.create('etcd-ca');
const applications = await Authority.create('applications');

interface Setup {
  readonly issuer?: Authority;
  readonly clientCas?: readonly Authority[];
  readonly hosts?: readonly string[];
  readonly flags?: readonly string[];
}

async function start(
  programs: EtcdBinaries,
  folder: CertificateFolder,
  name: string,
  { issuer = ca, clientCas = [issuer], hosts = [GATEWAY], flags = [] }: Setup,
): Promise<ClusterAccess & AsyncDisposable> {
  const { cert, key } = await folder.issue(issuer, name, { name, hosts: ['127.0.0.1', ...hosts] });
  const files = { cert, key, ca: folder.write(`${name}-ca.crt`, issuer.pem) };
  const trusted = folder.write(`${name}-trusted.crt`, clientCas.map(({ pem }) => pem).join(''));
  const auth = clientCas.length > 0 ? ['--client-cert-auth', `--trusted-ca-file=${trusted}`] : [];
  const cluster = await EtcdCluster.start({
    programs,
    flags,
    tls: { client: [`--cert-file=${cert}`, `--key-file=${key}`, ...auth] },
    ctlFlags: [`--cacert=${files.ca}`, `--cert=${cert}`, `--key=${key}`],
  });
  const { endpoints } = cluster;
  return { endpoints, files, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

describe.each(await releasesForLongSuites(1))('etcd $version', programs => {
  /** The warnings about clusters A and B, without their remedies. */
  async function expectWarnings(first: Setup, second: Setup, expected: string[]): Promise<void> {
    using folder = new CertificateFolder();
    await using a = await start(programs, folder, 'a', first);
    await using b = await start(programs, folder, 'b', second);
    const warnings = async (): Promise<string[]> =>
      compareCertificates(await observeMembers([a, b]), GATEWAY).map(text =>
        text
          .replace(a.endpoints.join(), 'A')
          .replace(b.endpoints.join(), 'B')
          .replace(`${folder.dir}/`, '')
          .replace(/: .*/, ''),
      );
    // A member that answers late counts as not observed.
    await expect.poll(warnings, { timeout: 30_000 }).toEqual(expected);
  }

  const SEPARATE_CAS = [
    'clients that trust a-ca.crt can use A, but not B',
    'clients that trust b-ca.crt can use B, but not A',
    'clients with the certificate in a.crt can use A, but not B',
    'clients with the certificate in b.crt can use B, but not A',
  ];

  test('finds a missing name, two CAs with one subject, and a CA that only applications use', () =>
    expectWarnings({ clientCas: [ca, applications] }, { issuer: namesake, hosts: [] }, [
      'clients that dial the gateway at gateway.test can use A, but not B',
      ...SEPARATE_CAS,
      'clients with a certificate issued by CN=applications can use A, but not B',
    ]));

  test('accepts clusters that differ only in the names of their members', () =>
    expectWarnings({ hosts: [GATEWAY, 'a.test'] }, { hosts: [GATEWAY, 'b.test'] }, []));

  test('finds that only one cluster requires a certificate', () =>
    expectWarnings({}, { clientCas: [] }, ['clients without a certificate can use B, but not A']));

  if (programs.version.startsWith('3.7.'))
    test('compares clusters that allow only one TLS version', () =>
      expectWarnings(
        { flags: ['--tls-max-version=TLS1.2'] },
        { flags: ['--tls-min-version=TLS1.3'], issuer: namesake },
        SEPARATE_CAS,
      ));
});
