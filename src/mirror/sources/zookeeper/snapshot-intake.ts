import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { startTask, type Task } from '../../../base/tasks.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { seedingProgressOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { KeySnapshotFile } from '../../../storage/snapshot/key-snapshot-file.ts';
import type { PendingSnapshots } from '../../../storage/snapshot/pending-snapshots.ts';
import type { KeySnapshot } from '../../../storage/snapshot/snapshot-file.ts';
import type { History, NodeBatch } from './history.ts';
import { hex } from './packets.ts';
import type { StateScope } from './scope.ts';
import { findStateDivergence, type KnownState } from './state-divergence.ts';
import type { Transaction } from './transaction.ts';
import type { DataTree, SnapshotNode } from './tree.ts';
import { TreeSnapshotWriter } from './tree-snapshot.ts';

/**
 * How long an ensemble may be behind the replicated position before it counts as a different one.
 * The connected server may be a lagging follower.
 */
const LAG_TIMEOUT_MS = 10_000;
const SNAPSHOT_FILE = 'zookeeper.db';

export interface EnsembleSnapshotIntakeOptions {
  /**
   * The local copy of the ensemble's data, which must be a past state of it. `resolved.index` is
   * the last zxid applied to it.
   */
  readonly known: KnownState;
  /** Records which subtrees the local copy covers, which changes with the prefixes. */
  readonly scope: Pick<StateScope, 'hasChanged' | 'common' | 'recordSnapshot'>;
  readonly snapshots: PendingSnapshots;
  /** Resolves with the destination's checkpoint, once that has been read. */
  readonly checkpoint: () => Promise<Checkpoint>;
  /** See findDestinationDivergence. */
  readonly findDestinationDivergence: (
    snapshot: KeySnapshot,
    tree: DataTree,
    checkpoint: Checkpoint,
  ) => Promise<string | undefined>;
  readonly signal: AbortSignal;
  /**
   * Called when the ensemble's data at `index` equals the local state, or has been added to the
   * pending snapshots.
   */
  readonly onSnapshotReady: (index: number) => void;
  /** Called on SOURCE_HISTORY_DIVERGED or a disk error. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Writes the tree that an ensemble sends to a snapshot file, verifies that it comes from the same
 * ensemble as the data already replicated, and hands it to the pipeline.
 *
 * ZooKeeper's snapshots are fuzzy, so there are two phases. "Collecting" adds nodes and concurrent
 * transactions until the tree is consistent. "Finishing" completes the file and verifies it.
 */
export class EnsembleSnapshotIntake {
  readonly #history: History;
  readonly #options: EnsembleSnapshotIntakeOptions;
  /**
   * The snapshot being collected. It stays open until all transactions concurrent with it have
   * arrived.
   */
  #collecting: TreeSnapshotWriter | undefined;
  #task: Task | undefined;
  #finishing: Promise<void> | undefined;
  /** Aborted when the snapshot being finished is no longer needed. */
  #superseded = new AbortController();
  #lagTimer: NodeJS.Timeout | undefined;
  /** The destination's last zxid; 0 unless `waitForCheckpoint` was called. */
  #destinationIndex = 0;
  #hasFailed = false;

  constructor(history: History, options: EnsembleSnapshotIntakeOptions) {
    this.#history = history;
    this.#options = options;
  }

  /**
   * True while a snapshot is incomplete. Later transactions must not be read until it is. Stays
   * true after a failure.
   */
  get isPending(): boolean {
    return this.#collecting !== undefined || this.#finishing !== undefined || this.#hasFailed;
  }

  /** True while nodes and transactions are being collected into a snapshot. */
  get isCollecting(): boolean {
    return this.#collecting !== undefined;
  }

  /** True when the snapshot has failed, or is held back until the ensemble advances. */
  get isBlocked(): boolean {
    return this.#hasFailed || (this.isCollecting && this.#history.isSynced);
  }

  /**
   * Waits for the destination's checkpoint. After this, no snapshot older than the checkpoint is
   * emitted.
   */
  async waitForCheckpoint(): Promise<void> {
    const { checkpoint, signal } = this.#options;
    const acquired = await orAborted(checkpoint(), signal);
    // `seeding` has the zxid of a snapshot that is partly written to the destination.
    this.#destinationIndex = Math.max(acquired.index, seedingProgressOf(acquired)?.index ?? 0);
  }

  /** Starts a snapshot, which supersedes one that is still being finished. */
  async begin(): Promise<void> {
    const { snapshots } = this.#options;
    this.#superseded.abort();
    await this.#finishing;
    this.#superseded = new AbortController();
    this.#collecting = await TreeSnapshotWriter.open(
      join(snapshots.dir, SNAPSHOT_FILE),
      this.#history.tree,
    );
    this.#task?.[Symbol.dispose]();
    this.#task = startTask("receiving ZooKeeper's nodes", 'keys');
  }

  async addNodes(nodes: readonly SnapshotNode[]): Promise<void> {
    this.#task?.advance(nodes.length);
    await this.#collecting?.addNodes(nodes);
  }

  /** Adds a transaction to the snapshot being collected. It must already be in the tree. */
  addTransaction(transaction: Transaction): void {
    this.#collecting?.addTransaction(transaction);
    this.finishIfReady();
  }

  /** Adds a client's batch to the snapshot being collected. It must already be in the tree. */
  addBatch(batch: NodeBatch): void {
    this.#collecting?.addBatch(batch);
    this.finishIfReady();
  }

  /** Finishes the snapshot if the tree is in sync and not behind the replicated position. */
  finishIfReady(): void {
    const { known, scope } = this.#options;
    if (this.#collecting === undefined || !this.#history.isSynced) return;
    this.#task?.[Symbol.dispose]();
    if (this.#history.zxid < this.#requiredZxid) {
      this.#lagTimer ??= setTimeout(() => this.#failLagging(), LAG_TIMEOUT_MS);
      return;
    }
    clearTimeout(this.#lagTimer);
    // If the prefixes have changed, the local state has the wrong set of nodes. Only a strictly
    // newer snapshot can replace it, so wait for the next transaction.
    if (scope.hasChanged && this.#history.zxid === known.resolved.index) return;
    const writer = this.#collecting;
    this.#collecting = undefined;
    const { signal } = this.#superseded;
    this.#finishing = this.#finish(writer, this.#history.zxid, signal)
      .catch((error: unknown) => {
        if (!signal.aborted && !this.#options.signal.aborted) this.#fail(toSyncerError(error));
      })
      .finally(() => {
        this.#finishing = undefined;
      });
  }

  /**
   * The zxid that the ensemble must have reached, according to its own commits, the local state and
   * the destination.
   */
  get #requiredZxid(): number {
    const { known } = this.#options;
    return Math.max(known.resolved.index, this.#history.committed, this.#destinationIndex);
  }

  /**
   * Call when the connection ends. A complete snapshot is kept, unless its history has been
   * discarded.
   */
  async abandon(): Promise<void> {
    if (!this.#history.isSynced) this.#superseded.abort();
    clearTimeout(this.#lagTimer);
    this.#lagTimer = undefined;
    this.#task?.[Symbol.dispose]();
    const collecting = this.#collecting;
    this.#collecting = undefined;
    await collecting?.discard();
  }

  /** Waits until the snapshot being finished, if any, is done. */
  async idle(): Promise<void> {
    await this.#finishing;
  }

  /** @param superseded aborted when the snapshot is no longer needed */
  async #finish(writer: TreeSnapshotWriter, index: number, superseded: AbortSignal): Promise<void> {
    const { known, scope, snapshots, onSnapshotReady } = this.#options;
    const { tree } = this.#history;
    using _ = startTask('verifying a snapshot');
    const rows = await writer.end();
    const signal = AbortSignal.any([this.#options.signal, superseded]);
    const reason = await this.#findDivergence(writer.path, tree, signal);
    superseded.throwIfAborted();
    if (reason !== undefined) throw divergedError(reason);
    // A snapshot that is no newer than the state adds nothing.
    if (index > known.resolved.index) {
      await scope.recordSnapshot(index);
      await snapshots.add(writer.path, { index, term: 0 }, undefined, rows);
    } else await rm(writer.path, { force: true });
    onSnapshotReady(index);
  }

  /** Compares the snapshot with the local state or, if that was lost, with the destination. */
  async #findDivergence(
    path: string,
    tree: DataTree,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { known, scope, checkpoint } = this.#options;
    await using snapshot = await KeySnapshotFile.open(path);
    if (known.resolved.index > 0)
      return await findStateDivergence(snapshot, tree, known, scope.common());
    const destination = await orAborted(checkpoint(), signal);
    if (destination.index === 0) return undefined;
    const hasCaughtUp = (): boolean => this.#history.zxid >= destination.index;
    if (!(await this.#history.advanced.until(hasCaughtUp, { signal, timeoutMs: LAG_TIMEOUT_MS }))) {
      return `it is at transaction ${hex(this.#history.zxid)}, but the standby has already reached ${hex(destination.index)}`;
    }
    return await this.#options.findDestinationDivergence(snapshot, tree, destination);
  }

  #failLagging(): void {
    const text = `it is at transaction ${hex(this.#history.zxid)}, but had already reached ${hex(this.#requiredZxid)}`;
    this.#fail(divergedError(text));
  }

  #fail(error: SyncerError): void {
    this.#hasFailed = true;
    this.#options.onFailed(error);
  }
}

function divergedError(text: string): SyncerError {
  return new SyncerError(
    'SOURCE_HISTORY_DIVERGED',
    `the ZooKeeper ensemble has a different history: ${text}`,
  );
}
