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
  /** The real members of the standby. */
  readonly members: readonly Member[];
  /** Client of the standby's peer ports, and its certificates. */
  readonly http: PeerHttp;
  readonly peerTls: TlsSource;
}

/** A client port that has shown that it belongs to its member. */
export interface ClientPort {
  readonly metrics: () => Promise<MemberMetrics>;
  /** A client with root's rights, if etcd-syncer has them at the source. The caller closes it. */
  readonly connect: () => EtcdClient;
}

/**
 * Finds the client ports of the standby's members. Replication needs only their peer ports, so these may be unreachable.
 *
 * The standby has the source's users, so the login for the source is valid there. Either certificate may be: the peer
 * certificate if the standby has its own CA, the source's client certificate if both share one.
 */
export class ClientPorts implements Disposable {
  readonly #context: Context;
  readonly #options: ClientPortsOptions;
  #sourceTls: TlsSource | undefined;

  constructor(context: Context, options: ClientPortsOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Returns the ways to reach each member, in the order of `members`. An unreachable member has none. */
  async find(): Promise<readonly (readonly ClientPort[])[]> {
    const { config, logger } = this.#context;
    const { members, peerTls } = this.#options;
    this.#sourceTls ??= await TlsSource.open(tlsFilesOf('source', config), logger);
    const both = [this.#sourceTls, peerTls];
    const identities = (url: string): readonly TlsSource[] => (isSecure(url) ? both : [peerTls]);
    return await Promise.all(
      members.map(async member => {
        const urls = await this.#clientUrls(member);
        const tries = urls.flatMap(url => identities(url).map(tls => this.#try(member, url, tls)));
        return (await Promise.all(tries)).filter(port => port !== undefined);
      }),
    );
  }

  [Symbol.dispose](): void {
    this.#sourceTls?.close();
  }

  /** A member publishes its client URLs only after it has joined, so they are read each time. */
  async #clientUrls({ id, peerUrls: [url = ''] }: Member): Promise<readonly string[]> {
    const { logger } = this.#context;
    const { http } = this.#options;
    try {
      const { members } = await fetchMembers(http, url);
      return members.find(member => member.id === id)?.clientUrls ?? [];
    } catch (error) {
      logger.info({ url, reason: errorText(error) }, 'a standby member does not answer');
      return [];
    }
  }

  async #try({ id }: Member, url: string, tls: TlsSource): Promise<ClientPort | undefined> {
    const metrics = (): Promise<MemberMetrics> => MemberMetrics.fetch(url, tls);
    try {
      // An advertised URL may lead to another server from here, which must not get the password.
      if ((await metrics()).memberId !== id) return undefined;
    } catch (error) {
      this.#context.logger.debug({ url, reason: errorText(error) }, 'client port is unreachable');
      return undefined;
    }
    return { metrics, connect: () => this.#connect(url, tls) };
  }

  #connect(url: string, tls: TlsSource): EtcdClient {
    const { config, environment } = this.#context;
    // A password that is otherwise protected by TLS is not sent in the clear.
    const isDowngrade = !isSecure(url) && config.sourceEndpoints.some(isSecure);
    const anonymous = { user: undefined, password: undefined };
    const login = isDowngrade ? anonymous : loadLogin('source', config, environment);
    return new EtcdClient({ endpoints: [url], tls, sharesTls: true, ...login });
  }
}

function isSecure(url: string): boolean {
  return url.startsWith('https:');
}

/** Runs `request` at one port after the other, until it succeeds. */
export async function atAnyPort<T>(
  ports: readonly ClientPort[],
  request: (client: EtcdClient, port: ClientPort) => Promise<T>,
): Promise<T> {
  const text = "no member's client URL serves /metrics to etcd-syncer";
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

/** True when the standby has a CORRUPT alarm, under which it refuses all reads and writes. */
export async function hasCorruptAlarm(ports: readonly ClientPort[]): Promise<boolean> {
  const { errors } = await atAnyPort(ports, client => client.status());
  return (errors ?? []).some(text => text.includes('CORRUPT'));
}
