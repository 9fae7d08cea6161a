import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { EMPTY_BYTES } from '../base/model/bytes.ts';
import { decodeCheckpoint } from '../checkpoint/checkpoint.ts';
import { isOpened, seedingOf } from '../checkpoint/stage.ts';
import type { Checkpoint } from '../checkpoint/types.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toNumber } from '../etcd/client/int64.ts';
import type { Ownership } from '../ownership/ownership.ts';
import type { RetryBudget } from './retry-budget.ts';
import type { AlignedPair } from './types.ts';

const POLL_MS = 200;

interface PairOptions {
  readonly destination: Pick<EtcdClient, 'range'>;
  readonly checkpointKey: ByteString;
  /** How long to wait for a usable pair. */
  readonly waitMs: number;
  readonly retryBudget: RetryBudget;
  /**
   * Returns the last source index that a running etcd-syncer knows the destination to have, or
   * undefined if none is reachable. It can be ahead of the checkpoint.
   */
  readonly confirmedIndex: () => Promise<number | undefined>;
}

/** The source's position at one moment. */
interface SourcePosition {
  /** Undefined if the source does not report its index. */
  readonly index: number | undefined;
  readonly revision: number;
}

export interface AlignOptions {
  readonly destination: EtcdClient;
  /** The source's cluster ID. */
  readonly clusterId: bigint;
  /** A key that etcd-syncer's user may read. */
  readonly readable: ByteString;
  readonly retryBudget: RetryBudget;
}

/** How a check matches revisions of the destination to revisions of the source. */
export interface Alignment {
  readonly pairs: Pick<AlignedPairs, 'take' | 'reaches'>;
  /** Whether keys and leases that exist only at the destination count as differences. */
  readonly ownership: Ownership;
  /**
   * True if the destination is fed by the watch source, whose positions are revisions rather than
   * raft indexes.
   */
  readonly isWatched: boolean;
  /** Waits for evidence that replication is still running. Returns false on timeout. */
  isReplicating(): Promise<boolean>;
}

/**
 * Finds pairs of revisions, one of the source and one of the destination, at which the two clusters
 * must be equal. They come from the checkpoint, which is written in the same transaction as the
 * data.
 *
 * The destination revision of a pair is the one at which the checkpoint was read, not the one at
 * which it was written. The check therefore also sees what other clients have written to the
 * destination since.
 */
export class AlignedPairs {
  readonly #options: PairOptions;

  constructor(options: PairOptions) {
    this.#options = options;
  }

  /**
   * Returns the newest pair, and waits for a usable one if necessary. Throws CHECK_NO_CHECKPOINT if
   * there is no checkpoint, and CHECK_NO_PAIR on timeout or after a promotion.
   *
   * @param beyond a compacted source revision that the pair must be above, or 0
   */
  async take(beyond = 0): Promise<AlignedPair> {
    const { waitMs, retryBudget } = this.#options;
    const deadline = performance.now() + waitMs;
    for (;;) {
      const { checkpoint, revision } = await this.#read();
      const reason = unalignedReason(checkpoint, beyond);
      if (reason === undefined) {
        const { index, revision: sourceRevision } = checkpoint;
        return { index, sourceRevision, destinationRevision: revision };
      }
      if (isOpened(checkpoint)) {
        const undo =
          checkpoint.stage.kind === 'rehearsing'
            ? 'end it with `etcd-syncer rehearse --end`, or '
            : '';
        const text = `${reason}; ${undo}use --snapshot to compare its earlier state with a snapshot of the primary`;
        throw new SyncerError('CHECK_NO_PAIR', text);
      }
      if (performance.now() > deadline) throw new SyncerError('CHECK_NO_PAIR', reason);
      await sleep(POLL_MS, undefined, { signal: retryBudget.signal });
    }
  }

  /** Waits until the destination has everything up to a source index. Returns false on timeout. */
  async reaches(index: number): Promise<boolean> {
    return await this.#waitFor(index, checkpoint => checkpoint.index >= index);
  }

  /**
   * Waits for evidence that replication is running, however much it lags: the checkpoint has moved
   * past entry `from`, or covers all source writes up to `position`. Returns false on timeout.
   */
  async isAdvancing(from: number, position: SourcePosition): Promise<boolean> {
    // Entries that write nothing at the destination may leave the checkpoint unmoved, so compare revisions too.
    return await this.#waitFor(
      position.index ?? Number.POSITIVE_INFINITY,
      ({ index, revision }) => index > from || revision >= position.revision,
    );
  }

  /**
   * Waits until the checkpoint satisfies `predicate`, or etcd-syncer has confirmed `index`. Returns
   * false on timeout.
   */
  async #waitFor(index: number, predicate: (checkpoint: Checkpoint) => boolean): Promise<boolean> {
    const { waitMs, retryBudget, confirmedIndex } = this.#options;
    const deadline = performance.now() + waitMs;
    for (;;) {
      const { checkpoint } = await this.#read();
      if (predicate(checkpoint) || ((await confirmedIndex()) ?? 0) >= index) return true;
      if (performance.now() > deadline) return false;
      await sleep(POLL_MS, undefined, { signal: retryBudget.signal });
    }
  }

  /** Reads the checkpoint, and the destination's revision at the time of the read. */
  async #read(): Promise<{ readonly checkpoint: Checkpoint; readonly revision: number }> {
    const { destination, checkpointKey, retryBudget } = this.#options;
    const request = { key: Buffer.from(checkpointKey, 'latin1') };
    const { kvs, header } = await retryBudget.run('read the checkpoint', () =>
      destination.range(request),
    );
    const found = kvs?.[0];
    if (found === undefined) {
      const text = `the standby has no key ${JSON.stringify(checkpointKey)}`;
      throw new SyncerError('CHECK_NO_CHECKPOINT', text);
    }
    const checkpoint = decodeCheckpoint(found.value ?? EMPTY_BYTES);
    return { checkpoint, revision: toNumber(header?.revision) };
  }
}

/**
 * Returns the reason why a checkpoint yields no pair, if any: the destination matches no single
 * source revision, or only a compacted one.
 */
export function unalignedReason(checkpoint: Checkpoint, beyond: number): string | undefined {
  if (isOpened(checkpoint)) {
    const purpose = checkpoint.stage.kind === 'rehearsing' ? ' for a rehearsal' : '';
    return `the standby was promoted${purpose}, and clients may have written to it since`;
  }
  if (seedingOf(checkpoint) !== undefined) return 'the standby is being seeded from a snapshot';
  if (checkpoint.partsDone > 0) return 'a large entry is only partly written to the standby';
  if (checkpoint.revision > beyond) return undefined;
  return `the primary has compacted the checkpoint's revision, ${checkpoint.revision}`;
}
