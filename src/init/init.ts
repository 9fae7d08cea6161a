import { randomBytes } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import type { Finding } from '../base/errors/finding.ts';
import type { Logger } from '../base/logger.ts';
import { probeMembers } from '../base/tls/member-probe.ts';
import { type PkiFolder, readPkiFolder } from '../base/tls/pki-folder.ts';
import { loadTlsFiles, type TlsFiles } from '../base/tls/tls-files.ts';
import type { Context } from '../config/context.ts';
import { hostsOf } from '../config/hosts.ts';
import { type LoadedConfig, loadConfig, loadSettings, type OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { advertiseUrls } from '../config/own-urls.ts';
import { dropInOf, installedUnitOf } from '../config/systemd.ts';
import { isWildcard } from '../config/values.ts';
import { portOf } from '../config/virtual-urls.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { findAddedLearner, refuseUncertifiedLearner } from './added-learner.ts';
import { prepareArchive } from './archive.ts';
import { archiveAccess } from './archive-access.ts';
import {
  COMMON_NAME,
  credentialsFolder,
  type Identity,
  prepareIdentity,
  type Unsigned,
} from './certificates.ts';
import { configText } from './config-text.ts';
import { isSecure, NO_MEMBERS, type Reach } from './endpoints.ts';
import { type CommonFacts, type Facts, type Host, isPair, type SourceFacts } from './facts.ts';
import { type GatewaySetup, writeGateway } from './gateway-files.ts';
import { chooseHttpAddress } from './ha.ts';
import { addressesToward, findFreePorts } from './host.ts';
import { type Kit, writeKit } from './kit-files.ts';
import { dataDirFor, nameOfFile, refuseMemberName } from './naming.ts';
import { readNeighbors, refuseShared, reservedPorts } from './neighbors.ts';
import { exists, isUntouchedSample, NewFiles, refuseExisting } from './new-files.ts';
import { keyTypeFor, preparePeerIdentity } from './peer-identity.ts';
import { type Plan, peerUrlsOf, plan, withImpliedSource } from './plan.ts';
import { type InitFlags, OPTION_PREFIXES, readGiven, type Settings } from './request.ts';
import { shareWithService } from './service.ts';
import {
  listPeerUrls,
  surveyDestination,
  surveyEnsemble,
  surveyPrefixes,
  surveySource,
} from './survey.ts';
import { planZooKeeper } from './zookeeper-plan.ts';

/** The learner and the default number of virtual members, rounded up. */
const PEER_PORTS = 20;
const PASSWORD_BYTES = 18;

export interface InitOptions {
  /** The absolute path of the configuration file. */
  readonly out: string;
  readonly flags: InitFlags;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  /** Rejects what `run` would, before the file is written. */
  readonly validate: (loaded: LoadedConfig) => void;
  /** Runs `preflight`, and returns the first thing that would keep replication from starting. */
  readonly findFault: (config: Config) => Promise<Fault | undefined>;
}

/** With what is known about the host's other configurations. */
interface Placed extends InitOptions {
  readonly reserved: readonly number[];
  readonly warnings: readonly string[];
}

type Fault = Pick<Finding, 'code' | 'text'>;

export type Outcome =
  | {
      readonly kind: 'written';
      readonly facts: SourceFacts | CommonFacts;
      readonly plan: Plan;
      /** The systemd drop-in, if one was written. */
      readonly dropIn: string | undefined;
      /** Absent for a ZooKeeper source, and without a standby. */
      readonly gateway: GatewaySetup | undefined;
      /** Absent without a standby. */
      readonly kit: Kit | undefined;
    }
  /** The configuration is written only once these are signed. */
  | {
      readonly kind: 'unsigned';
      readonly unsigned: readonly Unsigned[];
      readonly identities: Facts['identities'];
    };

/** One attempt to write the configuration. After MissingInput, it can be repeated with the answer. */
export async function initialize(options: InitOptions): Promise<Outcome> {
  const { out, flags, environment } = options;
  if (!isUntouchedSample(out)) refuseExisting(out);
  using files = new NewFiles();
  const { settings, passwords } = readGiven(flags, environment);
  const name = settings.name ?? nameOfFile(out, environment);
  let given: Settings = { ...settings, ...(name && { name }) };
  for (const [side, password] of Object.entries(passwords)) {
    const path = join(credentialsFolder(out), `${side}-password`);
    files.write(path, `${password}\n`);
    given = { ...given, [`${side}PasswordFile`]: path };
  }

  const hasPki = OPTION_PREFIXES.some(side => flags[`${side}Pki`] !== undefined);
  const hosts = hasPki ? await certificateHosts(options, given) : [];
  const clients = await prepareClientIdentities(options, given, hosts, files);
  const clientRequests = keepRequests(flags, clients, files);
  if (clientRequests !== undefined) return clientRequests;

  const tls = OPTION_PREFIXES.map(side => clientSettings(side, clients[side]));
  const asGiven = contextWith(options, Object.assign({}, ...tls, given));
  const context = { ...asGiven, config: await surveyPrefixes(asGiven) };
  const { config } = context;
  const dataDir = given.dataDir === undefined ? new DataDir(dataDirFor(out)) : config.dataDir;
  const neighbors = readNeighbors(out, environment);
  refuseShared({ ...config, dataDir }, neighbors);
  const reserved = [...reservedPorts(neighbors), portOf(String(flags.metricsAddr))];
  const placed = { ...options, reserved, warnings: neighbors.warnings };
  const isNewPair = given.checkpointPrefix === undefined && !exists(dataDir.identity.path);
  if (config.source === 'zookeeper') {
    const ensemble = { clusterId: await surveyEnsemble(context) };
    const dest = await surveyDestination(context, ensemble, isNewPair);
    const host = await surveyHost(placed, config, given, NO_MEMBERS, dest);
    const facts = { given, config, dest, host, identities: clients };
    return await writePlan(placed, facts, planZooKeeper(facts), files);
  }
  const source = await surveySource(context);
  refuseMemberName(config, source);
  const hasStandby = config.destEndpoints.length > 0;
  const dest = hasStandby ? await surveyDestination(context, source, isNewPair) : undefined;
  const host = await surveyHost(placed, config, given, source, dest ?? NO_MEMBERS);
  const learnerUrls = source.hasStandby
    ? await findAddedLearner({ ...context, config: { ...config, dataDir } }, out)
    : undefined;
  const surveyed = { given, config, source, dest, host, learnerUrls, identities: clients };
  refuseUncertifiedLearner(surveyed, hosts);
  const identities = await withPeerIdentities(options, surveyed, hosts, files);
  const peerRequests = keepRequests(flags, identities, files);
  if (peerRequests !== undefined) return peerRequests;

  const facts = { ...surveyed, identities, archive: await prepareArchive(out, surveyed, files) };
  return await writePlan(placed, facts, await findWorkingPlan(facts, options), files);
}

async function writePlan(
  options: Placed,
  facts: SourceFacts | CommonFacts,
  chosen: Plan,
  files: NewFiles,
): Promise<Outcome> {
  const { out, environment, validate } = options;
  const all = chosenSettings(chosen);
  writeStandbyPassword(all, facts.host, files);
  const loaded = loadSettings(all, environment);
  validate(loaded);
  if (isUntouchedSample(out)) files.setAside(out);
  files.write(out, configText(chosen.choices));
  const dropIn = writeDropIn(options, all, facts, files);
  const forFailover = await writeFailoverFiles(options, facts, all, loaded.config, files);
  files.keep();
  const summary = [...chosen.summary, ...options.warnings];
  return { kind: 'written', facts, plan: { ...chosen, summary }, dropIn, ...forFailover };
}

/** Returns the drop-in's path, if the unit needs one. */
function writeDropIn(
  { out, environment }: InitOptions,
  settings: Settings,
  { config: { archive }, identities }: SourceFacts | CommonFacts,
  files: NewFiles,
): string | undefined {
  const unit = installedUnitOf(out);
  if (unit === undefined) return undefined;
  const access = archive === undefined ? [] : archiveAccess(out, archive, environment, files);
  const paths = { out, dropIn: dropInOf(unit) };
  const isNeeded = shareWithService(paths, settings, Object.values(identities), files, access);
  return isNeeded ? paths.dropIn : undefined;
}

async function writeFailoverFiles(
  { out, flags, reserved }: Placed,
  facts: SourceFacts | CommonFacts,
  settings: Settings,
  config: Config,
  files: NewFiles,
): Promise<{ gateway: GatewaySetup | undefined; kit: Kit | undefined }> {
  if (!('source' in facts))
    return { gateway: undefined, kit: await writeKit({ out, flags }, files) };
  if (!isPair(facts)) return { gateway: undefined, kit: undefined };
  const gateway = await writeGateway({ out, settings, config, facts, flags, reserved }, files);
  const { sourcePeers, standbyPeers } = config;
  const peerUrls = {
    source: sourcePeers.length > 0 ? sourcePeers : peerUrlsOf(facts.source),
    dest: standbyPeers.length > 0 ? standbyPeers : peerUrlsOf(facts.dest),
  };
  return { gateway, kit: await writeKit({ out, flags, peerUrls }, files) };
}

/** A fault that both modes have does not count against replica mode. */
async function findWorkingPlan(facts: SourceFacts, options: InitOptions): Promise<Plan> {
  const preferred = plan(facts);
  const withoutSlot = { ...facts, isLearnerSlotTaken: true };
  const mayWatch = facts.source.hasStandby && !plan(withoutSlot).hasLearner;
  const fault = preferred.isTentative || mayWatch ? await tryPlan(facts, options) : undefined;
  if (mayWatch && fault?.code === 'SEAT_SLOT_TAKEN') return plan(withoutSlot);
  if (fault === undefined || !preferred.isTentative) return preferred;
  const forMirror = { ...facts, replicaFailure: fault.text };
  return (await tryPlan(forMirror, options)) === undefined ? plan(forMirror) : preferred;
}

/** Returns why the plan for these facts would not work. */
async function tryPlan(facts: SourceFacts, options: InitOptions): Promise<Fault | undefined> {
  try {
    using files = new NewFiles();
    const settings = chosenSettings(plan(facts));
    writeStandbyPassword(settings, facts.host, files);
    const loaded = loadSettings(settings, options.environment);
    options.validate(loaded);
    return await options.findFault(loaded.config);
  } catch (error) {
    if (error instanceof SyncerError && error.code !== 'INTERRUPTED')
      return { code: error.code, text: error.message };
    throw error;
  }
}

function writeStandbyPassword({ destPasswordFile }: Settings, host: Host, files: NewFiles): void {
  if (destPasswordFile === host.standbyPasswordFile && !exists(destPasswordFile))
    files.write(destPasswordFile, `${randomBytes(PASSWORD_BYTES).toString('base64url')}\n`);
}

function chosenSettings({ choices }: Plan): Settings {
  return Object.assign({}, ...choices.map(choice => choice.settings));
}

async function prepareClientIdentities(
  options: InitOptions,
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
async function withPeerIdentities(
  { flags, out }: InitOptions,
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
function keepRequests(
  flags: InitFlags,
  identities: Facts['identities'],
  files: NewFiles,
): Outcome | undefined {
  const unsigned = OPTION_PREFIXES.flatMap(side => {
    const peer = identities[`${side}-peer`];
    const { request, cert } = peer ?? identities[side] ?? {};
    const ca = pkiOf(side, flags)?.[peer ? 'peer' : 'client'].ca;
    return ca && request && cert && !exists(cert) ? { side, ca, request, cert } : [];
  });
  if (unsigned.length === 0) return undefined;
  files.keep(Object.values(identities).flatMap(identity => Object.values(identity)));
  return { kind: 'unsigned', unsigned, identities };
}

function pkiOf(side: OptionPrefix, flags: InitFlags): PkiFolder | undefined {
  const folder = flags[`${side}Pki`];
  return folder === undefined ? undefined : readPkiFolder(folder, side);
}

/** Members check both the host that they dial, and the address that etcd-syncer connects from. */
async function certificateHosts(options: InitOptions, given: Settings): Promise<string[]> {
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
  options: InitOptions,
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

async function surveyHost(
  { out, reserved }: Placed,
  config: Config,
  given: Settings,
  source: Reach,
  dest: Reach,
): Promise<Host> {
  const toward = (urls: readonly string[], cluster: Reach): Promise<string[]> =>
    addressesToward(urls.length > 0 ? urls : peerUrlsOf(cluster));
  const addresses = {
    source: await toward(config.sourcePeers, source),
    dest: await toward(config.standbyPeers, dest),
  };
  const [address = '127.0.0.1'] = addresses.source;
  const firstPort = portOf(config.listenPeerUrls[0] ?? '');
  const isPortGiven = (given.listenPeerUrls ?? given.initialAdvertisePeerUrls) !== undefined;
  const size = Math.max(source.members.length, dest.members.length);
  const peerPorts = Math.max(PEER_PORTS, 2 * size + 3);
  const httpAddress = chooseHttpAddress(config, addresses);
  const httpHost = isIPv6(httpAddress) ? `[${httpAddress}]` : httpAddress;
  return {
    addresses,
    peerPort: isPortGiven
      ? firstPort
      : await findFreePorts(address, firstPort, peerPorts, reserved),
    httpListen:
      given.httpListen === undefined
        ? `${httpHost}:${await findFreePorts(httpAddress, portOf(config.httpListen), 1, reserved)}`
        : config.httpListen,
    dataDir: dataDirFor(out),
    standbyPasswordFile: join(credentialsFolder(out), 'standby-password'),
  };
}

function clientSettings(side: OptionPrefix, { ca, cert, key }: TlsFiles = {}): Settings {
  return { [`${side}Cacert`]: ca, [`${side}Cert`]: cert, [`${side}Key`]: key };
}

function contextWith({ environment, logger }: InitOptions, settings: Settings): Context {
  const config = withImpliedSource(loadConfig(settings, environment), settings);
  return { config, environment, logger };
}
