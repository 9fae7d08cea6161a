import { utf8ToByteString } from '../../base/model/bytes.ts';
import { seatKey } from '../../mirror/ha/leader-key.ts';
import { readSeatRecord } from '../../mirror/ha/learner-record.ts';
import type { LeftOver, LeftOverOptions } from '../../mirror/source/source.ts';
import type { End, GivenUp, Steps } from '../../mirror/source/stream.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import {
  closeStorage,
  keptIndex,
  openStorage,
  type Storage,
} from '../../storage/data-dir/storage.ts';
import { RaftSteps } from './entries/raft-entries.ts';
import { Settler } from './entries/settler.ts';
import { giveUpSeat } from './retire-learner.ts';
import { SourceVersions } from './source-versions.ts';

/**
 * The raft source without a connection, for an offline promotion. It serves the entries in the
 * local log that are known to be committed.
 */
export class RaftLeftOver implements LeftOver {
  readonly kept: Storage;
  readonly steps: Steps;
  readonly #options: LeftOverOptions;
  readonly #versions: SourceVersions;
  #committed: number;

  private constructor(options: LeftOverOptions, storage: Storage) {
    const { logger } = options;
    const { state, log, settled } = storage;
    this.#options = options;
    this.kept = storage;
    const voters = [...state.membership.members.values()].filter(({ isLearner }) => !isLearner);
    this.#versions = new SourceVersions(options, {
      voters: () => Math.max(1, voters.length),
      // Without a leader there is no way to learn when the members started running these versions,
      // so any entry may predate them.
      sourceIndex: async () => undefined,
      onRefused: () => undefined,
    });
    this.steps = new RaftSteps({
      log,
      state,
      profile: () =>
        this.#versions.profileAt(state.resolved.index + 1, state.membership.clusterVersion),
      settler: new Settler({ reference: undefined, settled, logger }),
    });
    // After a reset, the log's commit index may be beyond its last entry.
    const commit = Math.min(log.hardState.commit, log.lastIndex);
    this.#committed = Math.max(commit, keptIndex(storage));
  }

  static async open(options: LeftOverOptions): Promise<RaftLeftOver> {
    const { dataDir, logMaxSize } = options.config;
    const storage = await openStorage(dataDir, options.clusterId, logMaxSize, () => undefined);
    const leftOver = new RaftLeftOver(options, storage);
    leftOver.#versions.learned(await leftOver.#versions.recall());
    return leftOver;
  }

  get received(): number {
    return Math.max(this.kept.log.lastIndex, this.#committed);
  }

  get committed(): number {
    return this.#committed;
  }

  get sourceCommitted(): number {
    return Math.max(this.#committed, this.kept.log.hardState.commit);
  }

  met(checkpoint: Checkpoint): void {
    const { log } = this.kept;
    // The local log may end before the checkpoint, or in uncommitted entries from a deposed leader.
    // Everything up to an entry from the checkpoint's own term is certainly in the source's log.
    const shared = Math.min(checkpoint.index, log.lastIndex);
    if (log.termAt(shared) === checkpoint.term) {
      this.#committed = Math.max(this.#committed, shared);
    }
  }

  async giveUp(end: End, signal: AbortSignal): Promise<GivenUp> {
    const memberId = await seatLeft(this.#options);
    const { clusterId } = this.#options;
    return await giveUpSeat(this.#options, { clusterId, memberId, heard: undefined, end, signal });
  }

  async close(): Promise<void> {
    await this.#versions.idle();
    await closeStorage(this.kept);
  }
}

/**
 * Returns the ID of the learner to remove. With --ha the learner record overrides the data
 * directory, because another instance may have added a newer learner.
 */
async function seatLeft({
  config,
  clusterId,
  client,
}: LeftOverOptions): Promise<bigint | undefined> {
  const identity = await config.dataDir.identity.read();
  if (!config.ha) return identity?.memberId;
  const key = seatKey(utf8ToByteString(config.checkpointPrefix), clusterId);
  // A promotion must not wait for the record. If it cannot be read, fall back to the data
  // directory.
  const found = await readSeatRecord(client, key).catch(() => undefined);
  // The record holds 0n while the first learner is being added.
  return found?.record?.memberId || identity?.memberId;
}
