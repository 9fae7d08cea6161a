import type { Finding } from '../base/errors/finding.ts';
import type { Row } from '../base/errors/state-table.ts';
import type { Side } from '../base/model/side.ts';
import type { CheckOptions } from '../check/check.ts';
import type { PairAccess } from '../clusters/primary/pair-access.ts';
import type { PairReading } from '../clusters/primary/roles.ts';
import type { Context } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import type { SourcePreflightOptions } from '../preflight/options.ts';
import type { PromotionRequest } from '../promotion/types.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { Promotion } from '../server/operations/promotion-queue.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import type { ModeCommands } from './commands.ts';
import type { ClusterFacts, PairAnswers } from './live-cluster.ts';

/**
 * What the commands need of one value of --mode. Nearly every command loads every definition, so a
 * definition imports the code of a job only when that job is asked for.
 */
export interface ModeDefinition {
  /** True if its operations need only the clusters, so that a command can run them in its own process. */
  readonly operatesWithoutService: boolean;
  /** Rejects options that the mode cannot run with. Reads no file. */
  validateOptions(config: Config): void;
  /**
   * Rejects unusable destination credentials early. The mode itself reads them only after it has
   * joined the source.
   */
  validateFiles(config: Config, environment: NodeJS.ProcessEnv): Promise<void>;
  /** Checks everything that `run` depends on, without changing anything. */
  preflight(options: SourcePreflightOptions): AsyncGenerator<Finding>;
  /** Loads the service, and returns the function with which a server creates it. */
  loadService(): Promise<(context: ModeContext) => Mode>;

  /**
   * Applies the reversals of direction that this mode has recorded in the data directory. A user
   * who may not read the directory gets the configured direction.
   */
  inCurrentDirection(context: Pick<Context, 'config' | 'logger'>): Promise<Config>;
  /** Reads both clusters, without a service. Rejects only if the signal is aborted. */
  readPair(context: Context, signal: AbortSignal): Promise<PairReading>;
  /**
   * Returns the options with the standby as the destination, also if the roles are reversed and the
   * data directory is lost.
   *
   * @param isNamed true if flags name the standby. After an interrupted switchover, it may be either cluster.
   */
  findStandby(context: Context, isNamed: boolean): Promise<Config>;
  /** Checks everything that `promote --standby-only` depends on, also while an instance is running. */
  checkStandbyAccess(context: Context): Promise<readonly Finding[]>;
  readonly promotion: ModePromotion;

  /** Resolves the options that depend on the source, such as --prefix=auto. May connect to it. */
  completeConfig?(context: Context): Promise<Config>;

  /** Connects to the standby's client API. */
  openStandby(context: Context): Promise<{ readonly client: EtcdClient } & Disposable>;
  /** Returns access to the primary records of both clusters. */
  openPair(context: Context): Promise<PairAccess>;
  /** False if the standby's user may not read the records. */
  isRehearsing(config: Config, standby: EtcdClient): Promise<boolean>;
  /** Reads what `findPrimary` needs of a cluster besides its checkpoints. */
  readRoleRecords?(
    client: EtcdClient,
    config: Config,
    clusterId: bigint,
  ): Promise<Pick<ClusterFacts, 'view' | 'hasPromotionKey'>>;
  /** Returns the cluster that clients use now, or undefined if the answers cannot tell. */
  findPrimary(config: Config, answers: PairAnswers): Promise<Side | undefined>;

  /** Describes the instance that the standby shows as active under --ha, if any. */
  findActiveInstance(context: Context): Promise<string | undefined>;
  /** Removes the learner that the instances share. Returns undefined if no record could name one. */
  removeSharedLearner?(context: Context): Promise<SharedLearnerRemoval | undefined>;

  /** Returns the state that the data directory records, and the state without any operation. */
  readStoredState(dataDir: DataDir): Promise<{ readonly state: Row; readonly usual: Row }>;
  /** True if the data directory records a rehearsal that has not ended. */
  recordsRehearsal(dataDir: DataDir): Promise<boolean>;
  /** Returns the promoted cluster's last revision before its clients' writes, if the data directory has it. */
  readOpenRevision?(dataDir: DataDir): Promise<number | undefined>;
  /** Returns the cluster that the service has last found at --dest-endpoints, if it looks for one there. */
  knownStandbyId?(config: Config): Promise<bigint | undefined>;

  /** Loads how `check` finds revisions at which both clusters must be equal, if no checkpoint tells. */
  loadAlignment?(): Promise<NonNullable<CheckOptions['align']>>;

  /** The commands and flags that this mode offers, of those that not every mode has. */
  readonly commands: Partial<ModeCommands>;
  /** For those that it lacks: why, or what to do instead. */
  readonly whyNot: Partial<Record<keyof ModeCommands, string>>;
}

export interface SharedLearnerRemoval {
  /** Absent if the recorded learner is no longer a member. */
  readonly memberId?: bigint;
  /** The name of the active instance, if there is one. Its learner has then not been removed. */
  readonly usedBy?: string;
}

/** What `promote` needs of a mode, apart from a running service. */
interface ModePromotion {
  /** What the operator can do instead of a failover while the primary is serving. */
  losslessAlternative(standby: Side): string;
  /**
   * Loads a service that promotes as soon as it runs, for a command that has found none running.
   * Absent if the mode promotes only in a service that stays up.
   */
  loadService?(config: Config, request: PromotionRequest): Promise<(context: ModeContext) => Mode>;
  /** For --standby-only. Rejects with CONFIG_INVALID if the mode cannot meet the request. */
  fromStandby(
    context: Context,
    request: PromotionRequest,
    options: StandbyOnlyOptions,
  ): Promise<StandalonePromotion>;
}

export interface StandbyOnlyOptions {
  /** The source, if the standby has several, or a rehearsal's test has erased every record of it. */
  readonly clusterId?: bigint;
  readonly acceptIncomplete?: boolean;
}

/** A promotion that needs neither a running etcd-syncer nor its data. */
export interface StandalonePromotion
  extends Pick<Promotion, 'status' | 'effective' | 'mirror' | 'skipEffect' | 'cancel'> {
  /** Reports a refusal or failure in `status.error`, or rejects if there is no status to show. */
  run(signal: AbortSignal): Promise<void>;
}
