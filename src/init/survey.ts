import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorCode } from '../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { GATEWAY_USER, NEW_AUTH_STATE } from '../base/model/auth.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { FROM_KEY } from '../base/model/ranges.ts';
import { isVirtual } from '../base/model/virtual-members.ts';
import { hasKubernetesKeys, KUBERNETES_PREFIX } from '../client-apps/kubernetes.ts';
import { detectManager } from '../client-apps/manager.ts';
import { surveyClients } from '../client-apps/survey/survey.ts';
import { readTokenKind } from '../client-apps/survey/tokens.ts';
import { destinationCluster, sourceCluster } from '../clusters/cluster.ts';
import { OtherPairsReader } from '../clusters/primary/other-pairs.ts';
import type { Context } from '../config/context.ts';
import { keyFilterOf, sourceFilterOf } from '../config/key-filter.ts';
import type { OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { DatabaseSizes } from '../download/database-sizes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError } from '../etcd/client/grpc-errors.ts';
import { hasAuth } from '../etcd/client/has-auth.ts';
import { readHeader } from '../etcd/client/header.ts';
import { toId } from '../etcd/client/int64.ts';
import { hasKeysUnder } from '../etcd/client/prefix.ts';
import { maxRequestBytes, maxTxnOps } from '../etcd/client/request-limits.ts';
import { listMembers } from '../learner/membership/source-members.ts';
import { checkDestinationContents } from '../mirror/preflight/destination.ts';
import { resolveAutoPrefixes } from '../mirror/sources/watch/auto-prefixes.ts';
import { zookeeperPreflight } from '../mirror/sources/zookeeper/ensemble-checks.ts';
import { identifyEnsemble } from '../mirror/sources/zookeeper/open-zookeeper.ts';
import { hasOtherTenants } from '../mirror/writer/auth/other-tenants.ts';
import { measureWriteRate, type WriteRate } from '../preflight/write-rate.ts';
import { EMPTY_REVISION } from '../replica/core/adoption-guards.ts';
import { describeCopiers } from '../server/status/probes/copier-watch.ts';
import { refusePeerUrls, urlsBehind } from './endpoints.ts';
import type { Cluster, Contents, Destination, Facts, Source } from './facts.ts';
import {
  findCheckpointPrefix,
  findOtherPrimary,
  findPromotion,
  hasLearnerCheckpoint,
} from './other-pairs.ts';
import { MissingInput, missingPki, missingUser, SIDE_NAMES } from './request.ts';

/* Reads the facts that a plan is decided from. At etcd, it uses only the client ports. */

const DUBBO_PREFIX = '/dubbo/' as ByteString;

/** Returns the configuration with the prefixes that --prefix=auto stands for now. */
export async function surveyPrefixes(context: Context): Promise<Config> {
  if (context.config.source !== 'watch') return context.config;
  return await withClient('source', context, () => resolveAutoPrefixes(context));
}

export async function surveySource(context: Context): Promise<Source> {
  const cluster = await withClient('source', context, async client => {
    const found = await surveyCluster(client, context.config);
    refusePeerUrls('source', context.config.sourceEndpoints, found);
    if (found.isStandby) return found;
    const [usage, writeRate] = await Promise.all([
      readUsage(client, context),
      readWriteRate(client, context),
    ]);
    // Only its leases show an API server that has another --etcd-prefix, and has not compacted yet.
    const contents = found.contents && {
      ...found.contents,
      isKubernetes: found.contents.isKubernetes || usage?.isKubernetes === true,
    };
    return {
      ...found,
      contents,
      usage,
      writeRate,
      ...(await readRegistry(client, context.config)),
    };
  });
  return { ...cluster, answering: await findAnswering(context, cluster) };
}

/** Reads only what decides about the gateway's login, for a pair that exists. */
export async function surveyLogins(context: Context): Promise<Pick<Facts, 'source' | 'dest'>> {
  const source = await withClient('source', context, async (client): Promise<Source> => {
    const found = await surveyCluster(client, context.config);
    return found.isStandby ? found : { ...found, ...(await readRegistry(client, context.config)) };
  });
  return { source, dest: await surveyDestination(context, source, false) };
}

/** A watch's user may be allowed to read neither the copiers' keys nor Dubbo's. */
async function readRegistry(
  client: EtcdClient,
  { checkpointPrefix }: Config,
): Promise<Pick<Source, 'copiers' | 'hasDubbo' | 'records'>> {
  const pairs = await unlessDenied(new OtherPairsReader(checkpointPrefix).read(client, []));
  const copiers = pairs && describeCopiers({ ...pairs, copies: [] }, [], { isStandby: false });
  const hasKeys = await unlessDenied(hasKeysUnder(client, DUBBO_PREFIX));
  return {
    copiers,
    records: pairs?.records.map(({ record }) => record),
    hasDubbo: hasKeys || copiers?.some(({ prefix }) => prefix?.includes('/dubbo')),
  };
}

/** A pair works without this, so a failure only leaves the choices to the operator. */
async function readUsage(
  client: EtcdClient,
  { config, logger }: Context,
): Promise<Source['usage']> {
  try {
    const survey = await surveyClients(client, keyFilterOf(config));
    const isKubernetes =
      survey.isKubernetes || (await hasKubernetesKeys(client, sourceFilterOf(config)));
    return { ...survey, isKubernetes, tokens: await readTokenKind(client) };
  } catch (error) {
    logger.error({ reason: errorText(error) }, "could not survey the primary's clients");
    return undefined;
  }
}

async function readWriteRate(client: EtcdClient, context: Context): Promise<WriteRate | undefined> {
  if (context.config.source === 'watch') return undefined;
  const { members } = await listMembers(client, { linearizable: false });
  const sizes = await DatabaseSizes.open(context);
  return await measureWriteRate(() => sizes.pages(members), sleep).finally(() => sizes.close());
}

/** The members' own URLs may be out of reach, or belong to another cluster on this host's network. */
async function findAnswering(context: Context, cluster: Cluster): Promise<readonly string[]> {
  const sourceEndpoints = urlsBehind(context.config.sourceEndpoints, cluster);
  if (sourceEndpoints.length === 0) return [];
  try {
    const members = sourceCluster({ ...context, config: { ...context.config, sourceEndpoints } });
    const answers = await members.survey();
    return answers.filter(each => each.clusterId === cluster.clusterId).map(each => each.endpoint);
  } catch (error) {
    context.logger.debug({ reason: errorText(error) }, "the members' own URLs do not answer");
    return [];
  }
}

/** Returns the ID of a ZooKeeper ensemble. Throws if it cannot be followed, so that no file is written. */
export async function surveyEnsemble(context: Context): Promise<bigint> {
  const options = { ...context, signal: new AbortController().signal, isStandalone: false };
  for await (const { state, code, text } of zookeeperPreflight(options)) {
    if (code === 'SOURCE_PERMISSION' && context.config.sourceUser === undefined)
      throw new MissingInput(
        'ZooKeeper requires a login',
        'set --source-user to a digest user that may read the nodes, and --source-password-file',
        {
          answers: 'sourceUser',
          text: 'Digest user that may read the nodes:',
          kind: 'text',
        },
      );
    if (state === 'error') throw new SyncerError(code ?? 'SOURCE_UNREACHABLE', text);
  }
  return (await identifyEnsemble(options)).clusterId;
}

/** @param isNewPair true unless the checkpoint prefix was given, or the data directory is in use */
export function surveyDestination(
  context: Context,
  source: Pick<Source, 'clusterId' | 'records'> & Partial<Pick<Source, 'hasAuth'>>,
  isNewPair: boolean,
): Promise<Destination> {
  const sourceId = source.clusterId;
  return withClient('dest', context, async client => {
    const cluster = await surveyCluster(client, context.config);
    refusePeerUrls('dest', context.config.destEndpoints, cluster);
    if (cluster.isStandby) return cluster;
    const pairs = await new OtherPairsReader(context.config.checkpointPrefix).read(client, []);
    const checkpointPrefix = isNewPair
      ? findCheckpointPrefix(context.config, sourceId, pairs)
      : undefined;
    const config = {
      ...context.config,
      ...(checkpointPrefix && { checkpointPrefix }),
      onNonempty: 'refuse',
      afterPromote: true,
    } as const;
    const { code, text } = await checkDestinationContents(config, client, sourceId);
    const [ops, bytes] = [await maxTxnOps(client), await maxRequestBytes(client)];
    return {
      ...cluster,
      checkpointPrefix,
      mirrorOf: findOtherPrimary(pairs, sourceId),
      promotion: findPromotion(pairs, source),
      hasLearnerCheckpoint: hasLearnerCheckpoint(config, sourceId, pairs),
      foreignKeys: code === 'DEST_NOT_EMPTY' ? text : undefined,
      hasOtherTenants: source.hasAuth === true && (await findTenants(client, config, sourceId)),
      maxTxnOps: ops.value,
      maxRequestBytes: bytes?.value,
    };
  });
}

async function findTenants(
  client: EtcdClient,
  config: Config,
  clusterId: bigint,
): Promise<boolean> {
  const search = {
    client,
    filter: keyFilterOf(config),
    clusterId,
    source: NEW_AUTH_STATE,
    rules: { ownUser: client.user, keptUsers: config.destKeepUsers },
  };
  return (await unlessDenied(hasOtherTenants(search))) === true;
}

/** Returns the members' peer URLs, or none if this client may not list them. */
export function listPeerUrls(side: OptionPrefix, context: Context): Promise<string[]> {
  return withClient(side, context, async client => {
    const view = await unlessDenied(listMembers(client, { linearizable: false }));
    return view?.members.flatMap(({ peerUrls }) => peerUrls) ?? [];
  });
}

async function surveyCluster(client: EtcdClient, config: Config): Promise<Cluster> {
  const view = await listMembers(client, { linearizable: false });
  const members = view.members.filter(member => !(member.isLearner || isVirtual(member)));
  // A proxy answers that request itself, and leaves the ID out.
  const clusterId =
    view.clusterId || toId((await unlessDenied(client.status()))?.header?.cluster_id);
  const learners = view.members.filter(member => member.isLearner && !isVirtual(member));
  const cluster = {
    clusterId,
    members,
    isStandby: view.members.some(isVirtual),
    hasStandby: learners.length > 0,
    slotUrls: learners.flatMap(({ peerUrls }) => peerUrls),
  };
  // A standby may have no leader, so the other requests could time out.
  if (cluster.isStandby) return { ...cluster, hasAuth: false };
  if (!(await hasAuth(client)))
    return { ...cluster, hasAuth: false, contents: await read(client, config) };
  const reading = client.requireRoot().then(() => read(client, config));
  // A user that the operator named may be enough for a watch.
  const contents = await (client.user === undefined ? reading : unlessDenied(reading));
  const roles = contents && (await client.userRoles(GATEWAY_USER as ByteString));
  return { ...cluster, hasAuth: true, hasGatewayUser: roles !== undefined, contents };
}

async function read(client: EtcdClient, config: Config): Promise<Contents> {
  const registry = sourceFilterOf({ ...config, prefix: [KUBERNETES_PREFIX], excludePrefix: [] });
  const { revision } = await readHeader(client, FROM_KEY);
  return {
    version: (await client.status()).version,
    revision,
    wasWritten: revision > EMPTY_REVISION,
    hasKeys: await hasKeysUnder(client, '' as ByteString),
    isKubernetes: await hasKubernetesKeys(client, registry),
    manager: await detectManager(client),
  };
}

/** Turns a failure that a certificate or a login would fix into MissingInput. */
async function withClient<T>(
  side: OptionPrefix,
  context: Context,
  work: (client: EtcdClient) => Promise<T>,
): Promise<T> {
  using client = await (side === 'source' ? sourceCluster : destinationCluster)(context).connect();
  // A standby whose etcd-syncer is down has no leader, but still lists its members.
  client.requiresLeader = false;
  try {
    return await work(client);
  } catch (error) {
    const { code, message } = toSyncerError(error);
    const { config } = context;
    const subject = `the ${SIDE_NAMES[side]}`;
    if (code === 'TLS_UNTRUSTED' && config[`${side}Cacert`] === undefined)
      throw missingPki(side, `${subject} has a private CA`, `set --${side}-cacert`);
    if (code === 'TLS_REFUSED' && config[`${side}Cert`] === undefined)
      throw missingPki(
        side,
        `${subject} requires a certificate`,
        `set --${side}-cert and --${side}-key`,
      );
    if (isDenied(error) && client.user === undefined)
      throw missingUser(side, `${subject} has auth enabled`);
    const hint = likelyMistake(side, config, code);
    throw hint === undefined
      ? error
      : new SyncerError(code, `${message}; ${hint}`, {}, { cause: error });
  }
}

function likelyMistake(side: OptionPrefix, config: Config, code: ErrorCode): string | undefined {
  if (code === 'CONFIG_INVALID') return undefined;
  if (side === 'source' && config.sourceEndpoints.some(url => /:(2181|2888)\/?$/.test(url)))
    return 'if that is ZooKeeper, add --source=zookeeper, and name its quorum ports (usually 2888) in --source-endpoints, or its client ports (usually 2181) in --source-client-endpoints';
  if (config[`${side}Endpoints`].some(url => /:2380\/?$/.test(url)))
    return `2380 is usually a peer port, but --${side}-endpoints takes client URLs (2379 by default)`;
  if (code === 'DEST_PERMISSION')
    return `--dest-user needs to read and write the replicated keys, and those under ${config.checkpointPrefix}`;
  if (code === 'TLS_UNTRUSTED')
    return "check that the primary's and the standby's folders or files are not swapped";
  return undefined;
}

async function unlessDenied<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (isDenied(error)) return undefined;
    throw error;
  }
}

/** False for a wrong password. */
function isDenied(error: unknown): boolean {
  // The last is for a certificate whose common name is not a user.
  const texts = ['permission denied', 'user name is empty', 'user name not found'];
  return texts.some(text => isEtcdError(error, text));
}
