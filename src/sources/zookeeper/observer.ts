import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Connection } from './connection.ts';
import { BrokenHistory, type History } from './history.ts';
import { JuteError } from './jute.ts';
import {
  ackEpoch,
  encodePacket,
  epochOf,
  hex,
  observerInfo,
  Packet,
  type QuorumPacket,
  readPacket,
} from './packets.ts';
import { readSnapshot } from './snapshot.ts';
import { decodeTransaction, type Transaction } from './transaction.ts';
import type { SentNode } from './tree.ts';

/** Callbacks for the data that an ensemble sends, in order. */
export interface ObserverEvents {
  /** A snapshot begins, into a new tree. */
  readonly onSnapshot: () => Promise<void>;
  /** Nodes of the snapshot, already in the tree; the next ones are read when the promise resolves. */
  readonly onNodes: (nodes: readonly SentNode[]) => Promise<void>;
  /** A transaction, already in the tree. `isNew` is false when the snapshot that is settling had it already. */
  readonly onTransaction: (transaction: Transaction, isNew: boolean) => void;
  /** The ensemble follows this leader, and the tree is that of the ensemble from now on. */
  readonly onSettled: () => void;
  /** The last transaction that the leader has proposed. */
  readonly onPing: (zxid: number) => void;
}

export interface ObserverOptions extends ObserverEvents {
  readonly connection: Connection;
  /** Our copy so far: the server sends the transactions after it, or a snapshot. */
  readonly history: History;
  /** Our server ID, which must not be in the ensemble's configuration. */
  readonly serverId: bigint;
  /** Called with the ensemble's configuration at the start, and after each `reconfig`. ZooKeeper 3.4 sends ''. */
  readonly onConfiguration?: (configuration: string) => void;
}

const EMPTY = Buffer.alloc(0);
/** The first eight bytes of an INFORMANDACTIVATE name a server. */
const LEADER_BYTES = 8;
const CONFIG_NODE = Buffer.from('/zookeeper/config');

/**
 * Follows an ensemble as an observer: a server that gets every transaction when it is committed, and has no say. Leaders let
 * in whoever speaks the protocol, also where the configuration does not name it (LearnerHandler.java).
 *
 * The ensemble must not be affected. Everything that we ever send is in this class: who we are, where we stand, the two
 * acknowledgements that end a start, and the answers to pings. No transaction is acknowledged, none is asked for.
 */
export class Observer {
  readonly #options: ObserverOptions;
  /** Proposals that are committed at the leader, and whose COMMIT packet is still to come. */
  readonly #proposed: Buffer[] = [];
  #epoch = 0;
  /** The zxid after which the server was asked to continue. */
  #resumeAfter = 0;
  /** The server has begun to send data. */
  #isAdmitted = false;

  constructor(options: ObserverOptions) {
    this.#options = options;
  }

  /** The epoch of the leader that we follow; 0 = none has answered yet. */
  get epoch(): number {
    return this.#epoch;
  }

  /**
   * Meets the leader, which then sends what we lack. Errors: SOURCE_UNREACHABLE; ZOOKEEPER_PORT when it is no leader;
   * BrokenHistory.
   */
  async join(): Promise<void> {
    const { connection, history, serverId } = this.#options;
    history.meet();
    connection.send(observerInfo(serverId));
    const { type, zxid } = await connection.read(readPacket).catch((error: unknown) => {
      throw notALeader(connection.name, errorText(error));
    });
    if (type !== Packet.LeaderInfo) throw notALeader(connection.name, `packet of type ${type}`);
    this.#epoch = epochOf(zxid);
    if (this.#epoch < epochOf(history.zxid)) {
      const text = `its leader is number ${this.#epoch}, and we have had transaction ${hex(history.zxid)}`;
      throw new BrokenHistory(text);
    }
    this.#resumeAfter = history.resumeAfter;
    connection.send(ackEpoch(this.#resumeAfter));
  }

  /**
   * Follows until the connection ends. Errors: SOURCE_UNREACHABLE; BrokenHistory, after which only a snapshot helps;
   * ZOOKEEPER_UNKNOWN, ZOOKEEPER_SERVER_ID; those of the events.
   */
  async follow(): Promise<never> {
    try {
      for (;;) await this.#next();
    } catch (error) {
      if (error instanceof JuteError) {
        const { name } = this.#options.connection;
        throw new SyncerError('ZOOKEEPER_UNKNOWN', `${name}: ${error.message}`);
      }
      if (this.#isAdmitted) throw error;
      const text = `${errorText(error)} before sending any data: it may be limiting concurrent syncs (maxConcurrentSnapSyncs, maxConcurrentDiffSyncs), or losing its leadership`;
      throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause: error });
    }
  }

  async #next(): Promise<void> {
    const { connection } = this.#options;
    const packet = connection.readHere(readPacket);
    if (packet === undefined) {
      await connection.more();
      return;
    }
    this.#isAdmitted = true;
    const handling = this.#handle(packet);
    if (handling !== undefined) await handling;
  }

  /** A promise only where there is something to wait for. */
  #handle({ type, zxid, data }: QuorumPacket): Promise<void> | undefined {
    const { connection, history } = this.#options;
    switch (type) {
      case Packet.Inform:
        this.#take(data);
        return undefined;
      case Packet.InformAndActivate:
        this.#take(data.subarray(LEADER_BYTES));
        return undefined;
      case Packet.Proposal:
        this.#proposed.push(data);
        return undefined;
      case Packet.Commit:
      case Packet.CommitAndActivate:
        this.#commit(zxid);
        return undefined;
      case Packet.Ping:
        // Not null: the leader reads what is in it.
        connection.send(encodePacket(Packet.Ping, zxid, EMPTY));
        this.#options.onPing(zxid);
        return undefined;
      case Packet.Diff:
        if (this.#resumeAfter > 0) return undefined;
        history.beginEmpty();
        return this.#options.onSnapshot();
      case Packet.Truncate:
        throw new BrokenHistory(
          `the ensemble stands at ${hex(zxid)} and knows nothing of ${hex(history.zxid)}`,
        );
      case Packet.Snapshot:
        return this.#snapshot(zxid);
      case Packet.NewLeader:
        this.#takeConfiguration(data);
        connection.send(encodePacket(Packet.Ack, zxid));
        return undefined;
      case Packet.UpToDate:
        connection.send(encodePacket(Packet.Ack, this.#epoch * 2 ** 32));
        history.settle();
        this.#options.onSettled();
        return undefined;
      default:
        throw new JuteError(`packet of type ${type}`);
    }
  }

  async #snapshot(zxid: number): Promise<void> {
    const { connection, history, onSnapshot, onNodes } = this.#options;
    history.begin(zxid);
    await onSnapshot();
    await readSnapshot(connection, history.tree, onNodes);
  }

  #commit(zxid: number): void {
    const data = this.#proposed.shift();
    const committed = data === undefined ? undefined : this.#take(data);
    if (committed !== zxid) {
      throw new JuteError(`commit of ${hex(zxid)} behind proposal ${hex(committed ?? 0)}`);
    }
  }

  #take(data: Buffer): number {
    const transaction = decodeTransaction(data);
    const isNew = this.#options.history.take(transaction);
    this.#options.onTransaction(transaction, isNew);
    const [first] = transaction.operations;
    if (isNew && first?.kind === 'set' && first.path.equals(CONFIG_NODE)) {
      this.#takeConfiguration(first.data);
    }
    return transaction.zxid;
  }

  #takeConfiguration(data: Buffer): void {
    const configuration = data.toString('latin1');
    this.#refuseOwnId(configuration);
    this.#options.onConfiguration?.(configuration);
  }

  /** A server of the configuration counts for the quorum. Errors: ZOOKEEPER_SERVER_ID. */
  #refuseOwnId(configuration: string): void {
    const { serverId, connection } = this.#options;
    const ids = [...configuration.matchAll(/^server\.(\d+)=/gm)];
    if (!ids.some(([, id]) => BigInt(id ?? 0) === serverId)) return;
    throw new SyncerError(
      'ZOOKEEPER_SERVER_ID',
      `${connection.name}: server.${serverId} is in the configuration of the ensemble`,
    );
  }
}

function notALeader(name: string, said: string): SyncerError {
  return new SyncerError('ZOOKEEPER_PORT', `${name} does not answer as a leader does: ${said}`);
}
