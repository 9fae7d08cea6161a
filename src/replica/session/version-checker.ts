import * as z from 'zod';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import {
  allAuthorizeNestedTxns,
  mayDiffer,
  newClusterVersion,
  oldestMinorVersion,
  requireCompatibleVersions,
} from '../member-lists/versions.ts';
import type { StandbyLink } from '../peer/standby-link.ts';

const VERSION_RESPONSE = z.object({ etcdcluster: z.string() });

interface VersionCheckerOptions {
  /** Returns the etcd versions of the source's members; empty while they are unknown. */
  readonly source: () => readonly string[];
  readonly standby: StandbyLink['versions'];
  /** The real members of the standby. */
  readonly members: () => readonly Member[];
  /**
   * Called when the standby's cluster version can be raised, and on every check until it has been.
   */
  readonly raiseClusterVersion: (version: string) => void;
  /** Reports a non-fatal error to the operator. */
  readonly report: (error: SyncerError) => void;
  /** Called with STANDBY_VERSION when the standby cannot apply the source's log. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Checks that source and standby run compatible etcd versions, and raises the standby's cluster
 * version after an upgrade.
 */
export class VersionChecker {
  readonly #options: VersionCheckerOptions;
  #mayDiffer = false;

  constructor(options: VersionCheckerOptions) {
    this.#options = options;
  }

  /** The highest cluster version that all standby members support, as major.minor.0. */
  get clusterVersion(): string {
    return `${oldestMinorVersion(this.#standbyVersions)}.0`;
  }

  /** True if all standby members check permissions in nested transactions. */
  get standbyChecksNested(): boolean {
    return allAuthorizeNestedTxns(this.#standbyVersions, this.#options.members().length);
  }

  /** Checks the versions that both clusters last reported. Call it every few seconds. */
  check(): void {
    const { source, standby, members, raiseClusterVersion, report, onFailed } = this.#options;
    const [sourceVersions, standbyVersions] = [source(), this.#standbyVersions];
    try {
      requireCompatibleVersions(sourceVersions, standbyVersions);
    } catch (error) {
      onFailed(toSyncerError(error));
      return;
    }
    const wasReported = this.#mayDiffer;
    this.#mayDiffer = mayDiffer(sourceVersions, standbyVersions);
    if (this.#mayDiffer && !wasReported) {
      const text = `the primary runs ${sourceVersions.join(', ')} and the standby runs ${standbyVersions.join(', ')}`;
      report(new SyncerError('STANDBY_RELEASE_DIFFERS', text));
    }
    if (standbyVersions.length < members().length || standby.body === undefined) return;
    const current = VERSION_RESPONSE.parse(JSON.parse(standby.body)).etcdcluster;
    const next = current ? newClusterVersion(current, standbyVersions) : undefined;
    if (next !== undefined) raiseClusterVersion(next);
  }

  /** The etcd versions of the standby members that have reported one. */
  get #standbyVersions(): readonly string[] {
    const { standby, members } = this.#options;
    return members()
      .map(({ id }) => standby.versionOf(id))
      .filter(version => version !== undefined);
  }
}
