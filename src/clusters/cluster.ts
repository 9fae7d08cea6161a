import { errorText, SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { utf8ToByteString } from '../base/model/bytes.ts';
import type { Side } from '../base/model/side.ts';
import { type TlsErrorHandler, TlsSource } from '../base/tls/tls.ts';
import { readCheckpoints } from '../checkpoint/checkpoint.ts';
import type { Context } from '../config/context.ts';
import { configuredSide, loadLogin, type OptionPrefix, otherLoginOf } from '../config/load.ts';
import { modeFacts } from '../config/mode-facts.ts';
import type { Login } from '../etcd/client/auth-token.ts';
import { ResponseCompression } from '../etcd/client/compression.ts';
import type { EtcdClientOptions } from '../etcd/client/connection.ts';
import type { EndpointSearch } from '../etcd/client/endpoint-selection.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';
import { sideCode } from '../etcd/client/grpc-errors.ts';
import { askRevision, type MemberRevision } from './ask-endpoint.ts';
import { type Answer, clusterIdsIn, unaccountedFor } from './choose-cluster.ts';
import { clientFilesOf } from './client-files.ts';
import { Identities, type Identity } from './identity.ts';
import { connectToMember } from './member-client.ts';
import { describeAbsent, describeMixed } from './messages.ts';
import { isPromotedFrom } from './primary/destination-failover.ts';
import { OtherPairsReader } from './primary/other-pairs.ts';
import { Selector } from './selector.ts';

/** For a client that makes small requests all day. With grpc-js, those are most of an idle service's work. */
export const POLLING = { usesHttp2: true, waitsForLeader: true, compression: undefined } as const;

export interface ConnectOptions
  extends Pick<EtcdClientOptions, 'deadlineMs' | 'gate' | 'ownPrefix' | keyof typeof POLLING> {
  /** Limits the client to these members. */
  readonly endpoints?: readonly string[];
  /**
   * Binds the client to this cluster, even if another has replaced it at every endpoint. Its calls
   * then fail with SOURCE_CLUSTER_MISMATCH or DEST_CHECKPOINT_FOREIGN, and are not sent.
   */
  readonly clusterId?: bigint | undefined;
  /** Without a data directory, lets any checkpoint identify the destination in a mixed list. */
  readonly expectsCheckpoint?: boolean;
  /** In place of the configured one, since a replica's standby has the source's users. */
  readonly login?: Login;
  readonly onTlsError?: TlsErrorHandler | undefined;
}

/** What each password file contained when this process first read it. */
const firstPasswords = new Map<string, string>();

/** While a password is being changed, a mirror's standby still has the former one. */
function formerLogin(
  file: string | undefined,
  { user, password }: Login,
): (() => Login) | undefined {
  if (file === undefined || password === undefined) return undefined;
  const first = firstPasswords.getOrInsert(file, password);
  return first === password ? undefined : () => ({ user, password: first });
}

/** The cluster that is read in the context's direction. */
export function sourceCluster(context: Context): Cluster {
  return new Cluster('source', context);
}

/** The cluster that is written in the context's direction. */
export function destinationCluster(context: Context): Cluster {
  return new Cluster('dest', context);
}

/**
 * One of the pair's clusters: its endpoints, its credentials and its identity. It issues every
 * client. The identity belongs to the endpoints, so it follows a cluster that changes its role.
 */
export class Cluster {
  readonly #side: OptionPrefix;
  readonly #context: Context;
  readonly #identities: Identities;

  constructor(side: OptionPrefix, { config, environment, logger }: Context) {
    this.#side = side;
    // A context may follow the direction, but a client stays with its cluster.
    this.#context = { config, environment, logger };
    this.#identities = Identities.of(config.dataDir);
  }

  /** In replica mode, they follow the members. */
  get endpoints(): readonly string[] {
    return this.#context.config[`${this.#side}Endpoints`];
  }

  /** Undefined until it is stored, or a choice between endpoints has needed it. */
  get id(): bigint | undefined {
    return this.#identity.clusterId;
  }

  /** Says which endpoints to remove, if several clusters have answered. */
  get mismatch(): string | undefined {
    const { answers, clusterId } = this.#identity;
    if (clusterIdsIn(answers).length < 2) return undefined;
    return describeMixed(answers, clusterId, this.#flag);
  }

  /** True if every endpoint has answered for the same cluster, so that `survey` would add nothing. */
  get isUnanimous(): boolean {
    const { endpoints, answers } = this.#identity;
    return endpoints.length < 2 || (answers.length === endpoints.length && !this.mismatch);
  }

  /** Keeps this process's later clients off these endpoints, which must not be all. */
  avoid(endpoints: readonly string[]): void {
    this.#identity.avoided = endpoints;
  }

  /** Returns a client, which connects at its first call. The caller closes it. */
  async connect(options: ConnectOptions = {}): Promise<EtcdClient> {
    const { config, environment, logger } = this.#context;
    const { endpoints, clusterId, expectsCheckpoint, login, onTlsError, ...calls } = options;
    const { user, password } = login ?? loadLogin(this.#side, config, environment);
    await this.#identities.load(logger);
    const tls = await TlsSource.open(clientFilesOf(this.#side, config), logger, onTlsError);
    const currentEndpoints = (): readonly string[] =>
      endpoints ?? this.endpoints.filter(endpoint => !this.#identity.avoided.includes(endpoint));
    return new EtcdClient({
      get endpoints() {
        return currentEndpoints();
      },
      formerClusterId: this.#identities.storedIdAt(this.endpoints),
      initialEndpoint: this.#identity.detour,
      selector: this.#selector(tls, { clusterId, expectsCheckpoint: expectsCheckpoint === true }),
      ownPrefix: utf8ToByteString(config.checkpointPrefix),
      side: this.#role,
      tls,
      user,
      password,
      otherLogin:
        (this.#side === 'source' ? otherLoginOf(config, environment) : undefined) ??
        (login ? undefined : formerLogin(config[`${this.#side}PasswordFile`], { user, password })),
      compression: calls.usesHttp2
        ? new ResponseCompression(config.compression, logger)
        : undefined,
      ...calls,
    });
  }

  /** The ID that replication last confirmed. A command must not write to a replacement unasked. */
  async storedId(): Promise<bigint | undefined> {
    await this.#identities.load(this.#context.logger);
    return this.#identities.storedIdAt(this.endpoints);
  }

  /** Like `storedId`, but also after the option has been changed to other endpoints. */
  async lastConfirmedId(): Promise<bigint | undefined> {
    const side = configuredSide(this.#side, this.#context.config);
    return (await this.storedId()) ?? this.#identities.storedIdFor(side);
  }

  /**
   * Records the ID of the cluster that replication uses, for commands and the next start. The
   * caller holds the data directory's lock. Never rejects.
   */
  async confirm(clusterId: bigint | undefined): Promise<void> {
    const { config, logger } = this.#context;
    // An address in both lists says nothing about which cluster a list stands for.
    const others = config[this.#side === 'source' ? 'destEndpoints' : 'sourceEndpoints'];
    const endpoints = this.endpoints.filter(endpoint => !others.includes(endpoint));
    if (!clusterId || endpoints.length === 0) return;
    await this.#identities.load(logger);
    try {
      await this.#identities.store(configuredSide(this.#side, config), endpoints, clusterId);
    } catch (error) {
      logger.warn({ reason: errorText(error) }, "could not save the clusters' IDs");
    }
  }

  /** Asks every endpoint which cluster it belongs to, which updates `mismatch`. Throws if none answers. */
  async survey(signal: AbortSignal = new AbortController().signal): Promise<readonly Answer[]> {
    const { config, logger } = this.#context;
    await this.#identities.load(logger);
    using tls = await TlsSource.open(clientFilesOf(this.#side, config), logger);
    return await this.#selector(tls, {}).survey(signal);
  }

  /**
   * For a caller that has asked the endpoints itself: returns the answers of this cluster. Throws
   * if there are only those of others, and CONFIG_INVALID if it cannot tell.
   */
  async ownAnswers<A extends Answer>(answers: readonly A[]): Promise<readonly A[]> {
    await this.#identities.load(this.#context.logger);
    const identity = this.#identity;
    for (const answer of answers) identity.record(answer);
    const { kind } = identity.choose(answers);
    if (kind === 'mixed')
      throw new SyncerError('CONFIG_INVALID', describeMixed(answers, undefined, this.#flag));
    if (kind === 'absent') {
      const text = describeAbsent(answers, identity.clusterId ?? 0n, this.#flag);
      throw new SyncerError(sideCode('DEST_UNREACHABLE', this.#role), text);
    }
    return answers.filter(({ clusterId }) => clusterId === identity.clusterId);
  }

  /**
   * Throws CONFIG_INVALID if several clusters answer. For an operation that may change which
   * cluster the pair uses, and so cannot go by the known identity.
   *
   * @param isNew if true, the cluster must also account for the endpoints that are down
   */
  async requireOneCluster({ isNew }: { readonly isNew: boolean }): Promise<void> {
    if (this.endpoints.length < 2) return;
    const answers = await this.survey();
    if (clusterIdsIn(answers).length > 1)
      throw new SyncerError('CONFIG_INVALID', describeMixed(answers, undefined, this.#flag));
    const missing = isNew ? unaccountedFor(this.endpoints, answers) : [];
    if (missing.length === 0) return;
    const text = `the cluster at ${answers[0]?.endpoint} is not the ${this.#role} that was replicated so far, which may be at ${missing.join(', ')} and does not respond there. If it was restored or rebuilt, list only its new members in ${this.#flag}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }

  /** True as soon as a member with a leader responds. All endpoints are asked at once. */
  async isReachable(): Promise<boolean> {
    const ask = async (endpoint: string): Promise<void> => {
      using client = await this.connect({ endpoints: [endpoint] });
      await client.memberList();
    };
    try {
      await Promise.any(this.endpoints.map(ask));
      return true;
    } catch (failures) {
      const name = this.#role === 'source' ? 'primary' : 'standby';
      for (const error of (failures as AggregateError).errors) {
        const { code, message } = toSyncerError(error);
        this.#context.logger.info({ code, reason: message }, `the ${name} does not respond`);
      }
      return false;
    }
  }

  /** See `askRevision`. Returns undefined after any failure. */
  async revisionAt(
    endpoint: string,
    clusterId: bigint,
    search: EndpointSearch,
  ): Promise<MemberRevision | undefined> {
    const { config, logger } = this.#context;
    try {
      const tls = await TlsSource.open(clientFilesOf(this.#side, config), logger);
      const options = { tls, side: this.#role, ...search };
      return await askRevision(endpoint, clusterId, options).finally(() => tls.close());
    } catch (error) {
      logger.debug({ endpoint, reason: errorText(error) }, "could not read a member's revision");
      return undefined;
    }
  }

  get #identity(): Identity {
    return this.#identities.at(this.endpoints);
  }

  get #role(): Side {
    return this.#side === 'source' ? 'source' : 'destination';
  }

  get #flag(): string {
    return `--${configuredSide(this.#side, this.#context.config)}-endpoints`;
  }

  #selector(tls: TlsSource, { clusterId, expectsCheckpoint = false }: ConnectOptions): Selector {
    const notShown = (error: unknown): false => {
      this.#context.logger.debug({ reason: errorText(error) }, 'could not identify a cluster');
      return false;
    };
    return new Selector({
      identity: () => this.#identity,
      tls,
      side: this.#role,
      flag: this.#flag,
      clusterId,
      isOwn: answer => this.#isOwn(answer, tls, expectsCheckpoint).catch(notShown),
      isSuccessor: (answer, formerId) => this.#isSuccessor(answer, tls, formerId).catch(notShown),
    });
  }

  /** Only a mirror's destination follows a failover, and never one of its own pair. */
  async #isSuccessor(answer: Answer, tls: TlsSource, formerId: bigint): Promise<boolean> {
    const { config, environment } = this.#context;
    const sourceId = await config.dataDir.clusterId();
    if (this.#side === 'source' || !modeFacts(config).hasCheckpoint || sourceId === undefined)
      return false;
    using client = connectToMember(answer.endpoint, tls, loadLogin('dest', config, environment));
    const pairs = await new OtherPairsReader(config.checkpointPrefix).read(client, [sourceId]);
    return isPromotedFrom(pairs, formerId);
  }

  /** The source is the cluster that the data directory belongs to, and the destination has its checkpoint. */
  async #isOwn(answer: Answer, tls: TlsSource, expectsCheckpoint: boolean): Promise<boolean> {
    const { config, environment } = this.#context;
    const sourceId = await config.dataDir.clusterId();
    if (this.#side === 'source') return answer.clusterId === sourceId;
    if (!modeFacts(config).hasCheckpoint || (sourceId === undefined && !expectsCheckpoint))
      return false;
    using client = connectToMember(answer.endpoint, tls, loadLogin('dest', config, environment));
    const found = await readCheckpoints(client, utf8ToByteString(config.checkpointPrefix));
    return found.some(
      ({ checkpoint }) => sourceId === undefined || checkpoint.clusterId === sourceId,
    );
  }
}
