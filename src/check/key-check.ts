import { createHash } from 'node:crypto';
import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import { isEquivalent, isWrittenBySubscriber } from '../base/model/dubbo.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import { inParallel } from '../base/util/in-parallel.ts';
import { readAhead } from '../base/util/read-ahead.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError } from '../etcd/client/grpc-errors.ts';
import { type JoinedChunk, type JoinedRow, join } from '../etcd/paging/join.ts';
import type { Pace } from '../etcd/paging/pace.ts';
import type { KeyContent } from '../etcd/paging/page-cursor.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { type KeySource, valueAt } from './key-source.ts';
import { pagesAt } from './pages.ts';
import type { AlignedPairs } from './pair.ts';
import type { Findings, KeyCheckProgress } from './report.ts';
import type { RetryBudget } from './retry-budget.ts';
import { isSampled } from './sampling.ts';
import type { AlignedPair, Difference } from './types.ts';

const NO_KEY = '' as ByteString;
const VALUES_IN_FLIGHT = 16;
const DIGEST_CHARS = 12;

export interface KeyCheckOptions {
  readonly source: KeySource;
  /** Counts the keys, for progress reports. */
  readonly count?: ((pair: AlignedPair) => Promise<number>) | undefined;
  readonly destination: Pick<EtcdClient, 'range' | 'status' | 'memberList'>;
  readonly pairs: Pick<AlignedPairs, 'take'>;
  readonly filter: KeyFilter;
  /** Destination prefixes to scan, in ascending order. */
  readonly prefixes: readonly ByteString[];
  readonly withValues: boolean;
  /** Fraction of the keys whose values are compared, from 0 to 1. */
  readonly share: number;
  /** Selects which keys are in that sample. */
  readonly seed: number;
  /** A key that exists only at the destination is a difference if the pair owns it. */
  readonly ownership: Pick<Ownership, 'keys'>;
  /** Limits how fast the destination is read. */
  readonly pace: Pace;
  readonly retryBudget: RetryBudget;
  readonly findings: Findings;
  /** Where to resume an earlier check. */
  readonly from?: KeyCheckResumePoint | undefined;
}

/** All keys up to and including `reached` have been compared. */
export type KeyCheckResumePoint = Omit<KeyCheckProgress, 'total'> & {
  readonly reached: ByteString;
};

/**
 * Compares keys, values and bindings (the lease that each key is attached to), by paging through
 * both clusters at an aligned pair: a source revision and the destination revision that must hold
 * the same data. Replication can therefore continue meanwhile. If either cluster compacts its
 * revision during the check, the remaining keys are compared at a newer pair.
 */
export class KeyCheck {
  readonly #options: KeyCheckOptions;
  readonly #pairs: AlignedPair[] = [];
  #reached = NO_KEY;
  #compared = 0;
  #values = 0;
  #foreign = 0;
  #unknown = 0;
  #total = 0;
  #onProgress: ((compared: number, total: number) => void) | undefined;

  constructor(options: KeyCheckOptions) {
    this.#options = options;
    const { from } = options;
    if (from === undefined) return;
    this.#pairs.push(...from.pairs);
    this.#reached = from.reached;
    this.#compared = from.compared;
    this.#values = from.values;
    this.#foreign = from.foreign;
    this.#unknown = from.unknown;
  }

  /** The point from which another check can resume. */
  get resumePoint(): KeyCheckResumePoint {
    const { total: _, ...counted } = this.progress;
    return { ...counted, reached: this.#reached };
  }

  get progress(): KeyCheckProgress {
    return {
      compared: this.#compared,
      values: this.#values,
      foreign: this.#foreign,
      unknown: this.#unknown,
      total: this.#total,
      pairs: this.#pairs,
    };
  }

  /** Throws SOURCE_HISTORY_DIVERGED if the source has not reached the checkpoint's revision. */
  async run(onProgress?: (compared: number, total: number) => void): Promise<void> {
    this.#onProgress = onProgress;
    const { pairs } = this.#options;
    let pair = await pairs.take();
    this.#total = await this.#countAt(pair);
    for (;;) {
      try {
        this.#pairs.push(pair);
        await this.#compareAt(pair);
        return;
      } catch (error) {
        pair = await this.#pairAfterCompaction(pair, error);
      }
    }
  }

  /** Counts the keys. Returns 0 on failure, since the count is only used to report progress. */
  async #countAt(pair: AlignedPair): Promise<number> {
    try {
      return (await this.#options.count?.(pair)) ?? 0;
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      return 0;
    }
  }

  /**
   * Returns a newer pair if `error` reports that `pair` was compacted. Throws
   * SOURCE_HISTORY_DIVERGED if it reports a future revision, and rethrows any other error.
   */
  async #pairAfterCompaction(pair: AlignedPair, error: unknown): Promise<AlignedPair> {
    if (isEtcdError(error, 'is a future revision')) {
      throw new SyncerError(
        'SOURCE_HISTORY_DIVERGED',
        `the standby has replicated revision ${pair.sourceRevision}, which the primary has not reached`,
        {},
        { cause: error },
      );
    }
    if (!isEtcdError(error, 'has been compacted')) throw error;
    // If the destination compacted, its current revision gives a usable pair at once. If the source
    // did, wait until replication has passed the compacted source revision.
    const isSource = error instanceof SyncerError && error.code === 'SOURCE_REFUSED';
    return await this.#options.pairs.take(isSource ? pair.sourceRevision : 0);
  }

  async #compareAt(pair: AlignedPair): Promise<void> {
    const { source, destination, filter, prefixes, pace, retryBudget, findings } = this.#options;
    const keysOnly = !this.#readsAllValues;
    const chunks = join(
      readAhead(source.pages(this.#reached, pair, keysOnly)),
      readAhead(
        pagesAt({
          client: destination,
          prefixes,
          after: this.#reached,
          revision: pair.destinationRevision,
          keysOnly,
          map: key => (filter.isTarget(key) ? key : undefined),
          pace,
          retryBudget,
        }),
      ),
    );
    for await (const chunk of chunks) {
      // Reading a chunk's values can fail on a compaction. Record its differences and the progress
      // together, so that a retry at a newer pair counts nothing twice.
      findings.add(await this.#differencesOf(chunk, pair));
      this.#reached = chunk.reached;
      retryBudget.signal.throwIfAborted();
    }
  }

  get #readsAllValues(): boolean {
    const { withValues, share } = this.#options;
    return withValues && share >= 1;
  }

  async #differencesOf({ rows }: JoinedChunk, pair: AlignedPair): Promise<readonly Difference[]> {
    const { ownership, withValues, share, seed } = this.#options;
    const found: Difference[] = [];
    const sampled: ByteString[] = [];
    let foreign = 0;
    let values = 0;
    let unknown = 0;
    for (const row of rows) {
      const { key, source, destination } = row;
      if (!this.#options.source.isKnown(key, pair)) unknown += 1;
      else if (source === undefined) {
        if (!ownership.keys || (destination && isWrittenBySubscriber(key, destination.value)))
          foreign += 1;
        else found.push(presenceDifference('key-extra', row));
      } else if (destination === undefined) found.push(presenceDifference('key-missing', row));
      else {
        const bindingsMatch =
          source.lease === destination.lease || (await this.#isLeaseGone(source, destination));
        if (!bindingsMatch) found.push(bindingDifference(row));
        if (this.#readsAllValues) {
          values += 1;
          if (!isEquivalent(key, source.value, destination.value)) {
            found.push(valueDifference(key, source.value, destination.value));
          }
        } else if (withValues && isSampled(key, seed, share)) sampled.push(key);
      }
    }
    found.push(...(await this.#sampledValues(sampled, pair)));
    this.#compared += rows.length - unknown;
    this.#onProgress?.(this.#compared, this.#total);
    this.#unknown += unknown;
    this.#values += values + sampled.length;
    this.#foreign += foreign;
    return found;
  }

  async #sampledValues(
    keys: readonly ByteString[],
    pair: AlignedPair,
  ): Promise<readonly Difference[]> {
    const { source, destination, pace, retryBudget } = this.#options;
    const found: Difference[] = [];
    await inParallel(keys, VALUES_IN_FLIGHT, async key => {
      const [atSource, atDestination] = await Promise.all([
        source.value(key, pair),
        valueAt(destination, key, pair.destinationRevision, pace, retryBudget),
      ]);
      if (!isEquivalent(key, atSource, atDestination))
        found.push(valueDifference(key, atSource, atDestination));
    });
    return found;
  }

  /**
   * Returns true if the key is unbound at the destination because its lease no longer exists at the
   * source. A key record can still name such a lease.
   */
  async #isLeaseGone({ lease }: KeyContent, destination: KeyContent): Promise<boolean> {
    const { source } = this.#options;
    return lease !== 0n && destination.lease === 0n && !(await source.isLive(lease));
  }
}

export function presenceDifference(
  kind: 'key-missing' | 'key-extra',
  { key, source, destination }: JoinedRow,
): Difference {
  const text = (record: KeyContent | undefined): ByteString =>
    (record === undefined ? 'missing' : 'there') as ByteString;
  return { kind, subject: key, source: text(source), destination: text(destination) };
}

export function bindingDifference({ key, source, destination }: JoinedRow): Difference {
  return {
    kind: 'binding',
    subject: key,
    source: leaseText(source?.lease),
    destination: leaseText(destination?.lease),
  };
}

function leaseText(lease = 0n): ByteString {
  return (lease === 0n ? 'no lease' : `lease ${formatLeaseId(lease)}`) as ByteString;
}

/** Formats a lease ID as etcdctl prints it. */
export function formatLeaseId(lease: bigint): ByteString {
  return BigInt.asUintN(64, lease).toString(16) as ByteString;
}

export function valueDifference(
  key: ByteString,
  source: Uint8Array,
  destination: Uint8Array,
): Difference {
  return {
    kind: 'value',
    subject: key,
    source: describeValue(source),
    destination: describeValue(destination),
  };
}

/** Describes a value by its length and hash, without revealing it. */
export function describeValue(value: Uint8Array): ByteString {
  const hash = createHash('sha256').update(value).digest('hex').slice(0, DIGEST_CHARS);
  return `${value.length} bytes, sha256 ${hash}` as ByteString;
}
