// @peculiar/x509 needs this polyfill while it loads.
import 'reflect-metadata';
import {
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  webcrypto,
  type X509Certificate,
} from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { SyncerError } from '../base/errors/errors.ts';
import { type KeyType, keyTypeOf } from '../base/tls/member-probe.ts';
import { allowsServerAuth } from '../base/tls/own-certificate.ts';
import { parseAltNames } from '../base/tls/tls-names.ts';

/* Makes etcd-syncer's key, signing request and certificate. All results are PEM. */

/** As long as kubeadm's own certificates. */
export const VALID_DAYS = 365;
const DAY_MS = 86_400_000;
/** Allows for members whose clocks are behind. */
const BACKDATE_MS = 3_600_000;

/** By key type or curve. */
const ALGORITHMS: Readonly<Record<string, { name: string; hash?: string; namedCurve?: string }>> = {
  rsa: { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' },
  prime256v1: { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  secp384r1: { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' },
  secp521r1: { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' },
  ed25519: { name: 'Ed25519' },
};

export interface Authority {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

export interface Names {
  readonly commonName: string;
  /** The host names and addresses. */
  readonly hosts: readonly string[];
  /** True for a certificate that no server can use, and so no peer. */
  readonly isClientOnly?: boolean | undefined;
}

export function namesOf(certificate: X509Certificate): Names {
  const { hosts, addresses } = parseAltNames(certificate.subjectAltName);
  // Of several common names, Go takes the last.
  const commonName = [certificate.toLegacyObject().subject?.CN].flat().at(-1) ?? '';
  const isClientOnly = !allowsServerAuth(certificate);
  return { commonName, hosts: [...hosts, ...addresses], ...(isClientOnly && { isClientOnly }) };
}

/** The DER encoding of the field `version` for version 3. */
const VERSION_3 = Buffer.from('a003020102', 'hex');

/**
 * Whether Go accepts signatures from this certificate in a CA file (Certificate.CheckSignatureFrom).
 * Only version 3 has the extensions that mark a CA, so older versions need no mark.
 */
export function maySign({ ca, raw }: X509Certificate): boolean {
  const fields = contentsOf(contentsOf(raw));
  return ca || !fields.subarray(0, VERSION_3.length).equals(VERSION_3);
}

/** Skips the tag and length of a DER element. */
function contentsOf(element: Buffer): Buffer {
  const length = element.readUInt8(1);
  return element.subarray(length < 0x80 ? 2 : 2 + length - 0x80);
}

export function newKey(type: KeyType): string {
  const { privateKey } =
    type === 'RSA'
      ? generateKeyPairSync('rsa', { modulusLength: 2_048 })
      : generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
}

export async function signingRequest(key: KeyObject, names: Names): Promise<string> {
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: subjectFor(names),
    keys: { privateKey: await toWebKey(key), publicKey: await toWebKey(createPublicKey(key)) },
    signingAlgorithm: algorithmOf(key),
    extensions: extensionsFor(key, names),
  });
  return `${request.toString('pem')}\n`;
}

/** The certificate expires no later than the authority's. */
export async function issueCertificate(
  key: KeyObject,
  names: Names,
  authority: Authority,
  nowMs: number,
): Promise<string> {
  const issuer = new x509.X509Certificate(authority.certificate.toString());
  const keyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const certificate = await x509.X509CertificateGenerator.create({
    subject: subjectFor(names),
    // Go compares the encoded names, which would not survive a conversion to text.
    issuer: issuer.subjectName,
    notBefore: new Date(nowMs - BACKDATE_MS),
    notAfter: new Date(Math.min(nowMs + VALID_DAYS * DAY_MS, issuer.notAfter.getTime())),
    publicKey: await toWebKey(createPublicKey(key)),
    signingKey: await toWebKey(authority.key),
    signingAlgorithm: algorithmOf(authority.key),
    extensions: [
      ...extensionsFor(key, names),
      // kubeadm gives every CA the same name, so only this tells them apart in a bundle.
      ...(keyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(keyId)]),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

/** The explicit type keeps the library from reading escapes in the name. */
function subjectFor({ commonName }: Names): x509.Name {
  if (commonName === '') return new x509.Name([{ O: [{ utf8String: 'etcd-syncer' }] }]);
  return new x509.Name([{ CN: [{ utf8String: commonName }] }]);
}

/** A peer is both a server and a client. */
function extensionsFor(key: KeyObject, { hosts, isClientOnly }: Names): x509.Extension[] {
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  const usages = keyTypeOf(key) === 'RSA' ? digitalSignature | keyEncipherment : digitalSignature;
  const altNames = hosts.map(value => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(usages, true),
    new x509.ExtendedKeyUsageExtension(isClientOnly ? [clientAuth] : [serverAuth, clientAuth]),
    ...(altNames.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(altNames)]),
  ];
}

function algorithmOf(key: KeyObject): (typeof ALGORITHMS)[string] {
  const kind = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? 'unknown';
  const algorithm = ALGORITHMS[kind];
  if (algorithm !== undefined) return algorithm;
  const text = `cannot sign with a key of type ${kind}: use --issue-certificates=false for signing requests`;
  throw new SyncerError('TLS_FILES', text);
}

function toWebKey(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const isPublic = key.type === 'public';
  const type = isPublic ? 'spki' : 'pkcs8';
  const der = key.export({ type, format: 'der' });
  return webcrypto.subtle.importKey(type, der, algorithmOf(key), isPublic, [
    isPublic ? 'verify' : 'sign',
  ]);
}
