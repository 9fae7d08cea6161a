import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { type ByteString, fromByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import { epochOf } from '../../../base/model/position.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import { type ClientNode, ZooKeeperClient, type ZooKeeperClientOptions } from './client.ts';
import { EnsemblePath } from './ensemble-path.ts';
import type { NodeBatch } from './history.ts';
import { ancestorsOf } from './keys.ts';
import { parseVoters } from './membership.ts';
import type { EnsembleListener, Port, Subscription } from './port.ts';
import { READS_IN_FLIGHT, readNodes } from './read-nodes.ts';
import { covers, type Scope } from './scope.ts';

const CONFIGURATION_NODE = utf8ToByteString('/zookeeper/config');
/** Interval of `sync` requests, which bring the server up to date with its leader. */
const SYNC_MS = 1_000;
/** Rounds of reads after which a batch is closed even if its nodes keep changing. */
const MAX_ROUNDS = 8;
/**
 * Limit on the paths waiting to be read, and on the values in one batch. Beyond either, all nodes
 * are read again.
 */
const MAX_BYTES = 32 * 1024 * 1024;

/**
 * A transport that follows an ensemble as a client, with recursive watches (ZooKeeper 3.6 and
 * later). Unlike QuorumPort it sees no transactions, digests or sessions. It rereads the nodes that
 * changed and reports them in batches, so it may skip intermediate values.
 */
export class ClientPort implements Port {
  readonly role = 'client';
  readonly heartbeatMs = undefined;
  readonly #access: Omit<ZooKeeperClientOptions, 'signal'>;
  /** The subtrees to replicate. */
  readonly #scope: Scope;
  /** The server of the last session. A new session is only opened after that one has failed. */
  #lastServer: string | undefined;
  readonly #path: EnsemblePath;

  constructor(access: Omit<ZooKeeperClientOptions, 'signal'>, scope: Scope) {
    this.#access = access;
    this.#scope = scope;
    this.#path = new EnsemblePath(access.addresses, 'client');
  }

  async subscribe(listener: EnsembleListener): Promise<Subscription> {
    // Wait for the destination's checkpoint. An earlier process ended its batches at different
    // zxids, so replication can only continue from a snapshot that is at least as new.
    await listener.waitForCheckpoint();
    const { signal } = listener;
    const client = await ZooKeeperClient.open({
      ...this.#access,
      after: this.#lastServer,
      signal,
    });
    this.#lastServer = client.server;
    const watcher = new Watcher(client, this.#scope, listener, this.#path);
    try {
      await watcher.begin();
      const leave = (): void => {
        this.#lastServer = undefined;
        void client.close();
      };
      const servers = await this.#countServers(client);
      this.#path.connected({ name: client.connection.name, signal, leave }, servers);
      return watcher;
    } catch (error) {
      await watcher.close();
      throw error;
    }
  }

  /** Without a readable configuration, all addresses count as one set. */
  async #countServers(client: ZooKeeperClient): Promise<number> {
    const { length } = this.#access.addresses;
    if (length === 1) return length;
    try {
      const data = (await client.read(CONFIGURATION_NODE))?.data;
      return data === undefined ? length : parseVoters(Buffer.from(data).toString()).length;
    } catch (error) {
      if (toSyncerError(error).code === 'SOURCE_UNREACHABLE') throw error;
      return length;
    }
  }
}

/**
 * Follows the nodes of a scope in one session. A watch event has the path but not the value, and
 * changes made while disconnected are never replayed. So all nodes are read first, and then each
 * node that an event marks as dirty.
 *
 * A server sends the event for a change before any response that reflects it. Once no dirty node is
 * left, the local copy therefore matches the tree exactly at the zxid of the last response.
 */
class Watcher implements Subscription {
  readonly path: EnsemblePath;
  readonly #client: ZooKeeperClient;
  readonly #scope: Scope;
  readonly #listener: EnsembleListener;
  readonly #dirty = new Set<ByteString>();
  #dirtyBytes = 0;
  #wake: () => void = () => undefined;

  constructor(
    client: ZooKeeperClient,
    scope: Scope,
    listener: EnsembleListener,
    path: EnsemblePath,
  ) {
    this.path = path;
    this.#client = client;
    this.#scope = scope;
    this.#listener = listener;
  }

  get connection(): Subscription['connection'] {
    return this.#client.connection;
  }

  get epoch(): number {
    return epochOf(this.#client.zxid);
  }

  async begin(): Promise<void> {
    await this.#client.watch(this.#scope.roots, path => this.#markDirty(path));
    await this.#client.sync();
  }

  /**
   * Throws ZOOKEEPER_LEFT, which makes the caller reconnect and read everything again, when nodes
   * change faster than they can be read.
   */
  async follow(): Promise<never> {
    const { history, onSynced, onPing } = this.#listener;
    await this.#readAll();
    await this.#flushDirty();
    history.markSynced();
    onSynced();
    for (;;) {
      await this.#client.sync();
      await this.#flushDirty();
      onPing(history.zxid);
      const untilMs = performance.now() + SYNC_MS;
      while (await this.#waitForDirty(untilMs)) await this.#flushDirty();
    }
  }

  async close(): Promise<void> {
    this.path.disconnected();
    await this.#client.close();
  }

  #markDirty(path: ByteString): void {
    if (!covers(this.#scope, path) || this.#dirty.has(path)) return;
    this.#dirtyBytes += path.length;
    if (this.#dirtyBytes > MAX_BYTES) throw overloadError();
    this.#dirty.add(path);
    this.#wake();
  }

  async #waitForDirty(untilMs: number): Promise<boolean> {
    if (this.#dirty.size === 0) {
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>(resolve => {
        this.#wake = resolve;
        timer = setTimeout(resolve, Math.max(0, untilMs - performance.now()));
      });
      clearTimeout(timer);
    }
    return this.#dirty.size > 0 && performance.now() < untilMs;
  }

  async #readAll(): Promise<void> {
    const { history, onSnapshot, onNodes } = this.#listener;
    history.beginSnapshot(this.#client.zxid);
    await onSnapshot();
    await readNodes(this.#client, this.#scope, async (key, node) => {
      const path = fromByteString(key);
      history.tree.update(path, node, history.zxid);
      await onNodes([{ path, data: node.data }]);
    });
    // Read the ancestors of missing roots. Their pzxid shows whether a root was deleted, or never
    // existed because this is a different or restored ensemble.
    const missing = this.#scope.roots.filter(root => !history.tree.has(fromByteString(root)));
    for (const ancestor of new Set(missing.flatMap(ancestorsOf))) {
      const node = await this.#client.read(ancestor);
      if (node !== undefined) history.tree.update(fromByteString(ancestor), node, history.zxid);
    }
  }

  /**
   * Reads and reports the dirty nodes. Reports an empty batch if only changes outside the scope
   * have advanced the zxid.
   */
  async #flushDirty(): Promise<void> {
    const { history, onBatch } = this.#listener;
    const batch = await this.#readBatch();
    if (batch.zxid === history.zxid && batch.nodes.size === 0) return;
    history.applyBatch(batch);
    onBatch(batch);
  }

  /**
   * Reads the dirty nodes. Nodes that keep changing are read at different moments, but none before
   * the batch's zxid.
   */
  async #readBatch(): Promise<NodeBatch> {
    const client = this.#client;
    const nodes = new Map<ByteString, ClientNode | undefined>();
    let bytes = 0;
    for (let round = 1; this.#dirty.size > 0; round += 1) {
      const [zxid, paths] = [client.zxid, [...this.#dirty]];
      this.#dirty.clear();
      this.#dirtyBytes = 0;
      await inParallel(paths, READS_IN_FLIGHT, async path => {
        const node = await client.read(path);
        bytes += (node?.data.length ?? 0) - (nodes.get(path)?.data.length ?? 0);
        if (bytes > MAX_BYTES) throw overloadError();
        nodes.set(path, node);
      });
      if (round === MAX_ROUNDS && this.#dirty.size > 0) return { zxid, nodes };
    }
    return { zxid: client.zxid, nodes };
  }
}

function overloadError(): SyncerError {
  return new SyncerError('ZOOKEEPER_LEFT', 'nodes change faster than a client can read them');
}
