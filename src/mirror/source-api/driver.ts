import type { Checkpoint } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Route } from '../../server/http/routes.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import type { Contender, ContenderPeriod, PassiveRole } from '../ha/contender.ts';
import type { ElectionFallback } from '../ha/election-fallback.ts';
import type { LearnerRecord } from '../ha/learner-record.ts';
import type { SourceConsumer, SourceStream } from './stream.ts';

/**
 * Opens one kind of source for mirror mode. A driver lives as long as the process.
 *
 * `Data` is what a passive instance keeps open under --ha, and continues from when it becomes
 * active.
 */
export interface SourceDriver<Data = unknown> {
  /** With --ha: the HTTP routes through which passive instances follow this one. */
  readonly routes: readonly Route[];
  /**
   * Number of passive instances that follow this one. Undefined if each reads the source itself.
   */
  readonly followers: number | undefined;
  /** With --ha: how this instance keeps up while another one is active. */
  passive(election: HaElection): PassiveRole<Data>;
  /** With --ha: replaces a shared learner that no instance uses, and returns the new member ID. */
  readonly replaceLearner?: (replacement: LearnerReplacement) => Promise<bigint>;
  /**
   * Starts a period in which this instance writes to the destination. Without --ha there is only
   * one such period, and `period` is undefined.
   */
  activate(signal: AbortSignal, period?: ActivePeriod<Data>): SourceSession;
}

/** With --ha: where the instances of one source elect the active one. */
export interface HaElection {
  readonly clusterId: bigint;
  /** A destination client with short deadlines. */
  readonly client: EtcdClient;
  readonly fallback?: ElectionFallback;
}

/** With --ha: a takeover of the learner while a rehearsing standby allows no election. */
export interface LearnerReplacement {
  readonly clusterId: bigint;
  readonly record: LearnerRecord;
  /** Cancels a replacement that has not changed the source yet. */
  readonly signal: AbortSignal;
  /** Cancels it at any point. */
  readonly stopping: AbortSignal;
}

/** With --ha: a period in which this instance is the active one. */
export interface ActivePeriod<Data> extends ContenderPeriod<Data>, HaElection {
  readonly instance: Pick<Contender<Data>, 'hasLostSource' | 'recordKey' | 'self'>;
}

export interface SourceSession {
  /** Opens the source, calls `start.replicate`, and closes the source again. */
  follow(start: SourceStart): Promise<void>;
  /** Closes the data kept while the instance was passive, unless `follow` has taken it over. */
  release(): Promise<void>;
  /** With --join, removes a learner that cannot be resumed, so that `follow` adds another. */
  rejoin?(): Promise<void>;
  /** Called when the destination has caught up. */
  caughtUp?(): void;
}

/** What mirror mode passes to a source at start-up. `checkpoint` has already been validated. */
export interface SourceStart {
  readonly clusterId: bigint;
  readonly checkpoint: Checkpoint | undefined;
  /**
   * True if a promotion is waiting for the source, and will treat it as down after a few seconds.
   */
  readonly isUrgent: boolean;
  /** Runs work that waits for the source. Its signal is aborted when a promotion continues without the source. */
  awaitSource<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T>;
  /** Rejects if another etcd-syncer replicates in the opposite direction. */
  refuseReversed(): Promise<void>;
  /** Replicates from the open source until the process stops. */
  replicate(source: OpenedSource): Promise<AttemptOutcome>;
}

export interface OpenedSource {
  /** The local copy of the source's data, and the snapshots that wait to be loaded into it. */
  readonly storage: LocalState;
  readonly openStream: (consumer: SourceConsumer) => SourceStream;
  /** Keeps the stream running for the session's next pipeline. Absent if reconnecting costs the source nothing. */
  readonly detach?: () => void;
  /** True if the stream is already running, after a takeover or `detach`. */
  readonly isStarted?: boolean;
}

/** After `rehearsing`, the same instance opens the source again at once. */
export type AttemptOutcome = 'stopped' | 'promoted' | 'rehearsing';
