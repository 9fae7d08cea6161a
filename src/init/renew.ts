import type { X509Certificate } from 'node:crypto';
import { open, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import type { Side } from '../base/model/side.ts';
import { type CertificateExpiry, readFileExpiries } from '../base/tls/certificate-expiry.ts';
import { type PortFiles, readPkiFolder } from '../base/tls/pki-folder.ts';
import { privateKeyOf, readPem } from '../base/tls/tls-files.ts';
import { isDryRun, unwrittenFiles } from '../base/util/dry-run.ts';
import { syncDirectory } from '../base/util/files.ts';
import { isArchiveOnly } from '../config/configuration.ts';
import type { Context } from '../config/context.ts';
import { loadConfig } from '../config/load.ts';
import { isGatewayFile } from '../config/systemd.ts';
import { asStandby, locateCluster } from '../replica/standby-only/read-pair.ts';
import {
  credentialsFolder,
  findProblem,
  type Identity,
  isSignedBy,
  laterToExpire,
  ownIdentity,
  readAuthority,
  readCertificates,
  type Unsigned,
} from './certificates.ts';
import { gatewayFileOf } from './gateway-plan.ts';
import { type Kit, type KitRequest, writeKit } from './kit-files.ts';
import { kitFolderOf } from './kit-plan.ts';
import { exists, NewFiles } from './new-files.ts';
import { type GatewayRenewal, renewGateway } from './renew-gateway.ts';
import { renewPasswords } from './renew-passwords.ts';
import { type InitFlags, OPTION_PREFIXES } from './request.ts';
import { issueCertificate, namesOf } from './x509.ts';

/*
 * `init --renew`. A certificate keeps its key, so one rename replaces it, and a service that has the
 * key as a systemd credential needs no restart. That needs no cluster, so it also works after expiry.
 */

interface CertificateRenewal {
  /** The paths of the files that were replaced. */
  readonly renewed: readonly string[];
  readonly unsigned: readonly Unsigned[];
  /** For all of the configuration's certificates, afterwards. */
  readonly expiries: readonly CertificateExpiry[];
}

export interface Renewal extends CertificateRenewal {
  /** Absent on a gateway's host, and without a standby. */
  readonly kit?: Kit;
  /** The files of the kit that were written. */
  readonly kitFiles?: readonly string[];
  readonly hasSetPassword?: boolean;
  readonly gateway?: GatewayRenewal | undefined;
}

const SWAPPED = 'check that --source-pki and --dest-pki are as they were for the first `init`';

/** Without PKI folders, this only updates the emergency kit and the gateway's login, as after a change of password, auth or members. */
export async function renew(out: string, flags: InitFlags, logger: Logger): Promise<Renewal> {
  const config = isGatewayFile(out) || !exists(out) ? undefined : loadConfig({ config: out }, {});
  if (config === undefined || isArchiveOnly(config)) return await renewCertificates(out, flags);
  const hasPki = OPTION_PREFIXES.some(side => flags[`${side}Pki`] !== undefined);
  const renewal = hasPki
    ? await renewCertificates(out, flags)
    : { renewed: [], unsigned: [], expiries: [] };
  const context = { config, environment: {}, logger };
  const hasSetPassword = await renewPasswords(context, kitFolderOf(out));
  const peerUrls = await findPeerUrls(context);
  using files = new NewFiles();
  const request = { out, flags: { issueCertificates: true, ...flags }, peerUrls };
  const kit = await writeKit(request, files);
  const kitFiles = await files.keepBeside(out);
  return { ...renewal, kit, kitFiles, hasSetPassword, gateway: await renewGateway(out, context) };
}

/** Leaves out a cluster that does not respond. */
async function findPeerUrls(context: Context): Promise<KitRequest['peerUrls']> {
  if (context.config.mode !== 'replica') return {};
  const find = async (side: Side): Promise<readonly string[] | undefined> => {
    try {
      const config = asStandby(context.config, side);
      return (await locateCluster({ ...context, config })).config.standbyPeers;
    } catch (error) {
      const text = `could not list the members of the ${side}, so the kit keeps those that it has`;
      context.logger.warn({ reason: errorText(error) }, text);
      return undefined;
    }
  };
  const [source, dest] = await Promise.all([find('source'), find('destination')]);
  return { source, dest };
}

/**
 * Renews the service's and the gateway's certificates for each cluster whose PKI folder is given. Checks
 * all before it replaces any.
 */
export async function renewCertificates(
  out: string,
  flags: InitFlags,
): Promise<CertificateRenewal> {
  const folder = credentialsFolder(out);
  const ofGateway = credentialsFolder(gatewayFileOf(out));
  const issued = OPTION_PREFIXES.flatMap(side => [
    { side, port: 'client' as const, ...ownIdentity(folder, side) },
    { side, port: 'peer' as const, ...ownIdentity(folder, `${side}-peer`) },
    { side, port: 'client' as const, ...ownIdentity(ofGateway, side) },
  ]).filter(({ cert }) => exists(cert));
  if (issued.length === 0) {
    const text = `${folder} has no certificate to renew: set --config to the file that init wrote`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const texts = new Map<string, string>();
  const unsigned: Unsigned[] = [];
  for (const { side, port, ...identity } of issued) {
    const pkiFolder = flags[`${side}Pki`];
    if (pkiFolder === undefined) continue;
    const pki = readPkiFolder(pkiFolder, side)[port];
    const chain = (await reissue(identity, pki, flags)) ?? (await readSigned(identity));
    if (chain === undefined) {
      unsigned.push({
        side,
        ca: pki.ca,
        request: identity.request,
        cert: signedPath(identity.cert),
      });
      continue;
    }
    const trusted = await readCertificates(identity.ca);
    const extended = withLaterExpiry(trusted, await readCertificates(pki.ca));
    if (extended !== trusted.join('')) texts.set(identity.ca, extended);
    texts.set(identity.cert, chain);
  }
  if (texts.size + unsigned.length === 0) {
    const names = [...new Set(issued.map(({ side }) => `--${side}-pki`))].join(' and ');
    throw new SyncerError('CONFIG_INVALID', `--renew needs the folder of each CA: set ${names}`);
  }
  for (const [path, text] of texts) await replaceKeepingAccess(path, text);
  // Until all are signed, the command is repeated, and must not ask for these again.
  if (unsigned.length === 0 && !isDryRun())
    for (const path of texts.keys()) await rm(signedPath(path), { force: true });
  const expiries = await readFileExpiries(issued.map(({ cert }) => ({ cert })));
  return { renewed: [...texts.keys()], unsigned, expiries };
}

/** Returns the new chain, or undefined without the CA's key. */
async function reissue(
  { cert, key }: Identity,
  pki: PortFiles,
  { issueCertificates = true }: InitFlags,
): Promise<string | undefined> {
  const chain = await readCertificates(cert);
  const authority = await readAuthority(pki, issueCertificates);
  const authorities = authority ? [authority.certificate] : await readCertificates(pki.ca);
  if (!isSignedBy(chain, authorities))
    throw new SyncerError('TLS_FILES', `${cert} is not from the CA in ${pki.ca}: ${SWAPPED}`);
  if (authority === undefined) return undefined;
  const privateKey = privateKeyOf(await readPem(key), key);
  const leaf = await issueCertificate(privateKey, namesOf(chain[0]), authority, Date.now());
  const issuers = chain.slice(chain.findIndex(each => isSignedBy([each], authorities)) + 1);
  return leaf + withLaterExpiry(issuers, authorities);
}

/** Returns the chain that the operator has had signed, if it is there yet. */
async function readSigned({ ca, cert, key }: Identity): Promise<string | undefined> {
  const path = signedPath(cert);
  if (!exists(path)) return undefined;
  const [current] = await readCertificates(cert);
  const names = namesOf(current);
  const { commonName } = names;
  const chain = await readCertificates(path);
  const problem =
    namesOf(chain[0]).commonName === commonName
      ? await findProblem({ cert: path, key }, await readCertificates(ca), names)
      : `does not have the common name ${commonName}`;
  if (problem === undefined) return chain.join('');
  throw new SyncerError('TLS_FILES', `${path} ${problem}: delete it, and repeat this command`);
}

function signedPath(cert: string): string {
  return `${cert}.new`;
}

/** Follows CAs whose own certificates were renewed, without trusting any other key. Returns PEM. */
function withLaterExpiry(
  known: readonly X509Certificate[],
  offered: readonly X509Certificate[],
): string {
  const latest = (ca: X509Certificate): X509Certificate =>
    offered
      .filter(each => each.subject === ca.subject && each.publicKey.equals(ca.publicKey))
      .reduce(laterToExpire, ca);
  return known.map(latest).join('');
}

/** The service may run as another user, and must be able to read the file at every moment. */
async function replaceKeepingAccess(link: string, text: string): Promise<void> {
  if (unwrittenFiles()?.set(link, text)) return;
  try {
    const path = await realpath(link);
    const { mode, uid, gid } = await stat(path);
    const temporary = `${path}.tmp`;
    await rm(temporary, { force: true });
    await using file = await open(temporary, 'wx', 0o600);
    await file.writeFile(text);
    await file.chown(uid, gid);
    await file.chmod(mode);
    await file.sync();
    await rename(temporary, path);
    await syncDirectory(dirname(path));
  } catch (error) {
    throw new SyncerError(
      'TLS_FILES',
      `cannot replace ${link}: ${errorText(error)}`,
      {},
      { cause: error },
    );
  }
}
