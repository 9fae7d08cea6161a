import { errorText } from '../base/errors/errors.ts';
import { compareCertificates, type MemberTls } from '../clusters/certificates/compare.ts';
import { observeMembers, type ClusterAccess } from '../clusters/certificates/observe.ts';

/** etcd logs each handshake that it rejects, so members that agree are left alone for longer. */
export const CHECK_INTERVAL_MS = { agreeing: 15 * 60_000, otherwise: 60_000 };

/** Keeps comparing the members' certificates, so that a difference shows before a failover. */
export class CertificateWatch {
  readonly #listenHost: string;
  readonly #observe: typeof observeMembers;
  #members = new Map<string, MemberTls>();
  #problems: readonly string[] = [];
  #checkedUrls = '';
  #dueMs = 0;

  constructor(listenHost: string, observe = observeMembers) {
    this.#listenHost = listenHost;
    this.#observe = observe;
  }

  get problems(): readonly string[] {
    return this.#problems;
  }

  /** Checks if it is time, or if the members have changed. Never rejects. */
  async update(clusters: readonly ClusterAccess[]): Promise<void> {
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
