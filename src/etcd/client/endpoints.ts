import { type ChannelCredentials, Client, connectivityState, credentials } from '@grpc/grpc-js';
import type { TlsMaterial, TlsSource } from '../../base/tls/tls.ts';
import { checkServerIdentity } from '../../base/tls/tls-names.ts';

/**
 * Servers cut connections that are pinged more often than --grpc-keepalive-min-time, 5 s by default, or without a
 * call.
 */
const KEEPALIVE_MS = 10_000;
const KEEPALIVE_TIMEOUT_MS = 3_000;
/** A name may have the addresses of all members, in the same order each time. */
const ANY_ADDRESS = JSON.stringify({
  loadBalancingConfig: [{ pick_first: { shuffleAddressList: true } }],
});
/** The largest response; a longer one is refused before it takes memory. */
export const MAX_RECEIVE_BYTES = 128 * 1024 * 1024;
/**
 * Bytes that a member may send us before it has to wait a round trip. HTTP/2's own 64 KB would bound a snapshot, a watch or
 * pages of keys to 2 MB/s at 30 ms; far more would keep the answers to pings waiting on a slow link.
 */
export const WINDOW_BYTES = 1024 * 1024;

/** Least time between two new connections to one endpoint, when calls fail together or the cluster is slow. */
const RECONNECT_MS = 5_000;
/**
 * gRPC waits for a connection without end. One that hangs for so long will not come any more: its member may have been
 * started anew since.
 */
const CONNECT_MS = 20_000;

/** The endpoints of a cluster, of which one at a time is in use: the next one when it fails. */
export class Endpoints {
  readonly #endpoints: readonly string[];
  readonly #tls: TlsSource | undefined;
  #clients: (Client | undefined)[];
  /** When each of the clients was made. */
  readonly #madeMs: number[] = [];
  #current = 0;

  constructor(endpoints: readonly string[], tls: TlsSource | undefined) {
    this.#endpoints = endpoints;
    this.#tls = tls;
    this.#clients = endpoints.map(() => undefined);
  }

  /** The endpoint in use. */
  get current(): string {
    return this.#endpoints[this.#current] ?? '';
  }

  /** A connection to the endpoint in use. */
  get client(): Client {
    const client = this.#clients[this.#current] ?? this.#connect(this.current);
    this.#clients[this.#current] = client;
    return client;
  }

  /** Turns from an endpoint that failed to the next one, unless another call has done so already. */
  failOver(failed: string): void {
    if (this.current !== failed) return;
    this.#leaveMember();
    this.#current = (this.#current + 1) % this.#endpoints.length;
  }

  /**
   * Closes the connection to the endpoint in use, once its calls have ended: several members may be behind one name,
   * such as a Service of Kubernetes, and a new connection may reach another. A connection that is not ready yet may
   * only need longer than a call's deadline: it gets CONNECT_MS.
   */
  #leaveMember(): void {
    const client = this.#clients[this.#current];
    if (client === undefined) return;
    const isReady = client.getChannel().getConnectivityState(false) === connectivityState.READY;
    const ageMs = performance.now() - (this.#madeMs[this.#current] ?? 0);
    if (ageMs < (isReady ? RECONNECT_MS : CONNECT_MS)) return;
    client.close();
    this.#clients[this.#current] = undefined;
  }

  /** Ends all connections; the next use of `client` opens a new one. */
  disconnect(): void {
    for (const client of this.#clients) client?.close();
    this.#clients = this.#clients.map(() => undefined);
  }

  #connect(endpoint: string): Client {
    this.#madeMs[this.#current] = performance.now();
    const { host, protocol } = addressOf(endpoint);
    const isSecure = protocol === 'https';
    return new Client(host, isSecure ? this.#secureCredentials() : credentials.createInsecure(), {
      'grpc.keepalive_time_ms': KEEPALIVE_MS,
      'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
      'grpc.max_receive_message_length': MAX_RECEIVE_BYTES,
      'grpc.max_send_message_length': -1,
      'grpc-node.flow_control_window': WINDOW_BYTES,
      // The variables of a login shell would lead etcd's traffic through a web proxy.
      'grpc.enable_http_proxy': 0,
      'grpc.max_reconnect_backoff_ms': 1_000,
      'grpc.initial_reconnect_backoff_ms': 100,
      // Else a client made anew is given the connection of the one before.
      'grpc.use_local_subchannel_pool': 1,
      'grpc.service_config': ANY_ADDRESS,
    });
  }

  #secureCredentials(): ChannelCredentials {
    const material: Partial<TlsMaterial> | undefined = this.#tls?.material;
    const { ca = null, key = null, cert = null } = material ?? {};
    return credentials.createSsl(ca, key, cert, {
      checkServerIdentity: material?.checkServerIdentity ?? checkServerIdentity,
    });
  }
}

/** An endpoint as a URL: one without a protocol is http. */
export function urlOf(endpoint: string): string {
  const { host, protocol } = addressOf(endpoint);
  return `${protocol}://${host}`;
}

function addressOf(endpoint: string): { readonly host: string; readonly protocol: string } {
  const [, protocol = 'http', host = endpoint] = /^(https?):\/\/([^/]+)\/?$/.exec(endpoint) ?? [];
  return { host, protocol };
}
