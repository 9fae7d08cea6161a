import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Change, StateReader } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import { ownsAllKeys } from '../../checkpoint/scope.ts';
import { seedingOf, seedingProgressOf } from '../../checkpoint/stage.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { Progress } from '../../status/phase.ts';
import type { FormerState } from '../../storage/data-dir/former-state.ts';
import { openKeySnapshot } from '../../storage/snapshot/key-snapshot-file.ts';
import { finishLoad, loadLeases, loadRows, loadSorted } from '../../storage/snapshot/load-state.ts';
import type {
  PendingSnapshot,
  PendingSnapshots,
} from '../../storage/snapshot/pending-snapshots.ts';
import type { KeySnapshot } from '../../storage/snapshot/snapshot-file.ts';
import { type LiveRow, type RowFile, SortedRows } from '../../storage/snapshot/sorted-rows.ts';
import type { State } from '../../storage/state/state.ts';
import { storeReader, type TableReader } from '../../storage/state/state-tables.ts';
import type { Store } from '../../storage/state/store.ts';
import type { SeedingTarget } from '../writer/seeding/seeding.ts';
import type { DestinationWriter } from '../writer/writer.ts';
import { BootstrapProgress } from './bootstrap-progress.ts';
import type { Candidate } from './comparison-permit.ts';
import { SkippedDeletes } from './skipped-deletes.ts';

interface SnapshotInstallOptions {
  readonly pending: PendingSnapshots;
  readonly state: State;
  readonly writer: Pick<
    DestinationWriter,
    'checkpoint' | 'doubt' | 'isBlank' | 'seed' | 'setDoubt'
  >;
  /**
   * The state from before the last `resync`, if any. It shows which data at the destination was
   * replicated, and so may be deleted.
   */
  readonly former?: FormerState;
  /** True for an instance that only loads the snapshots which the destination has already reached. */
  readonly isPassive?: boolean;
  /** Asks the gate; see `permitComparison`. */
  readonly permit: (candidate: Candidate) => Promise<Permit<'comparison'>>;
  /** Lists the folders in which failbacks have saved the destination. */
  readonly backupFolders?: () => Promise<readonly string[]>;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Called when the destination and the state have both reached `index`. */
  readonly onInstalled: (index: number) => void;
}

/**
 * Installs a snapshot that the source has sent, both at the destination and in the state. The
 * snapshot is loaded into a new store, or "generation", next to the current one. The difference is
 * then written to the destination, and the new store replaces the old. Each step can be repeated
 * after a crash.
 */
export class SnapshotInstall {
  readonly #options: SnapshotInstallOptions;
  readonly #progress = new BootstrapProgress();
  #skipped = new SkippedDeletes();

  constructor(options: SnapshotInstallOptions) {
    this.#options = options;
  }

  /** True if a pending snapshot is ahead of the state. */
  get isDue(): boolean {
    const { pending, state } = this.#options;
    return (pending.find()?.position.index ?? 0) > state.confirmed.index;
  }

  get progress(): Progress | undefined {
    return this.#progress.current;
  }

  /** Records the deletes of an entry that is not sent, so that the next comparison applies them. */
  onSkipped(changes: readonly Change[]): void {
    const { checkpoint } = this.#options.writer;
    if (!ownsAllKeys(checkpoint) || seedingProgressOf(checkpoint)?.succession !== undefined)
      this.#skipped.add(changes);
  }

  /**
   * Installs the snapshot that is due, if any. Throws a code such as SNAPSHOT_DAMAGED if it is
   * unreadable, and STATE_WRITE if it cannot be stored.
   */
  async run(): Promise<void> {
    const { pending, onInstalled } = this.#options;
    const snapshot = this.#choose();
    if (snapshot === undefined) return;
    const { index } = snapshot.position;
    // Older snapshots are obsolete. A newer one is installed after this one.
    await pending.removeUpTo(index - 1);
    await this.apply(snapshot);
    await pending.removeUpTo(index);
    onInstalled(index);
  }

  /** True if a snapshot is due that the gate refuses, because it lacks writes that the destination has. */
  async isOfAnotherHistory(): Promise<boolean> {
    const snapshot = this.isDue ? this.#choose() : undefined;
    const { index = 0 } = this.#options.writer.checkpoint ?? {};
    if (snapshot === undefined || index === 0 || index >= snapshot.position.index) return false;
    try {
      await this.preview(snapshot, data => this.#permit(data, snapshot));
      return false;
    } catch (error) {
      if (toSyncerError(error).code === 'SOURCE_HISTORY_DIVERGED') return true;
      throw error;
    }
  }

  /** Brings both the local state and the destination to a snapshot. */
  async apply(snapshot: PendingSnapshot): Promise<void> {
    const { state, writer } = this.#options;
    await this.#progress.track(async () => {
      const store = await state.openGeneration(snapshot.position.index);
      try {
        const isLoaded = store.meta.position.index === snapshot.position.index;
        if (!isLoaded && writer.isBlank)
          await store.bulkLoad(() => this.#seedWhileLoading(snapshot, store));
        else {
          if (!isLoaded) await this.#load(snapshot, store);
          await this.#seed(snapshot, store);
        }
        await state.switchTo(store, writer.checkpoint?.index ?? 0);
      } catch (error) {
        await state.closeGeneration(store);
        throw error;
      }
    });
  }

  /** Loads a snapshot and passes it to `compare`. The loaded data is kept for `apply`. */
  async preview<T>(
    snapshot: PendingSnapshot,
    compare: (
      loaded: TableReader,
      onProgress: (done: number, writes: number) => void,
    ) => Promise<T>,
  ): Promise<T> {
    const { state } = this.#options;
    return await this.#progress.track(async () => {
      const store = await state.openGeneration(snapshot.position.index);
      try {
        if (store.meta.position.index !== snapshot.position.index)
          await this.#load(snapshot, store);
        this.#progress.start('comparing', snapshot.position.index, store.key.count);
        return await compare(storeReader(store), (done, writes) =>
          this.#progress.report(done, writes),
        );
      } finally {
        await state.closeGeneration(store);
      }
    });
  }

  /**
   * Compares the destination with the local state and writes the difference. The state must be at
   * least as new as any snapshot that the destination was being seeded from. Used when seeding was
   * interrupted, or the destination held keys that etcd-syncer did not write.
   */
  async compareWithState(): Promise<void> {
    const { state } = this.#options;
    await this.#progress.track(async () => {
      this.#progress.start('comparing', state.confirmed.index, state.keyCount);
      await this.#writeDifference(undefined, {
        position: state.confirmed,
        state: state.confirmedReader,
        before: () => undefined,
      });
    });
  }

  /**
   * Picks the newest snapshot, unless the destination is already being seeded from an older one.
   */
  #choose(): PendingSnapshot | undefined {
    const { pending, writer } = this.#options;
    const seeding = seedingProgressOf(writer.checkpoint);
    const inProgress = seeding === undefined ? undefined : pending.find(seeding.index);
    return inProgress?.position.term === seeding?.term
      ? (inProgress ?? pending.find())
      : pending.find();
  }

  async #load(pending: PendingSnapshot, store: Store): Promise<void> {
    const { signal } = this.#options;
    const { position, membership } = pending;
    await using snapshot = await this.#open(pending);
    const onProgress = (rows: number): void => this.#progress.report(rows, 0);
    await loadSorted(snapshot, store, { position, membership, onProgress, signal });
  }

  /**
   * For an empty destination: writes the rows as they are read, without waiting for the load to
   * finish.
   */
  async #seedWhileLoading(pending: PendingSnapshot, store: Store): Promise<void> {
    const { writer, signal } = this.#options;
    const { position, membership } = pending;
    await using snapshot = await this.#open(pending);
    const onProgress = (done: number, writes = 0): void => this.#progress.report(done, writes);
    await using sorted = await SortedRows.of(snapshot, { dir: store.dir, onProgress, signal });
    await loadLeases(snapshot, store, signal);
    const batches = async function* batches(): AsyncGenerator<readonly LiveRow[]> {
      yield* loadRows(sorted.batches(), store, signal);
      await finishLoad(snapshot, store, { position, membership, signal });
    };
    const data = storeReader(store);
    await writer.seed(await this.#permit(data, pending), {
      position,
      state: data,
      before: () => undefined,
      rows: { batches: batches(), done: () => sorted.done, auth: snapshot.meta.auth },
      onProgress,
      onComparing: () => this.#progress.start('comparing', position.index, store.key.count),
    });
  }

  async #open(pending: PendingSnapshot): Promise<KeySnapshot & RowFile> {
    const snapshot = await openKeySnapshot(pending);
    const { position, rows } = pending;
    const { bytes } = snapshot.meta;
    this.#options.logger.info({ ...position, bytes }, 'loading a snapshot');
    this.#progress.start('loading', position.index, rows);
    return snapshot;
  }

  /**
   * Writes the difference to the destination. It is computed against the state (`before`) if the
   * destination matches that. Otherwise the state only shows which keys were replicated (`owned`).
   */
  async #seed(snapshot: PendingSnapshot, store: Store): Promise<void> {
    const { position } = snapshot;
    const { state, writer } = this.#options;
    const { index = 0, term = 0, source = 'raft' } = writer.checkpoint ?? {};
    // Terms never fall along one log. A checkpoint from a 3.4 snapshot file has none.
    if (source === 'raft' && position.index <= index && term > 0 && position.term > term) {
      const text = `entry ${position.index} has term ${position.term} at the primary, but the standby has received entry ${index} in term ${term}: the primary has lost writes`;
      throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
    }
    // Without a raft log, an equal position proves nothing: the source may have been restored and
    // have reached it again, or have deleted users, which takes no revision.
    const isUnproven = !this.#options.isPassive && index === position.index && source !== 'raft';
    // The destination has already reached the snapshot's position through the log.
    if (index >= position.index && !isUnproven) return;
    this.#progress.start('comparing', position.index, store.key.count);
    await this.#writeDifference(snapshot, {
      position,
      state: storeReader(store),
      before: () => (this.#destinationMatchesState() ? state.confirmedReader : undefined),
      owned: () => state.confirmedReader,
      ownedIndex: state.confirmed.index,
      releaseMapped: () => store.releaseMapped(),
    });
    writer.setDoubt(undefined);
  }

  /** Seeds the destination, with all that is known about which of its keys were replicated. */
  async #writeDifference(
    snapshot: Candidate['snapshot'],
    target: Omit<SeedingTarget, 'onProgress'>,
  ): Promise<void> {
    const { writer, former, backupFolders, logger } = this.#options;
    if (!this.#skipped.isComplete) {
      logger.warn(
        '--on-nonempty=merge: the primary deleted too many keys to track, so some stay at the standby. Look for them there and delete them manually',
      );
    }
    await writer.seed(await this.#permit(target.state, snapshot), {
      ...target,
      former: await former?.read(logger),
      deleted: this.#skipped.keys,
      backupFolders,
      onProgress: (compared, writes, total) => this.#progress.report(compared, writes, total),
    });
    this.#skipped = new SkippedDeletes();
    await former?.drop();
  }

  #permit(data: StateReader, snapshot: Candidate['snapshot']): Promise<Permit<'comparison'>> {
    const { state, writer, permit } = this.#options;
    const acquired = required(writer.checkpoint, 'the acquired checkpoint');
    const checkpoint = { ...acquired, doubt: writer.doubt ?? acquired.doubt };
    const { confirmedReader: earlier, confirmed } = state;
    return permit({ checkpoint, data, snapshot, earlier, earlierIndex: confirmed.index });
  }

  /**
   * True if the destination holds exactly what the stored state contains, so that the snapshot can
   * be compared with the state instead of with keys read from the destination.
   *
   * The state may be ahead of the destination's checkpoint, because entries that change nothing
   * there advance only the state. During seeding the two must be equal, because replay may have
   * applied entries that the destination never got. No state matches a partly written entry, or a
   * destination that has not received any entry yet.
   */
  #destinationMatchesState(): boolean {
    const { state, writer } = this.#options;
    const { index = 0, partsDone = 0, isChangingAuth } = writer.checkpoint ?? {};
    const seeding = seedingOf(writer.checkpoint);
    if (index === 0 || partsDone > 0 || isChangingAuth === true) return false;
    return seeding === undefined ? state.confirmed.index >= index : state.confirmed.index === index;
  }
}
