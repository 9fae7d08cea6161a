import type { IncomingMessage } from 'node:http';
import { errorText, SyncerError, systemCode, toSyncerError } from '../base/errors/errors.ts';
import { type CallOptions, call, openStream } from '../base/http/client.ts';
import type { Logger } from '../base/logger.ts';
import { TlsSource } from '../base/tls/tls.ts';
import { LOOPBACK } from '../base/util/loopback.ts';
import { socketPath } from '../base/util/socket-path.ts';
import type { HaConfig } from '../config/options/ha.ts';
import { HTTP_OPTIONS, type HttpConfig } from '../config/options/http.ts';
import { PROGRAM_OPTIONS, type ProgramConfig } from '../config/options/program.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import { readToken } from './http/admin-auth.ts';
import { HTTP_LISTEN_PATH } from './http/admin-socket.ts';
import type { HttpOptions } from './http/server.ts';

/**
 * These codes mean that no process serves the socket (it has exited, or its release has no socket),
 * or that this user may not connect.
 */
const SOCKET_UNAVAILABLE = new Set(['ENOENT', 'ENOTDIR', 'ECONNREFUSED', 'EACCES', 'EPERM']);

/** The options that select the process that a command calls. */
export interface AdminConfig extends HttpConfig, Pick<ProgramConfig, 'dataDir'> {
  /** True when --http-listen was set, even if to its default. */
  readonly isListenGiven?: boolean;
  /** Throws if the wrong process has --http-listen. That may change, so it runs before each request there. */
  readonly verifyPort?: (port: RunningSyncer) => Promise<void>;
}

/** Returns the settings of the HTTP port. */
export function httpOptionsOf(
  config: HttpConfig & Partial<Pick<HaConfig, 'instanceUrl'>>,
): HttpOptions {
  return {
    listen: config.httpListen,
    tls: { ca: config.httpClientCaFile, cert: config.httpCertFile, key: config.httpKeyFile },
    tokenFile: config.httpTokenFile,
    instanceUrl: config.instanceUrl,
  };
}

export type AdminRequest = Omit<CallOptions, 'token' | 'tls' | 'socketPath'> & {
  /**
   * Sends the admin token, if one is configured. Other requests never carry it. `if-possible` is for
   * /status, which only hides the names of keys if the token cannot be read or sent.
   */
  readonly asOperator?: boolean | 'if-possible';
  /** Otherwise a gateway's status means that no service is running at that address. */
  readonly acceptsGateway?: boolean;
};

/** A client for the HTTP API of a running etcd-syncer. */
export interface RunningSyncer extends Disposable {
  /** http(s)://host:port, or unix:PATH once the admin socket has responded. */
  readonly url: string;
  call(request: AdminRequest): Promise<unknown>;
}

/** A client for its HTTP port, from which another instance also streams data. */
export interface RemoteSyncer extends RunningSyncer {
  stream(request: AdminRequest): Promise<IncomingMessage>;
}

/** Posts an admin request, and returns the response unchecked. */
export async function post<Response = unknown>(
  running: Pick<RunningSyncer, 'call'>,
  request: AdminRequest,
): Promise<Response> {
  return (await running.call({ ...request, method: 'POST', asOperator: true })) as Response;
}

/**
 * Returns a client for the process that the options select: --http-url if it is set, otherwise the
 * admin socket in --data-dir, with --http-listen as the fallback.
 */
export async function openRunning(config: AdminConfig, logger: Logger): Promise<RunningSyncer> {
  if (config.httpUrl === undefined) return new LocalSyncer(config, logger);
  return await openRemote(config, logger, urlOf(config, config.httpUrl));
}

/** Returns a client for the admin socket, or undefined if it is unavailable. */
export async function openSocket(
  dataDir: DataDir,
  limit: Pick<AdminRequest, 'timeoutMs'> = {},
): Promise<RunningSyncer | undefined> {
  if ((await httpListenOf(dataDir, limit)) === undefined) return undefined;
  return {
    url: socketUrl(dataDir),
    call: request => sendToSocket(dataDir, request),
    [Symbol.dispose]: () => undefined,
  };
}

/** Returns a client for the HTTP port at `url`. */
export async function openRemote(
  config: HttpConfig,
  logger: Logger,
  url: string,
): Promise<RemoteSyncer> {
  const { httpServerCaFile: ca, httpClientCertFile: cert, httpClientKeyFile: key } = config;
  const tls = await TlsSource.open({ ca, cert, key }, logger);
  const tokenOf = (asOperator: AdminRequest['asOperator']): string | undefined => {
    try {
      return asOperator ? tokenFor(config, url) : undefined;
    } catch (error) {
      if (asOperator !== 'if-possible') throw error;
      logger.debug({ reason: errorText(error) }, 'sending a request without the admin token');
      return undefined;
    }
  };
  const withCredentials = ({ asOperator, ...request }: AdminRequest): CallOptions => ({
    ...request,
    tls,
    token: tokenOf(asOperator),
  });
  return {
    url,
    call: async request => {
      const response = await call(url, withCredentials(request));
      if (request.acceptsGateway || !Object.hasOwn(response ?? {}, 'gateway')) return response;
      throw new SyncerError('STATUS_UNREACHABLE', `${url} is a gateway, not the service`);
    },
    stream: async request => await openStream(url, withCredentials(request)),
    [Symbol.dispose]: () => tls.close(),
  };
}

/**
 * Returns the admin token for `url`. Throws HTTP_FORBIDDEN rather than send it in plain text when
 * TLS is configured: under --ha the URL comes from a key in the destination, so any client that can
 * write there could downgrade the connection.
 */
function tokenFor(config: HttpConfig, url: string): string | undefined {
  const { httpTokenFile, httpCertFile, httpServerCaFile, httpClientCertFile } = config;
  if (httpTokenFile === undefined) return undefined;
  const usesTls = (httpCertFile ?? httpServerCaFile ?? httpClientCertFile) !== undefined;
  // A CA in a shared configuration file may be meant for other instances, while the local port has
  // no TLS.
  const isOwnPort =
    url === urlOf(config, config.httpListen) && LOOPBACK.test(new URL(url).hostname);
  if (usesTls && !isOwnPort && !url.startsWith('https://')) {
    const text = `refusing to send the admin token to ${url} without TLS, because TLS is configured for the HTTP port: use an https URL`;
    throw new SyncerError('HTTP_FORBIDDEN', text);
  }
  return readToken(httpTokenFile);
}

/**
 * Calls the admin socket, and falls back to --http-listen while the socket is unavailable. Once the
 * socket has responded there is no more fallback, because if that process exits, the port may
 * belong to a different one.
 */
class LocalSyncer implements RunningSyncer {
  readonly #config: AdminConfig;
  readonly #logger: Logger;
  #usesSocket = false;
  #hasWarned = false;
  /** Opened on first use, so that unreadable TLS files do not block a promotion through the socket. */
  #remote: RunningSyncer | undefined;

  constructor(config: AdminConfig, logger: Logger) {
    this.#config = config;
    this.#logger = logger;
  }

  get url(): string {
    const config = this.#config;
    return this.#usesSocket ? socketUrl(config.dataDir) : urlOf(config, config.httpListen);
  }

  async call(request: AdminRequest): Promise<unknown> {
    const remote = await this.#fallback();
    return await (remote?.call(request) ?? sendToSocket(this.#config.dataDir, request));
  }

  [Symbol.dispose](): void {
    this.#remote?.[Symbol.dispose]();
  }

  /** Returns a client for the HTTP port, or undefined if the socket should be used. */
  async #fallback(): Promise<RunningSyncer | undefined> {
    this.#usesSocket ||= await this.#isSocketUsable();
    if (this.#usesSocket) return undefined;
    this.#remote ??= await openRemote(this.#config, this.#logger, this.url);
    await this.#config.verifyPort?.(this.#remote);
    return this.#remote;
  }

  async #isSocketUsable(): Promise<boolean> {
    const { dataDir, httpListen } = this.#config;
    const listen = await httpListenOf(dataDir);
    if (listen === undefined) return false;
    if (isIntended(this.#config, listen)) return true;
    if (!this.#hasWarned) {
      const text = `not using the admin socket in ${dataDir}: that process has --http-listen=${listen}, not ${httpListen}`;
      this.#logger.warn(text);
    }
    this.#hasWarned = true;
    return false;
  }
}

/**
 * Returns true if a command is meant for the process in its data directory, which runs with
 * `--http-listen=listen`. If the command's --http-listen names another address, that address wins.
 * The exception is a command that sets --data-dir and leaves --http-listen unset.
 */
function isIntended({ dataDir, httpListen, isListenGiven }: AdminConfig, listen: string): boolean {
  if (dialAddress(listen) === dialAddress(httpListen)) return true;
  return (
    isListenGiven !== true &&
    httpListen === HTTP_OPTIONS.httpListen.default &&
    dataDir.path !== PROGRAM_OPTIONS.dataDir.default
  );
}

/** Returns the --http-listen of the process that serves the admin socket; undefined = the socket is unavailable. */
async function httpListenOf(
  dataDir: DataDir,
  limit: Pick<AdminRequest, 'timeoutMs'> = {},
): Promise<string | undefined> {
  try {
    const response = await sendToSocket(dataDir, { path: HTTP_LISTEN_PATH, ...limit });
    return (response as { listen: string }).listen;
  } catch (error) {
    const { cause } = toSyncerError(error);
    if (SOCKET_UNAVAILABLE.has(systemCode(cause) ?? '')) return undefined;
    throw error;
  }
}

async function sendToSocket(dataDir: DataDir, request: AdminRequest): Promise<unknown> {
  const url = socketUrl(dataDir);
  const socket = await socketPath(dataDir.path, dataDir.socketName).catch((cause: unknown) => {
    throw new SyncerError('STATUS_UNREACHABLE', `${url}: ${errorText(cause)}`, {}, { cause });
  });
  try {
    return await call(url, { ...request, socketPath: socket.path });
  } finally {
    await socket.free();
  }
}

export function socketUrl(dataDir: DataDir): string {
  return `unix:${dataDir.adminSocket}`;
}

/** @param address a URL, or host:port */
function urlOf({ httpCertFile }: HttpConfig, address: string): string {
  if (/^https?:\/\//.test(address)) return address;
  return `${httpCertFile === undefined ? 'http' : 'https'}://${dialAddress(address)}`;
}

/** Replaces a wildcard listen address with loopback. */
function dialAddress(listen: string): string {
  return listen.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
}
