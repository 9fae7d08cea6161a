import { SyncerError } from '../../../base/errors/errors.ts';
import { utf8ToByteString } from '../../../base/model/bytes.ts';
import { undoOnError } from '../../../base/util/undo-on-error.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { SourceVersions } from '../../../learner/node/source-versions.ts';
import {
  closeStorage,
  localStateIndex,
  openStorage,
  type Storage,
} from '../../../storage/data-dir/storage.ts';
import { learnerRecordKey } from '../../ha/leader-key.ts';
import { readLearnerRecord } from '../../ha/learner-record.ts';
import type { OfflineSource, OfflineSourceOptions } from '../../source-api/source.ts';
import type { ReplicationEnd, RetireResult, SourceEntries } from '../../source-api/stream.ts';
import { AmbiguityResolver } from './entries/ambiguity-resolver.ts';
import { RaftEntries } from './entries/raft-entries.ts';
import { retireLearner } from './retire-learner.ts';

/**
 * The raft source without a connection, for promoting the destination while the source is down. It
 * serves the entries in the local log that are known to be committed, so that the destination gets
 * them before it opens to clients.
 */
export class RaftOfflineSource implements OfflineSource {
  readonly local: Storage;
  readonly entries: SourceEntries;
  readonly #options: OfflineSourceOptions;
  readonly #versions: SourceVersions;
  #committed: number;

  private constructor(options: OfflineSourceOptions, storage: Storage) {
    const { logger } = options;
    const { state, log, settled } = storage;
    this.#options = options;
    this.local = storage;
    const voters = [...state.membership.members.values()].filter(({ isLearner }) => !isLearner);
    this.#versions = new SourceVersions(options, {
      voters: () => Math.max(1, voters.length),
      // Without a leader there is no way to learn when the members started running these versions,
      // so any entry may predate them.
      sourceIndex: async () => undefined,
      onUnsupported: () => undefined,
    });
    this.entries = new RaftEntries({
      log,
      state,
      profile: () =>
        this.#versions.profileAt(state.resolved.index + 1, state.membership.clusterVersion),
      resolver: new AmbiguityResolver({
        reference: undefined,
        stillHas: options.config.sourceEndpoints.length > 0 ? primaryIsDown : undefined,
        settled,
        logger,
      }),
    });
    // After a reset, the log's commit index may be beyond its last entry.
    const commit = Math.min(log.hardState.commit, log.lastIndex);
    this.#committed = Math.max(commit, localStateIndex(storage));
  }

  static async open(options: OfflineSourceOptions): Promise<RaftOfflineSource> {
    const { dataDir, logMaxSize } = options.config;
    const storage = await openStorage(dataDir, options.clusterId, logMaxSize, () => undefined);
    const source = new RaftOfflineSource(options, storage);
    await undoOnError(
      async () => source.#versions.update(await source.#versions.load()),
      () => closeStorage(storage),
    );
    return source;
  }

  get received(): number {
    return Math.max(this.local.log.lastIndex, this.#committed);
  }

  get committed(): number {
    return this.#committed;
  }

  get sourceCommitted(): number {
    return Math.max(this.#committed, this.local.log.hardState.commit);
  }

  onCheckpoint(checkpoint: Checkpoint): void {
    const { log } = this.local;
    // The checkpoint names the last entry written to the destination, which proves that entry
    // committed. But the local log may end before it, or in uncommitted entries from a deposed
    // leader. Only if the local entry is from the checkpoint's own term is everything up to it
    // certainly in the source's log.
    const commonIndex = Math.min(checkpoint.index, log.lastIndex);
    if (log.termAt(commonIndex) === checkpoint.term) {
      this.#committed = Math.max(this.#committed, commonIndex);
    }
  }

  async retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult> {
    const memberId = await learnerToRetire(this.#options);
    const { clusterId } = this.#options;
    return await retireLearner(this.#options, {
      clusterId,
      memberId,
      connection: undefined,
      end,
      signal,
    });
  }

  async close(): Promise<void> {
    await this.#versions.idle();
    await closeStorage(this.local);
  }
}

function primaryIsDown(): Promise<never> {
  return Promise.reject(new SyncerError('SOURCE_UNREACHABLE', 'the primary is not connected'));
}

/**
 * Returns the ID of the learner to remove from the source. With --ha the record that the instances
 * share at the destination overrides the data directory, because another instance may have added a
 * newer learner.
 */
async function learnerToRetire({
  config,
  clusterId,
  client,
}: OfflineSourceOptions): Promise<bigint | undefined> {
  const identity = await config.dataDir.identity.read();
  if (!config.ha) return identity?.memberId;
  const key = learnerRecordKey(utf8ToByteString(config.checkpointPrefix), clusterId);
  // A promotion must not wait for the record. If it cannot be read, fall back to the data
  // directory.
  const found = await readLearnerRecord(client, key).catch(() => undefined);
  // The record holds 0n while the first learner is being added.
  return found?.record?.memberId || identity?.memberId;
}
