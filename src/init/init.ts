import { randomBytes } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { dirname, join } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import type { Finding } from '../base/errors/finding.ts';
import { type LoadedConfig, loadSettings } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { portOf } from '../config/virtual-urls.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { findAddedLearner, refuseUncertifiedLearner } from './added-learner.ts';
import { prepareArchive, recallArchive } from './archive.ts';
import { credentialsFolder } from './certificates.ts';
import { type Companions, writeCompanions } from './companions.ts';
import { configText } from './config-text.ts';
import { NO_MEMBERS, type Reach } from './endpoints.ts';
import { type Existing, readExisting } from './existing.ts';
import type { CommonFacts, Host, SourceFacts } from './facts.ts';
import { lockFolder } from './folder-lock.ts';
import { chooseHttpAddress } from './ha.ts';
import { addressesToward, findFreePorts } from './host.ts';
import {
  certificateHosts,
  clientSettings,
  contextWith,
  keepRequests,
  prepareClientIdentities,
  type Requests,
  withPeerIdentities,
} from './identities.ts';
import { dataDirFor, impliedName } from './naming.ts';
import {
  describeUnread,
  type Neighbors,
  portsOf,
  readNeighbors,
  refuseShared,
  refuseTakenAddress,
} from './neighbors.ts';
import { exists, isUntouchedSample, NewFiles } from './new-files.ts';
import { type Plan, peerUrlsOf, plan } from './plan.ts';
import { recordText } from './record.ts';
import {
  inheritedPasswordVariable,
  OPTION_PREFIXES,
  type Request,
  readGiven,
  type Settings,
  settingsIn,
} from './request.ts';
import { surveyDestination, surveyEnsemble, surveyPrefixes, surveySource } from './survey.ts';
import { planZooKeeper } from './zookeeper-plan.ts';

/** The learner and the default number of virtual members, rounded up. */
const PEER_PORTS = 20;
const PASSWORD_BYTES = 18;

export interface InitOptions extends Request {
  /** Rejects what `run` would, before the file is written. */
  readonly validate: (loaded: LoadedConfig) => void;
  /** Runs `preflight`, and returns the first thing that would keep replication from starting. */
  readonly findFault: (config: Config) => Promise<Fault | undefined>;
}

/** The options, with what is known about this configuration's files and the host's others. */
interface Attempt extends InitOptions {
  readonly neighbors: Neighbors;
  readonly reserved: readonly number[];
  /** Lines for the summary. */
  readonly notes: readonly string[];
  readonly requested: Settings;
  readonly existing: Existing | undefined;
}

type Fault = Pick<Finding, 'code' | 'text'>;

export interface Written extends Companions {
  readonly kind: 'written';
  readonly facts: SourceFacts | CommonFacts;
  readonly plan: Pick<Plan, 'summary' | 'details'>;
  /** The configuration's; undefined if an earlier run has written it. */
  readonly text: string | undefined;
  /** Those that this run has written. */
  readonly files: readonly string[];
}

export type Outcome = Written | Requests | ({ readonly kind: 'unchanged' } & Existing);

/** One attempt to write the configuration. After MissingInput, it can be repeated with the answer. */
export async function initialize(options: InitOptions): Promise<Outcome> {
  const { out, flags, environment } = options;
  const { settings, passwords } = readGiven(flags, environment);
  using _ = await lockFolder(dirname(out));
  const existing = await readExisting(out, { settings, passwords }, flags, environment);
  if (existing?.isSettled) return { kind: 'unchanged', ...existing };
  using files = new NewFiles();
  const notes: string[] = [];
  const name = settings.name ?? impliedName(out, environment);
  let given: Settings = { ...settings, ...(name && { name }) };
  for (const side of OPTION_PREFIXES.filter(each => passwords[each])) {
    const stored = existing?.loaded.config[`${side}PasswordFile`];
    const path = stored ?? join(credentialsFolder(out), `${side}-password`);
    if (!existing) files.write(path, `${passwords[side]}\n`);
    const variable =
      !existing && side === 'source' && inheritedPasswordVariable(flags, environment);
    if (variable) notes.push(`The password from ${variable} is stored in ${path}.`);
    given = { ...given, [`${side}PasswordFile`]: path };
  }

  const hasPki = OPTION_PREFIXES.some(side => flags[`${side}Pki`] !== undefined);
  const hosts = hasPki ? await certificateHosts(options, given) : [];
  const clients = await prepareClientIdentities(options, given, hosts, files);
  const clientRequests = keepRequests(flags, clients, files);
  if (clientRequests !== undefined) return clientRequests;

  const tls = OPTION_PREFIXES.map(side => clientSettings(side, clients[side]));
  const asGiven = contextWith(options, Object.assign({}, ...tls, given));
  // The operator may have edited the file, to correct what the earlier run has found.
  const toSurvey = { ...asGiven, config: existing?.loaded.config ?? asGiven.config };
  const context = { ...toSurvey, config: await surveyPrefixes(toSurvey) };
  const { config } = context;
  const dataDir =
    existing || given.dataDir !== undefined ? config.dataDir : new DataDir(dataDirFor(out));
  const neighbors = readNeighbors(out, environment);
  refuseShared({ ...config, dataDir }, neighbors);
  const reserved = [
    ...neighbors.files.flatMap(portsOf),
    ...(flags.metricsAddr ? [portOf(String(flags.metricsAddr))] : []),
  ];
  notes.push(...neighbors.unread.map(describeUnread));
  const attempt = { ...options, neighbors, reserved, notes, requested: settings, existing };
  const isNewPair = given.checkpointPrefix === undefined && !exists(dataDir.identity.path);
  if (config.source === 'zookeeper') {
    const ensemble = { clusterId: await surveyEnsemble(context) };
    const dest = await surveyDestination(context, ensemble, isNewPair);
    const host = await surveyHost(attempt, config, given, NO_MEMBERS, dest);
    const facts = { given, config, dest, host, identities: clients };
    if (existing) return await complete(attempt, facts, existing.loaded, files);
    return await writePlan(attempt, facts, planZooKeeper(facts), files);
  }
  const source = await surveySource(context);
  const hasDest = config.destEndpoints.length > 0;
  const dest = hasDest ? await surveyDestination(context, source, isNewPair) : undefined;
  const host = await surveyHost(attempt, config, given, source, dest ?? NO_MEMBERS);
  const learnerUrls = source.hasStandby
    ? await findAddedLearner({ ...context, config: { ...config, dataDir } }, out)
    : undefined;
  const surveyed = { given, config, source, dest, host, learnerUrls, identities: clients };
  refuseUncertifiedLearner(surveyed, hosts);
  const identities = await withPeerIdentities(options, surveyed, hosts, files);
  const peerRequests = keepRequests(flags, identities, files);
  if (peerRequests !== undefined) return peerRequests;

  if (existing) {
    const archive = config.archive === undefined ? undefined : await recallArchive(out, config);
    return await complete(attempt, { ...surveyed, identities, archive }, existing.loaded, files);
  }
  const facts = { ...surveyed, identities, archive: await prepareArchive(out, surveyed, files) };
  return await writePlan(attempt, facts, await findWorkingPlan(facts, options), files);
}

async function writePlan(
  options: Attempt,
  facts: SourceFacts | CommonFacts,
  chosen: Plan,
  files: NewFiles,
): Promise<Written> {
  const { out, flags, environment, validate, requested, notes } = options;
  const all = chosenSettings(chosen);
  writeStandbyPassword(all, facts.host, files);
  const loaded = loadSettings(all, environment);
  validate(loaded);
  refuseTakenAddress(loaded.config, options.neighbors);
  if (isUntouchedSample(out)) files.setAside(out);
  const text = configText(chosen.choices);
  files.write(out, text + recordText(requested, flags, all, new Date()));
  const companions = await writeCompanions(options, facts, all, loaded.config, files);
  const described = { ...chosen, summary: [...chosen.summary, ...notes] };
  return { kind: 'written', facts, plan: described, text, ...companions, files: files.keep() };
}

/** Adds the files that an interrupted run has not written. It decides nothing again. */
async function complete(
  options: Attempt,
  facts: SourceFacts | CommonFacts,
  loaded: LoadedConfig,
  files: NewFiles,
): Promise<Written> {
  options.validate(loaded);
  const settings = settingsIn(loaded);
  const companions = await writeCompanions(options, facts, settings, loaded.config, files);
  const plan = { summary: options.notes, details: [] };
  const added = await files.keepBeside(options.out);
  return { kind: 'written', facts, plan, text: undefined, ...companions, files: added };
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

async function surveyHost(
  { out, reserved }: Attempt,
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
