import { isIP } from 'node:net';
import {
  type ChannelCredentials,
  Client,
  connectivityState,
  credentials,
  experimental,
} from '@grpc/grpc-js';
import type { TlsSource } from '../../base/tls/tls.ts';
import { clientOptions } from '../../base/tls/tls-context.ts';
import { addressOf } from './endpoint-url.ts';
import { grpcTarget } from './grpc-resolver.ts';

/**
 * Servers drop connections that ping more often than --grpc-keepalive-min-time (5 s by default), or
 * that ping without an active call.
 */
export const KEEPALIVE_MS = 10_000;
const KEEPALIVE_TIMEOUT_MS = 3_000;
/** Shuffles the resolved addresses, since a DNS name may list all members in a fixed order. */
const SHUFFLE_ADDRESSES = JSON.stringify({
  loadBalancingConfig: [{ pick_first: { shuffleAddressList: true } }],
});
/**
 * grpc-js always sends a TLS server name, and Node.js 26 refuses an IP address as one. The
 * certificate must still name the address.
 */
const NO_SERVER_NAME = 'ip-address.invalid';
/** Larger responses are rejected before memory is allocated for them. */
export const MAX_RECEIVE_BYTES = 128 * 1024 * 1024;
/**
 * The HTTP/2 flow control window. The default of 64 KB would limit snapshots, watches and key pages
 * to 2 MB/s at a 30 ms round trip. A much larger window would delay ping responses on a slow link.
 */
export const WINDOW_BYTES = 1024 * 1024;

/**
 * Minimum time between reconnects to one endpoint, for when many calls fail together or the cluster
 * is slow.
 */
const RECONNECT_MS = 5_000;
/**
 * gRPC never times out a connection attempt. One that is still pending after this long will not
 * succeed: the member may have restarted since.
 */
const CONNECT_MS = 20_000;

/** The endpoints of a cluster. One is used at a time, and the next takes over when it fails. */
export class Endpoints {
  #endpoints: readonly string[];
  readonly #tls: TlsSource | undefined;
  #clients: (Client | undefined)[];
  /** Creation time of each client. */
  readonly #createdMs: number[] = [];
  #current = 0;

  constructor(endpoints: readonly string[], tls: TlsSource | undefined) {
    this.#endpoints = endpoints;
    this.#tls = tls;
    this.#clients = endpoints.map(() => undefined);
  }

  /** In order of preference. */
  get all(): readonly string[] {
    return this.#endpoints;
  }

  /** The endpoint in use. */
  get current(): string {
    return this.#endpoints[this.#current] ?? '';
  }

  /** All endpoints, beginning with the one in use. */
  get inTurn(): readonly string[] {
    return [...this.#endpoints.slice(this.#current), ...this.#endpoints.slice(0, this.#current)];
  }

  /** False if the next call there would open a connection. */
  isConnectedTo(endpoint: string): boolean {
    const channel = this.#clients[this.#endpoints.indexOf(endpoint)]?.getChannel();
    return channel?.getConnectivityState(false) === connectivityState.READY;
  }

  /** The client for the current endpoint, connected on first use. */
  get client(): Client {
    const client = this.#clients[this.#current] ?? this.#connect(this.current);
    this.#clients[this.#current] = client;
    return client;
  }

  /** Switches from a failed endpoint to the next one, unless another call has already done so. */
  failOver(failed: string): void {
    if (this.current !== failed) return;
    this.#closeCurrent();
    this.#current = (this.#current + 1) % this.#endpoints.length;
  }

  /** Switches to a listed endpoint. The calls in flight at the current one finish there. */
  use(endpoint: string): void {
    const next = this.#endpoints.indexOf(endpoint);
    if (next === -1 || next === this.#current) return;
    this.#closeCurrent();
    this.#current = next;
  }

  /** Replaces the list, if it has changed. The current endpoint stays in use if it is still listed. */
  update(endpoints: readonly string[]): void {
    if (endpoints.join() === this.#endpoints.join()) return;
    this.disconnect();
    this.#current = Math.max(0, endpoints.indexOf(this.current));
    this.#endpoints = endpoints;
  }

  /**
   * Closes the connection to the current endpoint once its calls have finished. Several members may
   * share one name, such as a Kubernetes Service, so a new connection may reach a different one. A
   * connection that is not ready yet may just need longer than one call's deadline, so it is given
   * CONNECT_MS.
   */
  #closeCurrent(): void {
    const client = this.#clients[this.#current];
    if (client === undefined) return;
    const isReady = this.isConnectedTo(this.current);
    const ageMs = performance.now() - (this.#createdMs[this.#current] ?? 0);
    if (ageMs < (isReady ? RECONNECT_MS : CONNECT_MS)) return;
    client.close();
    this.#clients[this.#current] = undefined;
  }

  /** Closes all connections. The next use of `client` reconnects. */
  disconnect(): void {
    for (const client of this.#clients) client?.close();
    this.#clients = this.#clients.map(() => undefined);
  }

  #connect(endpoint: string): Client {
    this.#createdMs[this.#current] = performance.now();
    const { host, protocol } = addressOf(endpoint);
    const isSecure = protocol === 'https';
    const name = experimental.splitHostPort(host)?.host ?? host;
    const security = isSecure ? secureCredentials(name, this.#tls) : credentials.createInsecure();
    return new Client(grpcTarget(host), security, {
      'grpc.keepalive_time_ms': KEEPALIVE_MS,
      'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
      'grpc.max_receive_message_length': MAX_RECEIVE_BYTES,
      'grpc.max_send_message_length': -1,
      'grpc-node.flow_control_window': WINDOW_BYTES,
      // Otherwise proxy variables in the environment would route etcd traffic through a web proxy.
      'grpc.enable_http_proxy': 0,
      'grpc.max_reconnect_backoff_ms': 1_000,
      'grpc.initial_reconnect_backoff_ms': 100,
      // Otherwise a new client would reuse its predecessor's connection.
      'grpc.use_local_subchannel_pool': 1,
      'grpc.service_config': SHUFFLE_ADDRESSES,
      ...(isIP(name) !== 0 && { 'grpc.ssl_target_name_override': NO_SERVER_NAME }),
    });
  }
}

function secureCredentials(name: string, tls: TlsSource | undefined): ChannelCredentials {
  const { secureContext, checkServerIdentity } = clientOptions(tls?.material);
  return credentials.createFromSecureContext(secureContext, {
    checkServerIdentity: (_serverName, certificate) => checkServerIdentity(name, certificate),
  });
}
