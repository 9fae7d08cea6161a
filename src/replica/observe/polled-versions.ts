import { type PeerHttp, peerUrl } from '../../transport/peer-http.ts';
import { serverVersion } from '../../transport/version-cache.ts';

const REFRESH_MS = 10_000;

/** The etcd versions at peer URLs. A member that stops responding keeps its last one. */
export class PolledVersions {
  readonly #versions = new Map<string, string>();
  readonly #dueMs = new Map<string, number>();

  at(urls: readonly string[]): string[] {
    return [...new Set(urls.flatMap(url => this.#versions.get(url) ?? []))];
  }

  /** Call this when a member has responded at the URL. Never rejects. */
  async polled(http: PeerHttp, url: string): Promise<void> {
    if (performance.now() < (this.#dueMs.get(url) ?? 0)) return;
    this.#dueMs.set(url, performance.now() + REFRESH_MS);
    const response = await http.get(peerUrl(url, '/version')).catch(() => undefined);
    const version = serverVersion(response?.body.toString('utf8') ?? '');
    if (version !== undefined) this.#versions.set(url, version);
  }
}
