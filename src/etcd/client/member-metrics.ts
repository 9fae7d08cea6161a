import { openStream } from '../../base/http/client.ts';
import type { TlsSource } from '../../base/tls/tls.ts';

export const WATCHERS_METRIC = 'etcd_debugging_mvcc_watcher_total';
const DEADLINE_MS = 2_000;
/** Size limit for /metrics, which is typically about 160 KB. */
const MAX_METRICS_BYTES = 4 * 1024 * 1024;

/** The /metrics page of an etcd member. */
export class MemberMetrics {
  readonly #text: string;
  readonly #date: string | undefined;

  /** @param date the response's Date header */
  constructor(text: string, date?: string) {
    this.#text = text;
    this.#date = date;
  }

  /** Fetches the page from a client URL. Rejects if the URL does not serve it. */
  static async fetch(url: string, tls: TlsSource | undefined): Promise<MemberMetrics> {
    const response = await openStream(url, { path: '/metrics', tls, timeoutMs: DEADLINE_MS });
    let text = '';
    for await (const chunk of response) {
      text += String(chunk);
      if (text.length > MAX_METRICS_BYTES)
        throw new Error(`the response from ${url}/metrics is too large`);
    }
    return new MemberMetrics(text, response.headers.date);
  }

  /** Undefined if the page is not etcd's. */
  get memberId(): bigint | undefined {
    const id = /^etcd_server_id\{server_id="([0-9a-f]{1,16})"\} 1$/m.exec(this.#text)?.[1];
    return id === undefined ? undefined : BigInt(`0x${id}`);
  }

  get version(): string | undefined {
    return /^etcd_server_version\{server_version="([\w.+-]{1,32})"\} 1$/m.exec(this.#text)?.[1];
  }

  /**
   * An upper bound for the age of the process, by its own clock. The start time alone would not show
   * a restart, because it moves whenever that clock is set.
   */
  get maxUptimeMs(): number | undefined {
    const startMs = 1_000 * (this.value('process_start_time_seconds') ?? Number.NaN);
    // The header is rounded down to a second.
    const uptimeMs = Date.parse(this.#date ?? '') + 1_000 - startMs;
    return uptimeMs > 0 ? uptimeMs : undefined;
  }

  /** The value of a metric without labels. */
  value(name: string): number | undefined {
    const value = Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(this.#text)?.[1]);
    return Number.isFinite(value) ? value : undefined;
  }

  get watches(): number {
    // etcd can count the end of a watch twice.
    return Math.max(0, this.value(WATCHERS_METRIC) ?? 0);
  }

  /** True while the member receives a leader's snapshot, or loads it. */
  get isInstallingSnapshot(): boolean {
    const isReceiving = /^etcd_network_snapshot_receive_inflights_total\S* [1-9]/m.test(this.#text);
    return isReceiving || this.value('etcd_server_snapshot_apply_in_progress_total') === 1;
  }

  /** True if the member has an open raft connection to this peer. */
  isConnectedTo(peerId: bigint): boolean {
    const series = `^etcd_network_active_peers\\{.*Remote="${peerId.toString(16)}"\\} [1-9]`;
    return new RegExp(series, 'm').test(this.#text);
  }

  /** The total size of the raft messages that the member has received from this peer. */
  bytesFrom(peerId: bigint): number {
    const series = `etcd_network_peer_received_bytes_total\\{From="${peerId.toString(16)}"\\}`;
    return this.value(series) ?? 0;
  }

  /** Counts the calls of a gRPC method that have started and not finished. */
  openStreams(method: string): number {
    const total = (name: string): number => {
      const series = new RegExp(`^${name}\\{.*grpc_method="${method}".*\\} (\\S+)$`, 'gm');
      return [...this.#text.matchAll(series)].reduce((sum, [, value]) => sum + Number(value), 0);
    };
    return Math.max(0, total('grpc_server_started_total') - total('grpc_server_handled_total'));
  }
}
