import type { Logger } from '../base/logger.ts';
import type { HeldItem } from '../base/model/auth.ts';
import type { IdentifiedSource } from '../base/model/source-identity.ts';
import type { CheckOptions, CompareOptions } from '../check/check.ts';
import type { ProbedSource } from '../check/probed-source.ts';
import type { CheckReport, KeyCheckProgress } from '../check/report.ts';
import type { Context } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import type { RunningSyncer } from '../server/admin-client.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import type { SnapshotMeta } from '../storage/snapshot/snapshot-file.ts';

/** The work of the commands and flags that only some modes offer, by the names that the operator types. */
export interface ModeCommands {
  readonly bootstrap: {
    fromSnapshot(options: BootstrapOptions): Promise<Job<BootstrapReport>>;
    buildStandby(options: NewStandbyOptions): Promise<Job<NewStandbyReport>>;
    /** @param snapshotOut where the service keeps a copy of a snapshot that the source sends */
    loadService(snapshotOut: string | undefined): Promise<(context: ModeContext) => Mode>;
  };
  /** @param known the clusters' revisions, if the caller has read them and found the standby empty */
  lift(context: Context, known?: Revisions): Promise<LiftPlan>;
  /** @param active the instance to ask, unless the data directory's own changes are wanted */
  auth(dataDir: DataDir, active: RunningSyncer | undefined): Promise<HeldChanges>;
  /** @param context with the configuration as the operator wrote it */
  adopt(context: Context, options: AdoptOptions): Promise<AdoptReport | 'adopted-before'>;
  /** @param confirm called once before any change. It returns false for a dry run. */
  release(
    context: Context,
    confirm: (plan: ReleaseReport) => Promise<boolean>,
    signal: AbortSignal,
  ): Promise<ReleaseReport>;
  /** @param context with the configuration as the operator wrote it */
  'leave --release-standby'(context: Context, signal: AbortSignal): Promise<ReleasedStandby>;
  /** Throws if the standby's state rules out a repair, which the service makes. */
  'check --repair'(config: Config, standby: EtcdClient): Promise<void>;
  /** Compares by hashes. Returns undefined unless all are equal: the caller must then read the keys. */
  'check --yes'(options: HashOptions): Promise<KeyCheckProgress | undefined>;
  readonly 'check --snapshot': {
    identifySource(context: Context): Promise<IdentifiedSource>;
    /** Loads the file for the duration of `use`, which may compare it with several members. */
    withSnapshot<T>(
      path: string,
      options: SnapshotOptions,
      use: (compare: (options: CompareOptions) => Promise<CheckReport>) => Promise<T>,
    ): Promise<T>;
  };
  readonly '--source=zookeeper': {
    check(config: Config, options: Omit<CheckOptions, 'source'>): Promise<CheckReport>;
    openProbed(
      config: Config,
      logger: Logger,
    ): Promise<{ readonly probed: ProbedSource } & Disposable>;
    /** For `leave --delete-keys`, which holds the data directory's lock. `approve` rejects to change nothing. */
    deleteCopy(
      context: Context,
      approve: (counts: CopyCounts) => Promise<void>,
      signal: AbortSignal,
    ): Promise<DeletedCopy>;
  };
}

interface Job<Report> {
  run(): Promise<Report>;
  stop(): void;
}

export interface Revisions {
  readonly source: number;
  readonly destination: number;
}

export interface LiftPlan {
  /** How the standby's revision compares with the primary's, for programs and for people. */
  readonly state: string;
  readonly text: string;
  /** Absent if the standby's revision is high enough. */
  readonly lift?: {
    /** The commands that save the running standby to `file`. */
    readonly save: readonly string[];
    readonly file: string;
    readonly members: readonly { readonly name: string; readonly peerUrls: readonly string[] }[];
    /** The revision at which the members are to be restored, and how far that is above the present one. */
    readonly target: number;
    readonly increase: number;
  };
}

/** The changes to users and roles that replication has moved past without applying them. */
export interface HeldChanges {
  readonly items: readonly HeldItem[];
  /** Returns the number of changes that were resolved. */
  resolve(subject: string): number | Promise<number>;
}

export interface BootstrapOptions extends Context {
  /**
   * Path of a file from `etcdctl snapshot save` or `etcdutl`, or of a copy of a member's database.
   */
  readonly snapshot: string;
  /**
   * The source's cluster ID, for a source that is unreachable. If undefined, the source is queried.
   */
  readonly clusterId: bigint | undefined;
  /** Report what would change, and write nothing. */
  readonly dryRun: boolean;
}

export interface BootstrapReport {
  readonly changed: boolean;
  readonly clusterId: bigint;
  readonly index: number;
  readonly revision: number;
  /**
   * The changes that a dry run found. Undefined after a real run, or if there was nothing to
   * compare.
   */
  readonly preview: SeedingPreview | undefined;
  /** The source index that the destination's checkpoint records afterwards. */
  readonly checkpoint: number;
  /** Number of puts and deletes sent to the destination. */
  readonly operations: number;
  /**
   * True if the destination still has to be compared with the source, and this snapshot is too old
   * for that. `run` does the comparison.
   */
  readonly comparisonDue: boolean;
}

/** Counts of the changes that seeding would make at the destination. */
export interface SeedingPreview {
  /** Number of keys in the snapshot that pass the filter. */
  readonly keys: number;
  readonly puts: number;
  readonly deletes: number;
  readonly leaseGrants: number;
  /** Number of changes to users and roles. Undefined if auth is not replicated. */
  readonly authChanges: number | undefined;
}

export interface NewStandbyOptions extends Context, Pick<BootstrapOptions, 'clusterId'> {
  /** Path of a snapshot of the source. If undefined, one is downloaded. */
  readonly snapshot: string | undefined;
  /** Path of the database file to create. */
  readonly out: string;
  /** The standby's initial revision. The default is far above the source's. */
  readonly revision: number | undefined;
}

export interface NewStandbyReport {
  readonly clusterId: bigint;
  /** Index of the last source entry that the standby contains. */
  readonly index: number;
  readonly sourceRevision: number;
  /** The standby's initial revision. */
  readonly revision: number;
  readonly bytes: number;
  readonly isAuthOn: boolean;
  /**
   * Describes the source's users, roles and auth settings that were not copied to the standby. They
   * are held.
   */
  readonly held: readonly string[];
}

export interface CopyCounts {
  readonly own: number;
  /** The keys in the replicated ranges that other clients have written. */
  readonly others: number;
}

export interface DeletedCopy extends CopyCounts {
  /** The folder with the deleted keys, if there were any. */
  readonly saved: string | undefined;
}

/** The flags of `etcd-syncer adopt`. */
export interface AdoptRequest {
  readonly overwrite?: bigint | undefined;
  readonly force?: boolean | undefined;
}

/** The result of `adopt --json`. */
export interface AdoptReport {
  readonly source: string;
  readonly destination: string;
  readonly members: readonly string[];
  /** These two describe the destination's data. They are absent if an earlier run has planned. */
  readonly origin?: string;
  readonly contents?: string;
  readonly virtual_members: readonly string[];
  readonly warnings: readonly string[];
  readonly adopted: boolean;
  /** The snapshot of the destination's former data. */
  readonly saved?: string | undefined;
}

export interface AdoptOptions extends AdoptRequest {
  readonly dryRun?: boolean | undefined;
  /** Called before any change. It throws to decline. */
  readonly confirm: (plan: AdoptReport) => Promise<void>;
  /** Rolls the adoption back. */
  readonly signal: AbortSignal;
}

/** The result of `release --json`. */
export interface ReleaseReport {
  readonly cluster_id: string;
  readonly members: readonly string[];
  /** The peer URLs of the virtual members that were found. */
  readonly virtual_members: readonly string[];
  readonly released: boolean;
  readonly warnings: readonly string[];
}

export interface LearnerRemoval {
  readonly removed: readonly bigint[];
  /** The other learners without client URLs, which may be those of lost instances. */
  readonly kept: readonly bigint[];
}

export interface ReleasedStandby {
  readonly clusterId: bigint;
  readonly members: string;
  /** False if it had no virtual members. */
  readonly wasStandby: boolean;
  /** undefined if the source is down. */
  readonly learners: LearnerRemoval | undefined;
}

export interface HashOptions {
  readonly source: EtcdClient;
  readonly standby: EtcdClient;
  /** Called with the endpoint of a standby member whose hash differs from the primary's. */
  readonly onDiffering?: (endpoint: string) => void;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

export interface SnapshotOptions {
  /** Returns the ID of the cluster that the snapshot was taken from. */
  readonly identify: (meta: SnapshotMeta) => Promise<bigint>;
  /** Holds the store if the temporary folder is not writable. */
  readonly dataDir: string;
  readonly signal: AbortSignal;
}
