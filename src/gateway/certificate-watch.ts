import { compareCertificates, type MemberTls } from '../client-apps/certificates/compare.ts';
import { type ClusterAccess, observeMembers } from '../client-apps/certificates/observe.ts';
import { errorText } from '../base/errors/errors.ts';
import {
  type CertificateExpiry,
  describeExpiry,
  expiresSoon,
  readFileExpiries,
} from '../base/tls/certificate-expiry.ts';

/** etcd logs each handshake that it rejects, so members that agree are left alone for longer. */
export const CHECK_INTERVAL_MS = { agreeing: 15 * 60_000, otherwise: 60_000 };

/** Short, so that a warning ends soon after a renewal. */
const FILE_CHECK_MS = 5_000;
const RENEW = ': renew it, for example with `etcd-syncer init --renew`';

/**
 * Keeps comparing the members' certificates, so that a difference shows before a failover. It also
 * watches the gateway's own: TLS checks their validity only when a connection is opened.
 */
export class CertificateWatch {
  expiries: readonly CertificateExpiry[] = [];
  readonly #listenHost: string;
  readonly #observe: typeof observeMembers;
  #members = new Map<string, MemberTls>();
  #problems: readonly string[] = [];
  #checkedUrls = '';
  #dueMs = 0;
  #filesDueMs = 0;

  constructor(listenHost: string, observe = observeMembers) {
    this.#listenHost = listenHost;
    this.#observe = observe;
  }

  get problems(): readonly string[] {
    const nowMs = Date.now();
    const soon = this.expiries.filter(
      each => expiresSoon(each, nowMs) && each.expiresAtMs >= nowMs,
    );
    return [...soon.map(each => describeExpiry(each, nowMs) + RENEW), ...this.#problems];
  }

  get faults(): readonly string[] {
    const nowMs = Date.now();
    const expired = this.expiries.filter(({ expiresAtMs }) => expiresAtMs < nowMs);
    return expired.map(each => describeExpiry(each, nowMs) + RENEW);
  }

  /** Checks if it is time, or if the members have changed. Never rejects. */
  async update(clusters: readonly ClusterAccess[]): Promise<void> {
    if (performance.now() >= this.#filesDueMs) {
      this.#filesDueMs = performance.now() + FILE_CHECK_MS;
      // TlsSource reports files that have become unusable, and keeps using the earlier ones.
      const files = clusters.map(each => each.files);
      this.expiries = await readFileExpiries(files).catch(() => this.expiries);
    }
    const urls = clusters.flatMap(({ endpoints }) => endpoints).join();
    if (urls === this.#checkedUrls && performance.now() < this.#dueMs) return;
    this.#checkedUrls = urls;
    this.#dueMs = performance.now() + CHECK_INTERVAL_MS.otherwise;
    try {
      const observed = await this.#observe(clusters);
      // A member that does not respond keeps what was last seen of it.
      const members = observed.map(member => ({ ...this.#members.get(member.url), ...member }));
      this.#members = new Map(members.map(member => [member.url, member]));
      this.#problems = compareCertificates(members, this.#listenHost);
      const isComplete = members.every(({ acceptsAnonymous }) => acceptsAnonymous !== undefined);
      if (isComplete && this.#problems.length === 0)
        this.#dueMs = performance.now() + CHECK_INTERVAL_MS.agreeing;
    } catch (error) {
      this.#problems = [`the clusters' certificates could not be compared: ${errorText(error)}`];
    }
  }
}
