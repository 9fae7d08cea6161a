import { createPrivateKey, type X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import {
  findKeyConflict,
  type KeyType,
  keyTypeOf,
  type MemberTls,
  probeMembers,
} from '../base/tls/member-probe.ts';
import { loadTlsFiles } from '../base/tls/tls-files.ts';
import type { Config } from '../config/options.ts';
import {
  COMMON_NAME,
  type Identity,
  type IdentityOptions,
  isSignedBy,
  prepareIdentity,
  readAuthority,
  readCertificates,
} from './certificates.ts';
import type { NewFiles } from './new-files.ts';
import { type Authority, issueCertificate, type Names, namesOf, newKey } from './x509.ts';

/*
 * Gets a second certificate if a cluster's peer ports need another CA, key type or name than its
 * client ports. The first one keeps its common name, because there that is an etcd user.
 */

/** Each failed trial leaves a line in the members' logs. */
const MAX_TRIALS = 16;

export interface PeerOptions
  extends Pick<IdentityOptions, 'name' | 'pki' | 'folder' | 'hosts' | 'mayIssue'> {
  readonly client: Identity;
  /** The members' peer URLs. */
  readonly urls: readonly string[];
  /** The names that etcd-syncer requires of members are likely those that members require. */
  readonly config: Pick<Config, 'peerCertAllowedCn' | 'peerCertAllowedHostname'>;
}

type PeerNames = Required<Pick<IdentityOptions, 'commonName' | 'aliases'>>;

const OWN_NAMES: PeerNames = { commonName: COMMON_NAME, aliases: [] };

/** Returns undefined if the client's identity will do. */
export async function preparePeerIdentity(
  options: PeerOptions,
  files: NewFiles,
): Promise<Identity | undefined> {
  const { client, pki, urls, mayIssue } = options;
  const authorities = await readCertificates(pki.ca);
  const sharesCa = authorities.join('') === (await readCertificates(client.ca)).join('');
  const [own, ...intermediates] = await readCertificates(client.cert);
  const material = await loadTlsFiles(sharesCa ? client : { ca: pki.ca });
  // A stranger at a peer URL must not choose the names that the CA signs.
  const members = (await probeMembers(urls, material)).filter(
    (each): each is MemberTls & { certificate: X509Certificate } =>
      each.certificate !== undefined &&
      (each.isVerified || isSignedBy([each.certificate, ...intermediates], authorities)),
  );
  const isAccepted = sharesCa && members.every(({ outcome }) => outcome !== 'rejected');
  const conflict = await findKeyConflict(keyTypeOf(own.publicKey), members, material);
  if (isAccepted && conflict === undefined) return undefined;

  let names = OWN_NAMES;
  if (!isAccepted) {
    const theirs = members.map(({ certificate }) => namesOf(certificate));
    const authority = await readAuthority(pki, mayIssue);
    const reachable = { ...options, urls: members.map(({ url }) => url) };
    names = authority
      ? await tryNames(reachable, theirs, authority)
      : guessNames(options, theirs, sharesCa);
  }
  const keyType = conflict?.type ?? keyTypeFor(members);
  const pair = pki.pair?.cert === client.cert ? undefined : pki.pair;
  return await prepareIdentity({ ...options, ...names, keyType, pki: { ...pki, pair } }, files);
}

/** Members connect to each other, so their cipher suites allow their own type of key. */
export function keyTypeFor(members: readonly MemberTls[]): KeyType {
  const [certificate] = members.flatMap(member => member.certificate ?? []);
  return certificate === undefined ? 'ECDSA' : keyTypeOf(certificate.publicKey);
}

/** Takes over at most one name. If the members accept none, `preflight` reports their rejection. */
async function tryNames(
  { pki, urls, hosts, config }: PeerOptions,
  members: readonly Names[],
  authority: Authority,
): Promise<PeerNames> {
  const commonNames = new Set([
    COMMON_NAME,
    ...config.peerCertAllowedCn,
    ...members.map(each => each.commonName),
  ]);
  const aliases = new Set([
    ...config.peerCertAllowedHostname,
    ...sharedHostnames(members),
    ...members.flatMap(each => each.hosts),
  ]);
  const candidates = [
    ...[...commonNames].filter(Boolean).map(commonName => ({ ...OWN_NAMES, commonName })),
    ...[...aliases].map(alias => ({ ...OWN_NAMES, aliases: [alias] })),
  ];
  const material = { ...(await loadTlsFiles({ ca: pki.ca })), key: Buffer.from(newKey('ECDSA')) };
  const key = createPrivateKey(material.key);
  for (const candidate of candidates.slice(0, MAX_TRIALS)) {
    const names = { commonName: candidate.commonName, hosts: [...hosts, ...candidate.aliases] };
    const cert = Buffer.from(await issueCertificate(key, names, authority, Date.now()));
    const outcomes = (await probeMembers(urls, { ...material, cert })).map(each => each.outcome);
    if (outcomes.includes('accepted') && !outcomes.includes('rejected')) return candidate;
  }
  return OWN_NAMES;
}

/**
 * A request cannot be tried, so it asks for the names by which members may know each other. Their
 * host names are requested only after a rejection.
 */
function guessNames(
  { config }: PeerOptions,
  members: readonly Names[],
  wasRejected: boolean,
): PeerNames {
  const { peerCertAllowedCn, peerCertAllowedHostname } = config;
  if (peerCertAllowedHostname.length > 0) return { ...OWN_NAMES, aliases: peerCertAllowedHostname };
  return {
    commonName: members[0]?.commonName || COMMON_NAME,
    aliases: wasRejected && peerCertAllowedCn.length === 0 ? sharedHostnames(members) : [],
  };
}

function sharedHostnames([first, ...others]: readonly Names[]): string[] {
  const isShared = (host: string): boolean => others.every(({ hosts }) => hosts.includes(host));
  return first?.hosts.filter(host => isIP(host) === 0 && isShared(host)) ?? [];
}
