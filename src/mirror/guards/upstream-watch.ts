import type { SyncerError } from '../../base/errors/errors.ts';
import {
  type ByteString,
  fromByteString,
  prefixEnd,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import type { Change, StateReader } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import { decodeIfKnown } from '../writer/checkpoint.ts';
import { checkpointsAmong, pairReversed, upstreamOf, wayBack } from './upstream.ts';

const EVERY_MS = 1_000;
/**
 * How long an etcd-syncer that was started in the opposite direction by mistake gets to notice the
 * loop and exit.
 */
const GIVES_WAY_MS = 30_000;

interface UpstreamWatchOptions {
  readonly checkpointPrefix: string;
  /** Cluster ID of the destination. */
  readonly destinationId: bigint;
  /** The source's state as of the last applied entry. */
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
 * direction may have started at the same moment, later, or with another --checkpoint-prefix. Its
 * checkpoints appear in the source's log, which needs no read permission.
 */
export class UpstreamWatch {
  readonly #options: UpstreamWatchOptions;
  /** The key suffix of any checkpoint whose source is this pair's destination. */
  readonly #ending: ByteString;
  /** Source keys with that suffix, under any prefix. */
  readonly #suspects = new Set<ByteString>();

  #isIntruder = false;

  constructor(options: UpstreamWatchOptions) {
    this.#options = options;
    this.#ending = utf8ToByteString(options.destinationId.toString(16));
  }

  /** True if the opposite direction was already running when this pair first started. */
  get isIntruder(): boolean {
    return this.#isIntruder;
  }

  /** Remembers the keys put by an entry that could be checkpoints of the opposite direction. */
  applied(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.kind === 'put' && change.key.endsWith(this.#ending))
        this.#suspects.add(change.key);
    }
  }

  /**
   * Checks periodically, and resolves with PAIR_REVERSED when there is a loop. A new pair that
   * finds one on its first check resolves immediately. Otherwise the loop must persist for
   * LOOP_GRACE_MS. Rejects when the signal is aborted.
   */
  async run(isNew: boolean, signal: AbortSignal): Promise<SyncerError> {
    this.#isIntruder = isNew;
    let sinceMs = Number.POSITIVE_INFINITY;
    for (;;) {
      const found = this.#options.isCurrent() ? this.look() : undefined;
      const nowMs = performance.now();
      sinceMs = found === undefined ? Number.POSITIVE_INFINITY : Math.min(sinceMs, nowMs);
      const patienceMs = this.#isIntruder ? 0 : GIVES_WAY_MS;
      if (found !== undefined && nowMs - sinceMs >= patienceMs) return found;
      await pause(EVERY_MS, signal);
    }
  }

  /** Checks the source's state once. Returns PAIR_REVERSED if it shows a loop. */
  look(): SyncerError | undefined {
    const { checkpointPrefix, destinationId, state, onUpstream } = this.#options;
    const prefix = utf8ToByteString(checkpointPrefix);
    const rows = [...state.scanKeys(prefix, prefixEnd(prefix))].map(([key, { value }]) => ({
      key: fromByteString(key),
      value,
    }));
    const checkpoints = checkpointsAmong(rows, prefix);
    const found = wayBack(checkpoints, destinationId);
    if (found !== undefined) return pairReversed(found, destinationId, checkpointPrefix);
    for (const key of this.#suspects) {
      const value = state.getKey(key)?.value;
      const checkpoint = value === undefined ? undefined : decodeIfKnown(value);
      const other = checkpoint === undefined ? undefined : wayBack([checkpoint], destinationId);
      const itsPrefix = key.slice(0, -this.#ending.length);
      if (other !== undefined) return pairReversed(other, destinationId, itsPrefix);
      this.#suspects.delete(key);
    }
    onUpstream([...upstreamOf(checkpoints)]);
    this.#isIntruder = false;
    return undefined;
  }
}
