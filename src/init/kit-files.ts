import { createPrivateKey } from 'node:crypto';
import { join } from 'node:path';
import { readSecretFile } from '../base/secret-file.ts';
import { keyTypeOf } from '../base/tls/member-probe.ts';
import { readPkiFolder } from '../base/tls/pki-folder.ts';
import { readPem } from '../base/tls/tls-files.ts';
import { readConfigFile } from '../config/config-file.ts';
import { loadSettings, type OptionPrefix, peerFilesOf, standbyFilesOf } from '../config/load.ts';
import { type Config, OPTIONS } from '../config/options.ts';
import { readAuthority, readCertificates } from './certificates.ts';
import { isWrittenByInit, kitText } from './config-text.ts';
import { KIT_CONFIG, kitChoices, kitFolderOf, PEER_OPTIONS } from './kit-plan.ts';
import { exists, type NewFiles, readIfExists, refuseExisting } from './new-files.ts';
import { type InitFlags, OPTION_PREFIXES, type Settings } from './request.ts';
import { issueCertificate, namesOf, newKey } from './x509.ts';

/*
 * Writes the emergency kit: a folder with all that `promote --standby-only` needs on another host. It
 * is derived from the service's configuration, so a later run replaces its files.
 */

export interface Kit {
  readonly folder: string;
  /** True if a peer certificate is the service's, which members accept only from the hosts it names. */
  readonly isBoundToHost: boolean;
}

export interface KitRequest {
  /** The service's file. */
  readonly out: string;
  readonly flags: InitFlags;
  /** For a cluster without these, the kit has the configured URLs, or keeps its own. */
  readonly peerUrls?:
    | Readonly<Partial<Record<OptionPrefix, readonly string[] | undefined>>>
    | undefined;
}

/** Writes a file of the kit, and returns its name. */
type Put = (name: string, text: string) => string;

export async function writeKit(request: KitRequest, files: NewFiles): Promise<Kit> {
  const { out } = request;
  const service = loadSettings({ config: out }, {});
  const folder = kitFolderOf(out);
  const existing = readIfExists(join(folder, KIT_CONFIG));
  if (existing && !isWrittenByInit(existing)) refuseExisting(join(folder, KIT_CONFIG));
  const put: Put = (name, text) => {
    files.replace(join(folder, name), text);
    return name;
  };
  const credentials = await copyCredentials(service.config, put);
  if (service.config.mode === 'mirror') {
    put(KIT_CONFIG, kitText(kitChoices(service, credentials)));
    return { folder, isBoundToHost: false };
  }
  let isBoundToHost = false;
  let settings = credentials;
  for (const side of ['dest', 'source'] as const) {
    const urls = peerUrlsFor(side, service.config, request).toSorted();
    const tls = await preparePeerFiles(side, service.config, request, put);
    settings = { ...settings, ...(urls.length > 0 && { [PEER_OPTIONS[side].urls]: urls }), ...tls };
    isBoundToHost ||= await namesHosts(join(folder, `${side}-peer.crt`));
  }
  put(KIT_CONFIG, kitText(kitChoices(service, settings)));
  return { folder, isBoundToHost };
}

/** Returns the kit that an earlier run has completed. */
export async function findKit(out: string): Promise<Kit | undefined> {
  const folder = kitFolderOf(out);
  if (!readIfExists(join(folder, KIT_CONFIG))) return undefined;
  const bound = OPTION_PREFIXES.map(side => namesHosts(join(folder, `${side}-peer.crt`)));
  return { folder, isBoundToHost: (await Promise.all(bound)).includes(true) };
}

async function copyCredentials(config: Config, put: Put): Promise<Settings> {
  const copies: Record<string, string> = {};
  // A promotion never connects to ZooKeeper.
  for (const side of config.source === 'zookeeper' ? (['dest'] as const) : OPTION_PREFIXES)
    for (const [option, name, read] of [
      [`${side}Cacert`, `${side}-ca.crt`, readChain],
      [`${side}Cert`, `${side}.crt`, readChain],
      [`${side}Key`, `${side}.key`, readKey],
      [`${side}PasswordFile`, `${side}-password`, readPassword],
    ] as const) {
      const path = config[option];
      if (path !== undefined) copies[option] = put(name, await read(path));
    }
  return copies;
}

function peerUrlsFor(
  side: OptionPrefix,
  config: Config,
  { out, peerUrls }: KitRequest,
): readonly string[] {
  const known = peerUrls?.[side] ?? config[PEER_OPTIONS[side].urls];
  if (known.length > 0) return known;
  const file = join(kitFolderOf(out), KIT_CONFIG);
  const { flag } = OPTIONS[PEER_OPTIONS[side].urls];
  const earlier = exists(file) ? readConfigFile(file).get(flag) : undefined;
  return [earlier?.value ?? []].flat().map(String);
}

/** etcd compares a peer's address with its certificate only if that names any, so the kit's names none. */
async function preparePeerFiles(
  side: OptionPrefix,
  config: Config,
  { out, flags }: KitRequest,
  put: Put,
): Promise<Settings> {
  const { ca, cert, key } = side === 'dest' ? standbyFilesOf(config) : peerFilesOf(config);
  const options = PEER_OPTIONS[side];
  const trust = ca && { [options.ca]: put(`${side}-peer-ca.crt`, await readChain(ca)) };
  if (cert === undefined || key === undefined) return { ...trust };
  const [certName, keyName] = [`${side}-peer.crt`, `${side}-peer.key`];
  const pkiFolder = flags[`${side}Pki`];
  const mayIssue = flags.issueCertificates === true;
  const authority =
    pkiFolder && (await readAuthority(readPkiFolder(pkiFolder, side).peer, mayIssue));
  const earlier = join(kitFolderOf(out), certName);
  if (authority) {
    const [own, ...issuers] = await readCertificates(cert);
    const names = { commonName: namesOf(own).commonName, hosts: [], isClientOnly: true };
    const pem = newKey(keyTypeOf(own.publicKey));
    const leaf = await issueCertificate(createPrivateKey(pem), names, authority, Date.now());
    put(keyName, pem);
    put(certName, leaf + issuers.join(''));
  } else if (!exists(earlier) || (await namesHosts(earlier))) {
    put(keyName, await readKey(key));
    put(certName, await readChain(cert));
  }
  return { ...trust, [options.cert]: certName, [options.key]: keyName };
}

async function namesHosts(cert: string): Promise<boolean> {
  return exists(cert) && namesOf((await readCertificates(cert))[0]).hosts.length > 0;
}

/** Not a copy of the file, which might also hold a CA's key. */
async function readChain(path: string): Promise<string> {
  return (await readCertificates(path)).join('');
}

async function readKey(path: string): Promise<string> {
  return String(await readPem(path));
}

function readPassword(path: string): string {
  return `${readSecretFile(path, 'CONFIG_FILE')}\n`;
}
