import type { IncomingMessage } from 'node:http';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { call, openStream } from '../../base/http/client.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { firstAnswering } from '../../base/net/paths.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { hasTlsFiles } from '../../base/tls/tls-files.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { clientUrlsOf } from '../../clusters/client-urls.ts';
import { connectToMember } from '../../clusters/member-client.ts';
import type { Context } from '../../config/context.ts';
import { loadLogin, otherLoginOf, tlsFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { ANONYMOUS } from '../../etcd/client/auth-token.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { MemberMetrics } from '../../etcd/client/member-metrics.ts';
import { fetchMembers, STRAGGLER_MS } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';

export interface ClientPortsOptions {
  /** The standby's real members. */
  readonly members: readonly Member[];
  /** The HTTP client and certificates for the standby's peer ports. */
  readonly http: PeerHttp;
  readonly peerTls: TlsSource;
  /** True for members of the source, to which the --dest-* options do not apply. */
  readonly isSource?: boolean;
}

/** A client port that has been verified to belong to the expected member. */
export interface ClientPort {
  readonly url: string;
  readonly metrics: () => Promise<MemberMetrics>;
  readonly get: (path: string, signal: AbortSignal) => Promise<IncomingMessage>;
  readonly json: (path: string, signal: AbortSignal) => Promise<unknown>;
  /**
   * Creates a client with the source's credentials, so it has root access if those do. The caller
   * must close it.
   */
  readonly connect: (options?: { readonly isAnonymous: boolean }) => EtcdClient;
}

/**
 * Discovers the client ports of the standby's members. Replication needs only the peer ports, so
 * these may be unreachable.
 *
 * The standby has the source's users, so the source's credentials are valid there. Up to three
 * certificates are tried: --dest-cert, the source's client certificate in case both clusters share a
 * CA, and the peer certificate.
 */
export class ClientPorts implements Disposable {
  readonly #context: Context;
  readonly #options: ClientPortsOptions;
  readonly #opened: TlsSource[] = [];
  /** Why some certificate files could not be loaded. */
  readonly #unusable: string[] = [];
  #clientTls: Promise<readonly TlsSource[]> | undefined;
  #isClosed = false;

  constructor(context: Context, options: ClientPortsOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Returns the usable ports of each member, in the order of `members`. The list is empty for an
   * unreachable member.
   */
  async find(): Promise<readonly (readonly ClientPort[])[]> {
    const findOrNone = (member: Member): Promise<readonly ClientPort[]> =>
      this.findFor(member).catch((error: unknown) => this.#noPorts(error));
    return await Promise.all(this.#options.members.map(findOrNone));
  }

  /** Returns all members' usable ports, but does not wait for a minority that hangs. */
  async findResponding(): Promise<readonly ClientPort[]> {
    const finding = this.#options.members.map(member => this.findFor(member));
    return (await mostSettled(finding, STRAGGLER_MS)).flatMap(result =>
      result.status === 'fulfilled' ? result.value : this.#noPorts(result.reason),
    );
  }

  /** Returns a member's usable ports, or throws with the reason why it has none. */
  async findFor(member: Member): Promise<readonly [ClientPort, ...ClientPort[]]> {
    const { http, peerTls } = this.#options;
    const { destEndpoints, reversedEndpoints = [], sourceEndpoints } = this.#context.config;
    this.#clientTls ??= this.#openClientTls();
    const identities = distinct([...(await this.#clientTls), peerTls]);
    // A member publishes its client URLs only after it has joined, so they are not cached.
    const { members } = await fetchMembers(http, await http.urlOf(member));
    const advertised = members.find(({ id }) => id === member.id)?.clientUrls ?? [];
    const endpoints = this.#options.isSource
      ? sourceEndpoints
      : [...destEndpoints, ...reversedEndpoints];
    const reasons = new Set(advertised.length === 0 ? ['it has published no client URL'] : []);
    const probeUrl = async (url: string): Promise<readonly ClientPort[]> => {
      const probes = (isSecure(url) ? identities : [peerTls]).map(tls =>
        this.#probe(member, url, tls).catch((error: unknown) => void reasons.add(errorText(error))),
      );
      return (await Promise.all(probes)).filter(port => port !== undefined);
    };
    const { own, fallbacks } = clientUrlsOf(member.id, members, endpoints.map(urlOf));
    const [first, ...others] = await usablePorts(own, fallbacks, probeUrl);
    if (first !== undefined) return [first, ...others];
    throw new SyncerError('STANDBY_UNREACHABLE', [...reasons, ...this.#unusable].join('; '));
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const tls of this.#opened) tls.close();
  }

  #noPorts(error: unknown): readonly ClientPort[] {
    this.#context.logger.info(
      { reason: errorText(error) },
      "could not reach a standby member's client port",
    );
    return [];
  }

  async #openClientTls(): Promise<readonly TlsSource[]> {
    const { config, logger } = this.#context;
    const dest = tlsFilesOf('dest', config);
    const hasDest = !this.#options.isSource && hasTlsFiles(dest);
    // A failover must do without the source's files, which may have been lost with its site.
    for (const files of [...(hasDest ? [dest] : []), tlsFilesOf('source', config)])
      await TlsSource.open(files, logger).then(
        tls => this.#opened.push(tls),
        error => this.#unusable.push(errorText(error)),
      );
    if (this.#isClosed) this[Symbol.dispose]();
    return this.#opened;
  }

  async #probe({ id }: Member, url: string, tls: TlsSource): Promise<ClientPort> {
    const fail = (error: unknown): Promise<never> => Promise.reject(this.#asMemberError(error));
    const metrics = (): Promise<MemberMetrics> => MemberMetrics.fetch(url, tls).catch(fail);
    // From this host, an advertised URL may lead to a different server, which must not receive
    // the password.
    if ((await metrics()).memberId !== id) throw new Error(`${url} leads to another server`);
    return {
      url,
      metrics,
      get: (path, signal) => openStream(url, { path, tls, signal }).catch(fail),
      json: (path, signal) => call(url, { path, tls, signal }).catch(fail),
      connect: options => this.#connect(url, tls, options?.isAnonymous),
    };
  }

  /** The HTTP client's own code means that etcd-syncer is unreachable, and is not retried. */
  #asMemberError(cause: unknown): unknown {
    if (!(cause instanceof SyncerError && cause.code === 'STATUS_UNREACHABLE')) return cause;
    const code = this.#options.isSource ? 'SOURCE_UNREACHABLE' : 'STANDBY_UNREACHABLE';
    return new SyncerError(code, cause.message, cause.details, { cause });
  }

  #connect(url: string, tls: TlsSource, isAnonymous = false): EtcdClient {
    const { config, environment } = this.#context;
    // Do not send a password in clear text if TLS protects it at the source.
    const isDowngrade = !isSecure(url) && config.sourceEndpoints.some(isSecure);
    const login = isAnonymous || isDowngrade ? ANONYMOUS : loadStandbyLogin(config, environment);
    const otherLogin = otherLoginOf(config, environment);
    const ownPrefix = utf8ToByteString(config.checkpointPrefix);
    return connectToMember(url, tls, { ...login, otherLogin, ownPrefix });
  }
}

/** Prefers the source's login, unless its password has been lost with the source's site. */
export function loadStandbyLogin(
  config: Config,
  environment: NodeJS.ProcessEnv,
): ReturnType<typeof loadLogin> {
  try {
    return loadLogin(config.sourceUser === undefined ? 'dest' : 'source', config, environment);
  } catch (error) {
    if (config.destUser === undefined) throw error;
    return loadLogin('dest', config, environment);
  }
}

/**
 * Returns the ports at the first URL that has any. A login may work at only one of the advertised
 * URLs, so the others of those are included, unless they are slow: their path may have failed.
 */
async function usablePorts(
  advertised: readonly string[],
  fallbacks: readonly string[],
  probe: (url: string) => Promise<readonly ClientPort[]>,
): Promise<readonly ClientPort[]> {
  const probes = new Map(advertised.map(url => [url, probe(url)]));
  const found = await firstAnswering([...new Set([...advertised, ...fallbacks])], async url => {
    probes.set(url, probes.get(url) ?? probe(url));
    if ((await probes.get(url))?.length === 0) throw new Error(`${url} has no usable port`);
  }).catch(() => undefined);
  if (found === undefined) return [];
  const deadline = AbortSignal.timeout(STRAGGLER_MS);
  const results = (advertised.includes(found) ? advertised : [found]).map(url =>
    orAborted(probes.get(url) ?? probe(url), deadline).catch(() => []),
  );
  return (await Promise.all(results)).flat();
}

/** One certificate often serves several ports, and each probe costs a handshake. */
function distinct(identities: readonly TlsSource[]): TlsSource[] {
  const contents = identities.map(({ material }) => `${material.ca}\n${material.cert}`);
  return identities.filter((_, i) => contents.indexOf(contents[i] ?? '') === i);
}

function isSecure(url: string): boolean {
  return url.startsWith('https:');
}

/**
 * Tries `request` on each port in turn, and returns the first success. Throws the last error if all
 * fail.
 */
export async function tryEachPort<T>(
  ports: readonly ClientPort[],
  request: (client: EtcdClient, port: ClientPort) => Promise<T>,
): Promise<T> {
  const text = "could not read /metrics from any standby member's client URL";
  let failure: unknown = new SyncerError('STANDBY_UNREACHABLE', text);
  for (const port of ports) {
    try {
      using client = port.connect();
      return await request(client, port);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** Returns the URLs to which a client of `port` may take its login: never from TLS to clear text. */
export function urlsLike(port: ClientPort, ports: readonly ClientPort[]): string[] {
  const urls = new Set([port, ...ports].map(({ url }) => url));
  return [...urls].filter(url => isSecure(url) === isSecure(port.url));
}

export interface RootConnection {
  readonly port: ClientPort;
  /** The caller must close it. */
  readonly client: EtcdClient;
}

/** Logs in at the first port that grants the root role. Throws the last error if none does. */
export async function connectAsRoot([port, next, ...others]: readonly [
  ClientPort,
  ...ClientPort[],
]): Promise<RootConnection> {
  const client = port.connect();
  try {
    await client.requireRoot();
    return { port, client };
  } catch (error) {
    client.close();
    if (next === undefined) throw error;
    return await connectAsRoot([next, ...others]);
  }
}

/** Returns true if the standby has a CORRUPT alarm, which makes it reject all reads and writes. */
export async function hasCorruptAlarm(ports: readonly ClientPort[]): Promise<boolean> {
  const { errors } = await tryEachPort(ports, client => client.status());
  return (errors ?? []).some(text => text.includes('CORRUPT'));
}

export async function countWatchers(ports: readonly ClientPort[]): Promise<number> {
  const metrics = await Promise.all(ports.map(port => port.metrics()));
  return metrics.reduce((sum, { watches }) => sum + watches, 0);
}
