import type { Position } from '../../base/model/position.ts';
import type { Config } from '../../config/options.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { InstanceInfo } from '../member-lists/instance-info.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import type { ProcessEvent, Slot } from '../core/role.ts';
import type { Claim } from '../core/types.ts';
import type { StandbyConnection } from '../peer/standby-connection.ts';
import type { PromotableStandby } from '../promote/promotable-standby.ts';
import type { DirectionStore } from '../records/direction-store.ts';
import type { ReplicaSession } from '../session/session.ts';

/** A session, and the steps of a promotion that run in it. */
export interface OpenSession {
  readonly session: ReplicaSession;
  readonly promotable: PromotableStandby;
}

/** Passes a fenced cluster to the session that claims it. */
export interface Handover {
  readonly claim: Claim;
  /** The fence's streams. */
  readonly connection: StandbyConnection;
  /** Ends the fence, and leads the cluster until its new source is being promoted. */
  readonly lead: (session: ReplicaSession, describeInstance?: () => InstanceInfo) => Promise<void>;
  /** Called after each write of the leader's record, before it takes effect. */
  readonly onRecord: () => Promise<void>;
}

/** What an operation already knows about a direction that it needs. */
export interface DirectionStart {
  /** By default, that of the recorded direction. */
  readonly config?: Config;
  /** These memberships replace discovery and joining. */
  readonly planned?: { readonly learner: LearnerMembership; readonly cluster: StandbyCluster };
  readonly handover?: Handover;
  /** The source, if it is open already. The direction closes it. */
  readonly source?: SourceAccess | undefined;
  /**
   * The last source entry that the standby already has. An empty log starts there, so that neither
   * the learner nor the members need a snapshot.
   */
  readonly logStart?: Position | undefined;
}

/** What the steps of an operation use of the controller. They start and stop nothing themselves. */
export interface OperationHost {
  readonly store: DirectionStore;
  /** True while a rehearsal's learner receives the source's log. */
  readonly isReceiving?: boolean;
  /** True while a rehearsal keeps a snapshot of the source, and the log after it. */
  readonly hasBase?: boolean;
  /** See `Protection.hasFirstBase`. */
  readonly hasFirstBase?: boolean;
  /** True if the current direction has ended, because its standby has been promoted. */
  readonly isPromoted?: boolean;
  /** Reports an event, and resolves once its commands (../core/role.ts) have been carried out. */
  dispatch(event: ProcessEvent, start?: DirectionStart): Promise<void>;
  sessionIn(slot: Slot): OpenSession | undefined;
  waitForSession(slot: Slot, signal: AbortSignal): Promise<OpenSession>;
  /** Resolves once the direction that is now in that slot has stopped. Never rejects. */
  stopped(slot: Slot): Promise<void>;
  /** Sends the record to the other instances under --ha. See ../switchover/sync.ts. */
  readonly sync:
    | { share(): Promise<void>; announce(signal: AbortSignal): Promise<readonly string[]> }
    | undefined;
}
