import { status } from '@grpc/grpc-js';
import { SyncerError } from '../../base/errors/errors.ts';
import { compareVersions } from '../../base/model/versions.ts';
import { isEtcdError } from './grpc-errors.ts';

/*
 * Decides whether every member of a cluster can apply a request. The member that receives a request
 * logs it without regard to the others, which run the previous minor version during an upgrade.
 */

/** The requests that go through the raft log, and that a supported release cannot apply. */
const FIRST_VERSION = {
  /** A 3.4 member before 3.4.31 panics, and does so again at every start. */
  'auth-status': '3.5.0',
  /** A 3.4 member ignores the hash, and sets an empty password. */
  'password-hash': '3.5.0',
} as const;

export type VersionedRequest = keyof typeof FIRST_VERSION;

export interface VersionProbes {
  /** The release of the member that responds. */
  memberVersion(): Promise<string>;
  /** Rejects unless this is the minor version before the cluster's. It changes nothing. */
  validateDowngrade(target: string): Promise<void>;
}

export class RequestSupport {
  readonly #probes: VersionProbes;
  readonly #supported = new Set<VersionedRequest>();

  constructor(probes: VersionProbes) {
    this.#probes = probes;
  }

  /** Rejects if the cluster cannot be asked. Only a yes is remembered, since an upgrade ends. */
  async has(request: VersionedRequest): Promise<boolean> {
    if (!this.#supported.has(request) && (await this.#isEveryMemberAt(FIRST_VERSION[request])))
      this.#supported.add(request);
    return this.#supported.has(request);
  }

  async #isEveryMemberAt(first: string): Promise<boolean> {
    const [major, minor = 0] = first.split('.').map(Number);
    const version = await this.#probes.memberVersion();
    if (compareVersions(version, first) < 0) return false;
    // Members differ by one minor version at most.
    if (compareVersions(version, `${major}.${minor + 1}.0`) >= 0) return true;
    // Only this call shows the cluster's version through gRPC, and so also through a proxy.
    try {
      if (await this.#mayDowngradeTo(`${major}.${minor - 1}`)) return true;
      // A new cluster has neither version until all its members have started.
      return !(await this.#mayDowngradeTo(`${major}.${minor - 2}`));
    } catch (error) {
      // A load balancer has chosen an older member this time.
      if (isUnimplemented(error)) return false;
      throw error;
    }
  }

  async #mayDowngradeTo(target: string): Promise<boolean> {
    try {
      await this.#probes.validateDowngrade(target);
      return true;
    } catch (error) {
      if (isEtcdError(error, 'downgrade target version')) return false;
      // etcd validates the target first, and only then refuses because of a downgrade in progress.
      if (isEtcdError(error, 'downgrade job in progress')) return true;
      throw error;
    }
  }
}

export function isUnimplemented(error: unknown): boolean {
  return error instanceof SyncerError && error.details.status === status.UNIMPLEMENTED;
}
