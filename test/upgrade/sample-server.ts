import { EtcdMember } from '../kit/cluster.ts';
import { until } from '../kit/until.ts';

export interface StoredKey {
  readonly value: string;
  readonly modRevision: number;
  /** Decimal; '0' = no lease. */
  readonly lease: string;
}

interface RangeResponse {
  readonly kvs?: readonly { key: string; value?: string; mod_revision: string; lease?: string }[];
}

interface ListedMember {
  readonly name?: string;
  readonly peerURLs: readonly string[];
  readonly isLearner?: boolean;
}

interface Membership {
  readonly voters: number;
  readonly learnerUrls: readonly string[];
}

/** A member that has had no leader since its start accepts connections, but does not respond. */
const REQUEST_TIMEOUT_MS = 30_000;

const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (base64 = ''): string => Buffer.from(base64, 'base64').toString();

/**
 * A single etcd member, accessed through its JSON gateway so that no etcd-syncer code is involved.
 */
export class SampleServer extends EtcdMember {
  async call<Response>(path: string, request: object, token?: string): Promise<Response> {
    const response = await fetch(`${this.clientUrl}/v3/${path}`, {
      method: 'POST',
      headers: { connection: 'close', ...(token !== undefined && { authorization: token }) },
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    if (!response.ok) throw new Error(`${this.name}: ${path}: ${await response.text()}`);
    return (await response.json()) as Response;
  }

  async startAndWait(): Promise<void> {
    this.start();
    await until(async () => (await this.keys('ready')).size === 0, `${this.name} to serve`);
  }

  /** Waits only until the ports are open. Client requests then wait for a leader. */
  async startListening(): Promise<void> {
    this.start();
    await until(async () => (await this.membership()).voters > 0, `${this.name} to listen`);
  }

  /** Returns the new revision. */
  async put(key: string, value: string, lease = '0'): Promise<number> {
    const request = { key: encode(key), value: encode(value), lease };
    const { header } = await this.call<{ header: { revision: string } }>('kv/put', request);
    return Number(header.revision);
  }

  async delete(key: string): Promise<void> {
    await this.call('kv/deleterange', { key: encode(key) });
  }

  /** @param prefix ASCII */
  async keys(prefix: string): Promise<Map<string, StoredKey>> {
    const range = { key: encode(prefix), range_end: encode(`${prefix}\x7f`) };
    const { kvs = [] } = await this.call<RangeResponse>('kv/range', range);
    return new Map(
      kvs.map(({ key, value, mod_revision, lease = '0' }) => [
        decode(key),
        { value: decode(value), modRevision: Number(mod_revision), lease },
      ]),
    );
  }

  async get(key: string): Promise<StoredKey | undefined> {
    return (await this.keys(key)).get(key);
  }

  async untilValue(key: string, value: string): Promise<void> {
    await until(async () => (await this.get(key))?.value === value, `${key} at ${this.name}`);
  }

  async memberIds(): Promise<string[]> {
    const { members } = await this.call<{ members: { ID: string }[] }>('cluster/member/list', {});
    return members.map(({ ID }) => ID);
  }

  /** Needs no leader. */
  async membership(): Promise<Membership> {
    const members = await this.#members();
    const learners = members.filter(({ isLearner }) => isLearner);
    return {
      voters: members.length - learners.length,
      learnerUrls: learners.flatMap(({ peerURLs }) => peerURLs),
    };
  }

  /** In hex. Needs no leader. */
  async clusterId(): Promise<string> {
    const response = await fetch(`${this.peerUrl}/members`, { headers: { connection: 'close' } });
    await response.text();
    return response.headers.get('x-etcd-cluster-id') ?? '';
  }

  /** Needs no leader. */
  async memberNames(): Promise<string[]> {
    return (await this.#members()).map(({ name = '' }) => name);
  }

  /** Needs no leader. */
  async revision(): Promise<number> {
    return await this.#sumOf('etcd_debugging_mvcc_current_revision');
  }

  async isLeader(): Promise<boolean> {
    return (await this.#sumOf('etcd_server_is_leader')) === 1;
  }

  /** Bytes sent to clients and peers since the server started, including snapshots. */
  async sentBytes(): Promise<number> {
    return await this.#sumOf('etcd_network_(?:client_grpc|peer)_sent_bytes_total');
  }

  /** Bytes received from peers since the server started, including snapshots. */
  async receivedFromPeers(): Promise<number> {
    return await this.#sumOf('etcd_network_peer_received_bytes_total');
  }

  async #members(): Promise<readonly ListedMember[]> {
    const response = await fetch(`${this.peerUrl}/members`, { headers: { connection: 'close' } });
    return (await response.json()) as ListedMember[];
  }

  /** @param names a regular expression for metric names */
  async #sumOf(names: string): Promise<number> {
    const response = await fetch(`${this.clientUrl}/metrics`, { headers: { connection: 'close' } });
    const series = (await response.text()).matchAll(new RegExp(`^${names}\\S* (\\S+)$`, 'gm'));
    const values = [...series].map(([, value]) => Number(value));
    if (values.length === 0) throw new Error(`${this.name} has no metric ${names}`);
    return values.reduce((sum, value) => sum + value);
  }
}
