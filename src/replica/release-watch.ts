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
  /** Returns the releases of the source's members; none while they are not known. */
  readonly source: () => readonly string[];
  readonly standby: StandbyLink['versions'];
  /** The real members of the standby. */
  readonly members: readonly Member[];
  /** Called with a higher cluster version that the standby can have, until it has it. */
  readonly raiseTo: (version: string) => void;
  /** Reports an error that an operator should know of, and that does not stop us. */
  readonly report: (error: SyncerError) => void;
  /** Called with STANDBY_VERSION when the standby can't apply the source's log. */
  readonly onFailed: (error: SyncerError) => void;
}

/** Follows the releases of source and standby through their upgrades. */
export class ReleaseWatch {
  readonly #options: ReleaseWatchOptions;
  #mayDiffer = false;

  constructor(options: ReleaseWatchOptions) {
    this.#options = options;
  }

  /** The highest cluster version that all members of the standby know, as N.N.0. */
  get clusterVersion(): string {
    return `${oldestLine(this.#running)}.0`;
  }

  /** True when all members of the standby check permissions in nested transactions. */
  get standbyChecksNested(): boolean {
    return allCheckNested(this.#running, this.#options.members.length);
  }

  /** Judges what both sides have told last; to be called every few seconds. */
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
      const text = `the source runs ${theirs.join(', ')}, the standby ${running.join(', ')}`;
      report(new SyncerError('STANDBY_RELEASE_DIFFERS', text));
    }
    if (running.length < members.length || standby.body === undefined) return;
    const current = versionsOf(standby.body).cluster;
    const next = current ? newClusterVersion(current, running) : undefined;
    if (next !== undefined) raiseTo(next);
  }

  /** The releases that the members of the standby run, as far as they have told. */
  get #running(): readonly string[] {
    const { standby, members } = this.#options;
    return members.map(({ id }) => standby.versionOf(id)).filter(version => version !== undefined);
  }
}
