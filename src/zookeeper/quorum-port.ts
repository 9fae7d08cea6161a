import { ERROR_CODES } from '../ops/error-codes.ts';
import { SyncerError, toSyncerError } from '../ops/errors.ts';
import { type Address, Connection, explain } from './connection.ts';
import { BrokenHistory } from './history.ts';
import { Observer } from './observer.ts';
import type { Listener, Port, Visit } from './visit.ts';

/** The exact way into an ensemble: as an observer, at the quorum port of its leader. */
export class QuorumPort implements Port {
  readonly way = 'observer';
  readonly #addresses: readonly Address[];
  readonly #serverId: bigint;
  /** Addresses where somebody who is no leader has taken our connection, such as a proxy: the others are tried first. */
  readonly #idle = new Set<Address>();

  constructor(addresses: readonly Address[], serverId: bigint) {
    this.#addresses = addresses;
    this.#serverId = serverId;
  }

  /** Errors: SOURCE_UNREACHABLE, TLS_*, those of Observer.join. */
  async visit(listener: Listener): Promise<Visit> {
    const { signal, history } = listener;
    const connection = await this.#dial(signal);
    const observer = new Observer({ ...listener, connection, serverId: this.#serverId });
    const leave = async (): Promise<void> => {
      signal.removeEventListener('abort', leave);
      connection.close();
    };
    signal.addEventListener('abort', leave);
    try {
      await observer.join();
    } catch (error) {
      if (error instanceof BrokenHistory) history.forget();
      else this.#idle.add(connection.address);
      await leave();
      // A server that refuses our certificate says so after the handshake.
      throw (await explain(connection.address, error)) ?? error;
    }
    this.#idle.clear();
    return { connection, epoch: observer.epoch, follow: () => observer.follow(), leave };
  }

  /** The first server that answers: only the leader listens there, or a follower with `observerMasterPort`. */
  async #dial(signal: AbortSignal): Promise<Connection> {
    if (this.#idle.size === this.#addresses.length) this.#idle.clear();
    const addresses = this.#addresses.filter(address => !this.#idle.has(address));
    const others = new AbortController();
    const dialing = addresses.map(address =>
      Connection.open(address, AbortSignal.any([signal, others.signal])),
    );
    let first: Connection | undefined;
    try {
      first = await Promise.any(dialing);
      return first;
    } catch (cause) {
      signal.throwIfAborted();
      this.#idle.clear();
      const errors = (cause as AggregateError).errors.map(toSyncerError);
      const ofTls = errors.find(({ code }) => ERROR_CODES[code].about === 'connection');
      if (ofTls !== undefined) throw ofTls;
      const texts = errors.map(({ message }) => message).join('; ');
      const text = `no server of the ensemble answers as its leader: ${texts}`;
      throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause });
    } finally {
      others.abort();
      // Close connections that succeeded a moment after the first.
      for (const dialed of dialing) {
        dialed.then(
          connection => {
            if (connection !== first) connection.close();
          },
          () => undefined,
        );
      }
    }
  }
}
