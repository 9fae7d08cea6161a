import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyRecord, LeaseRecord, StateReader } from '../../../base/model/changes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { startTask } from '../../../base/tasks.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import { formatCountOf } from '../../../base/util/units.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { TxnLimits } from '../../../config/txn-limits.ts';
import { leaseTimes, visibleLeaseIds } from '../../../etcd/client/leases.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import type { DestinationParts } from '../parts.ts';
import { type KeyOp, OpBuffer, splitOps, type TxnOp } from '../planner/key-op.ts';
import { LeaseScope } from './lease-scope.ts';

const LOOKUPS_IN_FLIGHT = 64;
/** Maximum number of lease IDs in a log line. */
const MAX_LOGGED_LEASES = 5;

/** The local copy of the source's data as of the last entry that the destination has confirmed. */
export type ConfirmedState = StateReader & {
  leases(): Iterable<readonly [bigint, LeaseRecord]>;
};

interface LeaseRecoveryOptions {
  readonly commits: GuardedCommits;
  /** Returns the TTL in seconds of a lease whose grant is not confirmed yet. */
  readonly queuedTtl: (id: bigint) => number | undefined;
  /** Resolves when the local state has caught up with everything that was confirmed. */
  readonly stateUpdated: () => Promise<void>;
}

/**
 * Restores leases that the destination has lost, for example by expiry during an outage, along with
 * the keys that were deleted with them. The leases are granted under their old IDs. The keys come
 * from the state as of the last entry that the destination has, so replication's position does not
 * change.
 */
export class LeaseRecovery {
  readonly #destination: DestinationParts;
  readonly #options: LeaseRecoveryOptions;
  #state: ConfirmedState | undefined;
  #count = 0;

  constructor(parts: DestinationParts, options: LeaseRecoveryOptions) {
    this.#destination = parts;
    this.#options = options;
  }

  /**
   * The state that the destination should hold; undefined until its leases have been reconciled.
   */
  get state(): ConfirmedState | undefined {
    return this.#state;
  }

  /** The number of recoveries so far. */
  get count(): number {
    return this.#count;
  }

  /** Sets the state from which lost leases and their keys are restored. */
  setState(state: ConfirmedState): void {
    this.#state = state;
  }

  /**
   * Registers those of the state's leases that exist at the destination with LeaseKeeper, for
   * renewal.
   */
  async adopt(state: ConfirmedState): Promise<void> {
    const scope = this.#leaseScope;
    for (const id of await this.#listDestinationLeases(() => leaseIdsOf(state))) {
      const lease = state.getLease(id);
      if (lease !== undefined) this.#adoptOne(id, lease.ttl, state, scope);
    }
  }

  /**
   * Brings the destination's leases in line with the state. Missing leases are granted again, and
   * their keys restored.
   *
   * @param state the state that the destination holds; later recoveries read it again
   */
  async reconcile(state: ConfirmedState): Promise<void> {
    const { leases } = this.#destination;
    const scope = this.#leaseScope;
    this.setState(state);
    const existing = await this.#listDestinationLeases(() => leaseIdsOf(state));
    const missing: bigint[] = [];
    for (const [id, { ttl }] of [...state.leases()]) {
      if (existing.has(id)) this.#adoptOne(id, ttl, state, scope);
      else missing.push(id);
      existing.delete(id);
    }
    // The remaining leases are at the destination but not in the state.
    leases.noteOrphans(existing);
    await this.recover(missing);
  }

  /**
   * Revokes those of the given leases that still exist at the destination. Their keys must already
   * be deleted.
   */
  async revokeOrphaned(ids: readonly bigint[]): Promise<void> {
    if (ids.length === 0) return;
    const { leases } = this.#destination;
    const { commits } = this.#options;
    await commits.retry('revoke orphaned leases', async () => {
      const existing = await visibleLeaseIds(this.#destination.client, () => ids);
      await leases.revoke(new Set(ids.filter(id => existing.has(id))));
    });
  }

  /** Recovers any lease that the operations use and the destination has lost. */
  async recoverForOps(ops: ReadonlyMap<ByteString, TxnOp>): Promise<void> {
    const { client } = this.#destination;
    const ids = new Set<bigint>();
    for (const op of ops.values()) if (op.kind !== 'delete' && op.lease !== 0n) ids.add(op.lease);
    const lost: bigint[] = [];
    await inParallel([...ids], LOOKUPS_IN_FLIGHT, async id => {
      if ((await leaseTimes(client, id)).left <= 0) lost.push(id);
    });
    await this.#restore(lost, () => true);
  }

  /**
   * Grants leases again and restores their keys. Skips leases that are no longer in the state and,
   * if keys are filtered, those without replicated keys. Such a lease may be in use by the clients
   * of another prefix that was already promoted, and must not come back after it has expired for
   * them.
   */
  async recover(ids: readonly bigint[]): Promise<void> {
    const scope = this.#leaseScope;
    await this.#restore(ids, id => this.#state === undefined || scope.needs(id, this.#state));
  }

  get #leaseScope(): LeaseScope {
    return new LeaseScope(this.#destination.filter, this.#options.commits.checkpoint);
  }

  #listDestinationLeases(candidates: () => Iterable<bigint>): Promise<Set<bigint>> {
    const { client } = this.#destination;
    const { commits } = this.#options;
    return commits.retry('list leases', () => visibleLeaseIds(client, candidates));
  }

  #adoptOne(id: bigint, ttl: number, state: ConfirmedState, scope: LeaseScope): void {
    const { leases } = this.#destination;
    leases.adopt(id, ttl);
    if (scope.needs(id, state)) leases.markInUse(id);
  }

  /**
   * Retries each step separately. Retrying the whole recovery would find the leases present, and
   * never restore their keys.
   */
  async #restore(ids: readonly bigint[], isNeeded: (id: bigint) => boolean): Promise<void> {
    const { leases, logger } = this.#destination;
    const { queuedTtl, stateUpdated } = this.#options;
    await stateUpdated();
    const grants = new Map<bigint, number>();
    for (const id of ids) {
      // A lease whose grant is not confirmed yet has no keys at the destination.
      const ttl = this.#state?.getLease(id)?.ttl ?? queuedTtl(id);
      if (ttl === undefined || !isNeeded(id)) continue;
      leases.forget(id);
      grants.set(id, ttl);
    }
    if (grants.size === 0) return;
    this.#count += 1;
    using _ = startTask(`restoring ${formatCountOf(grants.size, 'lost lease')}`);
    const { commits } = this.#options;
    // Once the leases are granted again, a process that restarts after a crash could not tell that
    // their keys are missing. `whileIncomplete` records that in the destination's checkpoint.
    const keys = await commits.whileIncomplete(async () => {
      await commits.retry('grant lost leases again', () => leases.grant(grants));
      return await this.#putKeys(grants.keys());
    });
    const named = [...grants.keys()].slice(0, MAX_LOGGED_LEASES).map(id => id.toString(16));
    logger.warn(
      { code: 'DEST_LEASE_LOST', leases: grants.size, keys, named },
      'restored leases that the standby had lost',
    );
  }

  async #putKeys(ids: Iterable<bigint>): Promise<number> {
    const { filter, limits } = this.#destination;
    const { commits } = this.#options;
    if (this.#state === undefined) return 0;
    let keys = 0;
    for (const ops of leasedKeys(ids, this.#state, filter, limits)) {
      await commits.commit(commits.checkpoint as Checkpoint, ops);
      keys += ops.size;
    }
    return keys;
  }
}

export function leaseIdsOf(state: ConfirmedState | undefined): bigint[] {
  return Array.from(state?.leases() ?? [], ([id]) => id);
}

/**
 * Yields the puts that restore the keys of these leases from the state, one transaction at a time.
 * All of them together may not fit in memory.
 */
export function* leasedKeys(
  ids: Iterable<bigint>,
  state: ConfirmedState,
  filter: KeyFilter,
  limits: TxnLimits,
): Generator<ReadonlyMap<ByteString, KeyOp>> {
  const buffer = new OpBuffer(limits);
  for (const id of ids) {
    // Collect the keys first, because a store cursor must not stay open across a request.
    for (const key of [...state.scanAttachments(id)]) {
      const mapped = filter.map(key);
      const record: KeyRecord | undefined = state.getKey(key);
      if (mapped === undefined || record === undefined) continue;
      const put = { kind: 'put', value: record.value, lease: id } as const;
      // If the destination's own clients may write the same keys (`sharesKeys`), `expectedLease`
      // makes the put skip a key that is bound to one of their leases.
      buffer.add(mapped, filter.sharesKeys ? { ...put, expectedLease: id } : put);
      if (buffer.isFull) yield* splitOps(buffer.take().ops, limits);
    }
  }
  yield* splitOps(buffer.take().ops, limits);
}
