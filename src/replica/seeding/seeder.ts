import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { checkSnapshot, leaveForRun } from '../../mirror/bootstrap/given-snapshot.ts';
import type { DatabaseSizes } from '../../mirror/source/database-sizes.ts';
import { saveSnapshot } from '../../mirror/source/save-snapshot.ts';
import type { PendingSnapshots } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { requireRoom, type SnapshotSender } from './snapshot-sender.ts';

export interface SeederOptions {
  /** Client of the source. */
  readonly client: EtcdClient;
  readonly sizes: DatabaseSizes;
  /** The snapshots that the leader of the source has sent, and those that we have asked for. */
  readonly snapshots: PendingSnapshots;
  readonly sender: SnapshotSender;
  /** All members of the standby, as they are to know each other. */
  readonly members: readonly Member[];
  /** N.N.0 */
  readonly clusterVersion: () => string;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Databases for members of the standby: what the source holds, as a member of the standby would have it. */
export class Seeder {
  readonly #options: SeederOptions;
  #savedBytes = 0;

  constructor(options: SeederOptions) {
    this.#options = options;
  }

  /** Bytes received so far by the current or last `save`. */
  get savedBytes(): number {
    return this.#savedBytes;
  }

  /** The source's index of the newest snapshot that we hold. */
  get newest(): number | undefined {
    return this.#options.snapshots.find()?.position.index;
  }

  /** The source's revision in the newest snapshot; 0 = there is no snapshot. Errors: those of SnapshotFile. */
  async newestRevision(): Promise<number> {
    const pending = this.#options.snapshots.find();
    if (pending === undefined) return 0;
    await using snapshot = await SnapshotFile.open(pending.file, 'known');
    return snapshot.meta.revision;
  }

  /** Saves a snapshot of the source. Errors: those of saveSnapshot and SnapshotFile, DATA_DIR, SNAPSHOT_WRITE without room. */
  async save(): Promise<void> {
    const { client, sizes, snapshots, logger, signal } = this.#options;
    const { dir } = snapshots;
    // Check the room first, so that the source is not asked in vain.
    await requireRoom(dir, 2 * Number((await client.status()).dbSize ?? 0));
    const onProgress = (bytes: number): void => {
      this.#savedBytes = bytes;
    };
    const file = await saveSnapshot({ client, sizes, dir, onProgress, signal });
    await leaveForRun(snapshots, await checkSnapshot(file, logger, true));
  }

  /**
   * Sends a member the newest snapshot, which is to stand at `position` in its log. Errors: those of a connection and of the file system,
   * the signal's reason.
   */
  async send(to: Member, position: Position, term: number): Promise<void> {
    const { snapshots, sender, members, clusterVersion } = this.#options;
    const pending = snapshots.find();
    if (pending === undefined) throw new SyncerError('INTERNAL', 'no snapshot to send');
    const identity = { members, position, clusterVersion: clusterVersion() };
    await sender.send(pending.file, identity, to, term);
  }

  /** Removes all snapshots and the written database, when no member needs them. */
  async clear(): Promise<void> {
    await this.#options.sender.clear();
    await this.#options.snapshots.removeUpTo(Number.POSITIVE_INFINITY);
  }
}
