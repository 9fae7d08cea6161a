import { rm, stat } from 'node:fs/promises';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { diskSpaceShortage } from '../../base/util/files.ts';
import type { Majority } from '../../clusters/majority/majority.ts';
import { readsOfSnapshot } from '../../clusters/majority/newest-keys.ts';
import type { Answer } from '../../clusters/overwrite/answer.ts';
import type { AgreedSnapshot } from '../../download/agreed-snapshot.ts';
import type { VerifiedSnapshot } from '../../download/verified-snapshot.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType, type SnapshotMetadata } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';
import { exportSnapshot } from '../../storage/snapshot/export.ts';
import { checkPosition } from '../../storage/snapshot/load-state.ts';
import type { PendingSnapshots } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile, type SnapshotMeta } from '../../storage/snapshot/snapshot-file.ts';
import { decodeV2Members, holdsV2Keys } from '../../storage/snapshot/v2-members.ts';
import type { RaftNode } from './raft-node.ts';
import type { ReadIndex } from './read-index.ts';

/** Timeout for confirming a snapshot's index with the leader. */
const READ_INDEX_TIMEOUT_MS = 10_000;

type Verified = Pick<VerifiedSnapshot, 'rows' | 'keyPages' | 'meta'>;

export interface SnapshotIntakeOptions {
  readonly pending: PendingSnapshots;
  readonly learner: Pick<Learner, 'leader' | 'term'>;
  readonly node: RaftNode;
  readonly readIndex: ReadIndex;
  /** undefined without --source-endpoints. */
  readonly majority: Pick<Majority, 'refuseMinority'> | undefined;
  /** Throws if the log must not be replaced yet. */
  readonly checkReplaceable?: () => void;
  readonly signal: AbortSignal;
  readonly logger: Logger;
  /** Path at which to save the snapshot as a backup file, if any. */
  readonly backupPath: string | undefined;
  /**
   * Called once a snapshot is pending and the log starts after it, with the source's members as of
   * the snapshot.
   */
  readonly onPending: (members: readonly Member[]) => void;
  /** Called when a snapshot contains v2 keys. */
  readonly onV2Keys: () => void;
  /**
   * Called if the backup file cannot be written. This is fatal, because every snapshot the leader
   * resends would fail too.
   */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Accepts snapshots from the leader. The whole file is verified before raft sees it, and is durable
 * before it is acknowledged. It then stays on disk as a pending snapshot until the destination is
 * ready, when it is loaded into the state. The entries after it are received in the meantime.
 */
export class SnapshotIntake {
  readonly #options: SnapshotIntakeOptions;
  #isBackupSaved = false;

  constructor(options: SnapshotIntakeOptions) {
    this.#options = options;
  }

  /**
   * Accepts a MsgSnap and its database file, which must already be fsynced in the directory of
   * pending snapshots. Resolves when the snapshot may be acknowledged. If the file cannot be loaded
   * (for example SNAPSHOT_DAMAGED) or a file operation fails, it throws and nothing has changed.
   * So it does with STANDBY_SOURCE_DIVIDED, if other members contradict the leader's data.
   */
  async accept(message: Message, file: string): Promise<void> {
    const { majority } = this.#options;
    const askMajority = async (): Promise<Answer | undefined> =>
      await majority?.refuseMinority(message.from, await readsOfSnapshot(file));
    await this.#accept(message, file, position => verifyFile(file, position), askMajority);
  }

  /** @param askMajority runs while the file is being verified */
  async #accept(
    message: Message,
    file: string,
    verify: (position: Position) => Promise<Verified>,
    askMajority: () => Promise<Answer | undefined>,
  ): Promise<void> {
    const { pending, node, logger, backupPath, onPending } = this.#options;
    const snapshot = message.snapshot;
    if (snapshot === undefined) throw new SyncerError('INTERNAL', 'a MsgSnap without a snapshot');
    const { index, term, data } = snapshot;
    try {
      const [verified, agreed] = await Promise.allSettled([verify({ index, term }), askMajority()]);
      if (verified.status === 'rejected') throw verified.reason;
      if (agreed.status === 'rejected') throw agreed.reason;
      const checked = verified.value;
      const membership = decodeV2Members(data);
      await this.#checkCommitted(index);
      const members = [...(membership ?? checked.meta.membership).members.values()];
      this.#options.checkReplaceable?.();
      // Save only the first snapshot. More may follow if the learner falls behind the leader's log
      // again.
      if (backupPath !== undefined && !this.#isBackupSaved)
        await this.#saveBackup(file, backupPath);
      await this.#requireSpace(file);
      // Raft may have advanced past the snapshot while the file was being verified.
      if (!node.offerSnapshot(message)) return;
      try {
        await pending.add(file, { index, term }, membership, checked.rows, checked.keyPages);
        if (agreed.value?.is === 'yes') pending.markAgreed(index);
      } catch (error) {
        node.installFailed();
        throw new SyncerError(
          'DATA_DIR',
          `${pending.dir}: ${errorText(error)}`,
          {},
          { cause: error },
        );
      }
      logger.info({ index, term, rows: checked.rows }, 'received a snapshot from the leader');
      await node.installed({ index, term });
      onPending(members);
      if (holdsV2Keys(data)) this.#options.onV2Keys();
    } finally {
      await rm(file, { force: true });
    }
  }

  /**
   * Accepts a snapshot from the client API as if the leader had sent it, and takes ownership of the
   * file. Throws like `accept`, and if the file cannot stand in for the leader's offer.
   *
   * @param offer the leader's MsgSnap, or its first append
   * @param members the source's members just before the download
   */
  async acceptDownload(
    download: AgreedSnapshot,
    offer: Message,
    members: readonly Member[],
  ): Promise<void> {
    const { learner, signal, onV2Keys } = this.#options;
    const { file, meta, agreement } = download;
    try {
      const minIndex = offer.snapshot?.index ?? offer.entries.length;
      const snapshot = describeFile(meta, minIndex, members);
      signal.throwIfAborted();
      // Anyone may have posted the offer, so its sender and term are not used.
      const { leader: from, term } = learner;
      if (snapshot.term > term) throw new Error(`no leader of term ${snapshot.term} is known yet`);
      await this.#accept(
        raftMessage({ type: MessageType.Snap, from, to: offer.to, term, snapshot }),
        file,
        async () => download,
        async () => agreement,
      );
      if (offer.snapshot !== undefined && holdsV2Keys(offer.snapshot.data)) onV2Keys();
    } finally {
      await rm(file, { force: true });
    }
  }

  /**
   * Requires disk space for the state that will be loaded from the file. It is built next to the
   * file, after the old log is already gone.
   */
  async #requireSpace(file: string): Promise<void> {
    const { size } = await stat(file);
    const shortage = await diskSpaceShortage(this.#options.pending.dir, size);
    if (shortage !== undefined) throw new Error(`not enough disk space to load it: ${shortage}`);
  }

  async #saveBackup(file: string, backup: string): Promise<void> {
    try {
      await exportSnapshot(file, backup);
      this.#isBackupSaved = true;
    } catch (error) {
      this.#options.onFailed(toSyncerError(error));
      throw error;
    }
  }

  /**
   * Confirms with the leader that the snapshot's index is committed. The file does not prove who
   * sent it, and acknowledging an index that the leader does not have makes 3.6 and 3.7 leaders
   * panic.
   */
  async #checkCommitted(index: number): Promise<void> {
    const { readIndex, signal } = this.#options;
    const committed = await readIndex.request(READ_INDEX_TIMEOUT_MS, signal);
    if (committed !== undefined && committed >= index) return;
    const text =
      committed === undefined
        ? `no leader confirmed that entry ${index} is committed`
        : `the snapshot is at entry ${index}, but the leader has only committed up to ${committed}`;
    throw new SyncerError('SNAPSHOT_FOREIGN', text);
  }
}

/** Builds the metadata that a leader would send with a downloaded file. */
function describeFile(
  { index, term, hasHash, membership }: SnapshotMeta,
  minIndex: number,
  members: readonly Member[],
): SnapshotMetadata {
  if (!hasHash || term === 0 || index < minIndex)
    throw new Error(`the snapshot is incomplete, or older than entry ${minIndex}`);
  // Before 3.6, etcd takes its members from the v2 store, and those in the database may be outdated.
  const stored = membership.members;
  const isStored = ({ id, isLearner }: Member): boolean => stored.get(id)?.isLearner === isLearner;
  if (stored.size !== members.length || !members.every(isStored))
    throw new Error("the snapshot does not list the primary's current members");
  const idsOf = (areLearners: boolean): bigint[] =>
    members.filter(({ isLearner }) => isLearner === areLearners).map(({ id }) => id);
  const joint = { votersOutgoing: [], learnersNext: [], autoLeave: false };
  const confState = { voters: idsOf(false), learners: idsOf(true), ...joint };
  return { index, term, confState, data: EMPTY_BYTES };
}

async function verifyFile(file: string, position: Position): Promise<Verified> {
  await using snapshot = await SnapshotFile.open(file);
  checkPosition(snapshot, position);
  const { rows } = await snapshot.verify();
  return { rows, keyPages: await snapshot.keyPages(), meta: snapshot.meta };
}
