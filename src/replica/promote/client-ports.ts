import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import type { Context } from '../../config/context.ts';
import { loadLogin, tlsFilesOf } from '../../config/load.ts';
import { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { MemberMetrics } from '../../mirror/source/member-metrics.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';

export interface ClientPortsOptions {
  /** The standby's etcd servers, without the members that etcd-syncer impersonates. */
  readonly members: readonly Member[];
  /** The HTTP client and certificates for the standby's peer ports. */
  readonly http: PeerHttp;
  readonly peerTls: TlsSource;
}

/** A client port that has been verified to belong to the expected member. */
export interface ClientPort {
  readonly metrics: () => Promise<MemberMetrics>;
  /**
   * Creates a client with the source's credentials, so it has root access if those do. The caller
   * must close it.
   */
  readonly connect: () => EtcdClient;
}

/**
 * Discovers the client ports of the standby's members. Replication needs only the peer ports, so
 * these may be unreachable.
 *
 * The standby has the source's users, so the source's credentials are valid there. Two certificates
 * are tried: the peer certificate, in case the standby has its own CA, and the source's client
 * certificate, in case both clusters share one.
 */
export class ClientPorts implements Disposable {
  readonly #context: Context;
  readonly #options: ClientPortsOptions;
  #sourceTls: TlsSource | undefined;

  constructor(context: Context, options: ClientPortsOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Returns the usable ports of each member, in the order of `members`. The list is empty for an
   * unreachable member.
   */
  async find(): Promise<readonly (readonly ClientPort[])[]> {
    const { config, logger } = this.#context;
    const { members, peerTls } = this.#options;
    this.#sourceTls ??= await TlsSource.open(tlsFilesOf('source', config), logger);
    const both = [this.#sourceTls, peerTls];
    const identities = (url: string): readonly TlsSource[] => (isSecure(url) ? both : [peerTls]);
    return await Promise.all(
      members.map(async member => {
        const urls = await this.#clientUrls(member);
        const probes = urls.flatMap(url =>
          identities(url).map(tls => this.#probe(member, url, tls)),
        );
        return (await Promise.all(probes)).filter(port => port !== undefined);
      }),
    );
  }

  [Symbol.dispose](): void {
    this.#sourceTls?.close();
  }

  /** A member publishes its client URLs only after it has joined, so they are not cached. */
  async #clientUrls({ id, peerUrls: [url = ''] }: Member): Promise<readonly string[]> {
    const { logger } = this.#context;
    const { http } = this.#options;
    try {
      const { members } = await fetchMembers(http, url);
      return members.find(member => member.id === id)?.clientUrls ?? [];
    } catch (error) {
      logger.info(
        { url, reason: errorText(error) },
        'could not read the client URLs of a standby member',
      );
      return [];
    }
  }

  async #probe({ id }: Member, url: string, tls: TlsSource): Promise<ClientPort | undefined> {
    const metrics = (): Promise<MemberMetrics> => MemberMetrics.fetch(url, tls);
    try {
      // From this host, an advertised URL may lead to a different server, which must not receive
      // the password.
      if ((await metrics()).memberId !== id) return undefined;
    } catch (error) {
      this.#context.logger.debug({ url, reason: errorText(error) }, 'client port is unreachable');
      return undefined;
    }
    return { metrics, connect: () => this.#connect(url, tls) };
  }

  #connect(url: string, tls: TlsSource): EtcdClient {
    const { config, environment } = this.#context;
    // Do not send a password in clear text if TLS protects it at the source.
    const isDowngrade = !isSecure(url) && config.sourceEndpoints.some(isSecure);
    const anonymous = { user: undefined, password: undefined };
    const login = isDowngrade ? anonymous : loadLogin('source', config, environment);
    return new EtcdClient({ endpoints: [url], tls, sharesTls: true, ...login });
  }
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

/** Returns true if the standby has a CORRUPT alarm, which makes it reject all reads and writes. */
export async function hasCorruptAlarm(ports: readonly ClientPort[]): Promise<boolean> {
  const { errors } = await tryEachPort(ports, client => client.status());
  return (errors ?? []).some(text => text.includes('CORRUPT'));
}
