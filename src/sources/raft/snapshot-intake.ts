import { rm, stat } from 'node:fs/promises';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { lackOfRoom } from '../../base/util/files.ts';
import type { Message } from '../../etcd/wire/types.ts';
import { exportSnapshot } from '../../storage/snapshot/export.ts';
import { checkPosition } from '../../storage/snapshot/load-state.ts';
import type { PendingSnapshots } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { decodeV2Members, holdsV2Keys } from '../../storage/snapshot/v2-members.ts';
import type { RaftNode } from './raft-node.ts';
import type { ReadIndex } from './read-index.ts';

/** How long the leader is asked about a snapshot. */
const LEADER_MS = 10_000;

export interface SnapshotIntakeOptions {
  readonly pending: PendingSnapshots;
  readonly node: RaftNode;
  readonly readIndex: ReadIndex;
  readonly signal: AbortSignal;
  readonly logger: Logger;
  /** Path of a backup file to make of the snapshot; undefined = none. */
  readonly keepAs: string | undefined;
  /** A snapshot is pending, and the log begins behind it; with the source's members as of then. */
  readonly onPending: (members: readonly Member[]) => void;
  /** Called when a snapshot has keys of the v2 API. */
  readonly onV2Keys: () => void;
  /** The backup cannot be written: however often the leader sends its snapshot, none is taken. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Takes the leader's snapshots: the whole file is verified before raft is told of it, and is durable here before the
 * leader is told. It is loaded into the state later, when the destination can take it; the entries after it are received
 * meanwhile.
 */
export class SnapshotIntake {
  readonly #options: SnapshotIntakeOptions;
  #isKept = false;

  constructor(options: SnapshotIntakeOptions) {
    this.#options = options;
  }

  /**
   * Takes a MsgSnap and the file that came with it, which lies in the directory of pending snapshots and is
   * synced. Resolves when the leader may be told that we have it. Errors: SNAPSHOT_DAMAGED and the like
   * for what can't be loaded, those of the file system; nothing has changed then.
   */
  async take(message: Message, file: string): Promise<void> {
    const { pending, node, logger, keepAs, onPending } = this.#options;
    const snapshot = message.snapshot;
    if (snapshot === undefined) throw new SyncerError('INTERNAL', 'a MsgSnap without a snapshot');
    const { index, term, data } = snapshot;
    try {
      const checked = await check(file, { index, term });
      const membership = decodeV2Members(data);
      await this.#checkCommitted(index);
      // Only the first snapshot is kept: another may come when we fall behind the leader's log again.
      if (keepAs !== undefined && !this.#isKept) await this.#keep(file, keepAs);
      await this.#requireRoom(file);
      // Raft may have come past it while the file was checked.
      if (!node.offerSnapshot(message)) return;
      try {
        await pending.add(file, { index, term }, membership, checked.rows);
      } catch (error) {
        node.installFailed();
        throw new SyncerError(
          'DATA_DIR',
          `${pending.dir}: ${errorText(error)}`,
          {},
          { cause: error },
        );
      }
      logger.info({ index, term, rows: checked.rows }, 'a snapshot of the leader is pending');
      await node.installed({ index, term });
      const { members } = membership ?? checked.membership;
      onPending([...members.values()]);
      if (holdsV2Keys(data)) this.#options.onV2Keys();
    } finally {
      await rm(file, { force: true });
    }
  }

  /** Requires room for the state that is loaded from the file: it grows beside the file, when the old log is already gone. */
  async #requireRoom(file: string): Promise<void> {
    const { size } = await stat(file);
    const lack = await lackOfRoom(this.#options.pending.dir, size);
    if (lack !== undefined) throw new Error(`no room to load it: ${lack}`);
  }

  async #keep(file: string, backup: string): Promise<void> {
    try {
      await exportSnapshot(file, backup);
      this.#isKept = true;
    } catch (error) {
      this.#options.onFailed(toSyncerError(error));
      throw error;
    }
  }

  /**
   * A snapshot holds only what is committed, and its sender is not proven by the file: acknowledging an index
   * that the leader does not have makes leaders of 3.6 and 3.7 panic. So the leader itself is asked.
   */
  async #checkCommitted(index: number): Promise<void> {
    const { readIndex, signal } = this.#options;
    const committed = await readIndex.ask(LEADER_MS, signal);
    if (committed !== undefined && committed >= index) return;
    const text =
      committed === undefined
        ? `no leader says whether entry ${index} is committed`
        : `a snapshot of entry ${index}, while the leader has committed ${committed}`;
    throw new SyncerError('SNAPSHOT_FOREIGN', text);
  }
}

async function check(file: string, position: { index: number; term: number }) {
  await using snapshot = await SnapshotFile.open(file);
  checkPosition(snapshot, position);
  const { rows } = await snapshot.verify();
  return { rows, membership: snapshot.meta.membership };
}
