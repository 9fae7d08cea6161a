import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext, type PeerCertificate } from 'node:tls';
import { errorText, SyncerError } from '../errors/errors.ts';
import { checkServerIdentity } from './tls-names.ts';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;

/** Paths of PEM files. The pair of key and certificate serves both directions, as etcd's peers do. */
export interface TlsFiles {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** Contents of the files, in the form that Node's TLS takes. */
export interface TlsMaterial {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  readonly minVersion: 'TLSv1.2';
  /** Returns an error unless a server's certificate is for the host that was dialed. */
  readonly checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
}

/** A certificate in one of our files that has expired or is not valid yet. */
interface Expired {
  readonly file: string;
  readonly subject: string;
  readonly from: string;
  readonly until: string;
}

/**
 * Reads the files. Each must hold what it is named for, and the key must be that of the certificate:
 * Node itself takes a CA file without any certificate in silence.
 * Errors: TLS_FILES, naming the file; never with its contents.
 */
export async function loadTlsFiles(files: TlsFiles): Promise<TlsMaterial> {
  const { ca, cert, key } = files;
  if ((cert === undefined) !== (key === undefined)) {
    // A keystore holds both, so it is usually given alone. An unreadable file is reported as given alone.
    const alone = cert ?? key ?? '';
    const advice = keystoreAdvice(await readFile(alone).catch(() => Buffer.alloc(0)), alone);
    throw filesError(advice ?? `${alone} is given alone: certificate and key go together`);
  }
  const authorities = ca === undefined ? undefined : await readPem(ca);
  const trusted = ca === undefined ? [] : certificatesOf(authorities ?? Buffer.alloc(0), ca);
  const material = {
    minVersion: 'TLSv1.2' as const,
    checkServerIdentity: unlessTrusted(trusted),
    ...(authorities === undefined ? {} : { ca: authorities }),
    ...(cert === undefined ? {} : { cert: await readPem(cert) }),
    ...(key === undefined ? {} : { key: await readPem(key) }),
  };
  if (cert !== undefined && key !== undefined && material.cert && material.key) {
    const [own] = certificatesOf(material.cert, cert);
    if (own?.checkPrivateKey(privateKeyOf(material.key, key)) !== true) {
      throw filesError(`${key} is not the key of ${cert} (${subjectOf(own)})`);
    }
  }
  try {
    createSecureContext(material);
  } catch (error) {
    throw filesError(`${cert ?? ca}: ${errorText(error)}`, error);
  }
  return material;
}

/**
 * Checks a server's name, unless its own certificate is among those that we trust: certificates made by --peer-auto-tls
 * name the address that a member listens on, which may be 0.0.0.0.
 */
function unlessTrusted(trusted: readonly X509Certificate[]): TlsMaterial['checkServerIdentity'] {
  const known = new Set(trusted.map(({ fingerprint256 }) => fingerprint256));
  return (host, certificate) =>
    known.has(certificate.fingerprint256) ? undefined : checkServerIdentity(host, certificate);
}

/** Our certificates that are not valid at `nowMs`: others will refuse them, or we what they signed. */
export function expiredOf(files: TlsFiles, material: TlsMaterial, nowMs: number): Expired[] {
  const pairs = [
    [files.ca, material.ca],
    [files.cert, material.cert],
  ] as const;
  return pairs.flatMap(([file, pem]) => {
    if (file === undefined || pem === undefined) return [];
    return certificatesOf(pem, file)
      .filter(each => nowMs < Date.parse(each.validFrom) || nowMs > Date.parse(each.validTo))
      .map(each => ({
        file,
        subject: subjectOf(each),
        from: each.validFrom,
        until: each.validTo,
      }));
  });
}

/** All certificates of a PEM file, at least one. Errors: TLS_FILES. */
export function certificatesOf(pem: Buffer, path: string): X509Certificate[] {
  const blocks = pem.toString('latin1').match(CERTIFICATE) ?? [];
  if (blocks.length === 0) throw filesError(`${path} holds no certificate`);
  return blocks.map((block, i) => {
    try {
      return new X509Certificate(block);
    } catch (error) {
      throw filesError(`${path}: certificate ${i + 1} cannot be read`, error);
    }
  });
}

/** One line: "CN=etcd, O=example". */
export function subjectOf(certificate: X509Certificate | undefined): string {
  return oneLine(certificate?.subject);
}

export function issuerOf(certificate: X509Certificate | undefined): string {
  return oneLine(certificate?.issuer);
}

function oneLine(name: string | undefined): string {
  return name === undefined || name === '' ? 'no name' : name.split('\n').join(', ');
}

function privateKeyOf(pem: Buffer, path: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (error) {
    throw filesError(`${path} holds no private key that can be read without a password`, error);
  }
}

/** Errors: TLS_FILES. */
export async function readPem(path: string): Promise<Buffer> {
  let bytes: Buffer;
  try {
    bytes = await readFile(path);
  } catch (error) {
    throw filesError(`${path}: ${errorText(error)}`, error);
  }
  const advice = keystoreAdvice(bytes, path);
  if (advice !== undefined) throw filesError(advice);
  return bytes;
}

/** The magic numbers of JKS and JCEKS. */
const JAVA_KEYSTORE = /^(feedfeed|cececece)/;
/** A DER or BER sequence that starts with version 3 and another sequence (RFC 7292). */
const PKCS12 = /^30(80|81..|82.{4}|83.{6}|[0-7].)02010330/;

/** Says how to convert a keystore to PEM; undefined = the file is no keystore. */
function keystoreAdvice(bytes: Buffer, path: string): string | undefined {
  const start = bytes.toString('hex', 0, 12);
  const extract = (file: string): string =>
    `\`openssl pkcs12 -in ${file} -nokeys -out cert.pem\` for the certificates, and \`openssl pkcs12 -in ${file} -nocerts -nodes -out key.pem\` for the key, if it has one`;
  if (PKCS12.test(start)) {
    return `${path} is a PKCS12 keystore, but PEM is needed. Convert it with ${extract(path)}`;
  }
  if (!JAVA_KEYSTORE.test(start)) return undefined;
  return `${path} is a Java keystore (JKS), but PEM is needed. Convert it with \`keytool -importkeystore -srckeystore ${path} -destkeystore store.p12 -deststoretype PKCS12\`, then ${extract('store.p12')}`;
}

function filesError(text: string, cause?: unknown): SyncerError {
  return new SyncerError('TLS_FILES', text, {}, cause === undefined ? {} : { cause });
}
