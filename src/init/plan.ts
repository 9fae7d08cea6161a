import { isIPv6 } from 'node:net';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Configuration } from '../base/model/configuration.ts';
import { LOOPBACK } from '../base/util/loopback.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { OptionPrefix } from '../config/load.ts';
import { type Config, OPTIONS, type OptionName } from '../config/options.ts';
import { peerOptionsFor } from '../config/own-urls.ts';
import { isWildcard } from '../config/values.ts';
import { portOf } from '../config/virtual-urls.ts';
import { raisedLogSize } from '../preflight/sizing.ts';
import { describeRate } from '../preflight/write-rate.ts';
import { requireCompatibleVersions } from '../replica/member-lists/versions.ts';
import { usualPeerHost } from '../replica/observe/locate-standby.ts';
import { chooseDestinationLogin, refuseOpenStandby } from './access-plan.ts';
import { choosePromotion, mirrorCosts } from './applications.ts';
import { chooseArchive } from './archive-plan.ts';
import {
  chooseEndpoints,
  isLoopback,
  isSecure,
  MEMBERS_ADDED,
  NO_MEMBERS,
  type Reach,
} from './endpoints.ts';
import {
  addedLearnerOf,
  type BaseFacts,
  type Choice,
  type Cluster,
  type CommonFacts,
  type Facts,
  isPair,
  type SourceFacts,
} from './facts.ts';
import { chooseKeptUsers } from './gateway-plan.ts';
import { chooseInstanceTls } from './ha.ts';
import {
  chooseCheckpointPrefix,
  chooseForwarding,
  describeCopiers,
  describeDestinationPair,
} from './other-pairs.ts';
import { missingPki, roleOf, type Settings, SIDE_NAMES } from './request.ts';

/* Decides the configuration from facts about the clusters and this host. It does no I/O. */

export interface Plan {
  /** The reasons that are printed. The file has all of them. */
  readonly summary: readonly string[];
  /** The reasons that --verbose adds. */
  readonly details: readonly string[];
  readonly choices: readonly Choice[];
  readonly hasLearner: boolean;
  /** True if replica mode was only preferred, so that a mirror will do if it fails its checks. */
  readonly isTentative: boolean;
}

/** The default --virtual-member-ports suffice for clusters of this size. */
const DEFAULT_MAX_MEMBERS = 5;
const HISTORY_HOURS = 24;
const REPLICA_COST =
  'The standby is dedicated, and serves only serializable reads while etcd-syncer or the primary is down.';
const FILTERED =
  'A watch in mirror mode, because a learner would also store the keys outside --prefix.';
const STAY_UP: Choice = {
  reason: 'Stay up after a promotion, to watch the old primary and for a failback.',
  settings: { afterPromote: true },
};
const SWAPPED = 'check that --source-endpoints and --dest-endpoints are not swapped';

/**
 * A learner receives every value, and a watch only those under --prefix. This is decided before the
 * survey, because a watch needs fewer permissions.
 */
export function withImpliedSource(config: Config, given: Settings): Config {
  const isImplied =
    config.prefix.length > 0 && given.source === undefined && config.mode !== 'replica';
  return isImplied ? { ...config, source: 'watch' } : config;
}

/** Throws if the clusters cannot be paired as given, or MissingInput. */
export function plan(facts: SourceFacts): Plan {
  return isPair(facts) ? planPair(facts) : planArchive(facts);
}

function planArchive(facts: SourceFacts): Plan {
  const { given, config, source } = facts;
  if (source.isStandby) {
    const text = '--source-endpoints names a standby in replica mode: name its primary instead';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const obstacle = given.source === undefined ? findLearnerObstacle(facts) : undefined;
  const hasLearner = config.source === 'raft' && obstacle === undefined;
  const reason = obstacle
    ? `A watch instead of a learner, because ${obstacle}.`
    : `An archive without a standby. It reads the primary ${hasLearner ? 'as a learner' : 'with a watch'}.`;
  const main = [
    { reason, settings: { source: hasLearner ? 'raft' : 'watch' } },
    describeCluster('source', facts, source, NO_MEMBERS),
    ...chooseArchive(facts),
  ];
  const logSize = hasLearner ? chooseLogSize(facts) : [];
  const choices = [
    ...main,
    ...(hasLearner ? chooseLearner(facts, false) : []),
    chooseHistory(true),
    ...logSize,
    ...chooseProcess(facts),
  ];
  return {
    ...summarize([...main, ...(hasLearner ? describeAddedLearner(facts) : []), ...logSize]),
    choices: withGiven(choices, given),
    hasLearner,
    isTentative: false,
  };
}

function planPair(facts: Facts): Plan {
  const { given, source, dest } = facts;
  refuseWrongPair(facts);
  const [configuration, why] = chooseConfiguration(facts);
  refuseManaged(facts, configuration);
  const isReplica = configuration === 'replica';
  const costs = isReplica ? [] : mirrorCosts(source);
  const reason = costs.length === 0 ? why : `${why} The cost at a failover: ${costs.join('; ')}.`;
  const hasLearner = configuration !== 'watch';
  if (!isReplica) {
    refuseForeignKeys(facts, hasLearner);
    refuseOpenStandby(facts);
  }
  const settings = {
    source: hasLearner ? 'raft' : 'watch',
    mode: isReplica ? 'replica' : 'mirror',
  };
  const isRequired =
    given.mode !== undefined || dest.isStandby || dest.promotion || source.contents?.isKubernetes;
  const isTentative = isReplica && !isRequired;
  const main = [
    { reason, settings },
    describeCluster('source', facts, source, dest),
    describeCluster('dest', facts, dest, source),
    ...chooseArchive(facts),
  ];
  const promotion = choosePromotion(facts);
  const logSize = hasLearner ? chooseLogSize(facts) : [];
  const otherPairs = [
    ...describeCopiers(facts),
    ...(isReplica
      ? chooseForwarding(facts)
      : [...chooseCheckpointPrefix(facts), ...describeDestinationPair(facts)]),
  ];
  const choices = [
    ...main,
    ...otherPairs,
    ...promotion,
    ...(isReplica ? [] : chooseCompaction(facts)),
    ...(isReplica
      ? chooseStandbyPeers(facts)
      : [...chooseDestinationLogin(facts), ...chooseKeptUsers(facts), ...chooseLimits(facts)]),
    ...(hasLearner ? chooseLearner(facts, isReplica) : []),
    chooseHistory(hasLearner || facts.archive !== undefined),
    ...logSize,
    chooseChecks(facts, isReplica),
    ...chooseProcess(facts),
    STAY_UP,
  ];
  return {
    ...summarize([
      ...main,
      ...(hasLearner ? describeAddedLearner(facts) : []),
      ...otherPairs,
      ...logSize,
    ]),
    choices: withGiven(choices, given),
    hasLearner,
    isTentative,
  };
}

export function summarize(choices: readonly Choice[]): Pick<Plan, 'summary' | 'details'> {
  return {
    summary: choices.flatMap(({ reason, isRoutine }) => (isRoutine ? [] : reason)),
    details: choices.flatMap(({ reason, isRoutine }) => (isRoutine ? reason : [])),
  };
}

/** The choices start from what was given for these, and take precedence. */
const COMPLETED = /^(source|mode|destKeepUsers)$|Endpoints$/;

/** Moves each given setting out of the choice that it overrides, whose reason is no longer true. */
export function withGiven(choices: readonly Choice[], given: Settings): Choice[] {
  const isOverridden = ([name, value]: [string, unknown]): boolean =>
    name in given &&
    !COMPLETED.test(name) &&
    String(given[name as keyof Settings]) !== String(value);
  const kept = choices.flatMap(({ reason, settings }) => {
    const all = Object.entries(settings).filter(([, value]) => value !== undefined);
    const rest = all.filter(entry => !isOverridden(entry));
    return all.length > 0 && rest.length === 0
      ? []
      : { reason, settings: Object.fromEntries(rest) };
  });
  const others = Object.entries(given).filter(
    ([name]) => !kept.some(({ settings }) => name in settings),
  );
  if (others.length === 0) return kept;
  return [...kept, { reason: 'As given to init.', settings: Object.fromEntries(others) }];
}

function refuseWrongPair({ source, dest, config }: Facts): void {
  if (source.clusterId === dest.clusterId) {
    const text = `the primary and the standby are both cluster ${source.clusterId.toString(16)}: correct --dest-endpoints or, if it is another cluster, create it with another --initial-cluster-token`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if (source.isStandby) {
    const text = `--source-endpoints names a standby in replica mode: ${SWAPPED}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  // Only `merge` deletes nothing.
  const wouldEmpty =
    source.contents?.hasKeys === false && config.onNonempty !== 'merge' && !dest.promotion;
  if (wouldEmpty && dest.foreignKeys !== undefined)
    throw new SyncerError(
      'DEST_NOT_EMPTY',
      `the primary is empty, but ${dest.foreignKeys}: ${SWAPPED}`,
    );
  if (source.contents === undefined && config.source !== 'watch') {
    const text = `${config.sourceUser} lacks the root role, which a learner needs: grant it with \`etcdctl user grant-role\`, or choose another --source-user, or --source=watch`;
    throw new SyncerError('SOURCE_PERMISSION', text);
  }
}

/**
 * A manager is recognized by traces that can outlast it, such as keys in a copy of its cluster. The
 * operator can therefore insist, by leaving nothing to choose.
 */
function refuseManaged({ given, source, dest }: Facts, configuration: Configuration): void {
  const isInsisted = given.source !== undefined && given.mode !== undefined;
  if (configuration === 'watch' || isInsisted || dest.isStandby) return;
  const refuse = (side: OptionPrefix, { contents }: Cluster, need: string): void => {
    if (contents?.manager === undefined) return;
    const flag = given.source === undefined ? '--mode' : '--source';
    const text = `the ${SIDE_NAMES[side]} appears to be managed by ${contents.manager}. That rules out ${need}: omit ${flag}. Only if it does not control this cluster's members, set both --source and --mode`;
    throw new SyncerError('CONFIG_INVALID', text);
  };
  refuse('source', source, 'a learner');
  if (configuration === 'replica') refuse('dest', dest, 'replica mode');
}

function refuseForeignKeys({ source, dest, config }: Facts, hasLearner: boolean): void {
  if (dest.foreignKeys === undefined || config.onNonempty !== 'refuse') return;
  const isManaged = [source, dest].some(({ contents }) => contents?.manager !== undefined);
  const replica =
    source.contents?.isKubernetes && hasLearner && !isManaged
      ? ', or --mode=replica to replace the whole cluster'
      : '';
  const text = `${dest.foreignKeys}: ${SWAPPED}. Then add --on-nonempty=merge to keep those keys, or --on-nonempty=prune to delete them${replica}`;
  throw new SyncerError('DEST_NOT_EMPTY', text);
}

function chooseConfiguration(facts: Facts): [Configuration, reason: string] {
  const { given, config, source, dest } = facts;
  if (config.source === 'watch' && config.mode === 'replica')
    throw new SyncerError('CONFIG_INVALID', '--mode=replica needs --source=raft');
  if (given.source !== undefined && config.source === 'watch')
    return ['watch', 'A watch in mirror mode, as requested.'];
  if (config.source === 'watch')
    return dest.hasLearnerCheckpoint
      ? ['raft', 'Mirror mode with a learner, which this pair has used so far.']
      : ['watch', FILTERED];
  if (dest.promotion?.mode === 'replica' && given.mode === undefined)
    return ['replica', 'Replica mode, in which the standby was promoted.'];
  if (config.mode === 'replica') return ['replica', `Replica mode, as requested. ${REPLICA_COST}`];
  if (dest.isStandby) {
    if (given.mode === undefined)
      return ['replica', 'Replica mode, because the standby already uses it.'];
    const text = 'the standby is in replica mode, so it cannot be a mirror: omit --mode';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const noLearner = given.source === undefined ? findLearnerObstacle(facts) : undefined;
  if (noLearner !== undefined)
    return ['watch', `A watch instead of a learner, because ${noLearner}.`];
  if (given.mode !== undefined) return ['raft', 'Mirror mode, as requested.'];
  if (dest.promotion?.mode === 'mirror')
    return ['raft', 'Mirror mode, in which the standby was promoted.'];
  const isKubernetes = source.contents?.isKubernetes === true;
  const noReplica =
    findReplicaObstacle(facts) ?? (isKubernetes ? undefined : findReasonToMirror(facts));
  if (noReplica !== undefined) return ['raft', `Mirror mode, because ${noReplica}.`];
  const why = isKubernetes
    ? "because Kubernetes' data needs the same revisions in both clusters"
    : "which suits the primary's clients";
  return ['replica', `Replica mode, ${why}. ${REPLICA_COST}`];
}

/** Only Kubernetes justifies asking for more than a mirror needs, or ignoring a given option. */
function findReasonToMirror(facts: Facts): string | undefined {
  const { given, source, dest, replicaFailure } = facts;
  const ignored = (Object.keys(given) as OptionName[])
    .map(name => OPTIONS[name])
    .find(
      ({ appliesTo, fixedIn }) =>
        appliesTo.includes('raft') && !appliesTo.includes('replica') && !fixedIn?.replica,
    );
  if (ignored !== undefined) return `--${ignored.flag} does not apply in replica mode`;
  if (lacksStandbyCertificate(facts)) return 'replica mode needs --dest-pki';
  if (dest.hasAuth && !source.hasAuth) return "replica mode would turn off the standby's auth";
  return replicaFailure && `replica mode fails a check (${replicaFailure})`;
}

function findLearnerObstacle({
  source,
  dest,
  config,
  isLearnerSlotTaken,
}: SourceFacts): string | undefined {
  const manager = source.contents?.manager;
  if (manager !== undefined) return `the primary is managed by ${manager}`;
  // If the standby has keys, the learner may be that of this pair's lost host, and should be removed.
  const mayWatch = !dest || (dest.contents?.hasKeys === false && !source.contents?.isKubernetes);
  if (isLearnerSlotTaken && mayWatch)
    return `another learner occupies the primary's learner slot, at ${source.slotUrls?.join()}`;
  if (config.sourcePeers.length > 0) return undefined;
  if (peerUrlsOf(source).length === 0) return 'the primary is a proxy, which lists no peer URLs';
  return hasOnlyLocalPeers(source, config.sourceEndpoints)
    ? 'the primary is on another host, and its peer URLs are loopback addresses'
    : undefined;
}

function findReplicaObstacle({ config, given, source, dest }: Facts): string | undefined {
  const { prefix, excludePrefix, destPrefix, noDestPrefix } = config;
  if (prefix.length + excludePrefix.length > 0 || destPrefix !== undefined || noDestPrefix)
    return 'replica mode cannot select or rename keys';
  if (config.auth === 'skip' || config.destKeepUsers.length > 0)
    return 'replica mode copies all users and roles';
  if (source.contents === undefined || dest.contents === undefined)
    return 'replica mode needs the root role at the standby';
  if (dest.contents.manager !== undefined)
    return `the standby is managed by ${dest.contents.manager}`;
  if (dest.contents.wasWritten || given.onNonempty !== undefined)
    return 'replica mode needs a standby that was never written to';
  if (config.standbyPeers.length + peerUrlsOf(dest).length === 0)
    return 'the standby is a proxy, which lists no peer URLs';
  if (config.standbyPeers.length === 0 && hasOnlyLocalPeers(dest, config.destEndpoints))
    return "replica mode cannot reach the standby's peer URLs, which are loopback addresses";
  if (hasPeerTls(source) !== hasPeerTls(dest)) return 'only one cluster has TLS on its peer ports';
  try {
    requireCompatibleVersions([source.contents.version], [dest.contents.version]);
    return undefined;
  } catch (error) {
    return `replica mode does not support these versions: ${toSyncerError(error).message}`;
  }
}

/** A new data directory finds a standby without a leader, where no login works. */
function chooseStandbyPeers({ source, dest, config }: Facts): Choice[] {
  const standbyPeers = peerUrlsOf(dest);
  const hosts = standbyPeers.map(url => new URL(url).host);
  const isUsual = config.destEndpoints.some(url => hosts.includes(usualPeerHost(url) ?? ''));
  if (!source.hasAuth || isUsual || standbyPeers.length === 0) return [];
  const reason = 'With authentication, a new data directory needs these to find the standby.';
  return [{ reason, settings: { standbyPeers } }];
}

export function describeCluster(
  side: OptionPrefix,
  facts: BaseFacts,
  cluster: Cluster,
  other: Reach,
): Choice {
  const { clusterId, contents } = cluster;
  const named = facts.config[`${side}Endpoints`];
  const { endpoints, note } = chooseEndpoints(side, named, cluster, other);
  const version = contents === undefined ? '' : `, etcd ${contents.version}`;
  return {
    reason: `The ${roleOf(side, facts.dest ?? {})} is cluster ${clusterId.toString(16)}${version}.${note === undefined ? '' : ` ${note}`}`,
    isRoutine: facts.dest?.promotion === undefined && (note ?? MEMBERS_ADDED) === MEMBERS_ADDED,
    settings: { [`${side}Endpoints`]: endpoints, ...credentialsOf(side, facts) },
  };
}

export function credentialsOf(side: OptionPrefix, { given, identities }: BaseFacts): Settings {
  const { ca, cert, key } = identities[side] ?? {};
  return {
    [`${side}Cacert`]: given[`${side}Cacert`] ?? ca,
    [`${side}Cert`]: given[`${side}Cert`] ?? cert,
    [`${side}Key`]: given[`${side}Key`] ?? key,
    [`${side}User`]: given[`${side}User`],
    [`${side}PasswordFile`]: given[`${side}PasswordFile`],
  };
}

/** A standby is dedicated if it is empty, or if all of its keys are this pair's. */
export function chooseCompaction({
  dest: { contents, hasStandby },
  config,
}: CommonFacts): Choice[] {
  if (contents === undefined || hasStandby || config.onNonempty === 'merge') return [];
  if (contents.hasKeys && !keyFilterOf(config).isIdentity) return [];
  const reason =
    'The standby is dedicated, so etcd-syncer compacts it before its history fills its quota.';
  return [{ reason, settings: { compactStandby: true } }];
}

export function chooseLimits({ dest, config }: CommonFacts): Choice[] {
  const differing = (['maxTxnOps', 'maxRequestBytes'] as const).filter(
    name => dest[name] !== undefined && dest[name] !== config[name],
  );
  const settings = Object.fromEntries(differing.map(name => [name, String(dest[name])]));
  return differing.length === 0 ? [] : [{ reason: "The standby's limits, as measured.", settings }];
}

function describeAddedLearner(facts: SourceFacts): Choice[] {
  const urls = addedLearnerOf(facts);
  const reason = `It uses the learner that the primary already has at ${urls?.join()}.`;
  return urls === undefined ? [] : [{ reason, settings: {} }];
}

function refusePlainLearner(facts: SourceFacts): void {
  const urls = addedLearnerOf(facts) ?? [];
  if (!hasPeerTls(facts.source) || urls.every(isSecure)) return;
  const secure = urls.map(url => url.replace(/^http:/, 'https:'));
  const text = `the primary's members use TLS, but would send their data to the learner at ${urls.join()} in plain text: remove that learner with etcdctl, and add it again with --peer-urls=${secure.join()}`;
  throw new SyncerError('CONFIG_INVALID', text);
}

function chooseLearner(facts: SourceFacts, isReplica: boolean): Choice[] {
  refusePlainLearner(facts);
  const { config, source, dest, identities } = facts;
  const own = hasPeerTls(source) ? (identities['source-peer'] ?? identities.source) : undefined;
  const standby =
    dest && hasPeerTls(dest) ? (identities['dest-peer'] ?? identities.dest) : undefined;
  if (hasPeerTls(source) && !(own ?? config.peerTrustedCaFile ?? config.peerCertFile))
    throw missingPki(
      'source',
      "the primary's peer ports use TLS",
      'set --peer-trusted-ca-file, --peer-cert-file and --peer-key-file, or --source=watch',
    );
  if (isReplica && lacksStandbyCertificate(facts))
    throw missingPki(
      'dest',
      "the standby's peer ports use TLS",
      'set --standby-peer-trusted-ca-file, --standby-peer-cert-file and --standby-peer-key-file',
    );
  const isSecured = (own ?? config.peerCertFile) !== undefined;
  const choices = [chooseAddress(facts, isReplica, isSecured ? 'https' : 'http')];
  if (own !== undefined) {
    const settings = { peerTrustedCaFile: own.ca, peerCertFile: own.cert, peerKeyFile: own.key };
    choices.push({ reason: "Mutual TLS with the primary's members.", settings });
  }
  if (standby !== undefined) {
    const { ca, cert, key } = standby;
    choices.push({
      reason: `Mutual TLS with the standby's members${isReplica ? '' : ', after a failback'}.`,
      settings: {
        standbyPeerTrustedCaFile: ca,
        standbyPeerCertFile: cert,
        standbyPeerKeyFile: key,
      },
    });
  }
  return choices;
}

/** Without files of its own, the standby is taken to share the source's CA. */
function lacksStandbyCertificate({ config, source, dest, identities }: SourceFacts): boolean {
  if (dest === undefined) return false;
  const sharesCa = hasPeerTls(source) && config.destCacert === config.sourceCacert;
  return hasPeerTls(dest) && !(identities.dest ?? config.standbyPeerTrustedCaFile ?? sharesCa);
}

function chooseAddress(facts: SourceFacts, isReplica: boolean, scheme: string): Choice {
  const { given, config, host, source, dest } = facts;
  const [advertised] = config.initialAdvertisePeerUrls;
  const listened = given.listenPeerUrls === undefined ? undefined : config.listenPeerUrls[0];
  const added = addedLearnerOf(facts);
  const port = portOf(added?.[0] ?? listened ?? advertised ?? `:${host.peerPort}`);
  const size = Math.max(source.members.length, dest?.members.length ?? 0);
  const needsPorts = isReplica && size > DEFAULT_MAX_MEMBERS;
  const common = {
    join: true,
    ...(needsPorts && { virtualMemberPorts: `${port + 1}-${port + 2 * size + 2}` }),
  };
  const joins = 'etcd-syncer adds itself to the primary as a learner, unless it is one already';
  // The same in both cases, so that a repeated `init` writes the same file.
  const reason = `${joins}. The members connect to this address. Behind NAT, set initial-advertise-peer-urls.`;
  if (added !== undefined) return { reason, settings: { ...common, ...peerOptionsFor(added) } };
  if (advertised !== undefined || (listened !== undefined && !isWildcard(listened))) {
    // The given address may be translated, or move between hosts.
    const listenPeerUrls = [`${new URL(listened ?? advertised ?? '').protocol}//0.0.0.0:${port}`];
    return { reason: `${joins}.`, settings: { ...common, listenPeerUrls } };
  }
  const candidates = [...host.addresses.source, ...(isReplica ? host.addresses.dest : [])];
  const address = candidates.find(each => !LOOPBACK.test(each)) ?? candidates[0];
  if (address === undefined) {
    const text = `this host has no route to the primary's peer URLs (${peerUrlsOf(source).join(', ')}): set --source-peers, or --source=watch`;
    throw new SyncerError('PEER_UNREACHABLE', text);
  }
  const protocol = listened === undefined ? `${scheme}:` : new URL(listened).protocol;
  const url = `${protocol}//${isIPv6(address) ? `[${address}]` : address}:${port}`;
  return {
    reason,
    settings: { ...common, [listened ? 'initialAdvertisePeerUrls' : 'listenPeerUrls']: [url] },
  };
}

function chooseHistory(isKept: boolean): Choice {
  return isKept
    ? {
        reason: 'Keep a day of writes, so that `undo` can take back a bad one.',
        settings: { historyRetention: `${HISTORY_HOURS}h` },
      }
    : {
        reason:
          '`undo` reaches back only to the last compaction. With history-retention, a second watch records all keys, which needs the root role.',
        settings: {},
      };
}

function chooseLogSize({ given, config, source: { writeRate } }: SourceFacts): Choice[] {
  if (writeRate === undefined || given.logMaxSize !== undefined) return [];
  const historyRetention =
    given.historyRetention === undefined ? HISTORY_HOURS * 3_600 : config.historyRetention;
  const logMaxSize = raisedLogSize({ ...config, historyRetention }, writeRate);
  if (logMaxSize === undefined) return [];
  const reason = `The history needs a log-max-size of ${logMaxSize}, because the primary wrote ${describeRate(writeRate)}.`;
  return [{ reason, settings: { logMaxSize } }];
}

function chooseChecks({ source, given }: Facts, isReplica: boolean): Choice {
  if (!isReplica)
    return {
      reason: 'Compare both clusters regularly, at a limited rate.',
      settings: { checkInterval: '6h' },
    };
  if (source.contents?.isKubernetes && given.checkInterval === undefined) {
    const reason =
      'Both clusters are compared whenever Kubernetes compacts, so check-interval is not needed.';
    return { reason, settings: {} };
  }
  const reason = 'Compare both clusters daily, at a limited rate.';
  return { reason, settings: { checkInterval: '24h' } };
}

export function chooseProcess(facts: BaseFacts): Choice[] {
  const { host, config } = facts;
  const { dataDir, httpListen } = host;
  const reason = config.ha
    ? 'The other instances connect to this address. Behind NAT, set instance-url.'
    : 'The default port of the status page is in use.';
  return [
    { reason: 'The local log and state. It holds a copy of all data.', settings: { dataDir } },
    ...(httpListen === config.httpListen ? [] : [{ reason, settings: { httpListen } }]),
    ...chooseInstanceTls(facts),
  ];
}

export function peerUrlsOf({ members }: Reach): string[] {
  return members.flatMap(({ peerUrls }) => peerUrls);
}

function hasPeerTls(cluster: Cluster): boolean {
  return peerUrlsOf(cluster).some(isSecure);
}

/** As with a single etcd whose peer flags were left at their defaults. */
function hasOnlyLocalPeers(cluster: Cluster, endpoints: readonly string[]): boolean {
  return peerUrlsOf(cluster).every(isLoopback) && !endpoints.some(isLoopback);
}
