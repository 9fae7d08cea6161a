import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError, Timeout, toSyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { type Cluster, destinationCluster, POLLING, sourceCluster } from '../cluster.ts';
import type { ClusterView } from './decide.ts';
import { readClusterView } from './read.ts';
import type { PrimaryRecord } from './record.ts';
import { PrimaryStore } from './store.ts';

const TIMEOUT_MS = 8_000;
/** A source's user may lack the permission for good. */
const SOURCE_RETRY_MS = 600_000;
/** How long a cluster is not asked again after a refusal. etcd logs each, and hashes each password. */
const RETRY_MS: Partial<Record<ErrorCode, number>> = {
  SOURCE_PERMISSION: SOURCE_RETRY_MS,
  SOURCE_UNAUTHORISED: SOURCE_RETRY_MS,
  DEST_PERMISSION: LOGIN_RETRY_MS,
  DEST_UNAUTHORISED: LOGIN_RETRY_MS,
};

interface Connection extends Disposable {
  readonly client: EtcdClient;
}

/** For a destination that --dest-endpoints and --dest-user do not describe: a replica's standby. */
export type OpenDestination = (context: Context) => Promise<Connection>;

/** Reads and writes the records of both clusters. Connections are kept, since a login is a raft entry. */
export class PairAccess implements Disposable {
  readonly #context: Context;
  readonly #openDestination: OpenDestination | undefined;
  readonly #connections = new Map<Side, Promise<Connection>>();
  readonly #refusals = new Map<Side, { readonly error: unknown; readonly untilMs: number }>();

  constructor(context: Context, openDestination?: OpenDestination) {
    this.#context = context;
    this.#openDestination = openDestination;
  }

  /** False for ZooKeeper, and for an etcd of which only the peer ports are configured. */
  get hasSource(): boolean {
    return this.#context.config.sourceEndpoints.length > 0;
  }

  read(side: Side, signal: AbortSignal): Promise<ClusterView> {
    const { checkpointPrefix } = this.#context.config;
    return this.use(side, client => readClusterView(client, checkpointPrefix), signal);
  }

  /** See `PrimaryStore.raiseTo`. */
  write(side: Side, record: PrimaryRecord, signal: AbortSignal): Promise<PrimaryRecord> {
    const { checkpointPrefix } = this.#context.config;
    return this.use(
      side,
      client => new PrimaryStore(client, checkpointPrefix, record).raiseTo(record),
      signal,
    );
  }

  [Symbol.dispose](): void {
    for (const side of this.#connections.keys()) this.#close(side);
  }

  /** Runs any other request on the kept connection. */
  async use<T>(
    side: Side,
    request: (client: EtcdClient) => Promise<T>,
    signal: AbortSignal,
    timeoutMs = TIMEOUT_MS,
  ): Promise<T> {
    const refusal = this.#refusals.get(side);
    if (refusal !== undefined && performance.now() < refusal.untilMs) throw refusal.error;
    const connection = this.#connections.get(side) ?? this.#open(side);
    this.#connections.set(side, connection);
    const done = new AbortController();
    try {
      const deadline = withTimeout(AbortSignal.any([signal, done.signal]), timeoutMs);
      return await orAborted(
        connection.then(({ client }) => request(client)),
        deadline,
      );
    } catch (error) {
      this.#close(side);
      if (error instanceof Timeout && !signal.aborted) {
        const code = side === 'source' ? 'SOURCE_UNREACHABLE' : 'DEST_UNREACHABLE';
        throw new SyncerError(code, error.message, {}, { cause: error });
      }
      const retryMs = RETRY_MS[toSyncerError(error).code];
      if (retryMs !== undefined)
        this.#refusals.set(side, { error, untilMs: performance.now() + retryMs });
      throw error;
    } finally {
      done.abort();
    }
  }

  #open(side: Side): Promise<Connection> {
    if (side === 'source') return connect(sourceCluster(this.#context));
    return this.#openDestination?.(this.#context) ?? connect(destinationCluster(this.#context));
  }

  #close(side: Side): void {
    // `use` has reported a failure to connect.
    this.#connections.get(side)?.then(
      connection => connection[Symbol.dispose](),
      () => undefined,
    );
    this.#connections.delete(side);
  }
}

async function connect(cluster: Cluster): Promise<Connection> {
  const client = await cluster.connect(POLLING);
  return { client, [Symbol.dispose]: () => client.close() };
}
