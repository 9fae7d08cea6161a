import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import type { InstanceInfo } from '../member-lists/instance-info.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import type { LeadingRole, Outcome, ProcessEvent, State } from '../core/role.ts';
import type { Feed } from '../ha/feed.ts';
import type { TakeoverLink } from '../ha/takeover-link.ts';
import type { DirectionStart, OpenSession } from '../operation/host.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import type { ReplicaSessionOptions } from '../session/session.ts';
import type { Promoter } from './promoter.ts';

/** What a direction has opened, and keeps through all its roles. */
export interface DirectionParts {
  readonly source: SourceAccess;
  readonly sourceId: bigint;
  readonly storage: Storage;
  /** For the standby's peer ports. */
  readonly standbyPeers: PeerClient;
  /** The standby's membership when the direction started. */
  readonly cluster: StandbyCluster;
  /** False if the operator has assigned the standby's virtual members to the instances. */
  readonly mayEnrol: boolean;
  readonly start: DirectionStart;
  readonly promoter: Promoter;
  readonly state: () => State;
  /** Only for events that do not stop this direction, which would then wait for itself. */
  readonly dispatch: (event: ProcessEvent) => Promise<void>;
  /** See `SwitchoverSync.ask`. */
  readonly askInstances: () => Promise<void>;
  /** The latest session, until the process leaves the leading roles. */
  readonly opened: () => OpenSession | undefined;
}

/** What an instance has prepared for a session. */
export interface SessionStart
  extends Pick<ReplicaSessionOptions, 'learner' | 'cluster' | 'signal'> {
  /** undefined if no other instance follows the session. */
  readonly ha?: {
    readonly feed: Feed;
    /** The won takeover, if the role began with one. */
    readonly takeover: TakeoverLink | undefined;
    readonly describeInstance: () => InstanceInfo;
    /** See `StandbyNodeOptions`. */
    readonly confirmYield: () => boolean;
  };
}

/** Performs the I/O of the roles, and reports how each one ends. It chooses no role itself. */
export interface Instance {
  /** Performs `joining` or `passive`. */
  wait(): Promise<Outcome>;
  /** Prepares a leading role, has the controller run its session, and cleans up after it. */
  lead(role: LeadingRole, runSession: (start: SessionStart) => Promise<void>): Promise<Outcome>;
  close(): Promise<void>;
}
