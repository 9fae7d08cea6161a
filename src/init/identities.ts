import { SyncerError } from '../base/errors/errors.ts';
import { probeMembers } from '../base/tls/member-probe.ts';
import { type PkiFolder, readPkiFolder } from '../base/tls/pki-folder.ts';
import { loadTlsFiles, type TlsFiles } from '../base/tls/tls-files.ts';
import type { Context } from '../config/context.ts';
import { hostsOf } from '../config/hosts.ts';
import { loadConfig, type OptionPrefix } from '../config/load.ts';
import { advertiseUrls } from '../config/own-urls.ts';
import { isWildcard } from '../config/values.ts';
import {
  COMMON_NAME,
  credentialsFolder,
  type Identity,
  prepareIdentity,
  type Unsigned,
} from './certificates.ts';
import { isSecure, NO_MEMBERS } from './endpoints.ts';
import type { Facts, SourceFacts } from './facts.ts';
import { addressesToward } from './host.ts';
import { exists, type NewFiles } from './new-files.ts';
import { keyTypeFor, preparePeerIdentity } from './peer-identity.ts';
import { peerUrlsOf, plan, withImpliedSource } from './plan.ts';
import { type InitFlags, OPTION_PREFIXES, type Request, type Settings } from './request.ts';
import { listPeerUrls } from './survey.ts';

/* Gets the service's certificates for the clusters that have a PKI folder. */

/** The configuration is written only once these are signed. */
export interface Requests {
  readonly kind: 'unsigned';
  readonly unsigned: readonly Unsigned[];
  readonly identities: Facts['identities'];
  /** Those that this run has written. */
  readonly files: readonly string[];
}

export async function prepareClientIdentities(
  options: Request,
  given: Settings,
  hosts: readonly string[],
  files: NewFiles,
): Promise<Facts['identities']> {
  const { flags, out } = options;
  const { config } = contextWith(options, given);
  const common = { hosts, folder: credentialsFolder(out), mayIssue: flags.issueCertificates };
  const identities: Partial<Record<OptionPrefix, Identity>> = {};
  for (const side of OPTION_PREFIXES) {
    const pki = pkiOf(side, flags)?.client;
    if (pki === undefined) continue;
    const members = await probeMembers(
      config[`${side}Endpoints`],
      await loadTlsFiles({ ca: pki.ca }),
    );
    const wanted = { name: side, pki, commonName: COMMON_NAME, keyType: keyTypeFor(members) };
    identities[side] = await prepareIdentity({ ...common, ...wanted }, files);
  }
  return identities;
}

/** This comes second, because only a client can ask for the peer URLs. */
export async function withPeerIdentities(
  { flags, out }: Request,
  facts: SourceFacts,
  hosts: readonly string[],
  files: NewFiles,
): Promise<Facts['identities']> {
  if (!plan(facts).hasLearner) return facts.identities;
  const { config } = facts;
  const common = {
    config,
    hosts,
    folder: credentialsFolder(out),
    mayIssue: flags.issueCertificates,
  };
  const identities = { ...facts.identities };
  for (const [side, givenUrls, givenCert] of [
    ['source', config.sourcePeers, config.peerCertFile],
    ['dest', config.standbyPeers, config.standbyPeerCertFile],
  ] as const) {
    const [client, pki] = [identities[side], pkiOf(side, flags)?.peer];
    const urls = givenUrls.length > 0 ? givenUrls : peerUrlsOf(facts[side] ?? NO_MEMBERS);
    if (!client || !pki || givenCert !== undefined || !urls.some(isSecure)) continue;
    const name = `${side}-peer` as const;
    const peer = await preparePeerIdentity({ ...common, name, pki, client, urls }, files);
    if (peer !== undefined) identities[name] = peer;
  }
  return identities;
}

/** If a request must be signed elsewhere, keeps the identities for the next run, and returns the outcome. */
export function keepRequests(
  flags: InitFlags,
  identities: Facts['identities'],
  files: NewFiles,
): Requests | undefined {
  const unsigned = OPTION_PREFIXES.flatMap(side => {
    const peer = identities[`${side}-peer`];
    const { request, cert } = peer ?? identities[side] ?? {};
    const ca = pkiOf(side, flags)?.[peer ? 'peer' : 'client'].ca;
    return ca && request && cert && !exists(cert) ? { side, ca, request, cert } : [];
  });
  if (unsigned.length === 0) return undefined;
  const kept = files.keep(Object.values(identities).flatMap(identity => Object.values(identity)));
  return { kind: 'unsigned', unsigned, identities, files: kept };
}

function pkiOf(side: OptionPrefix, flags: InitFlags): PkiFolder | undefined {
  const folder = flags[`${side}Pki`];
  return folder === undefined ? undefined : readPkiFolder(folder, side);
}

/** Members check both the host that they dial, and the address that etcd-syncer connects from. */
export async function certificateHosts(options: Request, given: Settings): Promise<string[]> {
  const { config } = contextWith(options, given);
  const urls = [
    ...config.sourcePeers,
    ...config.standbyPeers,
    ...config.ensemble,
    ...config.sourceClientEndpoints,
  ];
  const etcdSides = OPTION_PREFIXES.filter(side =>
    side === 'dest' ? config.destEndpoints.length > 0 : config.source !== 'zookeeper',
  );
  for (const side of etcdSides)
    urls.push(...(await previewPeerUrls(side, options, given)), ...config[`${side}Endpoints`]);
  const isGiven = (given.initialAdvertisePeerUrls ?? given.listenPeerUrls) !== undefined;
  const advertised = isGiven ? advertiseUrls(config).filter(url => !isWildcard(url)) : [];
  const named = hostsOf(advertised).map(host => host.replace(/^\[|\]$/g, ''));
  const hosts = [...new Set([...named, ...(await addressesToward(urls))])];
  if (hosts.length > 0) return hosts;
  const text = `this host has no route to ${urls.join(', ')}, so its address is not known: correct the endpoints, or set --initial-advertise-peer-urls`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** Borrows a certificate from the PKI folder. Without one that works, the peer URLs stay unknown. */
async function previewPeerUrls(
  side: OptionPrefix,
  options: Request,
  given: Settings,
): Promise<string[]> {
  const pki = pkiOf(side, options.flags)?.client;
  if (pki !== undefined && pki.pair === undefined) return [];
  const borrowed = clientSettings(side, { ca: pki?.ca, ...pki?.pair });
  try {
    return await listPeerUrls(side, contextWith(options, { ...borrowed, ...given }));
  } catch (error) {
    if (pki && error instanceof SyncerError && ['TLS_FILES', 'TLS_REFUSED'].includes(error.code))
      return [];
    throw error;
  }
}

export function clientSettings(side: OptionPrefix, { ca, cert, key }: TlsFiles = {}): Settings {
  return { [`${side}Cacert`]: ca, [`${side}Cert`]: cert, [`${side}Key`]: key };
}

export function contextWith({ environment, logger }: Request, settings: Settings): Context {
  const config = withImpliedSource(loadConfig(settings, environment), settings);
  return { config, environment, logger };
}
