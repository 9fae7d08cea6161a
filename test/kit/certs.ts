import { generateKeyPair, KeyObject, webcrypto } from 'node:crypto';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';

x509.cryptoProvider.set(webcrypto);
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
const newKeyPair = promisify(generateKeyPair);

/** Paths of a certificate and its key. */
export interface CertificatePaths {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateOptions {
  /** The common name. */
  readonly name: string;
  /** Subject alternative names; defaults to loopback. */
  readonly hosts?: readonly string[];
  /** Days until the certificate expires; negative for one that has expired. */
  readonly days?: number;
  /** Extended key usages; defaults to both. */
  readonly uses?: readonly ('serverAuth' | 'clientAuth')[];
  /** Defaults to a new P-256 pair. */
  readonly keys?: { readonly publicKey: KeyObject; readonly privateKey: KeyObject };
  /** Adds the subject's and the authority's key identifiers. */
  readonly hasKeyIds?: boolean;
}

/** An in-memory certificate authority. */
export class Authority {
  readonly name: string;
  readonly pem: string;
  readonly #keys: webcrypto.CryptoKeyPair;
  readonly #certificate: x509.X509Certificate;

  private constructor(
    name: string,
    keys: webcrypto.CryptoKeyPair,
    certificate: x509.X509Certificate,
  ) {
    this.name = name;
    this.pem = `${certificate.toString('pem')}\n`;
    this.#keys = keys;
    this.#certificate = certificate;
  }

  /** Creates a root CA, or with `parent` an intermediate one. */
  static async create(name: string, parent?: Authority, days = 90): Promise<Authority> {
    const keys = (await webcrypto.subtle.generateKey(ALGORITHM, true, [
      'sign',
      'verify',
    ])) as webcrypto.CryptoKeyPair;
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: serial(),
      subject: `CN=${name}`,
      issuer: `CN=${parent?.name ?? name}`,
      notBefore: new Date(Date.now() - 30 * DAY_MS),
      notAfter: new Date(Date.now() + days * DAY_MS),
      signingAlgorithm: ALGORITHM,
      publicKey: keys.publicKey,
      signingKey: (parent === undefined ? keys : parent.#keys).privateKey,
      extensions: [
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
        new x509.BasicConstraintsExtension(true, undefined, true),
        new x509.KeyUsagesExtension(
          x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
          true,
        ),
      ],
    });
    return new Authority(name, keys, certificate);
  }

  get keyPem(): string {
    const key = KeyObject.from(this.#keys.privateKey);
    return key.export({ type: 'pkcs8', format: 'pem' }).toString();
  }

  /** Returns a new certificate and its key as PEM. */
  async issue(options: CertificateOptions): Promise<{ cert: string; key: string }> {
    const { name, hosts = ['127.0.0.1', 'localhost'], days = 60 } = options;
    const { uses = ['serverAuth', 'clientAuth'] } = options;
    const { publicKey, privateKey } =
      options.keys ?? (await newKeyPair('ec', { namedCurve: 'P-256' }));
    const spki = publicKey.export({ type: 'spki', format: 'der' });
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: serial(),
      subject: `CN=${name}`,
      issuer: this.#certificate.subject,
      notBefore: new Date(Date.now() - 20 * DAY_MS),
      notAfter: new Date(Date.now() + days * DAY_MS),
      signingAlgorithm: ALGORITHM,
      publicKey: spki,
      signingKey: this.#keys.privateKey,
      extensions: [
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.ExtendedKeyUsageExtension(uses.map(use => x509.ExtendedKeyUsage[use])),
        ...(options.hasKeyIds
          ? [
              await x509.SubjectKeyIdentifierExtension.create(spki),
              await x509.AuthorityKeyIdentifierExtension.create(this.#keys.publicKey),
            ]
          : []),
        // An empty list of names is not valid (RFC 5280, 4.2.1.6), and Node.js 24 refuses to read it.
        ...(hosts.length === 0
          ? []
          : [
              new x509.SubjectAlternativeNameExtension(
                hosts.map(value => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
              ),
            ]),
      ],
    });
    const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
    return { cert: `${certificate.toString('pem')}\n`, key };
  }
}

/** PEM files in a temporary directory, which is removed on disposal. */
export class CertificateFolder {
  readonly #dir: string;
  /** The lines of every private key issued here, so that tests can check that none is leaked. */
  readonly keyLines: string[] = [];

  constructor(parent: string = tmpdir()) {
    this.#dir = mkdtempSync(join(parent, 'etcd-syncer-certs-'));
  }

  get dir(): string {
    return this.#dir;
  }

  path(file: string): string {
    return join(this.#dir, file);
  }

  /** Writes a file atomically, so that a watcher never reads half of it. Returns its path. */
  write(file: string, pem: string): string {
    const path = join(this.#dir, file);
    writeFileSync(`${path}.new`, pem, { mode: 0o600 });
    renameSync(`${path}.new`, path);
    return path;
  }

  /** Writes `<file>.crt` and `<file>.key`. */
  async issue(
    authority: Authority,
    file: string,
    options: CertificateOptions,
  ): Promise<CertificatePaths> {
    const { cert, key } = await authority.issue(options);
    this.keyLines.push(...key.split('\n').filter(line => line !== '' && !line.startsWith('---')));
    // The key is written first. A reader between the two writes sees a mismatched pair and retries.
    return { key: this.write(`${file}.key`, key), cert: this.write(`${file}.crt`, cert) };
  }

  read(path: string): string {
    return readFileSync(path, 'utf8');
  }

  [Symbol.dispose](): void {
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

function serial(): string {
  return Buffer.from(webcrypto.getRandomValues(new Uint8Array(8))).toString('hex');
}
