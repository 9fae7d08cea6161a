import type { X509Certificate } from 'node:crypto';
import { dirname, join, parse } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import type { KeyType } from '../base/tls/member-probe.ts';
import { allowsClientAuth, describeUsageRestriction } from '../base/tls/own-certificate.ts';
import type { KeyPair, PortFiles } from '../base/tls/pki-folder.ts';
import { certificatesOf, privateKeyOf, readPem } from '../base/tls/tls-files.ts';
import { isValidForHost } from '../base/tls/tls-names.ts';
import type { OptionPrefix } from '../config/load.ts';
import { exists, type NewFiles } from './new-files.ts';
import { MissingInput } from './request.ts';
import {
  type Authority,
  issueCertificate,
  maySign,
  type Names,
  newKey,
  signingRequest,
} from './x509.ts';

/* Gets etcd-syncer or a gateway a certificate from one of a cluster's CAs. */

/** At a client port, this is also the etcd user, unless a login is configured. */
export const COMMON_NAME = 'etcd-syncer';

/** The paths of the files that etcd-syncer uses with one CA. */
export interface Identity extends KeyPair {
  readonly ca: string;
  /** Absent if the files are a PKI folder's. They stay there, where their issuer renews them. */
  readonly request?: string;
}

/** A cluster has a second identity only if its peer ports do not accept the first. */
export type IdentityName = OptionPrefix | `${OptionPrefix}-peer`;

export interface IdentityOptions extends Names {
  readonly name: IdentityName;
  readonly pki: PortFiles;
  /** Where etcd-syncer's own files are. */
  readonly folder: string;
  readonly keyType: KeyType;
  /** Further hosts to ask for, which a CA is free to leave out. */
  readonly aliases?: readonly string[];
  /** Whether the CA's key may be used; undefined if the operator has not said. */
  readonly mayIssue: boolean | undefined;
}

/** A request that must be signed elsewhere. */
export interface Unsigned {
  readonly side: OptionPrefix;
  /** The CA's certificate, in the PKI folder. */
  readonly ca: string;
  readonly request: string;
  /** Where the result is expected. */
  readonly cert: string;
}

/** For etcd-syncer.yaml, this is etcd-syncer.credentials. */
export function credentialsFolder(out: string): string {
  return join(dirname(out), `${parse(out).name}.credentials`);
}

export function ownIdentity(folder: string, name: IdentityName): Required<Identity> {
  const path = join(folder, name);
  return { ca: `${path}-ca.crt`, cert: `${path}.crt`, key: `${path}.key`, request: `${path}.csr` };
}

/**
 * Writes whichever files an earlier run has not left. `cert` is still missing afterwards if the
 * request must be signed elsewhere.
 */
export async function prepareIdentity(
  options: IdentityOptions,
  files: NewFiles,
): Promise<Identity> {
  const {
    name,
    pki,
    folder,
    keyType,
    commonName,
    hosts,
    isClientOnly,
    aliases = [],
    mayIssue,
  } = options;
  const identity = ownIdentity(folder, name);
  const authorities = await readCertificates(pki.ca);
  const mayBorrow = pki.caKey === undefined && mayIssue !== false && !exists(identity.cert);
  if (mayBorrow && pki.pair && (await findProblem(pki.pair, authorities, options)) === undefined)
    return { ca: pki.ca, ...pki.pair };

  if (exists(identity.ca) && String(await readPem(identity.ca)) !== authorities.join('')) {
    const text = `${folder} has certificates from another CA, and init overwrites no file: move that folder away, or choose another --out`;
    throw new SyncerError('CONFIG_FILE', text);
  }
  // Not a copy of the file, which might also hold the key.
  files.write(identity.ca, authorities.join(''));
  if (!exists(identity.key)) files.write(identity.key, newKey(keyType));
  const key = privateKeyOf(await readPem(identity.key), identity.key);
  const names = { commonName, isClientOnly, hosts: [...new Set([...hosts, ...aliases])] };
  if (!exists(identity.request)) files.write(identity.request, await signingRequest(key, names));

  if (!exists(identity.cert)) {
    const authority = await readAuthority(pki, mayIssue);
    if (authority === undefined) return identity;
    files.write(identity.cert, await issueCertificate(key, names, authority, Date.now()));
  }
  const problem = await findProblem(identity, authorities, options);
  if (problem === undefined) return identity;
  const text = `${identity.cert} ${problem}: delete it and ${identity.request}, and repeat this command`;
  throw new SyncerError('TLS_FILES', text);
}

export async function readCertificates(
  path: string,
): Promise<[X509Certificate, ...X509Certificate[]]> {
  // certificatesOf rejects a file without certificates.
  return certificatesOf(await readPem(path), path) as [X509Certificate];
}

/** Returns undefined if requests must be signed elsewhere. Throws MissingInput to ask for consent. */
export async function readAuthority(
  { ca, caKey }: PortFiles,
  mayIssue: boolean | undefined,
): Promise<Authority | undefined> {
  if (caKey === undefined || mayIssue === false) return undefined;
  if (mayIssue === undefined) throw missingConsent(caKey);
  const key = privateKeyOf(await readPem(caKey), caKey);
  const matching = (await readCertificates(ca)).filter(each => each.checkPrivateKey(key));
  if (matching.length === 0)
    throw new SyncerError('TLS_FILES', `${caKey} is not the key of a CA in ${ca}`);
  const signers = matching.filter(maySign);
  if (signers.length === 0) {
    const text = `etcd would reject a certificate signed with ${caKey}, because that key's certificate in ${ca} lacks the CA flag or the key usage keyCertSign: use the folder of the cluster's CA, or --issue-certificates=false for signing requests`;
    throw new SyncerError('TLS_FILES', text);
  }
  const certificate = signers.reduce(laterToExpire);
  if (!hasExpired(certificate)) return { certificate, key };
  throw new SyncerError('TLS_EXPIRED', `the CA in ${ca} expired on ${certificate.validTo}`);
}

/** A CA may drop the names and usages of a request, as OpenSSL does by default. */
export async function findProblem(
  { cert, key }: KeyPair,
  authorities: readonly X509Certificate[],
  { hosts, isClientOnly }: Omit<Names, 'commonName'>,
): Promise<string | undefined> {
  const chain = await readCertificates(cert);
  const [leaf] = chain;
  if (!isSignedBy(chain, authorities))
    return "is not signed by this cluster's CA, or lacks the intermediate CAs";
  const missing = hosts.filter(host => !isValidForHost(leaf.subjectAltName, host));
  if (missing.length > 0) return `does not name ${missing.join(', ')}`;
  const restriction = describeUsageRestriction(leaf);
  if (restriction !== undefined && !(isClientOnly && allowsClientAuth(leaf))) return restriction;
  if (hasExpired(leaf)) return `expired on ${leaf.validTo}`;
  const hasKey = leaf.checkPrivateKey(privateKeyOf(await readPem(key), key));
  return hasKey ? undefined : `does not match the key in ${key}`;
}

/** True if signatures lead from the chain's first certificate to one of the authorities. */
export function isSignedBy(
  [first, ...rest]: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  const isIssuer = ({ publicKey }: X509Certificate): boolean => first?.verify(publicKey) === true;
  if (authorities.some(isIssuer)) return true;
  const issuer = rest.find(isIssuer);
  return (
    issuer !== undefined &&
    isSignedBy([issuer, ...rest.filter(each => each !== issuer)], authorities)
  );
}

export function laterToExpire(a: X509Certificate, b: X509Certificate): X509Certificate {
  return Date.parse(b.validTo) > Date.parse(a.validTo) ? b : a;
}

function hasExpired({ validTo }: X509Certificate): boolean {
  return Date.parse(validTo) < Date.now();
}

function missingConsent(keyFile: string): MissingInput {
  return new MissingInput(
    "a certificate for etcd-syncer is needed from each cluster's CA",
    `add --issue-certificates to sign it with ${keyFile}, or --issue-certificates=false for signing requests`,
    {
      answers: 'issueCertificates',
      text: `Sign with each CA's key, such as ${keyFile}? Otherwise, init writes signing requests.`,
      kind: 'yes-no',
    },
  );
}
