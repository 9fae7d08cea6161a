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

/** How long an ensemble may be behind what we have before it counts as another one: a follower that serves us may lag. */
const BEHIND_MS = 10_000;
const FILE = 'zookeeper.db';

export interface PictureIntakeOptions {
  /** Our state, which has to be a past state of the ensemble. */
  readonly known: KnownState;
  readonly scope: Pick<StateScope, 'hasChanged' | 'common' | 'pictured'>;
  readonly snapshots: PendingSnapshots;
  /** The destination's checkpoint, once it was met. */
  readonly checkpoint: () => Promise<Checkpoint>;
  /** See findForeign. */
  readonly findForeign: (
    snapshot: Picture,
    tree: DataTree,
    checkpoint: Checkpoint,
  ) => Promise<string | undefined>;
  readonly signal: AbortSignal;
  /** Called when the ensemble's data at `index` equals our state, or waits among the pending snapshots. */
  readonly onPicture: (index: number) => void;
  /** SOURCE_HISTORY_DIVERGED, or the disk fails. */
  readonly onFailed: (error: SyncerError) => void;
}

/** Makes a picture for the pipeline of the snapshot that an ensemble sends, when it is known to be of the same history. */
export class PictureIntake {
  readonly #history: History;
  readonly #options: PictureIntakeOptions;
  /** The picture being gathered, until all transactions that were under way during the snapshot have come. */
  #gathering: EnsemblePicture | undefined;
  #finishing: Promise<void> | undefined;
  /** Aborted when a picture that is being finished is of no use any more. */
  #superseded = new AbortController();
  #behind: NodeJS.Timeout | undefined;
  /** The last transaction that the destination has; 0 unless it was waited for. */
  #destinationIndex = 0;
  #hasFailed = false;

  constructor(history: History, options: PictureIntakeOptions) {
    this.#history = history;
    this.#options = options;
  }

  /** A picture is on its way: no transaction behind it may be read before. One that has failed never arrives. */
  get isComing(): boolean {
    return this.#gathering !== undefined || this.#finishing !== undefined || this.#hasFailed;
  }

  /** True while nodes and transactions are being gathered into a picture. */
  get isGathering(): boolean {
    return this.#gathering !== undefined;
  }

  /** The picture has failed, or is held back until the ensemble is further ahead than it is now. */
  get isBlocked(): boolean {
    return this.#hasFailed || (this.isGathering && this.#history.isSettled);
  }

  /** Waits for the destination's checkpoint; no picture is older than that afterwards. Errors: the signal's reason. */
  async meetDestination(): Promise<void> {
    const { checkpoint, signal } = this.#options;
    const { index, seeding } = await orAborted(checkpoint(), signal);
    this.#destinationIndex = Math.max(index, seeding?.index ?? 0);
  }

  /** Begins a picture, which supersedes one that is still being finished. Errors: those of the file system. */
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

  /** Takes what follows while the picture is gathered, after it is in the tree. */
  follow(transaction: Transaction): void {
    this.#gathering?.follow(transaction);
    this.settle();
  }

  /** Takes a client's reading while the picture is gathered, after it is in the tree. */
  see(reading: Reading): void {
    this.#gathering?.see(reading);
    this.settle();
  }

  /** Closes the picture when the tree is settled, and not behind what we have. */
  settle(): void {
    const { known, scope } = this.#options;
    if (this.#gathering === undefined || !this.#history.isSettled) return;
    if (this.#history.zxid < this.#had) {
      this.#behind ??= setTimeout(() => this.#failBehind(), BEHIND_MS);
      return;
    }
    clearTimeout(this.#behind);
    // A state of other nodes has to be replaced, and only a newer picture does that.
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

  /** The last transaction that the ensemble must have: by its own word, our state or the destination. */
  get #had(): number {
    const { known } = this.#options;
    return Math.max(known.resolved.index, this.#history.committed, this.#destinationIndex);
  }

  /** The connection has ended. A picture that is whole stays one, unless its history is not believed any more. */
  async abandon(): Promise<void> {
    if (!this.#history.isSettled) this.#superseded.abort();
    clearTimeout(this.#behind);
    this.#behind = undefined;
    const gathering = this.#gathering;
    this.#gathering = undefined;
    await gathering?.discard();
  }

  /** Waits for what is being written. */
  async idle(): Promise<void> {
    await this.#finishing;
  }

  /** @param superseded aborted when the picture is of no use any more */
  async #finish(picture: EnsemblePicture, index: number, superseded: AbortSignal): Promise<void> {
    const { known, scope, snapshots, onPicture } = this.#options;
    const { tree } = this.#history;
    const rows = await picture.end();
    const signal = AbortSignal.any([this.#options.signal, superseded]);
    const reason = await this.#findDivergence(picture.path, tree, signal);
    superseded.throwIfAborted();
    if (reason !== undefined) throw otherHistory(reason);
    // A picture that is no newer than our state has nothing to bring.
    if (index > known.resolved.index) {
      await scope.pictured(index);
      await snapshots.add(picture.path, { index, term: 0 }, undefined, rows);
    } else await rm(picture.path, { force: true });
    onPicture(index);
  }

  /** Compares the picture with our state or, if that was lost, with the destination. */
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
      return `it stands at transaction ${hex(this.#history.zxid)}, and the destination has had ${hex(met.index)} from it`;
    }
    return await this.#options.findForeign(snapshot, tree, met);
  }

  #failBehind(): void {
    const text = `it stands at transaction ${hex(this.#history.zxid)}, and we have had ${hex(this.#had)} from it`;
    this.#fail(otherHistory(text));
  }

  #fail(error: SyncerError): void {
    this.#hasFailed = true;
    this.#options.onFailed(error);
  }
}

function otherHistory(text: string): SyncerError {
  return new SyncerError('SOURCE_HISTORY_DIVERGED', `the ZooKeeper ensemble: ${text}`);
}
