import type { SyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Route } from '../../server/http/routes.ts';
import type { KeptState } from '../../storage/data-dir/storage.ts';
import type { Contender, Lead, PassiveRole } from '../ha/contender.ts';
import type { Checkpoint } from '../writer/types.ts';
import type { SourceConsumer, SourceStream } from './stream.ts';

/**
 * Opens one kind of source for mirror mode, for the life of the process.
 *
 * `Data` is what a passive instance keeps open under --ha, and continues from when it becomes active.
 */
export interface SourceDriver<Data = unknown> {
  /** With --ha: the routes at which passive instances follow this one. */
  readonly routes: readonly Route[];
  /** The passive instances that follow this one; undefined = each reads the source itself. */
  readonly followers: number | undefined;
  /** With --ha: how this instance keeps up while another one writes. */
  passive(election: Election): PassiveRole<Data>;
  /** Starts a period in which this instance writes. Without --ha there is one, and no term. */
  activate(signal: AbortSignal, term?: Term<Data>): SourceSession;
}

/** With --ha: where the instances of one source elect the active one. */
export interface Election {
  readonly clusterId: bigint;
  /** A client of the destination, with short deadlines. */
  readonly client: EtcdClient;
}

/** With --ha: a period in which this instance is the active one. */
export interface Term<Data> extends Lead<Data>, Election {
  readonly instance: Pick<Contender<Data>, 'isDeaf' | 'recordKey' | 'self'>;
}

export interface SourceSession {
  /** Opens the source, calls `start.replicate`, and closes the source again. */
  follow(start: SourceStart): Promise<void>;
  /** Closes the data from the time as a passive instance, unless `follow` has taken it over. */
  release(): Promise<void>;
  /** Repairs the cause of a failure of `follow`, if it can. Returns true when replication is to start again. */
  recover?(error: SyncerError): Promise<boolean>;
  /** Called when the destination has caught up. */
  caughtUp?(): void;
}

/** The start-up of mirror mode, as the source sees it. The checkpoint was validated. */
export interface SourceStart {
  readonly clusterId: bigint;
  readonly checkpoint: Checkpoint | undefined;
  /** True when a promotion is waiting for the source, and treats it as dead after a few seconds. */
  readonly isUrgent: boolean;
  /** Runs work that waits for the source. Its signal is aborted when a promotion continues without the source. */
  awaitSource<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T>;
  /** Rejects when another etcd-syncer replicates in the opposite direction. */
  refuseReversed(): Promise<void>;
  /** Replicates from the open source until the process stops. */
  replicate(source: OpenedSource): Promise<'stopped' | 'promoted'>;
}

export interface OpenedSource {
  readonly storage: KeptState;
  readonly openStream: (consumer: SourceConsumer) => SourceStream;
  /** True when the stream was already started, while this instance was passive. */
  readonly isStarted?: boolean;
}
