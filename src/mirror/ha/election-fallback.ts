import type { SyncerError } from '../../base/errors/errors.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { InstanceIdentity, Leader } from './leader-key.ts';

/** Stands in for the destination's keys while the clients of a rehearsal may destroy them. */
export interface ElectionFallback {
  /** During a rehearsal: the instance that was elected last. */
  readonly lastElected: InstanceIdentity | undefined;
  /** The instance that can receive without an election: the learner's holder, or else `lastElected`. */
  readonly receiver: InstanceIdentity | undefined;
  /** Called with each valid leader key. */
  noteLeader(leader: Leader): void;
  /** Returns the rehearsal's checkpoint if one is in progress, and otherwise the result of `read`. */
  checkpointOr(read: () => Promise<Checkpoint | undefined>): Promise<Checkpoint | undefined>;
  /** Returns true if a rehearsal is in progress, and its clients may have caused the failure. */
  excuses(failure: SyncerError): Promise<boolean>;
  /**
   * Returns the other instance that is still active, although no leader key says so.
   *
   * @param isReadable true if this instance can read the destination. One that cannot must soon yield.
   */
  findActive(isReadable: boolean): Promise<Leader | undefined>;
}
