import type { SyncerError } from '../../base/errors/errors.ts';
import {
  type ByteString,
  fromByteString,
  prefixEnd,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import type { Change, StateReader } from '../../base/model/changes.ts';
import { aligned, pause } from '../../base/util/pause.ts';
import { tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import {
  checkpointsAmong,
  findLoop,
  pairReversedError,
  upstreamOf,
} from '../../checkpoint/upstream.ts';

const CHECK_INTERVAL_MS = 1_000;
/**
 * How long an etcd-syncer that was started in the opposite direction by mistake gets to notice the
 * loop and exit.
 */
const LOOP_GRACE_MS = 30_000;

interface UpstreamWatchOptions {
  readonly checkpointPrefix: string;
  /** Cluster ID of the destination. */
  readonly destinationId: bigint;
  /** The local copy of the source's keys, as of the last applied entry. */
  readonly state: Pick<StateReader, 'getKey' | 'scanKeys'>;
  /**
   * True when the state has caught up with the source. A checkpoint in an older state may be
   * obsolete.
   */
  readonly isCurrent: () => boolean;
  /**
   * Called after each check that finds no loop, with the clusters that are replicated into the
   * source.
   */
  readonly onUpstream: (clusterIds: readonly bigint[]) => void;
}

/**
 * Detects a replication loop while replication is running. An etcd-syncer for the opposite
 * direction may have started at the same moment, later, or with another --checkpoint-prefix.
 *
 * That process writes its checkpoint (a progress key that names the cluster it reads from) into
 * this one's source. The key therefore appears in the local copy of the source, where it can be
 * read without any permission. "Upstream" clusters are those that are replicated into the source.
 */
export class UpstreamWatch {
  readonly #options: UpstreamWatchOptions;
  /**
   * The destination's cluster ID in hex. A checkpoint's key ends with the ID of the cluster that
   * its writer reads from.
   */
  readonly #keySuffix: ByteString;
  /** Source keys with that suffix, under any prefix. */
  readonly #candidateKeys = new Set<ByteString>();

  #hasCausedLoop = false;

  constructor(options: UpstreamWatchOptions) {
    this.#options = options;
    this.#keySuffix = utf8ToByteString(options.destinationId.toString(16));
  }

  /**
   * Meaningful once `run` has resolved: true if this process closed the loop, because the opposite
   * direction was already running when it first replicated to this destination.
   */
  get hasCausedLoop(): boolean {
    return this.#hasCausedLoop;
  }

  /** Remembers the keys put by an entry that could be checkpoints of the opposite direction. */
  onApplied(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.kind === 'put' && change.key.endsWith(this.#keySuffix))
        this.#candidateKeys.add(change.key);
    }
  }

  /**
   * Checks periodically, and resolves with PAIR_REVERSED when there is a loop. Rejects when the
   * signal is aborted.
   *
   * @param isNew true if nothing was replicated to the destination before. A loop on the first
   *   check is then this process's fault, and is reported immediately. Any other must persist for
   *   LOOP_GRACE_MS.
   */
  async run(isNew: boolean, signal: AbortSignal): Promise<SyncerError> {
    this.#hasCausedLoop = isNew;
    let loopSinceMs = Number.POSITIVE_INFINITY;
    for (;;) {
      const loop = this.#options.isCurrent() ? this.check() : undefined;
      const nowMs = performance.now();
      loopSinceMs = loop === undefined ? Number.POSITIVE_INFINITY : Math.min(loopSinceMs, nowMs);
      const graceMs = this.#hasCausedLoop ? 0 : LOOP_GRACE_MS;
      if (loop !== undefined && nowMs - loopSinceMs >= graceMs) return loop;
      await pause(aligned(CHECK_INTERVAL_MS), signal);
    }
  }

  /** Checks the source's state once. Returns PAIR_REVERSED if it shows a loop. */
  check(): SyncerError | undefined {
    const { checkpointPrefix, destinationId, state, onUpstream } = this.#options;
    const prefix = utf8ToByteString(checkpointPrefix);
    const rows = [...state.scanKeys(prefix, prefixEnd(prefix))].map(([key, { value }]) => ({
      key: fromByteString(key),
      value,
    }));
    const checkpoints = checkpointsAmong(rows, prefix);
    const loop = findLoop(checkpoints, destinationId);
    if (loop !== undefined) return pairReversedError(loop, destinationId, checkpointPrefix);
    for (const key of this.#candidateKeys) {
      const value = state.getKey(key)?.value;
      const checkpoint = value === undefined ? undefined : tryDecodeCheckpoint(value);
      const otherLoop =
        checkpoint === undefined ? undefined : findLoop([checkpoint], destinationId);
      const otherPrefix = key.slice(0, -this.#keySuffix.length);
      if (otherLoop !== undefined) return pairReversedError(otherLoop, destinationId, otherPrefix);
      this.#candidateKeys.delete(key);
    }
    onUpstream([...upstreamOf(checkpoints)]);
    this.#hasCausedLoop = false;
    return undefined;
  }
}
