import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { versionsOf } from '../sources/raft/member-answers.ts';
import type { StandbyLink } from './peer/standby-link.ts';
import {
  allCheckNested,
  mayDiffer,
  newClusterVersion,
  oldestLine,
  refuseVersions,
} from './versions.ts';

interface ReleaseWatchOptions {
  /** Returns the etcd versions of the source's members; empty while they are unknown. */
  readonly source: () => readonly string[];
  readonly standby: StandbyLink['versions'];
  /** The real members of the standby. */
  readonly members: readonly Member[];
  /**
   * Called when the standby's cluster version can be raised, and on every check until it has been.
   */
  readonly raiseTo: (version: string) => void;
  /** Reports a non-fatal error to the operator. */
  readonly report: (error: SyncerError) => void;
  /** Called with STANDBY_VERSION when the standby cannot apply the source's log. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Checks that source and standby run compatible etcd versions, and raises the standby's cluster
 * version after an upgrade.
 */
export class ReleaseWatch {
  readonly #options: ReleaseWatchOptions;
  #mayDiffer = false;

  constructor(options: ReleaseWatchOptions) {
    this.#options = options;
  }

  /** The highest cluster version that all standby members support, as major.minor.0. */
  get clusterVersion(): string {
    return `${oldestLine(this.#running)}.0`;
  }

  /** True if all standby members check permissions in nested transactions. */
  get standbyChecksNested(): boolean {
    return allCheckNested(this.#running, this.#options.members.length);
  }

  /** Checks the versions that both clusters last reported. Call it every few seconds. */
  compare(): void {
    const { source, standby, members, raiseTo, report, onFailed } = this.#options;
    const [theirs, running] = [source(), this.#running];
    try {
      refuseVersions(theirs, running);
    } catch (error) {
      onFailed(toSyncerError(error));
      return;
    }
    const wasTold = this.#mayDiffer;
    this.#mayDiffer = mayDiffer(theirs, running);
    if (this.#mayDiffer && !wasTold) {
      const text = `the source runs ${theirs.join(', ')} and the standby runs ${running.join(', ')}`;
      report(new SyncerError('STANDBY_RELEASE_DIFFERS', text));
    }
    if (running.length < members.length || standby.body === undefined) return;
    const current = versionsOf(standby.body).cluster;
    const next = current ? newClusterVersion(current, running) : undefined;
    if (next !== undefined) raiseTo(next);
  }

  /** The etcd versions of the standby members that have reported one. */
  get #running(): readonly string[] {
    const { standby, members } = this.#options;
    return members.map(({ id }) => standby.versionOf(id)).filter(version => version !== undefined);
  }
}
