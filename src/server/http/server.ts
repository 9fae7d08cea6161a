import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { type AddressInfo, isIP } from 'node:net';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { WarningThrottle } from '../../base/errors/warning-throttle.ts';
import { Connections } from '../../base/http/connections.ts';
import { SERVER_OPTIONS } from '../../base/http/limits.ts';
import { replyError, RequestError } from '../../base/http/reply.ts';
import { pathOf, serveRequests } from '../../base/http/requests.ts';
import type { Logger } from '../../base/logger.ts';
import { remoteAddressOf } from '../../base/net/addresses.ts';
import { listenOn } from '../../base/net/listen.ts';
import { createHttpsServer } from '../../base/tls/tls-context.ts';
import type { TlsFiles } from '../../base/tls/tls-files.ts';
import { type TlsErrorHandler, TlsSource } from '../../base/tls/tls.ts';
import { LOOPBACK } from '../../base/util/loopback.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import {
  type AdminCredentials,
  authenticateAdmin,
  offersCredentials,
  readToken,
} from './admin-auth.ts';
import { openAdminSocket } from './admin-socket.ts';
import { type Caller, type Route, RouteTable } from './routes.ts';

export interface HttpOptions {
  /** host:port */
  readonly listen: string;
  /**
   * A cert and key enable HTTPS. `ca` verifies the client certificates of admin requests; other
   * requests need none.
   */
  readonly tls: TlsFiles;
  readonly tokenFile: string | undefined;
  /** The value of --instance-url, whose name may lead to a loopback port. */
  readonly instanceUrl?: string | undefined;
}

/** The HTTP port for operators, probes and scrapers. Other components register its routes. */
export class HttpServer {
  readonly #options: HttpOptions;
  readonly #logger: Logger;
  readonly #onTlsTrouble: TlsErrorHandler | undefined;
  readonly #routes = new RouteTable();
  readonly #refusals = new WarningThrottle();
  readonly #connections = new Connections();
  #server: Server | undefined;
  #tls: TlsSource | undefined;
  /** With TLS, a browser already refuses a name that the certificate lacks. */
  #isPlainLoopback = false;

  constructor(options: HttpOptions, logger: Logger, onTlsTrouble?: TlsErrorHandler) {
    this.#options = options;
    this.#logger = logger;
    this.#onTlsTrouble = onTlsTrouble;
  }

  /** Registers routes. May be called while the server is listening. */
  add(...routes: readonly Route[]): void {
    for (const route of routes) this.#routes.add(route);
  }

  /** The bound port, which the system assigns if port 0 was requested. */
  get port(): number {
    return (this.#server?.address() as AddressInfo | null | undefined)?.port ?? 0;
  }

  /**
   * Throws HTTP_LISTEN, HTTP_TOKEN or TLS_FILES, or CONFIG_INVALID if the TLS flags are
   * inconsistent.
   */
  async listen(): Promise<void> {
    const { listen, tls, tokenFile } = this.#options;
    if (tls.ca !== undefined && tls.cert === undefined) {
      throw new SyncerError('CONFIG_INVALID', '--http-client-ca-file needs --http-cert-file');
    }
    if (tokenFile !== undefined) readToken(tokenFile);
    this.#tls = await TlsSource.open(tls, this.#logger, this.#onTlsTrouble);
    const at = listen.lastIndexOf(':');
    const host = listen.slice(0, at).replace(/^\[|\]$/g, '');
    if (tokenFile !== undefined && tls.cert === undefined && !LOOPBACK.test(host)) {
      this.#logger.warn(
        { address: listen },
        'this port has no TLS, so the admin token is sent in plain text: set --http-cert-file and --http-key-file',
      );
    }
    this.#server =
      tls.cert === undefined ? createServer(SERVER_OPTIONS) : this.#createHttpsServer();
    this.#connections.track(this.#server);
    serveRequests(this.#server, (request, response) => void this.#handle(request, response, false));
    await this.#open(this.#server, Number(listen.slice(at + 1)), host);
  }

  /**
   * Serves the same routes on the admin socket, where no credentials are needed. The data directory
   * must be locked.
   */
  async listenOnAdminSocket(dataDir: DataDir): Promise<AsyncDisposable> {
    return await openAdminSocket({
      dataDir,
      listen: this.#options.listen,
      logger: this.#logger,
      handler: (request, response) => void this.#handle(request, response, true),
    });
  }

  async close(): Promise<void> {
    this.#tls?.close();
    const server = this.#server;
    if (server?.listening !== true) return;
    const closed = new Promise<void>(resolve => server.close(() => resolve()));
    this.#connections.destroyAll();
    await closed;
  }

  async #open(server: Server, port: number, host: string): Promise<void> {
    await listenOn(server, host, port).catch(error => {
      const text = `${this.#options.listen}: ${errorText(error)}`;
      throw new SyncerError('HTTP_LISTEN', text, {}, { cause: error });
    });
    const { address } = server.address() as AddressInfo;
    this.#isPlainLoopback = this.#options.tls.cert === undefined && LOOPBACK.test(address);
    server.on('error', error =>
      this.#logger.error({ code: 'HTTP_LISTEN', error }, 'HTTP server error'),
    );
  }

  #createHttpsServer(): Server {
    const server = createHttpsServer(this.#tls as TlsSource, {
      ...SERVER_OPTIONS,
      // Probes and scrapers have no certificate, so each route decides whether one is needed.
      rejectUnauthorized: false,
    });
    server.on('tlsClientError', (error, socket) => {
      this.#logger.debug({ reason: errorText(error) }, 'a TLS connection on the HTTP port failed');
      socket.destroy();
    });
    return server;
  }

  async #handle(
    request: IncomingMessage,
    response: ServerResponse,
    isAdminSocket: boolean,
  ): Promise<void> {
    const caller: Caller = { isOperator: () => isAdminSocket || this.#isAuthenticated(request) };
    try {
      if (this.#hasForeignHost(request) && !caller.isOperator()) {
        const text =
          'this loopback port does not serve the name in the Host header: use 127.0.0.1 or localhost, also in a proxy';
        throw new SyncerError('HTTP_FORBIDDEN', text);
      }
      const route = this.#findRoute(request);
      if (route.access === 'operator' && !isAdminSocket) {
        this.#authenticate(request);
        response.once('close', this.#connections.protect(request.socket));
      }
      await route.handle(request, response, caller);
    } catch (error) {
      const { code } = toSyncerError(error);
      if (code === 'INTERNAL') this.#logger.error({ code, error }, 'HTTP request failed');
      if (response.headersSent || response.destroyed) response.destroy();
      else replyError(response, error);
    }
  }

  #findRoute(request: IncomingMessage): Route {
    const path = pathOf(request);
    const found = this.#routes.find(request.method ?? '', path);
    if (found === undefined) {
      throw new RequestError(404, `not found; available paths: ${this.#routes.paths.join(' ')}`);
    }
    if ('handle' in found) return found;
    throw new RequestError(405, `${path} accepts only ${found.join(' and ')}`);
  }

  #hasForeignHost({ headers }: IncomingMessage): boolean {
    const { listen, instanceUrl } = this.#options;
    const ownUrls = [`http://${listen}`, ...(instanceUrl === undefined ? [] : [instanceUrl])];
    return this.#isPlainLoopback && isForeignHost(headers.host, ownUrls);
  }

  get #credentials(): AdminCredentials {
    const { tls, tokenFile } = this.#options;
    return { tokenFile, hasClientCa: tls.ca !== undefined };
  }

  /** Wrong credentials are logged, and the caller is then served as an anonymous one. */
  #isAuthenticated(request: IncomingMessage): boolean {
    if (!offersCredentials(request, this.#credentials)) return false;
    try {
      this.#authenticate(request);
      return true;
    } catch {
      return false;
    }
  }

  #authenticate(request: IncomingMessage): void {
    try {
      authenticateAdmin(request, this.#credentials);
    } catch (error) {
      this.#logRejection(request, toSyncerError(error));
      throw error;
    }
  }

  #logRejection(request: IncomingMessage, { code, message }: SyncerError): void {
    const address = remoteAddressOf(request.socket);
    const fields = { code, address, path: pathOf(request), reason: message };
    const text = 'rejected an admin request on the HTTP port';
    if (this.#refusals.shouldWarn(`${address} ${code}`)) this.#logger.warn(fields, text);
    else this.#logger.debug(fields, text);
  }
}

/**
 * True if a Host header has a name that is not this server's. The owner of a web page can point its
 * name at 127.0.0.1 (DNS rebinding), and a browser then lets the page read a loopback port. An IP
 * address or `localhost` cannot be used in that way.
 *
 * @param ownUrls those under which the server is configured to be reached
 */
export function isForeignHost(header: string | undefined, ownUrls: readonly string[]): boolean {
  if (header === undefined) return false;
  const name = hostnameOf(`http://${header}`);
  if (name === undefined) return true;
  const isAddress = isIP(name.replace(/^\[|\]$/g, '')) !== 0;
  return !(isAddress || name === 'localhost' || ownUrls.some(url => hostnameOf(url) === name));
}

function hostnameOf(url: string): string | undefined {
  return URL.parse(url)?.hostname;
}
