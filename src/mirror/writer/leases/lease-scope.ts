import type { ByteString } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import type { KeyFilter, KeySelection } from '../../../base/model/key-filter.ts';
import { filterHash } from '../../../checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { ownershipOf } from '../../../ownership/ownership.ts';

type ScopeCheckpoint = Pick<Checkpoint, 'policy'>;

/**
 * Decides which leases at the destination this pair may recreate, shorten or revoke. A pair is one
 * etcd-syncer with its source and destination. Several may write different prefixes to one
 * destination, and each is promoted separately.
 *
 * Lease IDs have no prefix. Every pair of one source sees the same IDs, and so do the pairs of its
 * clones, so a lease is attributed by the keys that it carries. A pair that has the destination to
 * itself owns every lease of its source.
 */
export class LeaseScope {
  /** True when other pairs, or the clients of a promoted pair, may use the same lease IDs at the destination. */
  readonly isShared: boolean;
  /**
   * True when other pairs may replicate other keys of the same leases. A pair without a filter
   * needs every lease of its source.
   */
  readonly isFiltered: boolean;
  readonly #filter: KeyFilter;
  /** False after --on-nonempty=merge, when the replicated ranges may hold other writers' keys. */
  readonly #ownsReplicatedRanges: boolean;
  /**
   * False if the configured prefixes differ from those that the destination was written with, which
   * can happen when a promotion is resumed. No key can be attributed then.
   */
  readonly #filterMatchesCheckpoint: boolean;

  constructor(filter: KeyFilter, checkpoint: ScopeCheckpoint | undefined) {
    this.#filter = filter;
    this.#ownsReplicatedRanges = ownershipOf(filter, checkpoint).keys;
    this.#filterMatchesCheckpoint =
      checkpoint?.policy.filter === undefined || checkpoint.policy.filter === filterHash(filter);
    this.isFiltered = !filter.isIdentity || !this.#filterMatchesCheckpoint;
    this.isShared = this.isFiltered || !this.#ownsReplicatedRanges;
  }

  /**
   * True if this pair needs the lease. With a filter, it does so only while replicated keys are
   * bound to it.
   */
  needs(id: bigint, state: Pick<StateReader, 'scanAttachments'>): boolean {
    return !this.isFiltered || this.hasReplicatedKeys(id, state);
  }

  hasReplicatedKeys(id: bigint, state: Pick<StateReader, 'scanAttachments'>): boolean {
    for (const key of state.scanAttachments(id)) if (this.replicates(key)) return true;
    return false;
  }

  /** A lease's replicated keys, as the destination names them. */
  *destinationKeys(id: bigint, state: Pick<StateReader, 'scanAttachments'>): Generator<ByteString> {
    for (const key of state.scanAttachments(id)) {
      const mapped = this.#filter.map(key);
      if (mapped !== undefined) yield mapped;
    }
  }

  /** The source's leases that this pair needs, with their records. */
  neededLeases<Lease>(
    state: Pick<StateReader, 'scanAttachments'> & { leases(): Iterable<readonly [bigint, Lease]> },
  ): (readonly [bigint, Lease])[] {
    return [...state.leases()].filter(([id]) => this.needs(id, state));
  }

  /** True when this key of the source is replicated. */
  replicates(sourceKey: ByteString): boolean {
    return this.#filterMatchesCheckpoint && this.#filter.map(sourceKey) !== undefined;
  }

  /** True if this destination key is in a replicated range. */
  covers(key: ByteString): boolean {
    return this.#filterMatchesCheckpoint && this.#filter.isTarget(key);
  }

  /** The prefixes that this pair replicates; undefined if it replicates all keys, or they are unknown. */
  get selection(): KeySelection | undefined {
    return this.isFiltered && this.#filterMatchesCheckpoint ? this.#filter.selection : undefined;
  }

  /**
   * True if this pair may revoke an abandoned lease with these keys after its promotion. A lease
   * may be empty only because another pair has detached its keys in order to restore its TTL.
   */
  maySettle(keys: readonly ByteString[], state: Pick<StateReader, 'getKeyHead'>): boolean {
    return keys.length === 0 ? !this.isFiltered : this.ownsKeys(keys, state);
  }

  /** True when every one of these destination keys was written by this pair. */
  ownsKeys(keys: readonly ByteString[], state: Pick<StateReader, 'getKeyHead'>): boolean {
    return keys.every(
      key =>
        this.covers(key) &&
        (this.#ownsReplicatedRanges || state.getKeyHead(this.#filter.unmap(key)) !== undefined),
    );
  }
}

/** Needs no request. `hasOtherTenants` alone would not do: only a source with users sets it. */
export function mayHaveTenants(filter: KeyFilter, checkpoint: Checkpoint | undefined): boolean {
  return checkpoint?.hasOtherTenants === true || new LeaseScope(filter, checkpoint).isShared;
}
