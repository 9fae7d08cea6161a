import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import { PictureFile } from '../../storage/snapshot/key-snapshot-file.ts';
import type { PendingSnapshots } from '../../storage/snapshot/pending-snapshots.ts';
import type { Picture } from '../../storage/snapshot/snapshot-file.ts';
import type { History, Reading } from './history.ts';
import { hex } from './packets.ts';
import { findDivergence, type KnownState } from './same-history.ts';
import type { StateScope } from './scope.ts';
import type { Transaction } from './transaction.ts';
import type { DataTree, SentNode } from './tree.ts';
import { EnsemblePicture } from './tree-snapshot.ts';

/**
 * How long an ensemble may be behind the replicated position before it counts as a different one.
 * The connected server may be a lagging follower.
 */
const BEHIND_MS = 10_000;
const FILE = 'zookeeper.db';

export interface PictureIntakeOptions {
  /** The local state, which must be a past state of the ensemble. */
  readonly known: KnownState;
  readonly scope: Pick<StateScope, 'hasChanged' | 'common' | 'pictured'>;
  readonly snapshots: PendingSnapshots;
  /** Resolves with the destination's checkpoint once it has been read. */
  readonly checkpoint: () => Promise<Checkpoint>;
  /** See findDestinationDivergence. */
  readonly findForeign: (
    snapshot: Picture,
    tree: DataTree,
    checkpoint: Checkpoint,
  ) => Promise<string | undefined>;
  readonly signal: AbortSignal;
  /**
   * Called when the ensemble's data at `index` equals the local state, or has been added to the
   * pending snapshots.
   */
  readonly onPicture: (index: number) => void;
  /** Called on SOURCE_HISTORY_DIVERGED or a disk error. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Writes the tree that an ensemble sends to a snapshot file, verifies that it continues the known
 * history, and hands it to the pipeline.
 */
export class PictureIntake {
  readonly #history: History;
  readonly #options: PictureIntakeOptions;
  /**
   * The snapshot being collected. It stays open until all transactions concurrent with it have
   * arrived.
   */
  #gathering: EnsemblePicture | undefined;
  #finishing: Promise<void> | undefined;
  /** Aborted when the snapshot being finished is no longer needed. */
  #superseded = new AbortController();
  #behind: NodeJS.Timeout | undefined;
  /** The destination's last zxid; 0 unless `waitForCheckpoint` was called. */
  #destinationIndex = 0;
  #hasFailed = false;

  constructor(history: History, options: PictureIntakeOptions) {
    this.#history = history;
    this.#options = options;
  }

  /**
   * True while a snapshot is incomplete. Later transactions must not be read until it is. Stays
   * true after a failure.
   */
  get isComing(): boolean {
    return this.#gathering !== undefined || this.#finishing !== undefined || this.#hasFailed;
  }

  /** True while nodes and transactions are being collected into a snapshot. */
  get isGathering(): boolean {
    return this.#gathering !== undefined;
  }

  /** True when the snapshot has failed, or is held back until the ensemble advances. */
  get isBlocked(): boolean {
    return this.#hasFailed || (this.isGathering && this.#history.isSettled);
  }

  /**
   * Waits for the destination's checkpoint. After this, no snapshot older than the checkpoint is
   * emitted.
   */
  async meetDestination(): Promise<void> {
    const { checkpoint, signal } = this.#options;
    const { index, seeding } = await orAborted(checkpoint(), signal);
    this.#destinationIndex = Math.max(index, seeding?.index ?? 0);
  }

  /** Starts a snapshot, which supersedes one that is still being finished. */
  async begin(): Promise<void> {
    const { snapshots } = this.#options;
    this.#superseded.abort();
    await this.#finishing;
    this.#superseded = new AbortController();
    this.#gathering = await EnsemblePicture.open(join(snapshots.dir, FILE), this.#history.tree);
  }

  async take(nodes: readonly SentNode[]): Promise<void> {
    await this.#gathering?.take(nodes);
  }

  /** Adds a transaction to the snapshot being collected. It must already be in the tree. */
  follow(transaction: Transaction): void {
    this.#gathering?.follow(transaction);
    this.settle();
  }

  /** Adds a client's batch to the snapshot being collected. It must already be in the tree. */
  see(reading: Reading): void {
    this.#gathering?.see(reading);
    this.settle();
  }

  /** Finishes the snapshot if the tree is in sync and not behind the replicated position. */
  settle(): void {
    const { known, scope } = this.#options;
    if (this.#gathering === undefined || !this.#history.isSettled) return;
    if (this.#history.zxid < this.#had) {
      this.#behind ??= setTimeout(() => this.#failBehind(), BEHIND_MS);
      return;
    }
    clearTimeout(this.#behind);
    // A state with a different scope must be replaced, which takes a strictly newer snapshot.
    if (scope.hasChanged && this.#history.zxid === known.resolved.index) return;
    const picture = this.#gathering;
    this.#gathering = undefined;
    const { signal } = this.#superseded;
    this.#finishing = this.#finish(picture, this.#history.zxid, signal)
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
  get #had(): number {
    const { known } = this.#options;
    return Math.max(known.resolved.index, this.#history.committed, this.#destinationIndex);
  }

  /**
   * Call when the connection ends. A complete snapshot is kept, unless its history has been
   * discarded.
   */
  async abandon(): Promise<void> {
    if (!this.#history.isSettled) this.#superseded.abort();
    clearTimeout(this.#behind);
    this.#behind = undefined;
    const gathering = this.#gathering;
    this.#gathering = undefined;
    await gathering?.discard();
  }

  /** Waits until the snapshot being finished, if any, is done. */
  async idle(): Promise<void> {
    await this.#finishing;
  }

  /** @param superseded aborted when the snapshot is no longer needed */
  async #finish(picture: EnsemblePicture, index: number, superseded: AbortSignal): Promise<void> {
    const { known, scope, snapshots, onPicture } = this.#options;
    const { tree } = this.#history;
    const rows = await picture.end();
    const signal = AbortSignal.any([this.#options.signal, superseded]);
    const reason = await this.#findDivergence(picture.path, tree, signal);
    superseded.throwIfAborted();
    if (reason !== undefined) throw otherHistory(reason);
    // A snapshot that is no newer than the state adds nothing.
    if (index > known.resolved.index) {
      await scope.pictured(index);
      await snapshots.add(picture.path, { index, term: 0 }, undefined, rows);
    } else await rm(picture.path, { force: true });
    onPicture(index);
  }

  /** Compares the snapshot with the local state or, if that was lost, with the destination. */
  async #findDivergence(
    path: string,
    tree: DataTree,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { known, scope, checkpoint } = this.#options;
    await using snapshot = await PictureFile.open(path);
    if (known.resolved.index > 0)
      return await findDivergence(snapshot, tree, known, scope.common());
    const met = await orAborted(checkpoint(), signal);
    if (met.index === 0) return undefined;
    const hasCaughtUp = (): boolean => this.#history.zxid >= met.index;
    if (!(await this.#history.advanced.until(hasCaughtUp, { signal, timeoutMs: BEHIND_MS }))) {
      return `it is at transaction ${hex(this.#history.zxid)}, but the destination has already reached ${hex(met.index)}`;
    }
    return await this.#options.findForeign(snapshot, tree, met);
  }

  #failBehind(): void {
    const text = `it is at transaction ${hex(this.#history.zxid)}, but had already reached ${hex(this.#had)}`;
    this.#fail(otherHistory(text));
  }

  #fail(error: SyncerError): void {
    this.#hasFailed = true;
    this.#options.onFailed(error);
  }
}

function otherHistory(text: string): SyncerError {
  return new SyncerError('SOURCE_HISTORY_DIVERGED', `the ZooKeeper ensemble has a different history: ${text}`);
}
