import { addRaftEntries } from '../../../client-apps/survey/tokens.ts';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthState, KeyRecord } from '../../../base/model/changes.ts';
import { isDubboDirectory } from '../../../base/model/dubbo.ts';
import type { Position } from '../../../base/model/position.ts';
import { startTask } from '../../../base/tasks.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import {
  REPLICATING,
  seedingOf,
  seedingProgressOf,
  withSeedingProgress,
} from '../../../checkpoint/stage.ts';
import type { Checkpoint, Progress, SeedingProgress } from '../../../checkpoint/types.ts';
import type { Permit } from '../../../clusters/overwrite/gate.ts';
import { visibleLeaseIds } from '../../../etcd/client/leases.ts';
import { readKey } from '../../../etcd/client/read-key.ts';
import { targetPages } from '../../../etcd/paging/key-pages.ts';
import type { KeyContent, KeyPage } from '../../../etcd/paging/page-cursor.ts';
import { isSessionLease, type Ownership, ownershipOf } from '../../../ownership/ownership.ts';
import { renamedAuth } from '../../../ownership/renamed-auth.ts';
import type { AccessGuard } from '../auth/access-guard.ts';
import { tryReadUsers } from '../auth/save-auth.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import { type ConfirmedState, leasedKeys, leaseIdsOf } from '../leases/lease-recovery.ts';
import { LeaseScope } from '../leases/lease-scope.ts';
import { isInSeries } from '../leases/lease-series.ts';
import { leaseGroups, recreateLeases } from '../leases/recreate.ts';
import type { DestinationParts } from '../parts.ts';
import { difference } from '../planner/difference.ts';
import { fitsRequest, type KeyOp, OpBuffer, opOf, splitOps } from '../planner/key-op.ts';
import { liveLeases, statePages } from '../state-pages.ts';
import { findBackup, keysThatDiffer } from './backup.ts';
import { ChangedKeys, type Comparison } from './changed-keys.ts';
import { KeySave } from './key-save.ts';
import { LogPadding } from './log-padding.ts';
import { PipelinedBatches } from './pipelined-batches.ts';
import { revisionsAfterState } from './recent-writes.ts';
import { saveKeys } from './save-keys.ts';
import { saveReasonOf } from './save-reason.ts';
import { seedAuth } from './seed-auth.ts';
import { chooseSeedingStart, NO_KEY, withCause } from './seeding-start.ts';
import { UnsavedWrites, unsavedWriteError } from './unsaved-writes.ts';

const GRANTS_AT_ONCE = 1_000;
const LOOKUPS_IN_FLIGHT = 64;
/** The state file's mapped memory is released after this many chunks, of up to 1 MiB each. */
const CHUNKS_PER_RELEASE = 48;
/**
 * The progress record stores at most this many bytes of the last key reached. It is sent with every
 * batch, in the checkpoint and in the compare on its previous value, and must fit next to the keys.
 * Truncating is safe: a prefix sorts before the key, so a restart only repeats some comparisons.
 */
const MAX_MARK_BYTES = 512;

interface SeedingOptions {
  readonly commits: GuardedCommits;
  readonly signal: AbortSignal;
  /** Returns the number of lease recoveries so far. */
  readonly recoveries: () => number;
  readonly access: AccessGuard | undefined;
}

/** The keys that make up a snapshot's state, each of them once. */
export interface Rows {
  readonly batches: AsyncIterable<readonly { key: ByteString; record: KeyRecord }[]>;
  /** Returns the progress so far, in the unit of `onProgress`. */
  readonly done: () => number;
  /** The snapshot's users and roles, which the state lacks until the rows have been read. */
  readonly auth: AuthState;
}

export interface SeedingTarget {
  /** The position to bring the destination to. */
  readonly position: Position;
  readonly state: ConfirmedState;
  /**
   * Returns the state at the destination's checkpoint, or undefined if it is not available. Called
   * once all earlier entries are confirmed.
   */
  readonly before: () => ConfirmedState | undefined;
  /**
   * Used if `before` returns no state. Returns the source's data at some other position. What it
   * contains was replicated, and so may be deleted at the destination.
   */
  readonly owned?: () => ConfirmedState | undefined;
  /** The last entry in `owned`. Keys that were written for later entries count as replicated too. */
  readonly ownedIndex?: number;
  /**
   * The source's data from before the last `resync`, as far as it was written to the destination.
   * Used like `owned`.
   */
  readonly former?: ConfirmedState | undefined;
  /** Source keys that were deleted by entries after the checkpoint. They count as replicated. */
  readonly deleted?: ReadonlySet<ByteString>;
  /**
   * Only for an empty destination: the rows that make up `state`. `state` has its leases from the
   * start, and everything else once the rows have been read.
   */
  readonly rows?: Rows;
  /** Lists the folders in which failbacks have saved the destination. */
  readonly backupFolders?: (() => Promise<readonly string[]>) | undefined;
  /** Releases the mapped memory of the file behind `state`. Called while it is not being read. */
  readonly releaseMapped?: () => Promise<void>;
  /**
   * Called with the number of rows sent or keys compared, and the number of writes that they
   * caused. `total` is given if only some keys are compared.
   */
  readonly onProgress: (done: number, writes: number, total?: number) => void;
  /** Called if sending the rows was not enough, and all keys are compared afterwards. */
  readonly onComparing?: () => void;
}

export interface SeedingReport {
  /** What the snapshot was compared with; `nothing` if the rows were sent as they were read. */
  readonly base: SeedingProgress['base'] | 'nothing';
  /** The keys compared and written by this process, excluding earlier runs. */
  readonly compared: number;
  readonly puts: number;
  readonly deletes: number;
}

/**
 * Brings the destination to a snapshot by writing the difference. A key that the snapshot has is
 * never deleted, even temporarily. The checkpoint keeps its old position until everything is
 * written. Meanwhile it records the last key reached, so that a restart can resume.
 *
 * ownership.ts decides which data is foreign.
 */
export class Seeding {
  readonly #destination: DestinationParts;
  readonly #options: SeedingOptions;
  readonly #target: SeedingTarget;
  /** Leases whose TTL differs in the snapshot. etcd cannot change a TTL, so they are recreated. */
  readonly #changedLeases = new Set<bigint>();
  /** Leases that the destination has with an unknown TTL, and their TTLs at the source. */
  readonly #unknownLeases: [id: bigint, ttl: number][] = [];
  /** The destination revisions that this pair has written, but that no state reflects. */
  #recentRevisions: ReadonlySet<number> = new Set();
  /** The leases of the keys that were found with such a revision. */
  readonly #recentLeases = new Set<bigint>();
  #progress: SeedingProgress;
  /** The state that the destination is known to hold; undefined if its keys must be read. */
  #destinationState: ConfirmedState | undefined;
  /**
   * A state that this pair has written to the destination. Its keys, users and roles may be
   * deleted, and its leases revoked.
   */
  #replicatedState: ConfirmedState | undefined;
  /**
   * The destination's users and roles, with permissions under the destination's prefix; undefined
   * if they must be read.
   */
  #authBefore: AuthState | undefined;
  /** The snapshot that a failback has taken of the destination, if this host has it. */
  #backup: string | undefined;
  readonly #buffer: OpBuffer;
  #compared = 0;
  #puts = 0;
  #deletes = 0;
  /** True if sending the snapshot's rows was enough, so no keys had to be compared. */
  #isFilled = false;
  #chunks = 0;
  readonly #batches: PipelinedBatches;
  readonly #padding: LogPadding;

  constructor(parts: DestinationParts, options: SeedingOptions, target: SeedingTarget) {
    this.#destination = parts;
    this.#options = options;
    this.#target = target;
    this.#buffer = new OpBuffer(parts.limits);
    this.#batches = new PipelinedBatches(options.commits, options.signal);
    this.#padding = new LogPadding(count => addRaftEntries(parts.client, count), parts.logger);
    this.#progress = { ...target.position, reached: NO_KEY, base: 'state' };
  }

  async run(permit: Permit<'comparison'>): Promise<void> {
    const { leases, filter, logger } = this.#destination;
    const { commits, access } = this.#options;
    const checkpointState = this.#target.before();
    const { former, owned } = this.#target;
    this.#replicatedState =
      checkpointState ?? former ?? (this.#hasWrittenThisHistory ? owned?.() : undefined);
    this.#backup = await this.#findBackup();
    await using save = this.#beginSave(permit);
    const existingLeases = await this.#listDestinationLeases();
    const interrupted = seedingProgressOf(commits.checkpoint);
    const { progress, before, authBefore } = chooseSeedingStart(
      interrupted,
      this.#target,
      checkpointState,
      existingLeases,
      commits.doubt !== undefined,
    );
    this.#progress = withCause(progress, interrupted);
    this.#destinationState = before;
    this.#authBefore = authBefore && renamedAuth(authBefore, filter);
    const { base, reached } = progress;
    logger.info({ ...this.#target.position, base, resumed: reached !== NO_KEY }, 'seeding');
    this.#warnOfMerge();
    // Write the progress record first. Once a lost lease is granted again, nothing else shows that
    // its keys are missing, or that users and roles are ahead of the checkpoint.
    const { auth } = this.#target.rows ?? this.#target.state;
    if ((base === 'destination' || auth.enabled) && reached === NO_KEY) {
      await commits.commit(this.#checkpoint(this.#progress), new Map());
    }
    await this.#grantLeases(existingLeases);
    leases.start();
    await this.#findShortLeases();
    // Auth is enabled before the first key that it protects, and disabled after the last one is gone.
    if (auth.enabled) await this.#writeAuth(auth, save);
    else if (!this.#hasWritten) await access?.beginFirstCopy(auth);
    await access?.untilSafe();
    this.#isFilled = await this.#fill();
    if (!this.#isFilled) await this.#writeKeys(save);
    await this.#padding.drain();
    await this.#recreateChangedLeases();
    if (!auth.enabled) await this.#writeAuth(auth, save);
    await this.#revokeLeases(existingLeases);
    await commits.commit(this.#checkpoint(undefined), new Map());
    logger.info({ ...this.#target.position, ...this.report }, 'seeded');
  }

  get report(): SeedingReport {
    return {
      base: this.#isFilled ? 'nothing' : this.#progress.base,
      compared: this.#compared,
      puts: this.#puts,
      deletes: this.#deletes,
    };
  }

  /** `failback` may have run on another host, and that host may be lost by now. */
  async #findBackup(): Promise<string | undefined> {
    const { logger } = this.#destination;
    const { savedRevision, savedCrc } = seedingOf(this.#acquired) ?? {};
    if (savedRevision === undefined) return undefined;
    let reason = 'it is on another host, or has been lost or damaged';
    try {
      const folders = (await this.#target.backupFolders?.()) ?? [];
      const path = await findBackup(folders, { savedRevision, savedCrc });
      if (path !== undefined) return path;
    } catch (error) {
      reason = errorText(error);
    }
    const text = "the failback's save is not at hand, so the keys that differ are saved again";
    logger.warn({ code: 'OLD_SOURCE_UNSAVED', reason }, text);
    return undefined;
  }

  /** Call it before the checkpoint gets this comparison's progress record. */
  #beginSave({ warning }: Permit<'comparison'>): KeySave | undefined {
    const { doubt = this.#acquired.doubt } = this.#options.commits;
    const checkpoint = { ...this.#acquired, doubt };
    const reason = saveReasonOf(checkpoint, warning, this.#backup !== undefined);
    const [data, replicated] = [this.#target.state, this.#replicatedState];
    return reason && new KeySave(this.#destination, { checkpoint, data, replicated, reason });
  }

  async #listDestinationLeases(): Promise<Set<bigint>> {
    const { client } = this.#destination;
    const { commits } = this.#options;
    const candidates = () => [
      ...leaseIdsOf(this.#target.state),
      ...leaseIdsOf(this.#replicatedState),
    ];
    return await commits.retry('list leases', () => visibleLeaseIds(client, candidates));
  }

  /** True until the destination has received its first entry or complete snapshot. */
  get #hasNoPosition(): boolean {
    return (this.#options.commits.checkpoint?.index ?? 0) === 0;
  }

  /** A destination that has failed over has the pair's data, even if it has no position. */
  get #hasWrittenThisHistory(): boolean {
    const succession = seedingProgressOf(this.#options.commits.checkpoint)?.succession;
    return !this.#hasNoPosition || succession !== undefined;
  }

  /**
   * True if this pair has written to the destination before, even if a `resync` has since reset the
   * position.
   */
  get #hasWritten(): boolean {
    return (
      this.#hasWrittenThisHistory || this.#options.commits.checkpoint?.policy.history !== undefined
    );
  }

  async #grantLeases(existingLeases: ReadonlySet<bigint>): Promise<void> {
    const { leases } = this.#destination;
    const { commits, signal } = this.#options;
    let missing = new Map<bigint, number>();
    const grant = async (): Promise<void> => {
      await commits.retry('grant leases', () => leases.grant(missing));
      missing = new Map();
      signal.throwIfAborted();
    };
    const { state } = this.#target;
    const scope = this.#leaseScope;
    const wanted = [...state.leases()];
    using task = startTask('granting leases', 'leases', wanted.length);
    for (const [id, { ttl }] of wanted) {
      const isNeeded = scope.needs(id, state);
      if (existingLeases.has(id)) this.#adoptLease(id, ttl, isNeeded);
      else if (isNeeded || this.#isNewLease(id)) missing.set(id, ttl);
      if (missing.size >= GRANTS_AT_ONCE) await grant();
      task.advance();
    }
    await grant();
  }

  /**
   * Clients of the destination may have granted a lease without --lease-ttl-floor: before a failback,
   * or after a promotion that was taken back.
   */
  async #findShortLeases(): Promise<void> {
    const { leases } = this.#destination;
    using task = startTask("reading the leases' TTLs", 'leases', this.#unknownLeases.length);
    await inParallel(this.#unknownLeases.splice(0), LOOKUPS_IN_FLIGHT, async ([id, ttl]) => {
      // An undo has just adopted the leases, and their keepalives reveal the TTLs faster than lookups.
      const isKnown = this.#progress.undo && leases.has(id) && !leases.isUnverified(id);
      const isRight = async (): Promise<boolean> =>
        isKnown
          ? leases.isLongEnough(leases.ttlOf(id, ttl), ttl)
          : await leases.hasLongEnoughTtl(id, ttl);
      if (!(await this.#options.commits.retry('look up a lease', isRight)))
        this.#changedLeases.add(id);
      task.advance();
    });
  }

  #adoptLease(id: bigint, ttl: number, isNeeded: boolean): void {
    const { leases } = this.#destination;
    if (!leases.has(id)) leases.adopt(id, ttl);
    if (!isNeeded) return;
    leases.markInUse(id);
    const before = this.#destinationState?.getLease(id);
    if (before !== undefined && !leases.isSameTtl(before.ttl, ttl)) this.#changedLeases.add(id);
    if (this.#destinationState === undefined) this.#unknownLeases.push([id, ttl]);
  }

  /**
   * True if this pair has definitely not granted the lease before, so it cannot have expired at the
   * destination.
   */
  #isNewLease(id: bigint): boolean {
    if (!this.#hasWritten) return true;
    return this.#replicatedState !== undefined && this.#replicatedState.getLease(id) === undefined;
  }

  /** Decides which leases this pair needs. With a key filter, only those with replicated keys. */
  get #leaseScope(): LeaseScope {
    return new LeaseScope(this.#destination.filter, this.#options.commits.checkpoint);
  }

  get #ownership(): Ownership {
    const { filter } = this.#destination;
    const { commits } = this.#options;
    return ownershipOf(filter, commits.checkpoint);
  }

  /**
   * After --on-nonempty=merge, a key that the snapshot lacks is kept as foreign unless a local
   * state contains it. Warns when no such state is available, because keys that the source has
   * deleted then stay behind.
   */
  #warnOfMerge(): void {
    if (this.#ownership.keys) return;
    const { logger } = this.#destination;
    const { index } = this.#target.position;
    const begun = this.#interruptedSnapshotIndex;
    if (begun !== undefined) {
      logger.warn(
        { begun, index },
        'seeding from another snapshot was interrupted: keys that it wrote and the primary has since deleted look like foreign keys, and are kept. To remove them, stop, finish seeding from that snapshot, and then use this one',
      );
    } else if (this.#hasWritten && this.#replicatedState === undefined && !this.#isAtCheckpoint) {
      logger.warn(
        '--on-nonempty=merge: keys that the primary deleted recently may look like foreign keys, and stay at the standby. Look for them there and delete them manually',
      );
    }
  }

  /**
   * True if the progress record requests a comparison at the destination's own position. No entry
   * is skipped then, so the source's later deletes still reach the destination.
   */
  get #isAtCheckpoint(): boolean {
    const { index } = this.#acquired;
    const seeding = seedingProgressOf(this.#acquired);
    return seeding !== undefined && seeding.index > 0 && seeding.index <= index;
  }

  /**
   * The index of another snapshot that was partly written. No local state records which keys it
   * added.
   */
  get #interruptedSnapshotIndex(): number | undefined {
    const { index } = this.#acquired;
    const seeding = seedingProgressOf(this.#acquired);
    // A progress record at or before the checkpoint only requests a full comparison.
    if (seeding === undefined || seeding.index <= index) return undefined;
    // Only an older snapshot matters, because finishing it would establish which keys belong to
    // this pair.
    return seeding.index < this.#target.position.index ? seeding.index : undefined;
  }

  #mayDelete(key: ByteString, content: KeyContent): boolean {
    const { filter, recentDeletes } = this.#destination;
    const { lease, revision = 0 } = content;
    if (this.#destinationState !== undefined || this.#ownsUnknown(key, content)) return true;
    if (this.#recentRevisions.has(revision) || this.#isInOwnSeries(lease)) return true;
    if (isSessionLease(lease, filter, this.#target.state)) return true;
    const isFromBefore = revision < (this.#progress.succession ?? 0);
    const reached = this.#options.commits.checkpoint?.index ?? 0;
    if (isFromBefore && recentDeletes?.mayBeLost(key, reached)) return true;
    const sourceKey = filter.unmap(key);
    if (this.#target.deleted?.has(sourceKey) === true) return true;
    return this.#replicatedState?.getKey(sourceKey) !== undefined;
  }

  /**
   * True if a key counts as this pair's without evidence. No operator has asked for the comparison after
   * a destination failover, so in a service registry that spares whatever a client may have written.
   */
  #ownsUnknown(key: ByteString, { value, revision = 0 }: KeyContent): boolean {
    const { succession } = this.#progress;
    if (!this.#ownership.keys) return false;
    if (succession === undefined || !this.#destination.filter.sharesKeys) return true;
    const { hasOtherWriters } = this.#options.commits.checkpoint ?? {};
    return !hasOtherWriters && revision < succession && !isDubboDirectory(key, value);
  }

  /** After a failback, an etcd cluster's own clients may hold leases of the same series. */
  #isInOwnSeries(lease: bigint): boolean {
    const isUnique = this.#destination.filter.sharesKeys || this.#progress.succession !== undefined;
    return isUnique && isInSeries(lease, this.#options.commits.checkpoint?.leaseSeries);
  }

  /** Returns true if the operation's key is bound to a lease of another client. */
  #isForeign({ expectedLease = 0n }: KeyOp): boolean {
    if (expectedLease === 0n || this.#recentLeases.has(expectedLease)) return false;
    if (this.#isInOwnSeries(expectedLease)) return false;
    return ![this.#target.state, this.#replicatedState, this.#destinationState].some(
      state => state?.getLease(expectedLease) !== undefined,
    );
  }

  /**
   * Sends the snapshot's rows to an empty destination as they are read. Returns false if the keys
   * must still be compared: there are no rows to send, or a lease was lost along with its keys.
   * In that case, and after an interruption, the checkpoint keeps the
   * progress record that requests a full comparison.
   */
  async #fill(): Promise<boolean> {
    const { filter } = this.#destination;
    const { signal, recoveries } = this.#options;
    const { state, rows, onProgress } = this.#target;
    if (rows === undefined) return false;
    const recoveriesBefore = recoveries();
    const liveLease = liveLeases(state);
    // The caller found the destination empty, but a batch that was in flight then may have been
    // committed since. The rows must be read even in that case, because reading them loads the
    // state.
    const isEmpty = this.#hasNoPosition;
    let read = 0;
    for await (const batch of rows.batches) {
      for (const { key, record } of isEmpty ? batch : []) {
        const mapped = filter.map(key);
        if (mapped === undefined) continue;
        const op = opOf(record, liveLease);
        // `expectedLease` spares a key that one of the destination's own clients has bound to a lease.
        this.#add(mapped, filter.sharesKeys ? { ...op, expectedLease: 0n } : op);
        if (this.#buffer.isFull) await this.#flush(NO_KEY);
      }
      read += batch.length;
      onProgress(rows.done(), this.#puts + this.#deletes);
      signal.throwIfAborted();
    }
    await this.#flush(NO_KEY);
    await this.#batches.drain();
    if (!isEmpty || recoveries() !== recoveriesBefore) {
      this.#target.onComparing?.();
      return false;
    }
    this.#compared = read;
    return true;
  }

  async #writeKeys(save: KeySave | undefined): Promise<void> {
    const { client, filter } = this.#destination;
    const { commits, signal } = this.#options;
    const { onProgress } = this.#target;
    const read = (key: ByteString) => commits.retry('read a key', () => readKey(client, key));
    const saving = { filter, read, progress: this.#progress, replicated: this.#replicatedState };
    const { existing, wanted, total } = await this.#comparison();
    const mayDelete = this.#mayDelete.bind(this);
    const flush = async (reached: ByteString): Promise<void> => {
      await save?.flush();
      await this.#flush(reached);
    };
    let { reached: last } = this.#progress;
    for await (const chunk of difference(existing, wanted, mayDelete, filter.sharesKeys)) {
      const changes = chunk.ops.filter(([, op]) => !this.#isForeign(op));
      // Saving the whole chunk ahead takes one fsync for all its batches.
      if (save) await saveKeys(changes, { ...saving, save });
      for (const [key, op] of changes) {
        this.#add(key, op);
        if (this.#buffer.isFull) await flush(key);
      }
      this.#compared += chunk.compared;
      last = chunk.reached;
      onProgress(this.#compared, this.#puts + this.#deletes, total);
      await this.#releaseMapped();
      signal.throwIfAborted();
    }
    await flush(last);
    await this.#batches.drain();
  }

  async #comparison(): Promise<Comparison> {
    const { filter } = this.#destination;
    const { commits, signal } = this.#options;
    const { state } = this.#target;
    const { reached: after, since } = this.#progress;
    const retry = commits.retry.bind(commits);
    const options = { ...this.#destination, state, after, retry, signal };
    // In a service registry, the audit accepts keys that are missing or have another lease.
    if (since !== undefined && !filter.sharesKeys)
      return await new ChangedKeys({ ...options, since }).comparison();
    const saved = await this.#compareWithBackup();
    if (saved !== undefined) {
      const { existing, ...rest } = await new ChangedKeys({ ...options, ...saved }).comparison();
      return { ...rest, existing: this.#refuseUnsaved(existing) };
    }
    const known = this.#destinationState;
    return {
      existing: known ? statePages(known, filter, after) : this.#readDestination(after),
      wanted: statePages(state, filter, after),
    };
  }

  /**
   * After a failback, returns the keys that differed from the state when the destination was saved.
   * Returns undefined if they are too many, or the backup is not at hand.
   */
  async #compareWithBackup(): Promise<{ since: number; suspects: Set<ByteString> } | undefined> {
    const { filter, logger } = this.#destination;
    const { commits, signal } = this.#options;
    const { state, onProgress } = this.#target;
    const { savedRevision } = seedingOf(commits.checkpoint) ?? {};
    const path = this.#backup;
    if (savedRevision === undefined || path === undefined) return undefined;
    if (filter.sharesKeys || !this.#ownership.keys) return undefined;
    const after = this.#progress.reached;
    const report = (rows: number): void => onProgress(rows, 0);
    try {
      const options = { filter, after, onProgress: report, signal };
      const suspects = await keysThatDiffer(path, state, options, () => this.#releaseMapped());
      logger.info({ differing: suspects.size }, "compared the state with the old primary's backup");
      return { since: savedRevision, suspects };
    } catch (error) {
      signal.throwIfAborted();
      const text = "reading all of the old primary's values, instead of those in its backup";
      logger.info({ reason: errorText(error) }, text);
      return undefined;
    }
  }

  /** Passes pages on, and throws FAILBACK_UNSAVED_WRITES for a key that the backup lacks. */
  async *#refuseUnsaved(pages: AsyncIterable<KeyPage>): AsyncGenerator<KeyPage> {
    const { client, filter, clusterId } = this.#destination;
    const { commits } = this.#options;
    const { savedRevision } = seedingOf(this.#acquired) ?? {};
    const unsaved = new UnsavedWrites(client, filter, { clusterId, savedRevision });
    for await (const page of pages) {
      const key = await commits.retry('check for unsaved writes', () => unsaved.find(page));
      if (key !== undefined) throw unsavedWriteError(key);
      yield page;
    }
  }

  /** Yields the destination's keys, and notes which of them this pair wrote just before a crash. */
  async *#readDestination(after: ByteString): AsyncGenerator<KeyPage> {
    const { client, filter, checkpointKey } = this.#destination;
    const { ownedIndex } = this.#target;
    const { commits } = this.#options;
    const retry = commits.retry.bind(commits);
    if (ownedIndex !== undefined && (filter.sharesKeys || !this.#ownership.keys)) {
      this.#recentRevisions = await retry('read earlier checkpoints', () =>
        revisionsAfterState(client, checkpointKey, ownedIndex),
      );
    }
    const pages = targetPages({ client, filter, after, keysOnly: false, retry });
    for await (const page of this.#refuseUnsaved(pages)) {
      for (const [, { lease, revision = 0 }] of page) {
        if (this.#recentRevisions.has(revision)) this.#recentLeases.add(lease);
      }
      yield page;
    }
  }

  async #releaseMapped(): Promise<void> {
    this.#chunks += 1;
    if (this.#chunks % CHUNKS_PER_RELEASE !== 0) return;
    // An in-flight batch may fail because of a lost lease, and its recovery would read the state.
    await this.#batches.drain();
    await this.#target.releaseMapped?.();
  }

  #add(key: ByteString, op: KeyOp): void {
    this.#buffer.add(key, op);
    if (op.kind === 'put') this.#puts += 1;
    else this.#deletes += 1;
  }

  /**
   * Sends the buffered operations without waiting, so that the next batch is computed while this
   * one is in flight.
   */
  async #flush(reached: ByteString): Promise<void> {
    if (this.#buffer.isEmpty) return;
    const { ops, bytes } = this.#buffer.take();
    this.#progress = { ...this.#progress, reached };
    const checkpoint = this.#checkpoint(this.#progress);
    if (fitsRequest(ops.size, bytes, this.#destination.limits)) {
      await this.#batches.send({ checkpoint, ops });
    } else await this.#commitInParts(checkpoint, ops);
    await this.#padding.onBatch(bytes);
  }

  /** Only the last part advances the progress record. */
  async #commitInParts(done: Progress, ops: ReadonlyMap<ByteString, KeyOp>): Promise<void> {
    const { limits } = this.#destination;
    const { commits } = this.#options;
    await this.#batches.drain();
    const progress = seedingProgressOf(commits.checkpoint) ?? {
      ...this.#progress,
      reached: NO_KEY,
    };
    const before = { ...done, stage: withSeedingProgress(done.stage, progress) };
    const parts = splitOps(ops, limits);
    for (const [i, part] of parts.entries()) {
      await commits.commit(i === parts.length - 1 ? done : before, part);
    }
  }

  async #recreateChangedLeases(): Promise<void> {
    if (this.#changedLeases.size === 0) return;
    const { filter, limits } = this.#destination;
    const { commits } = this.#options;
    const { position, state } = this.#target;
    using task = startTask('recreating leases', 'leases', this.#changedLeases.size);
    // A restart must compare all keys, to find those that were left unbound.
    const progress: SeedingProgress = { ...position, reached: NO_KEY, base: 'destination' };
    const checkpoint = this.#checkpoint(
      withCause(progress, { ...this.#progress, since: undefined }),
    );
    for (const ids of leaseGroups([...this.#changedLeases])) {
      for (const ops of leasedKeys(ids, state, filter, limits)) {
        const unbound = new Map([...ops].map(([key, op]) => [key, { ...op, lease: 0n }]));
        await commits.commit(checkpoint, unbound);
      }
      this.#puts += await recreateLeases(ids, this.#destination, { commits, state });
      task.advance(ids.length);
    }
  }

  async #writeAuth(after: AuthState, save: KeySave | undefined): Promise<void> {
    const { commits, access, signal } = this.#options;
    const replicated = this.#replicatedState?.auth;
    const { discarded, formerRevision } = this.#progress;
    const saving = save && {
      save,
      // Reading them takes a download, which only an operator's undo or resync has time for.
      distrustsHashes: discarded?.upTo !== undefined || formerRevision !== undefined,
      // A comparison without an earlier state is made with the state that the destination has followed.
      replicated: replicated ?? (this.#hasWrittenThisHistory ? after : undefined),
      readUsers: () =>
        tryReadUsers(this.#destination, signal).finally(() => signal.throwIfAborted()),
    };
    await access?.change({ before: replicated, after }, () =>
      seedAuth(this.#destination, commits, {
        source: renamedAuth(after, this.#destination.filter),
        before: this.#authBefore,
        replicated,
        hasWritten: this.#hasWritten,
        saving,
      }),
    );
  }

  /**
   * Revokes the leases that the snapshot lacks, whose keys are gone by now. A lease that no state
   * knows may have been granted just before a crash. It is revoked if it looks like one that
   * etcd-syncer granted, or after an undo, unless the destination is shared.
   */
  async #revokeLeases(existingLeases: ReadonlySet<bigint>): Promise<void> {
    const { leases } = this.#destination;
    const { commits } = this.#options;
    const owned = new Set<bigint>();
    const unknown = new Set<bigint>();
    for (const id of existingLeases) {
      if (this.#target.state.getLease(id) !== undefined) continue;
      (this.#replicatedState?.getLease(id) === undefined ? unknown : owned).add(id);
    }
    const scope = this.#leaseScope;
    for (const id of owned)
      if (this.#replicatedState && scope.needs(id, this.#replicatedState)) leases.markInUse(id);
    await commits.retry('revoke leases', () => leases.revoke(owned));
    if (!this.#ownership.leases) return;
    await commits.retry('revoke leases', () =>
      leases.revokeAbandoned(unknown, this.#progress.undo),
    );
  }

  /**
   * With a progress record, the checkpoint keeps its old position. Without one, it moves to the
   * snapshot's.
   */
  #checkpoint(progress: SeedingProgress | undefined): Progress {
    const { position, state } = this.#target;
    if (progress === undefined)
      return { ...position, revision: state.revision, partsDone: 0, stage: REPLICATING };
    const current = this.#acquired;
    const stored = { ...progress, reached: truncateKey(progress.reached) };
    return { ...current, stage: withSeedingProgress(current.stage, stored) };
  }

  get #acquired(): Checkpoint {
    const { checkpoint } = this.#options.commits;
    if (checkpoint === undefined)
      throw new SyncerError('INTERNAL', 'seeding started before the checkpoint was claimed');
    return checkpoint;
  }
}

function truncateKey(key: ByteString): ByteString {
  return key.slice(0, MAX_MARK_BYTES) as ByteString;
}
