import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { decodeCheckpoint } from '../writer/checkpoint.ts';
import type { Ownership } from '../writer/ownership.ts';
import type { Checkpoint } from '../writer/types.ts';
import type { Patience } from './retry-budget.ts';
import type { AlignedPair } from './types.ts';

const POLL_MS = 200;

interface PairOptions {
  readonly destination: Pick<EtcdClient, 'range'>;
  readonly checkpointKey: ByteString;
  /** How long a usable pair is waited for. */
  readonly waitMs: number;
  readonly patience: Patience;
  /** Index that a running replicator has confirmed; undefined = there is none to be asked. */
  readonly confirmedIndex: () => Promise<number | undefined>;
}

/** How far the source was at some moment. */
interface SourceStand {
  /** undefined = the source does not tell its index. */
  readonly index: number | undefined;
  readonly revision: number;
}

export interface AlignOptions {
  readonly destination: EtcdClient;
  /** The source's. */
  readonly clusterId: bigint;
  /** A key that our user may read. */
  readonly readable: ByteString;
  readonly patience: Patience;
}

/** How a check relates the destination to the source. */
export interface Alignment {
  readonly pairs: Pick<AlignedPairs, 'take' | 'reaches'>;
  readonly ownership: Ownership;
  /** True when the destination follows a watch, whose positions are revisions. */
  readonly isWatched: boolean;
  /** Waits for a sign that replication has not stopped. */
  isReplicating(): Promise<boolean>;
}

/**
 * Pairs of revisions at which both sides have to be equal, taken from the checkpoint: it is written in the
 * transaction that it tells of. The destination counts at the revision of the answer in which the checkpoint
 * was read, not at that of its transaction: what somebody else wrote there since is seen, too.
 */
export class AlignedPairs {
  readonly #options: PairOptions;

  constructor(options: PairOptions) {
    this.#options = options;
  }

  /**
   * Returns the newest pair, waiting if needed for one beyond a compacted source revision.
   *
   * @param beyond the pair's source revision has to be above this; 0 = any
   *
   * Errors: CHECK_NO_CHECKPOINT, CHECK_NO_PAIR when none came in time or none will, those of the client.
   */
  async take(beyond = 0): Promise<AlignedPair> {
    const { waitMs, patience } = this.#options;
    const deadline = performance.now() + waitMs;
    for (;;) {
      const { checkpoint, revision } = await this.#read();
      const flaw = flawOf(checkpoint, beyond);
      if (flaw === undefined) {
        const { index, revision: sourceRevision } = checkpoint;
        return { index, sourceRevision, destinationRevision: revision };
      }
      if (checkpoint.promoted !== undefined) {
        const text = `${flaw}; --snapshot compares it, as it stood before, with a snapshot of the source`;
        throw new SyncerError('CHECK_NO_PAIR', text);
      }
      if (performance.now() > deadline) throw new SyncerError('CHECK_NO_PAIR', flaw);
      await sleep(POLL_MS, undefined, { signal: patience.signal });
    }
  }

  /** Waits until everything up to a source index is at the destination; false when that could not be seen in time. */
  async reaches(index: number): Promise<boolean> {
    return await this.#shows(index, checkpoint => checkpoint.index >= index);
  }

  /**
   * Waits for a sign that replication goes on, however far it lags: the checkpoint has left entry `from`, or has all
   * that the source had written by `stand`. False when there was none in time.
   */
  async goesOn(from: number, stand: SourceStand): Promise<boolean> {
    // Entries that write nothing at the destination may leave the checkpoint unmoved, so compare revisions too.
    return await this.#shows(
      stand.index ?? Number.POSITIVE_INFINITY,
      ({ index, revision }) => index > from || revision >= stand.revision,
    );
  }

  /** Waits until the checkpoint satisfies `isIt`, or the replicator has confirmed `index`; false on timeout. */
  async #shows(index: number, isIt: (checkpoint: Checkpoint) => boolean): Promise<boolean> {
    const { waitMs, patience, confirmedIndex } = this.#options;
    const deadline = performance.now() + waitMs;
    for (;;) {
      const { checkpoint } = await this.#read();
      if (isIt(checkpoint) || ((await confirmedIndex()) ?? 0) >= index) return true;
      if (performance.now() > deadline) return false;
      await sleep(POLL_MS, undefined, { signal: patience.signal });
    }
  }

  /** The checkpoint, and the destination's revision when it was read. */
  async #read(): Promise<{ readonly checkpoint: Checkpoint; readonly revision: number }> {
    const { destination, checkpointKey, patience } = this.#options;
    const request = { key: Buffer.from(checkpointKey, 'latin1') };
    const { kvs, header } = await patience.with('read the checkpoint', () =>
      destination.range(request),
    );
    const found = kvs?.[0];
    if (found === undefined) {
      const text = `the destination has no key ${JSON.stringify(checkpointKey)}`;
      throw new SyncerError('CHECK_NO_CHECKPOINT', text);
    }
    const checkpoint = decodeCheckpoint(found.value ?? EMPTY_BYTES);
    return { checkpoint, revision: toNumber(header?.revision) };
  }
}

/** Says why the destination matches no single revision of the source, or only a compacted one; undefined = no flaw. */
export function flawOf(checkpoint: Checkpoint, beyond: number): string | undefined {
  if (checkpoint.promoted !== undefined) {
    return 'the destination was promoted, and clients may have written there since';
  }
  if (checkpoint.seeding !== undefined) return 'the destination is being brought to a snapshot';
  if (checkpoint.partsDone > 0) return 'an entry is only partly at the destination';
  if (checkpoint.revision > beyond) return undefined;
  return `the source has compacted revision ${checkpoint.revision}, at which the checkpoint stands`;
}
