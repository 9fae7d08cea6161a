import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { type ClientNode, ZooKeeperClient, type ZooKeeperClientOptions } from './client.ts';
import type { Reading } from './history.ts';
import { pathsAbove } from './keys.ts';
import { epochOf } from './packets.ts';
import { READS, readNodes } from './read-nodes.ts';
import { covers, type Scope } from './scope.ts';
import type { Listener, Port, Visit } from './visit.ts';

/** Interval of `sync` requests, which bring the server up to date with its leader. */
const SYNC_MS = 1_000;
/** Rounds of reads after which a batch is closed even if its nodes keep changing. */
const ROUNDS = 8;
/**
 * Limit on the paths waiting to be read, and on the values in one batch. Beyond either, all nodes
 * are read again.
 */
const MAX_BYTES = 32 * 1024 * 1024;

/**
 * Follows an ensemble as a client, with recursive watches (ZooKeeper 3.6 and later). Less exact
 * than QuorumPort.
 */
export class ClientPort implements Port {
  readonly way = 'client';
  readonly heartbeatMs = undefined;
  readonly #access: Omit<ZooKeeperClientOptions, 'signal'>;
  readonly #scope: Scope;
  /** The server of the previous session, which has failed. */
  #previous: string | undefined;

  constructor(access: Omit<ZooKeeperClientOptions, 'signal'>, scope: Scope) {
    this.#access = access;
    this.#scope = scope;
  }

  async visit(listener: Listener): Promise<Visit> {
    // The batches of an earlier process ended at different zxids, so replication can only continue
    // from a snapshot that is newer than the checkpoint.
    await listener.meetDestination();
    const { signal } = listener;
    const client = await ZooKeeperClient.open({ ...this.#access, after: this.#previous, signal });
    this.#previous = client.server;
    const watcher = new Watcher(client, this.#scope, listener);
    try {
      await watcher.begin();
      return watcher;
    } catch (error) {
      await watcher.leave();
      throw error;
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
class Watcher implements Visit {
  readonly #client: ZooKeeperClient;
  readonly #scope: Scope;
  readonly #listener: Listener;
  readonly #named = new Set<ByteString>();
  #namedBytes = 0;
  #wake: () => void = () => undefined;

  constructor(client: ZooKeeperClient, scope: Scope, listener: Listener) {
    this.#client = client;
    this.#scope = scope;
    this.#listener = listener;
  }

  get connection(): Visit['connection'] {
    return this.#client.connection;
  }

  get epoch(): number {
    return epochOf(this.#client.zxid);
  }

  async begin(): Promise<void> {
    await this.#client.watch(this.#scope.roots, path => this.#name(path));
    await this.#client.sync();
  }

  /** Throws ZOOKEEPER_LEFT when nodes change faster than they can be read. */
  async follow(): Promise<never> {
    const { history, onSettled, onPing } = this.#listener;
    await this.#readAll();
    await this.#readNamed();
    history.settle();
    onSettled();
    for (;;) {
      await this.#client.sync();
      await this.#readNamed();
      onPing(history.zxid);
      const untilMs = performance.now() + SYNC_MS;
      while (await this.#isNamedBefore(untilMs)) await this.#readNamed();
    }
  }

  async leave(): Promise<void> {
    await this.#client.close();
  }

  #name(path: ByteString): void {
    if (!covers(this.#scope, path) || this.#named.has(path)) return;
    this.#namedBytes += path.length;
    if (this.#namedBytes > MAX_BYTES) throw tooMuch();
    this.#named.add(path);
    this.#wake();
  }

  async #isNamedBefore(untilMs: number): Promise<boolean> {
    if (this.#named.size === 0) {
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>(resolve => {
        this.#wake = resolve;
        timer = setTimeout(resolve, Math.max(0, untilMs - performance.now()));
      });
      clearTimeout(timer);
    }
    return this.#named.size > 0 && performance.now() < untilMs;
  }

  async #readAll(): Promise<void> {
    const { history, onSnapshot, onNodes } = this.#listener;
    history.begin(this.#client.zxid);
    await onSnapshot();
    await readNodes(this.#client, this.#scope, async (key, node) => {
      const path = fromByteString(key);
      history.tree.see(path, node, history.zxid);
      await onNodes([{ path, data: node.data }]);
    });
    // Read the ancestors of missing roots: their pzxid distinguishes a deletion from a different
    // history.
    const missing = this.#scope.roots.filter(root => !history.tree.has(fromByteString(root)));
    for (const above of new Set(missing.flatMap(pathsAbove))) {
      const node = await this.#client.read(above);
      if (node !== undefined) history.tree.see(fromByteString(above), node, history.zxid);
    }
  }

  /**
   * Reads and reports the dirty nodes. Reports an empty batch if only changes outside the scope
   * have advanced the zxid.
   */
  async #readNamed(): Promise<void> {
    const { history, onReading } = this.#listener;
    const reading = await this.#read();
    if (reading.zxid === history.zxid && reading.nodes.size === 0) return;
    history.see(reading);
    onReading(reading);
  }

  /**
   * Reads the dirty nodes. Nodes that keep changing are read at different moments, but none before
   * the batch's zxid.
   */
  async #read(): Promise<Reading> {
    const client = this.#client;
    const nodes = new Map<ByteString, ClientNode | undefined>();
    let bytes = 0;
    for (let round = 1; this.#named.size > 0; round += 1) {
      const [zxid, paths] = [client.zxid, [...this.#named]];
      this.#named.clear();
      this.#namedBytes = 0;
      await inParallel(paths, READS, async path => {
        const node = await client.read(path);
        bytes += (node?.data.length ?? 0) - (nodes.get(path)?.data.length ?? 0);
        if (bytes > MAX_BYTES) throw tooMuch();
        nodes.set(path, node);
      });
      if (round === ROUNDS && this.#named.size > 0) return { zxid, nodes };
    }
    return { zxid: client.zxid, nodes };
  }
}

function tooMuch(): SyncerError {
  return new SyncerError('ZOOKEEPER_LEFT', 'nodes change faster than a client can read them');
}
