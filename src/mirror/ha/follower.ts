import type { SyncerError } from '../../base/errors/errors.ts';
import type { PassiveStatus } from '../../status/ha-status.ts';
import type { ClusterIds } from '../../server/same-clusters.ts';
import type { State } from '../../storage/state/state.ts';

/**
 * Keeps the local data of a passive instance up to date under --ha, so that the instance can take
 * over from where the active one stopped. This is not a raft follower.
 */
export interface Follower<Data> {
  readonly status: PassiveStatus;
  readonly state: State;
  /** The error that stopped the follower. Undefined while it is running. */
  readonly failure: SyncerError | undefined;
  /**
   * The source history that the follower's data belongs to. It is an epoch number, which `resync`
   * raises after the source was restored from a backup.
   */
  readonly history: number;
  /**
   * True if the follower is "warm": it keeps up with the active instance, so that a takeover could
   * continue from its data.
   */
  readonly isWarm: boolean;
  /**
   * True if the active instance seems to have lost the source, or has nothing to send because it
   * has no learner.
   */
  readonly suspectsActive: boolean;
  start(): void;
  /**
   * Sets the URL of the active instance to follow. While no instance is active, the previous one is
   * still followed, since it may have more to send.
   */
  follow(url: string, clusters: ClusterIds): void;
  /** Returns true if the follower was warm at any time in the last `agoMs` milliseconds. */
  wasWarm(agoMs: number): boolean;
  /**
   * Drops the data kept from before a resync. Called once the destination matches the new history.
   */
  dropFormerHistory(): Promise<void>;
  /** Stops following, because replication has ended. `stop` is still called later. */
  unfollow(): Promise<void>;
  /** Stops following, makes the data durable, and returns it. The caller must close it. */
  stop(): Promise<Data>;
}
