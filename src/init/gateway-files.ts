import { randomBytes } from 'node:crypto';
import { dirname, join, parse } from 'node:path';
import { GATEWAY_USER } from '../base/model/auth.ts';
import { keyTypeOf, probeMembers } from '../base/tls/member-probe.ts';
import { readPkiFolder } from '../base/tls/pki-folder.ts';
import { clientOptions } from '../base/tls/tls-context.ts';
import { loadTlsFiles } from '../base/tls/tls-files.ts';
import { shellQuote } from '../base/util/shell-quote.ts';
import { clientFilesOf } from '../clusters/client-files.ts';
import { ETCDCTL_VARIABLES, type OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { dropInOf, installedUnitOf, unitOf } from '../config/systemd.ts';
import { isGatewayAt } from '../gateway/forwarding/loop-probe.ts';
import { addressOf } from '../gateway/settings.ts';
import {
  credentialsFolder,
  type Identity,
  prepareIdentity,
  readCertificates,
  type Unsigned,
} from './certificates.ts';
import { configText, isWrittenByInit } from './config-text.ts';
import { isSecure } from './endpoints.ts';
import type { Facts } from './facts.ts';
import {
  findGatewayObstacle,
  type GatewayFacts,
  gatewayChoices,
  gatewayFileOf,
  gatewayLogins,
  type LoginFacts,
} from './gateway-plan.ts';
import { findFreePorts } from './host.ts';
import { dataDirFor, gatewayPortFor } from './naming.ts';
import { exists, type NewFiles, readIfExists } from './new-files.ts';
import { type InitFlags, OPTION_PREFIXES, roleOf, type Settings } from './request.ts';
import { filesIn, shareWithService } from './service.ts';

/* Writes a gateway's configuration, certificates and password, which can be copied to other hosts without the service's. */

/**
 * etcd's peer ports accept a client certificate that names no host, but reject one that names only
 * other addresses than the client's. Its client ports do not compare them.
 */
const NO_ADDRESS = '0.0.0.0';
const LISTEN_HOST = '127.0.0.1';
const PASSWORD_BYTES = 18;

export type GatewaySetup =
  | { readonly kind: 'impossible'; readonly obstacle: string }
  /** The file exists, with other contents. */
  | { readonly kind: 'other file'; readonly file: string }
  | WrittenGateway;

export interface WrittenGateway extends GatewayFacts {
  readonly kind: 'written';
  readonly file: string;
  /** Lists every file that a gateway's host needs, for tar or rsync. */
  readonly fileList: string;
  readonly login: GatewayLogin;
  readonly unsigned: readonly Unsigned[];
  /** The clusters that do not accept the gateway's certificate. */
  readonly rejecting: readonly OptionPrefix[];
}

interface GatewayLogin {
  /** True if the user exists already, so that only the operator knows its password. */
  readonly needsPassword: boolean;
  /** One for each cluster that lacks the user. */
  readonly scripts: readonly {
    readonly side: OptionPrefix;
    readonly role: string;
    readonly path: string;
    readonly asService: boolean;
  }[];
}

export interface GatewayRequest {
  /** The service's file, with its settings, and the same as parsed. */
  readonly out: string;
  readonly settings: Settings;
  readonly config: Config;
  readonly facts: Facts;
  readonly flags: InitFlags;
  /** The ports of the host's other configurations. */
  readonly reserved?: readonly number[];
}

export async function writeGateway(
  request: GatewayRequest,
  files: NewFiles,
): Promise<GatewaySetup> {
  const { out, settings, config, facts, reserved = [] } = request;
  const obstacle = findGatewayObstacle(facts) ?? (await findOtherGateway(config));
  if (obstacle !== undefined) return { kind: 'impossible', obstacle };
  const file = gatewayFileOf(out);
  const existing = readIfExists(file);
  if (existing !== undefined && !isWrittenByInit(existing)) return { kind: 'other file', file };

  const port = await findFreePorts(LISTEN_HOST, gatewayPortFor(out, config), 1, reserved);
  const unit = installedUnitOf(out, 'etcd-syncer-gateway');
  // The packaged path also without systemd, since the suggested directory could be another name's.
  const packaged = unitOf(out, 'etcd-syncer-gateway');
  const isPackaged = packaged && (unit || config.dataDir.path === dataDirFor(out));
  const gateway = {
    dataDir: isPackaged ? `/var/lib/${packaged}` : config.dataDir.suggestedForGateway.path,
    listenAddr: `${LISTEN_HOST}:${port}`,
    metricsAddr: request.flags.metricsAddr?.toString(),
    passwordFile: passwordFileOf(out),
    ...(await prepareCertificates(request, credentialsFolder(file), files)),
  };
  const choices = gatewayChoices(settings, config.mode, facts, gateway);
  const text = configText(choices);
  if ((existing ?? text) !== text) return { kind: 'other file', file };
  files.write(file, text);
  const login = prepareLogin(request, gateway.passwordFile, files);
  const all: Settings = Object.assign({}, ...choices.map(choice => choice.settings));
  const identities = Object.values(gateway.identities);
  const dropIn = unit && dropInOf(unit);
  const hasDropIn = dropIn && shareWithService({ out: file, dropIn }, all, identities, files);
  const named = filesIn(all).map(([, path]) => path);
  const needed = new Set([file, ...named, ...(hasDropIn ? [dropIn] : [])]);
  const fileList = fileListOf(out);
  files.replace(fileList, `${[...needed].join('\n')}\n`);
  return { kind: 'written', file, fileList, login, ...gateway };
}

export function passwordFileOf(out: string): string {
  return join(dirname(out), `${parse(out).name}.gateway-password`);
}

export function fileListOf(out: string): string {
  return gatewayFileOf(out).replace(/yaml$/, 'files');
}

export function prepareLogin(
  { out, config, facts }: Pick<GatewayRequest, 'out' | 'config'> & { readonly facts: LoginFacts },
  passwordFile: string,
  files: NewFiles,
): GatewayLogin {
  const { created } = gatewayLogins(facts, config.mode);
  const lacking = created.filter(side => !facts[side].hasGatewayUser);
  const isNew = lacking.length > 0 && lacking.length === created.length;
  if (isNew && !exists(passwordFile))
    files.write(passwordFile, `${randomBytes(PASSWORD_BYTES).toString('base64url')}\n`);
  const scripts = lacking.map(side => {
    const path = gatewayFileOf(out).replace(/yaml$/, `${side}-login.sh`);
    const asService = facts[side].contents !== undefined;
    files.replace(path, loginScript(side, config, passwordFile, asService));
    return { side, role: roleOf(side, facts.dest), path, asService };
  });
  return { needsPassword: created.length > 0 && !exists(passwordFile), scripts };
}

/** A gateway does not forward to another one, because connections could loop. Returns a clause. */
async function findOtherGateway(config: Config): Promise<string | undefined> {
  for (const side of OPTION_PREFIXES) {
    const tls = clientOptions(await loadTlsFiles(clientFilesOf(side, config)));
    const probes = config[`${side}Endpoints`].map(url => {
      const address = addressOf(url);
      const secure = isSecure(url) ? { ...tls, host: address.host } : undefined;
      return isGatewayAt(address, { tls: secure, signal: new AbortController().signal });
    });
    // `preflight` reports an endpoint that does not respond.
    const results = await Promise.allSettled(probes);
    const answers = results.flatMap(each => (each.status === 'fulfilled' ? each.value : []));
    if (answers.length > 0 && answers.every(Boolean))
      return `--${side}-endpoints leads to another gateway, so connections could loop. List the members' own client URLs to get one`;
  }
  return undefined;
}

/** A missing signature does not hold up the service, whose own certificates are complete by now. */
async function prepareCertificates(
  { config, facts, flags }: GatewayRequest,
  folder: string,
  files: NewFiles,
): Promise<Pick<WrittenGateway, 'identities' | 'unsigned' | 'rejecting'>> {
  const identities: Partial<Record<OptionPrefix, Identity>> = {};
  const unsigned: Unsigned[] = [];
  const rejecting: OptionPrefix[] = [];
  for (const side of OPTION_PREFIXES) {
    const [pkiFolder, ofService] = [flags[`${side}Pki`], facts.identities[side]];
    const endpoints = config[`${side}Endpoints`];
    if (pkiFolder === undefined || ofService === undefined || !endpoints.some(isSecure)) continue;
    const pki = { ...readPkiFolder(pkiFolder, side).client, pair: undefined };
    const [{ publicKey }] = await readCertificates(ofService.cert);
    const names = {
      // With auth, etcd's JSON API refuses a certificate that has a common name.
      commonName: gatewayLogins(facts, config.mode).used.includes(side) ? '' : GATEWAY_USER,
      hosts: [],
      aliases: [NO_ADDRESS],
      isClientOnly: true,
    };
    const mayIssue = flags.issueCertificates === true;
    const wanted = { name: side, pki, folder, keyType: keyTypeOf(publicKey), mayIssue };
    const identity = await prepareIdentity({ ...wanted, ...names }, files);
    identities[side] = identity;
    const { cert, request = '' } = identity;
    if (!exists(cert)) unsigned.push({ side, ca: pki.ca, request, cert });
    else if (await isRejected(identity, endpoints)) rejecting.push(side);
  }
  return { identities, unsigned, rejecting };
}

async function isRejected(identity: Identity, endpoints: readonly string[]): Promise<boolean> {
  const members = await probeMembers(endpoints, await loadTlsFiles(identity));
  return members.some(({ outcome }) => outcome === 'rejected');
}

/**
 * Returns a script that creates the gateways' user at one cluster, since `init` itself changes neither.
 * Variables keep the password out of the process list, and replace any that the shell has.
 *
 * @param asService false if the service's login may not create users, so that the caller must supply one
 */
function loginScript(
  side: OptionPrefix,
  config: Config,
  passwordFile: string,
  asService: boolean,
): string {
  const names = [
    'Endpoints',
    'Cacert',
    'Cert',
    'Key',
    ...(asService ? ['User' as const] : []),
  ] as const;
  const variables = names.flatMap(name => {
    const value = config[`${side}${name}`];
    return value ? `${ETCDCTL_VARIABLES[`source${name}`]}=${shellQuote(String(value))}` : [];
  });
  const rootFile = config[`${side}PasswordFile`];
  if (asService && config[`${side}User`] && rootFile)
    variables.push(`ETCDCTL_PASSWORD="$(cat ${shellQuote(rootFile)})"`);
  return `${[
    "# Written by `etcd-syncer init`. Creates a user that may read only etcd-syncer's own keys.",
    'set -e',
    ...variables.map(variable => `export ${variable}`),
    `etcdctl role get ${GATEWAY_USER} >/dev/null 2>&1 || etcdctl role add ${GATEWAY_USER}`,
    `etcdctl role grant-permission --prefix ${GATEWAY_USER} read ${shellQuote(config.checkpointPrefix)}`,
    `etcdctl user get ${GATEWAY_USER} >/dev/null 2>&1 ||`,
    `  etcdctl user add ${GATEWAY_USER} --interactive=false <${shellQuote(passwordFile)}`,
    `etcdctl user grant-role ${GATEWAY_USER} ${GATEWAY_USER}`,
    `export ETCDCTL_USER=${GATEWAY_USER} ETCDCTL_PASSWORD="$(cat ${shellQuote(passwordFile)})"`,
    `etcdctl get ${shellQuote(config.checkpointPrefix)} >/dev/null || {`,
    `  echo ${shellQuote(`If the user already existed, copy its password to ${passwordFile}.`)} >&2`,
    '  exit 1',
    '}',
  ].join('\n')}\n`;
}
