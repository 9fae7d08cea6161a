import type { Finding } from '../../base/errors/finding.ts';
import type { SourceIdentity } from '../../base/model/source-identity.ts';
import type { PathProbe } from '../../base/net/black-hole.ts';
import type { CheckOptions } from '../../check/check.ts';
import type { CheckReport } from '../../check/report.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Context, RunContext } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { SourcePreflightOptions } from '../../preflight/options.ts';
import type { IdentifySource } from '../../server/find-cluster-id.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import type { SourceDriver } from './driver.ts';
import type { ReplicationEnd, RetireResult, SourceEntries } from './stream.ts';

/*
 * The interface between mirror mode and a source. Each folder under src/mirror/sources exports one Source.
 * Its driver (driver.ts) opens a SourceStream (stream.ts), which announces its commit index, and
 * from which the pipeline then reads entries up to that index. A full snapshot is passed as a file
 * in the pending snapshots.
 */

/** The implementation of one value of --source. */
export interface Source {
  readonly identify: IdentifySource;
  readonly preflight: SourcePreflight;
  readonly isAnswering: IsAnswering;
  readonly createDriver: (context: RunContext, options: DriverOptions) => SourceDriver;
  readonly openOffline: OpenOfflineSource;
  /**
   * Throws if the source does not respond, or is known not to continue the checkpoint. It does not
   * join the source.
   */
  readonly verifyHistory: (
    context: Context,
    checkpoint: Checkpoint,
    signal: AbortSignal,
  ) => Promise<void>;
  /** Compares a source that is not etcd with the destination. */
  readonly check?: (config: Config, options: Omit<CheckOptions, 'source'>) => Promise<CheckReport>;
  /** Tests the network to a source that is not etcd for an MTU black hole. */
  readonly pathProbes?: (context: Context) => Promise<readonly PathProbe[]>;
  /**
   * Returns false if the data directory is unusable for this source. It is then emptied, and the
   * destination is compared in full.
   */
  readonly canResume?: (config: Config) => Promise<boolean>;
}

export interface DriverOptions {
  /** Where to keep a copy of a snapshot that the source sends. */
  readonly snapshotOut?: string | undefined;
}

export interface OfflineSourceOptions extends Context {
  readonly clusterId: bigint;
  /** A destination client. */
  readonly client: EtcdClient;
}

/**
 * The entries and data in the data directory, opened for a promotion that cannot connect to the
 * source.
 */
export interface OfflineSource {
  readonly local: LocalState;
  readonly entries: SourceEntries;
  /** Last index received. */
  readonly received: number;
  /** Last local index that is known to be committed. */
  readonly committed: number;
  /** Last index that the source is known to have committed, whether or not it was received. */
  readonly sourceCommitted: number;
  /** See `SourceStream.isContradicted`. */
  readonly isContradicted?: boolean;
  /**
   * Called with the destination's checkpoint. That proves that all entries up to it were committed.
   */
  onCheckpoint(checkpoint: Checkpoint): void;
  /**
   * Releases whatever the source keeps for etcd-syncer, as SourceStream.retire does. The source may
   * be up, although this process does not follow it.
   */
  retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult>;
  close(): Promise<void>;
}

export type OpenOfflineSource = (options: OfflineSourceOptions) => Promise<OfflineSource>;

/**
 * Returns true if a server of the source responds at the configured addresses. Throws if a password
 * or TLS file is unusable.
 */
export type IsAnswering = (
  options: Omit<SourcePreflightOptions, 'isStandalone'>,
) => Promise<boolean>;

/**
 * Checks everything that replicating from the source depends on, without changing it. Returns the
 * source's identity, if it responds.
 */
export type SourcePreflight = (
  options: SourcePreflightOptions,
) => AsyncGenerator<Finding, SourceIdentity | undefined>;
