import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { epochOf } from '../../../base/model/position.ts';
import type { Connection } from './connection.ts';
import { BrokenHistoryError, type History } from './history.ts';
import { JuteError } from './jute.ts';
import {
  ackEpoch,
  encodePacket,
  hex,
  observerInfo,
  Packet,
  type QuorumPacket,
  readPacket,
} from './packets.ts';
import { readSnapshot } from './snapshot.ts';
import { decodeTransaction, type Transaction } from './transaction.ts';
import type { SnapshotNode } from './tree.ts';

/** Callbacks for the data that an ensemble sends, in order. */
export interface ObserverEvents {
  /** A snapshot is starting, and will be loaded into a new tree. */
  readonly onSnapshot: () => Promise<void>;
  /** Nodes of the snapshot, already in the tree; the next ones are read when the promise resolves. */
  readonly onNodes: (nodes: readonly SnapshotNode[]) => Promise<void>;
  /**
   * A transaction, already in the tree. `isNew` is false when the snapshot being synced already
   * covered it.
   */
  readonly onTransaction: (transaction: Transaction, isNew: boolean) => void;
  /** The leader has a quorum, and the tree matches the ensemble's from now on. */
  readonly onSynced: () => void;
  /** Called with the last zxid that the leader has proposed. */
  readonly onPing: (zxid: number) => void;
}

export interface ObserverOptions extends ObserverEvents {
  readonly connection: Connection;
  /** The local copy. The server sends the transactions after it, or a snapshot. */
  readonly history: History;
  /** The observer's server ID, which must not be in the ensemble's configuration. */
  readonly serverId: bigint;
  /** Called with the ensemble's configuration at the start, and after each `reconfig`. ZooKeeper 3.4 sends ''. */
  readonly onConfiguration?: (configuration: string) => void;
}

const EMPTY = Buffer.alloc(0);
/** The first eight bytes of an INFORMANDACTIVATE are a server ID. */
const LEADER_ID_BYTES = 8;
const CONFIG_NODE = Buffer.from('/zookeeper/config');

/**
 * Follows an ensemble as an observer: a non-voting server that receives every committed
 * transaction. A leader accepts any peer that speaks the protocol, even one that is not in its
 * configuration (LearnerHandler.java).
 *
 * The ensemble must not be affected. This class sends only OBSERVERINFO, ACKEPOCH, the ACKs for
 * NEWLEADER and UPTODATE, and replies to pings. It never acknowledges a transaction or submits a
 * request.
 */
export class Observer {
  readonly #options: ObserverOptions;
  /** Proposals that the leader has committed, but whose COMMIT packet has not arrived yet. */
  readonly #proposed: Buffer[] = [];
  #epoch = 0;
  /** The zxid after which the server was asked to continue. */
  #resumeAfter = 0;
  /** True once the server has started to send data. */
  #hasReceivedData = false;

  constructor(options: ObserverOptions) {
    this.#options = options;
  }

  /** The leader's epoch; 0 until it has answered. */
  get epoch(): number {
    return this.#epoch;
  }

  /**
   * Registers with the leader, which then sends a diff or a snapshot. Throws ZOOKEEPER_PORT if the
   * server does not answer as a leader, and BrokenHistoryError if its epoch is older than the local
   * copy's.
   */
  async join(): Promise<void> {
    const { connection, history, serverId } = this.#options;
    history.markNewConnection();
    connection.send(observerInfo(serverId));
    const { type, zxid } = await connection.read(readPacket).catch((error: unknown) => {
      throw notALeaderError(connection.name, errorText(error));
    });
    if (type !== Packet.LeaderInfo)
      throw notALeaderError(connection.name, `unexpected packet of type ${type}`);
    this.#epoch = epochOf(zxid);
    if (this.#epoch < epochOf(history.zxid)) {
      const text = `the leader's epoch, ${this.#epoch}, is older than that of transaction ${hex(history.zxid)}, which was already received`;
      throw new BrokenHistoryError(text);
    }
    this.#resumeAfter = history.resumeAfter;
    connection.send(ackEpoch(this.#resumeAfter));
  }

  /**
   * Follows until the connection ends. Throws SOURCE_UNREACHABLE, BrokenHistoryError,
   * ZOOKEEPER_UNKNOWN or ZOOKEEPER_SERVER_ID, and passes on errors from the callbacks.
   */
  async follow(): Promise<never> {
    try {
      for (;;) await this.#next();
    } catch (error) {
      if (error instanceof JuteError) {
        const { name } = this.#options.connection;
        throw new SyncerError('ZOOKEEPER_UNKNOWN', `${name}: ${error.message}`);
      }
      if (this.#hasReceivedData) throw error;
      const text = `${errorText(error)} before sending any data: it may be limiting concurrent syncs (maxConcurrentSnapSyncs, maxConcurrentDiffSyncs), or losing its leadership`;
      throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause: error });
    }
  }

  async #next(): Promise<void> {
    const { connection } = this.#options;
    const packet = connection.tryRead(readPacket);
    if (packet === undefined) {
      await connection.waitForData();
      return;
    }
    this.#hasReceivedData = true;
    const handling = this.#handle(packet);
    if (handling !== undefined) await handling;
  }

  /**
   * Returns a promise only when there is something to wait for, to keep the hot path free of them.
   */
  #handle({ type, zxid, data }: QuorumPacket): Promise<void> | undefined {
    const { connection, history } = this.#options;
    switch (type) {
      case Packet.Inform:
        this.#applyTransaction(data);
        return undefined;
      case Packet.InformAndActivate:
        this.#applyTransaction(data.subarray(LEADER_ID_BYTES));
        return undefined;
      case Packet.Proposal:
        this.#proposed.push(data);
        return undefined;
      case Packet.Commit:
      case Packet.CommitAndActivate:
        this.#commit(zxid);
        return undefined;
      case Packet.Ping:
        // The data must not be null, because the leader parses it.
        connection.send(encodePacket(Packet.Ping, zxid, EMPTY));
        this.#options.onPing(zxid);
        return undefined;
      case Packet.Diff:
        // A diff from zxid 0 comes instead of a snapshot, so it starts from the initial tree.
        if (this.#resumeAfter > 0) return undefined;
        history.beginEmpty();
        return this.#options.onSnapshot();
      case Packet.Truncate:
        throw new BrokenHistoryError(
          `the ensemble is at ${hex(zxid)} and does not have transaction ${hex(history.zxid)}`,
        );
      case Packet.Snapshot:
        return this.#snapshot(zxid);
      case Packet.NewLeader:
        this.#handleConfiguration(data);
        connection.send(encodePacket(Packet.Ack, zxid));
        return undefined;
      case Packet.UpToDate:
        // This ACK carries the first zxid of the epoch, not that of a transaction.
        connection.send(encodePacket(Packet.Ack, this.#epoch * 2 ** 32));
        history.markSynced();
        this.#options.onSynced();
        return undefined;
      default:
        throw new JuteError(`unexpected packet of type ${type}`);
    }
  }

  async #snapshot(zxid: number): Promise<void> {
    const { connection, history, onSnapshot, onNodes } = this.#options;
    history.beginSnapshot(zxid);
    await onSnapshot();
    await readSnapshot(connection, history.tree, onNodes);
  }

  #commit(zxid: number): void {
    const data = this.#proposed.shift();
    const committed = data === undefined ? undefined : this.#applyTransaction(data);
    if (committed !== zxid) {
      throw new JuteError(
        `the commit of ${hex(zxid)} does not match proposal ${hex(committed ?? 0)}`,
      );
    }
  }

  #applyTransaction(data: Buffer): number {
    const transaction = decodeTransaction(data);
    const isNew = this.#options.history.applyTransaction(transaction);
    this.#options.onTransaction(transaction, isNew);
    const [first] = transaction.operations;
    if (isNew && first?.kind === 'set' && first.path.equals(CONFIG_NODE)) {
      this.#handleConfiguration(first.data);
    }
    return transaction.zxid;
  }

  #handleConfiguration(data: Buffer): void {
    const configuration = data.toString('latin1');
    this.#refuseOwnId(configuration);
    this.#options.onConfiguration?.(configuration);
  }

  /**
   * Throws ZOOKEEPER_SERVER_ID if the configuration contains this observer's ID, since it could
   * then count toward the quorum.
   */
  #refuseOwnId(configuration: string): void {
    const { serverId, connection } = this.#options;
    const ids = [...configuration.matchAll(/^server\.(\d+)=/gm)];
    if (!ids.some(([, id]) => BigInt(id ?? 0) === serverId)) return;
    throw new SyncerError(
      'ZOOKEEPER_SERVER_ID',
      `${connection.name}: etcd-syncer's server ID is in use: server.${serverId} is in the ensemble's configuration`,
    );
  }
}

function notALeaderError(name: string, detail: string): SyncerError {
  return new SyncerError(
    'ZOOKEEPER_PORT',
    `${name} does not respond like a ZooKeeper leader: ${detail}`,
  );
}
