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

/** The remains of a learner: the entries of its log that are known here to be committed. */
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
      // No leader can tell since when the members run their versions: any entry here may be older.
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
    // A log that was begun anew may know of a later commit than it holds.
    const commit = Math.min(log.hardState.commit, log.lastIndex);
    this.#committed = Math.max(commit, keptIndex(storage));
  }

  /** Errors: those of openStorage. */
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
    // Our log may end before the checkpoint, or in entries of a deposed leader that were never committed. Entries up to
    // one of the checkpoint's own term are certain to be the source's.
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

/** The seat to give up. With --ha the seat record wins over the data directory: it may name another replica's seat. */
async function seatLeft({
  config,
  clusterId,
  client,
}: LeftOverOptions): Promise<bigint | undefined> {
  const identity = await config.dataDir.identity.read();
  if (!config.ha) return identity?.memberId;
  const key = seatKey(utf8ToByteString(config.checkpointPrefix), clusterId);
  // A promotion must not wait for the record: if it cannot be read, the seat of the data directory is used.
  const found = await readSeatRecord(client, key).catch(() => undefined);
  // The record holds 0n while the first seat is being added.
  return found?.record?.memberId || identity?.memberId;
}
