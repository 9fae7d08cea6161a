import { X509Certificate } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { readPkiFolder } from '../../src/base/tls/pki-folder.ts';
import { type IdentityOptions, prepareIdentity } from '../../src/init/certificates.ts';
import { NewFiles } from '../../src/init/new-files.ts';
import { renewCertificates } from '../../src/init/renew.ts';
import { namesOf } from '../../src/init/x509.ts';
import { Authority } from '../kit/certs.ts';
import { runCommand } from '../kit/run-command.ts';

const HOSTS = ['10.1.0.9', 'fd00::9', 'syncer.example'];

async function setUp() {
  const pki = mkdtempSync(join(tmpdir(), 'etcd-syncer-pki-'));
  onTestFinished(() => rmSync(pki, { recursive: true }));
  const authority = await Authority.create('etcd-ca');
  writeFileSync(join(pki, 'ca.crt'), authority.pem);
  writeFileSync(join(pki, 'ca.key'), authority.keyPem);
  const folder = join(pki, 'out', 'config.credentials');
  const prepare = async (options: Partial<IdentityOptions> = {}) => {
    using files = new NewFiles();
    const identity = await prepareIdentity(
      {
        name: 'source',
        pki: readPkiFolder(pki, 'source').client,
        folder,
        keyType: 'ECDSA',
        commonName: 'etcd-syncer',
        hosts: HOSTS,
        mayIssue: true,
        ...options,
      },
      files,
    );
    files.keep();
    return identity;
  };
  const renew = (flags = {}) =>
    renewCertificates(join(pki, 'out', 'config.yaml'), { sourcePki: pki, ...flags });
  const openssl = (line: string): Promise<string> =>
    runCommand('openssl', line.split(' '), { cwd: pki });
  return { pki, folder, authority, prepare, renew, openssl };
}

test.for(['rsa:2048', 'ec -pkeyopt ec_paramgen_curve:P-384', 'ed25519'])(
  'OpenSSL accepts a certificate from a CA with the key %s, as a server and as a client',
  { tags: ['openssl'] },
  async kind => {
    const { prepare, openssl } = await setUp();
    await openssl(`req -x509 -nodes -newkey ${kind} -subj /O=a/CN=ca -keyout ca.key -out ca.crt`);
    const { cert } = await prepare();
    for (const use of ['sslserver -verify_ip fd00::9', 'sslclient -verify_hostname syncer.example'])
      expect(await openssl(`verify -CAfile ca.crt -purpose ${use} ${cert}`)).toContain('OK');
  },
);

test('a version 1 CA, which has no CA flag, issues and renews certificates', {
  tags: ['openssl'],
}, async () => {
  const { prepare, renew, openssl } = await setUp();
  const request = 'req -new -key ca.key -subj /CN=ca';
  // OpenSSL 3.2 added the option, and changed the default of `x509 -req` to version 3.
  await openssl(`${request} -x509 -x509v1 -config /dev/null -out ca.crt`).catch(async () => {
    await openssl(`${request} -out ca.csr`);
    await openssl('x509 -req -in ca.csr -signkey ca.key -out ca.crt');
  });
  expect(await openssl('x509 -in ca.crt -noout -text')).toContain('Version: 1');
  const { cert } = await prepare();
  expect(await openssl(`verify -CAfile ca.crt ${cert}`)).toContain('OK');
  expect((await renew()).renewed).toEqual([cert]);
  expect(await openssl(`verify -CAfile ca.crt ${cert}`)).toContain('OK');
});

test.for([
  'subjectKeyIdentifier=hash',
  'keyUsage=keyCertSign',
  'basicConstraints=CA:FALSE',
  'basicConstraints=CA:TRUE\nkeyUsage=digitalSignature',
])(
  'a version 3 CA with only %j is refused, as it is by Go',
  { tags: ['openssl'] },
  async extensions => {
    const { pki, prepare, openssl } = await setUp();
    writeFileSync(join(pki, 'extensions'), extensions);
    await openssl('req -new -key ca.key -subj /CN=ca -out ca.csr');
    await openssl('x509 -req -in ca.csr -signkey ca.key -extfile extensions -out ca.crt');
    await expect(prepare()).rejects.toThrow('lacks the CA flag or the key usage keyCertSign');
  },
);

test("the files are private, and lack the CA's key even if ca.crt has it", async () => {
  const { pki, folder, authority, prepare } = await setUp();
  appendFileSync(join(pki, 'ca.crt'), authority.keyPem);
  const { cert } = await prepare();
  const paths = readdirSync(folder).map(name => join(folder, name));
  expect(paths.map(path => statSync(path).mode & 0o777)).toEqual([0o600, 0o600, 0o600, 0o600]);
  for (const path of paths)
    expect(readFileSync(path, 'utf8')).not.toContain(authority.keyPem.split('\n')[2]);
  expect(new X509Certificate(readFileSync(cert)).validTo).toBe(
    new X509Certificate(authority.pem).validTo,
  );
});

test("the CA's key is used only with consent, and a failure leaves nothing", async () => {
  const { pki, prepare } = await setUp();
  await expect(prepare({ mayIssue: undefined })).rejects.toThrow('--issue-certificates');
  expect(readdirSync(pki)).toEqual(['ca.crt', 'ca.key']);
  const { cert, request = '' } = await prepare({ mayIssue: false });
  expect([cert, request].map(existsSync)).toEqual([false, true]);
});

test("another CA's key is refused", async () => {
  const { pki, prepare } = await setUp();
  writeFileSync(join(pki, 'ca.key'), (await Authority.create('etcd-ca')).keyPem);
  await expect(prepare()).rejects.toThrow('is not the key of a CA');
});

test('a certificate that was signed elsewhere is checked, and never replaced', async () => {
  const { authority, prepare } = await setUp();
  const { cert } = await prepare({ mayIssue: false });
  for (const [signer, options, problem] of [
    [await Authority.create('etcd-ca'), { hosts: HOSTS }, "not signed by this cluster's CA"],
    [authority, { hosts: [] }, 'does not name 10.1.0.9'],
    [authority, { hosts: HOSTS, uses: ['clientAuth'] }, 'for clients only'],
    [authority, { hosts: HOSTS, days: -1 }, 'expired on'],
    [authority, { hosts: HOSTS }, 'does not match the key'],
  ] as const) {
    const signed = await signer.issue({ name: 'etcd-syncer', ...options });
    writeFileSync(cert, signed.cert);
    await expect(prepare()).rejects.toThrow(problem);
    expect(readFileSync(cert, 'utf8')).toBe(signed.cert);
  }
});

test("a folder with another CA's certificates is refused as a whole", async () => {
  const { pki, folder, prepare } = await setUp();
  await prepare();
  writeFileSync(join(pki, 'ca.crt'), (await Authority.create('etcd-ca')).pem);
  await expect(prepare()).rejects.toThrow(`${folder} has certificates from another CA`);
});

test("without the CA's key, the folder's certificate is used in place if it is suitable", async () => {
  const { pki, folder, authority, prepare } = await setUp();
  rmSync(join(pki, 'ca.key'));
  const pair = { cert: join(pki, 'tls.crt'), key: join(pki, 'tls.key') };
  const issued = await authority.issue({ name: 'any', hosts: HOSTS });
  writeFileSync(pair.cert, issued.cert);
  writeFileSync(pair.key, issued.key);
  expect(await prepare()).toEqual({ ca: join(pki, 'ca.crt'), ...pair });
  expect(existsSync(folder)).toBe(false);
  expect(await prepare({ hosts: ['10.1.0.10'] })).toHaveProperty('request');
  expect(await prepare({ mayIssue: false })).toHaveProperty('request');
});

describe('a renewal', () => {
  const read = (path: string): X509Certificate => new X509Certificate(readFileSync(path));

  test("keeps each certificate's key, names and mode, and replaces its file", async () => {
    const { prepare, renew } = await setUp();
    const commonName = '#peer, "a" \\ é';
    const client = await prepare();
    const { cert } = await prepare({ name: 'source-peer', commonName, keyType: 'RSA' });
    chmodSync(cert, 0o644);
    const [before, { ino }] = [read(cert), statSync(cert)];
    expect(await renew()).toMatchObject({ renewed: [client.cert, cert], unsigned: [] });
    expect(read(cert).serialNumber).not.toBe(before.serialNumber);
    expect(read(cert).publicKey.equals(before.publicKey)).toBe(true);
    expect(namesOf(read(cert))).toEqual({ commonName, hosts: namesOf(before).hosts });
    expect([client.cert, cert].map(path => statSync(path).mode & 0o777)).toEqual([0o600, 0o644]);
    expect(statSync(cert).ino).not.toBe(ino);
  });

  test("replaces nothing if a folder is missing, or is another CA's", async () => {
    const { prepare, renew } = await setUp();
    await expect(renew()).rejects.toThrow('set --config');
    const { cert } = await prepare();
    await prepare({ name: 'dest' });
    const { serialNumber } = read(cert);
    await expect(renew({ sourcePki: undefined })).rejects.toThrow('--source-pki and --dest-pki');
    await expect(renew({ destPki: (await setUp()).pki })).rejects.toThrow('is not from the CA');
    expect(read(cert).serialNumber).toBe(serialNumber);
  });

  test('follows a CA that was extended', { tags: ['openssl'] }, async () => {
    const { pki, prepare, renew, openssl } = await setUp();
    const { ca, cert } = await prepare();
    await openssl('x509 -in ca.crt -signkey ca.key -days 200 -out ca.crt');
    await renew();
    const { validTo } = read(join(pki, 'ca.crt'));
    expect([ca, cert].map(path => read(path).validTo)).toEqual([validTo, validTo]);
  });

  test('checks what was signed elsewhere before it is used', { tags: ['openssl'] }, async () => {
    const { prepare, renew, openssl } = await setUp();
    const { cert, request } = await prepare();
    const flags = { issueCertificates: false };
    const waiting = { renewed: [], unsigned: [{ request, cert: `${cert}.new` }] };
    expect(await renew(flags)).toMatchObject(waiting);
    const sign = `x509 -req -CA ca.crt -CAkey ca.key -set_serial 7 -in ${request} -out ${cert}.new`;
    await openssl(sign);
    await expect(renew(flags)).rejects.toThrow('does not name');
    await openssl(`${sign} -copy_extensions copy -subj /CN=root`);
    await expect(renew(flags)).rejects.toThrow('common name');
    await openssl(`${sign} -copy_extensions copy`);
    await renew(flags);
    expect(read(cert).serialNumber).toBe('07');
    expect(await renew(flags)).toMatchObject(waiting);
  });
});
