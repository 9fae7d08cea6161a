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
/** How long an etcd-syncer that has begun the other way, by mistake, may take to notice. */
const GIVES_WAY_MS = 30_000;

interface UpstreamWatchOptions {
  readonly checkpointPrefix: string;
  /** Cluster ID of the destination. */
  readonly destinationId: bigint;
  /** The source's state, as far as its log was applied. */
  readonly state: Pick<StateReader, 'getKey' | 'scanKeys'>;
  /** True when the state is up to date with the source: a checkpoint in an older state may no longer hold. */
  readonly isCurrent: () => boolean;
  /** Called after each look that finds no way back, with the clusters that are replicated into the source. */
  readonly onUpstream: (clusterIds: readonly bigint[]) => void;
}

/**
 * Watches, as long as we write, who writes to the source. Their checkpoints are in its log, which takes no right to read: an
 * etcd-syncer that goes the other way may have begun at the same moment, later, or with another --checkpoint-prefix.
 */
export class UpstreamWatch {
  readonly #options: UpstreamWatchOptions;
  /** The suffix of the key of a checkpoint that has our destination as its source, whatever its prefix. */
  readonly #ending: ByteString;
  /** Keys at the source that have this suffix, under any prefix. */
  readonly #suspects = new Set<ByteString>();

  #isIntruder = false;

  constructor(options: UpstreamWatchOptions) {
    this.#options = options;
    this.#ending = utf8ToByteString(options.destinationId.toString(16));
  }

  /** True when another etcd-syncer already went the other way when we began. */
  get isIntruder(): boolean {
    return this.#isIntruder;
  }

  /** Notes the keys put by an entry that may be such checkpoints. */
  applied(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.kind === 'put' && change.key.endsWith(this.#ending))
        this.#suspects.add(change.key);
    }
  }

  /**
   * Looks from time to time. Resolves with PAIR_REVERSED when what we write comes back: at once when we are new and it was
   * so at the first look, else when it still does after GIVES_WAY_MS. Rejects with the signal's reason.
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

  /** Looks once for a way back in what the source holds; undefined = there is none. */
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
