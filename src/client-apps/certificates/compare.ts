import { isIPv4 } from 'node:net';
import { isValidForHost, parseAltNames } from '../../base/tls/tls-names.ts';
import { printable } from '../../base/util/printable.ts';

/** How one member treats TLS clients. Whatever is undefined or missing was not observed. */
export interface MemberTls {
  readonly url: string;
  /** The alternative names of its certificate, as Node.js prints them. */
  readonly altNames?: string | undefined;
  /** Whether the extended key usage of its certificate includes clientAuth. */
  readonly allowsClientAuth?: boolean | undefined;
  readonly acceptsAnonymous?: boolean | undefined;
  /** The subjects of the CAs whose client certificates it asks for. */
  readonly clientAuthorities?: readonly string[] | undefined;
  /** By the description of a client certificate. */
  readonly accepts?: Verdicts;
  /** By the description of a set of CAs. */
  readonly isTrustedBy?: Verdicts;
}

type Verdicts = Readonly<Record<string, boolean | undefined>>;

/** A kind of client that may work with some members and fail with others. */
interface ClientKind {
  readonly clients: string;
  readonly worksWith: (member: MemberTls) => boolean | undefined;
  readonly remedy: string;
}

const MAX_WARNINGS = 10;
const LOOPBACK_NAME = /^(localhost|127(\.\d+){3}|\[?[0:]+:1\]?)$/;

/** etcd serves this API by dialing itself, with its server certificate (etcd-io/etcd#9785). */
const JSON_CLIENTS: ClientKind = {
  clients: "of etcd's JSON API, such as Patroni,",
  worksWith: ({ allowsClientAuth, acceptsAnonymous }) => allowsClientAuth || acceptsAnonymous,
  remedy: 'add clientAuth to the extended key usage of the server certificate there',
};

/**
 * Names the clients that some members of the two clusters would serve and others would not.
 *
 * @param sharedHost where a gateway in front of all members listens, if there is one
 */
export function compareCertificates(members: readonly MemberTls[], sharedHost?: string): string[] {
  const describe = (kind: ClientKind): string[] => describeMove(kind, members, members);
  const names = sharedHost === undefined ? [] : describe(dialing(sharedHost));
  if (sharedHost !== undefined && names.length === 0 && !shareAName(members, sharedHost))
    names.push(
      "the members' certificates share no name for the gateway: add the name or address that clients dial to all of them",
    );
  const warnings = [...names, ...clientKinds(members).flatMap(describe)];
  return warnings.slice(0, MAX_WARNINGS).map(text => printable(text));
}

/**
 * Names the clients that need something which only the primary's server certificates have. Of their
 * names, only the gateway's is compared, because any other may be a member's own.
 */
export function compareServerCertificates(
  primary: readonly MemberTls[],
  standby: readonly MemberTls[],
  gatewayHost: string,
): string[] {
  return [dialing(gatewayHost), JSON_CLIENTS].flatMap(kind => describeMove(kind, primary, standby));
}

function describeMove(
  { clients, worksWith, remedy }: ClientKind,
  from: readonly MemberTls[],
  to: readonly MemberTls[],
): string[] {
  const working = from.find(member => worksWith(member) === true);
  const failing = to.filter(member => worksWith(member) === false).map(({ url }) => url);
  if (working === undefined || failing.length === 0) return [];
  return [`clients ${clients} can use ${working.url}, but not ${failing.join(', ')}: ${remedy}`];
}

function clientKinds(members: readonly MemberTls[]): ClientKind[] {
  const each = (
    valuesOf: (member: MemberTls) => readonly string[],
    kindOf: (value: string) => ClientKind,
  ): ClientKind[] => [...new Set(members.flatMap(valuesOf))].map(kindOf);
  return [
    {
      clients: 'with TLS',
      worksWith: ({ url }) => url.startsWith('https:'),
      remedy: 'use TLS at both clusters, or at neither',
    },
    {
      clients: 'without a certificate',
      worksWith: ({ acceptsAnonymous }) => acceptsAnonymous,
      remedy: "set etcd's --client-cert-auth and --trusted-ca-file alike at both clusters",
    },
    ...each(
      ({ isTrustedBy = {} }) => Object.keys(isTrustedBy),
      authorities => ({
        clients: `that trust ${authorities}`,
        worksWith: ({ isTrustedBy }) => isTrustedBy?.[authorities],
        remedy: 'give clients and etcd-syncer a CA file with the CAs of both clusters',
      }),
    ),
    // Two CAs may have the same subject, as kubeadm's do, so real certificates are tried too.
    ...each(
      ({ accepts = {} }) => Object.keys(accepts),
      certificate => ({
        clients: `with ${certificate}`,
        worksWith: ({ accepts }) => accepts?.[certificate],
        remedy: "add its CA to etcd's --trusted-ca-file there",
      }),
    ),
    ...each(
      ({ clientAuthorities = [] }) => clientAuthorities,
      subject => ({
        clients: `with a certificate issued by ${subject}`,
        worksWith: ({ clientAuthorities }) => clientAuthorities?.includes(subject),
        remedy: "add that CA to etcd's --trusted-ca-file there",
      }),
    ),
  ];
}

function dialing(host: string): ClientKind {
  return {
    clients: `that dial the gateway at ${host}`,
    worksWith: ({ altNames }) =>
      altNames === undefined ? undefined : isValidForHost(altNames, host),
    remedy: `add ${host} to the server certificate there`,
  };
}

/** Clients may dial a load balancer's name, which is unknown here. It must be in every certificate. */
function shareAName(members: readonly MemberTls[], sharedHost: string): boolean {
  const certificates = members.flatMap(({ altNames }) => altNames ?? []);
  if (certificates.length === 0) return true;
  return certificates
    .map(parseAltNames)
    .flatMap(({ hosts, addresses }) => [...hosts, ...addresses])
    .filter(name => mayLeadTo(sharedHost, name))
    .some(name => certificates.every(altNames => isValidForHost(altNames, name)));
}

/** Any DNS name may, and so may a load balancer's address, unless the gateway listens on loopback. */
function mayLeadTo(listenHost: string, name: string): boolean {
  if (!LOOPBACK_NAME.test(listenHost)) return !LOOPBACK_NAME.test(name);
  const addressOf = (host: string): string => (host === 'localhost' ? '127.0.0.1' : host);
  const [listened, dialed] = [addressOf(listenHost), addressOf(name)];
  return listened === dialed || !(isIPv4(listened) && isIPv4(dialed));
}
