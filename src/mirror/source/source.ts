import type { Finding } from '../../base/errors/finding.ts';
import type { Context, RunContext } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { KeptState } from '../../storage/data-dir/storage.ts';
import type { CheckOptions } from '../check/check.ts';
import type { CheckReport } from '../check/report.ts';
import type { SourceIdentity } from '../writer/refuse-source.ts';
import type { Checkpoint } from '../writer/types.ts';
import type { SourceDriver } from './driver.ts';
import type { End, GivenUp, Steps } from './stream.ts';

/*
 * The interface between mirror mode and a source. Each folder under src/sources exports one Source. Its driver (driver.ts)
 * opens a SourceStream (stream.ts), which reports how far it has got and is then asked for the entries up to there. A full snapshot is
 * handed over as a file among the pending snapshots.
 */

/** A value of --source. */
export interface Source {
  readonly identify: MeetSource;
  readonly preflight: LookAtSource;
  readonly isAnswering: IsAnswering;
  readonly createDriver: (context: RunContext, options: DriverOptions) => SourceDriver;
  readonly openOffline: OpenLeftOver;
  /** Compares a source that is not etcd with the destination. */
  readonly check?: (config: Config, options: Omit<CheckOptions, 'source'>) => Promise<CheckReport>;
  /** Fills in the parts of the configuration that have to be asked of the source. */
  readonly complete?: (context: Context) => Promise<Config>;
  /** Returns false when the data directory is unusable for this source. It is then emptied, and the destination compared. */
  readonly canResume?: (config: Config) => Promise<boolean>;
}

export interface DriverOptions {
  /** Where to keep a copy of a snapshot that the source sends. */
  readonly snapshotOut?: string | undefined;
}

export interface LeftOverOptions extends Context {
  readonly clusterId: bigint;
  /** Client of the destination. */
  readonly client: EtcdClient;
}

/** The data that a source no longer followed has left in the data directory, for a cut-over without the source. */
export interface LeftOver {
  readonly kept: KeptState;
  readonly steps: Steps;
  /** Last index that has come. */
  readonly received: number;
  /** Last index known committed and held here. */
  readonly committed: number;
  /** Last index that the source is known to have committed, whether or not it has come. */
  readonly sourceCommitted: number;
  /** Called with the destination's checkpoint: all entries up to it were committed. */
  met(checkpoint: Checkpoint): void;
  /** Works like SourceStream.retire: the source may be alive, although this process does not follow it. */
  giveUp(end: End, signal: AbortSignal): Promise<GivenUp>;
  close(): Promise<void>;
}

/** Opens the left-over data. Errors: those of its files. */
export type OpenLeftOver = (options: LeftOverOptions) => Promise<LeftOver>;

export interface LookAtSourceOptions extends Context {
  readonly signal: AbortSignal;
  /** Open our ports to see who dials; false when `run` itself listens on them. */
  readonly withInbound: boolean;
}

/** Returns true when a server of the source answers at the configured addresses. Errors: those of passwords and TLS files. */
export type IsAnswering = (options: Omit<LookAtSourceOptions, 'withInbound'>) => Promise<boolean>;

/**
 * Checks all that following the source depends on, and changes nothing there. Returns the source's identity, if it
 * answers.
 */
export type LookAtSource = (
  options: LookAtSourceOptions,
) => AsyncGenerator<Finding, SourceIdentity | undefined>;

/** Identifies the source that answers at the configured addresses. Errors: those of a connection, CONFIG_INVALID. */
export type MeetSource = (context: Context) => Promise<MetSource>;

export interface MetSource {
  readonly clusterId: bigint;
  /** Empty when the source does not name its members to us. */
  readonly memberIds: readonly bigint[];
}
