import { ERROR_CODES } from '../../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { type Address, Connection, describeAddress, diagnoseTlsFailure } from './connection.ts';
import { EnsemblePath } from './ensemble-path.ts';
import { BrokenHistoryError } from './history.ts';
import { Membership, parseVoters } from './membership.ts';
import { Observer } from './observer.ts';
import type { EnsembleListener, Port, Subscription } from './port.ts';
import { resolveAll } from './resolve.ts';

/**
 * A transport that follows an ensemble as an observer, through its leader's quorum port. Unlike
 * ClientPort, it delivers every transaction.
 */
export class QuorumPort implements Port {
  readonly role = 'observer';
  readonly #addresses: readonly Address[];
  readonly #serverId: bigint;
  /**
   * Addresses that accepted a connection but were not a leader, such as proxies. The others are
   * tried first.
   */
  readonly #nonLeaders = new Set<string>();
  readonly #heartbeat = new Heartbeat();
  readonly #membership: Membership;
  readonly #path: EnsemblePath;
  /** The only addresses for the next connection, when returning from a fallback path. */
  #returnTo: readonly Address[] | undefined;
  #configuration: string | undefined;
  /** The voting servers that --source-endpoints lacks. */
  #unlistedVoters: readonly string[] = [];

  constructor(addresses: readonly Address[], serverId: bigint) {
    this.#addresses = addresses;
    this.#serverId = serverId;
    this.#path = new EnsemblePath(addresses, 'quorum');
    this.#membership = new Membership(addresses);
  }

  get heartbeatMs(): number {
    return this.#heartbeat.intervalMs;
  }

  async subscribe(listener: EnsembleListener): Promise<Subscription> {
    const { signal, history } = listener;
    const connection = await this.#dial(signal);
    const heartbeat = this.#heartbeat;
    const path = this.#path;
    const leave = (): void => {
      this.#returnTo = path.firstSet;
      connection.close();
    };
    let isSynced = false;
    const observer = new Observer({
      ...listener,
      connection,
      serverId: this.#serverId,
      onSynced: () => {
        isSynced = true;
        connection.expectHeartbeat(heartbeat.intervalMs);
        listener.onSynced();
      },
      onPing: zxid => {
        heartbeat.ping(performance.now());
        connection.expectHeartbeat(heartbeat.intervalMs);
        listener.onPing(zxid);
      },
      onConfiguration: configuration => {
        path.connected({ name: connection.name, signal, leave }, parseVoters(configuration).length);
        this.#checkConfiguration(configuration, listener).catch((error: unknown) => {
          if (!signal.aborted) listener.onWarning(toSyncerError(error));
        });
      },
    });
    const close = async (): Promise<void> => {
      signal.removeEventListener('abort', close);
      path.disconnected();
      heartbeat.disconnected(isSynced && connection.hasTimedOut);
      connection.close();
    };
    signal.addEventListener('abort', close);
    try {
      await observer.join();
    } catch (error) {
      if (error instanceof BrokenHistoryError) history.discard();
      else this.#nonLeaders.add(describeAddress(connection.address));
      await close();
      // A server's rejection of the client certificate only shows after the TLS handshake.
      throw (await diagnoseTlsFailure(connection.address, error)) ?? error;
    }
    this.#nonLeaders.clear();
    return { connection, path, epoch: observer.epoch, follow: () => observer.follow(), close };
  }

  /**
   * Warns, once per configuration, about ZooKeeper 3.4 and about voters that --source-endpoints
   * lacks.
   */
  async #checkConfiguration(
    configuration: string,
    { signal, onWarning }: EnsembleListener,
  ): Promise<void> {
    if (configuration === this.#configuration) return;
    this.#configuration = configuration;
    if (configuration === '') {
      const text =
        'the leader sent no configuration, so it runs ZooKeeper 3.4 or older, which is not supported: before 3.4.14 a new leader counts observers toward the quorum that agrees on its epoch';
      onWarning(new SyncerError('ZOOKEEPER_OLD_VERSION', text));
      return;
    }
    const missing = await this.#membership.findMissing(parseVoters(configuration), signal);
    if (configuration !== this.#configuration) return;
    this.#unlistedVoters = missing;
    if (missing.length === 0) return;
    const text = `--source-endpoints does not list ${missing.join(', ')}: replication stops while an unlisted server is the leader. Add the missing addresses and restart`;
    onWarning(new SyncerError('ZOOKEEPER_SERVER_UNLISTED', text));
  }

  /**
   * Connects to the first server that accepts. Only the leader listens there, or a follower with
   * `observerMasterPort`.
   */
  async #dial(signal: AbortSignal): Promise<Connection> {
    const wanted = this.#returnTo ?? this.#addresses;
    this.#returnTo = undefined;
    const all = await resolveAll(wanted, signal);
    const isNonLeader = (address: Address): boolean =>
      this.#nonLeaders.has(describeAddress(address));
    if (all.every(isNonLeader)) this.#nonLeaders.clear();
    const addresses = all.filter(address => !isNonLeader(address));
    const otherDials = new AbortController();
    const dialing = addresses.map(address =>
      Connection.open(address, AbortSignal.any([signal, otherDials.signal])),
    );
    let first: Connection | undefined;
    try {
      first = await Promise.any(dialing);
      return first;
    } catch (cause) {
      signal.throwIfAborted();
      this.#nonLeaders.clear();
      const errors = (cause as AggregateError).errors.map(toSyncerError);
      const tlsError = errors.find(({ code }) => ERROR_CODES[code].about === 'connection');
      if (tlsError !== undefined) throw tlsError;
      const texts = errors.map(({ message }) => message).join('; ');
      const unlisted = this.#unlistedVoters.map(
        server => `; ${server} is not in --source-endpoints`,
      );
      const text = `could not connect to the ensemble's leader: ${texts}${unlisted.join('')}`;
      throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause });
    } finally {
      otherDials.abort();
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

/** The interval assumed until one is measured. */
const FIRST_GUESS_MS = 10_000;
/** Upper bound of the interval. It corresponds to a tickTime of 160 s. */
const MAX_INTERVAL_MS = 80_000;
/** The median of this many intervals ignores a pause of the leader and a burst of delayed pings. */
const SAMPLES = 5;

/** Measures the interval of a leader's pings. It is half of `tickTime`, which the protocol does not announce. */
export class Heartbeat {
  readonly #samples: number[] = [];
  #guessMs = FIRST_GUESS_MS;
  #lastMs: number | undefined;

  get intervalMs(): number {
    const sorted = this.#samples.toSorted((a, b) => a - b);
    return Math.min(sorted[sorted.length >> 1] ?? this.#guessMs, MAX_INTERVAL_MS);
  }

  ping(nowMs: number): void {
    if (this.#lastMs !== undefined) this.#samples.push(nowMs - this.#lastMs);
    if (this.#samples.length > SAMPLES) this.#samples.shift();
    this.#lastMs = nowMs;
  }

  /**
   * Call when a connection ends. A timeout may mean that the interval is longer than assumed, as
   * after a restart with a different tickTime. The next connection then waits longer, until it has
   * measured the interval.
   *
   * @param hasTimedOut the leader had accepted the observer, and then sent nothing until the read
   *   timeout
   */
  disconnected(hasTimedOut: boolean): void {
    this.#lastMs = undefined;
    if (!hasTimedOut) return;
    const isGuess = this.#samples.length === 0;
    this.#guessMs = Math.max(FIRST_GUESS_MS, (isGuess ? 2 : 1) * this.intervalMs);
    this.#samples.length = 0;
  }
}
