import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { TLSSocket } from 'node:tls';
import type { ErrorCode } from '../base/errors/error-codes.ts';
import { errorText, SyncerError, systemCode } from '../base/errors/errors.ts';
import { WarningThrottle } from '../base/errors/warning-throttle.ts';
import type { Connections } from '../base/http/connections.ts';
import { SERVER_OPTIONS } from '../base/http/limits.ts';
import { type RequestHandler, serveRequests } from '../base/http/requests.ts';
import type { Logger } from '../base/logger.ts';
import { remoteAddressOf } from '../base/net/addresses.ts';
import { listenOnUrl } from '../base/net/listen.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { createHttpsServer } from '../base/tls/tls-context.ts';
import { alertOf, isAlert } from '../base/tls/tls-probe.ts';
import { type AllowedPeers, commonNameOf, isAllowedPeer } from './allowed-peers.ts';
import type { TransportEvents } from './types.ts';

export const SNAPSHOT_PATH = '/raft/snapshot';

interface PeerServerOptions {
  readonly tls: TlsSource;
  readonly logger: Logger;
  readonly connections: Connections;
  readonly allowed: AllowedPeers;
  readonly onUntrustedPeer: TransportEvents['onUntrustedPeer'];
}

/** Sees a port's traffic first. Each method returns true if it has dealt with the event. */
export interface Interceptor {
  onRequest(request: IncomingMessage, response: ServerResponse): boolean;
  /** One side has rejected the other's certificate. */
  onRejectedHandshake(): boolean;
}

/**
 * etcd-syncer's peer port, which etcd members dial. Listens on the peer URLs (HTTP/1.1, with or
 * without TLS), checks client certificates, and passes requests to the handler.
 */
export class PeerServer {
  readonly #servers: Server[] = [];
  readonly #tls: TlsSource;
  readonly #logger: Logger;
  readonly #connections: Connections;
  readonly #allowed: AllowedPeers;
  readonly #onUntrustedPeer: TransportEvents['onUntrustedPeer'];
  readonly #handler: RequestHandler;
  readonly #refusals = new WarningThrottle();
  #interceptor: Interceptor | undefined;

  constructor(options: PeerServerOptions, handler: RequestHandler) {
    this.#tls = options.tls;
    this.#logger = options.logger;
    this.#connections = options.connections;
    this.#allowed = options.allowed;
    this.#onUntrustedPeer = options.onUntrustedPeer;
    this.#handler = handler;
  }

  /**
   * Listens on all of the URLs or none. Throws LISTEN_FAILED, or TLS_FILES for an https URL without
   * a certificate.
   */
  async listen(urls: readonly string[]): Promise<void> {
    try {
      for (const url of urls) await this.#listen(new URL(url));
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /** Installs the only interceptor, until the result is disposed. */
  intercept(interceptor: Interceptor): Disposable {
    this.#interceptor = interceptor;
    return {
      [Symbol.dispose]: () => {
        this.#interceptor = undefined;
      },
    };
  }

  async close(): Promise<void> {
    const closing = this.#servers.map(
      server => new Promise<void>(resolve => server.close(() => resolve())),
    );
    this.#connections.destroyAll();
    await Promise.all(closing);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #listen(url: URL): Promise<void> {
    const server =
      url.protocol === 'https:' ? this.#createTlsServer(url) : createServer(SERVER_OPTIONS);
    this.#connections.track(server);
    serveRequests(server, (request, response) => this.#handle(request, response), SNAPSHOT_PATH);
    server.on('clientError', (error, socket) => {
      this.#logger.debug({ reason: errorText(error) }, 'malformed request on the peer port');
      socket.destroy();
    });
    await listenOnUrl(server, url).catch(error => {
      throw new SyncerError(
        'LISTEN_FAILED',
        `${url.href}: ${errorText(error)}`,
        {},
        { cause: error },
      );
    });
    server.on('error', error =>
      this.#logger.error({ code: 'LISTEN_FAILED', error }, 'error on the peer port'),
    );
    this.#servers.push(server);
  }

  /** Runs the handler; if it throws, only this request's connection is closed. */
  #handle(request: IncomingMessage, response: ServerResponse): void {
    try {
      if (this.#interceptor?.onRequest(request, response)) return;
      this.#handler(request, response);
    } catch (error) {
      this.#logger.error({ code: 'INTERNAL', error }, 'a request on the peer port failed');
      request.socket.destroy();
    }
  }

  /** Deduplicated, because a member with an untrusted certificate dials ten times a second. */
  #reportRefused(reason: string, address: string | undefined): void {
    this.#reportUntrusted(
      'TLS_PEER_REFUSED',
      'refused a TLS connection on the peer port',
      reason,
      address,
    );
  }

  #reportUntrusted(
    code: ErrorCode,
    text: string,
    reason: string,
    address: string | undefined,
  ): void {
    const details = { code, reason, address };
    if (!this.#refusals.shouldWarn(`${address} ${reason}`)) {
      this.#logger.debug(details, text);
      return;
    }
    this.#logger.warn(details, text);
    // Keep the address out of the message, or a scan from many addresses would evict all other
    // recent errors.
    this.#onUntrustedPeer(new SyncerError(code, `${text}: ${reason}`, { address }));
  }

  #onTlsError(error: Error, socket: TLSSocket): void {
    const { authorizationError } = socket;
    const remoteAddress = remoteAddressOf(socket);
    if ((authorizationError || isAlert(error)) && this.#interceptor?.onRejectedHandshake()) {
      socket.destroy();
      return;
    }
    // For a certificate from another CA, `error` only says that the connection ended.
    if (authorizationError) this.#reportRefused(String(authorizationError), remoteAddress);
    else if (isAlert(error)) {
      const text = `a client of the peer port rejected etcd-syncer's certificate (${alertOf(errorText(error))})`;
      this.#reportUntrusted('TLS_REFUSED', text, this.#tls.certificateDescription, remoteAddress);
    }
    // Do not report resets, which come from probes that only check whether the port is open.
    else if (systemCode(error) !== 'ECONNRESET')
      this.#reportRefused(errorText(error), remoteAddress);
    socket.destroy();
  }

  #checkCertificate(socket: TLSSocket): void {
    const certificate = socket.getPeerX509Certificate();
    if (isAllowedPeer(this.#allowed, certificate)) return;
    const name = certificate === undefined ? '' : commonNameOf(certificate);
    this.#reportRefused(
      `the certificate of ${name} does not match the allowed names`,
      remoteAddressOf(socket),
    );
    socket.destroy();
  }

  #createTlsServer(url: URL): Server {
    const { material } = this.#tls;
    if (material.cert === undefined || material.key === undefined) {
      throw new SyncerError('TLS_FILES', `${url.href} requires a certificate and key`);
    }
    const isMutual = material.ca !== undefined;
    const server = createHttpsServer(this.#tls, {
      ...SERVER_OPTIONS,
      rejectUnauthorized: isMutual,
    });
    server.on('secureConnection', socket => this.#checkCertificate(socket));
    server.on('tlsClientError', (error, socket) => this.#onTlsError(error, socket));
    this.#tls.onChange(() => this.#refusals.reset());
    return server;
  }
}
