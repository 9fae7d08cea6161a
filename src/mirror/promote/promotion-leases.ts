import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { ReplicationConfig } from '../../config/options/replication.ts';
import type { TxnLimits } from '../../config/txn-limits.ts';
import { txnLimits } from '../../config/txn-limits.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeCreateCompare, writePutOp } from '../../etcd/wire/txn-encode.ts';
import type { LeaseKeeper } from '../writer/leases/lease-keeper.ts';
import { type ConfirmedState, leasedKeys } from '../writer/leases/lease-recovery.ts';
import { LeaseScope } from '../writer/leases/lease-scope.ts';
import { deletePages } from '../writer/leases/ttl-pages.ts';
import { hasGraceInState } from './graced-leases.ts';
import { LeaseTtlRestorer } from './lease-ttl-restorer.ts';
import { PromotedPairs } from './promoted-pairs.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import type { OnProgress } from './promotion-revisions.ts';
import { LONG_TTL, QUIET_MS } from './settle-leases.ts';

/*
 * During replication, etcd-syncer renews the destination's leases itself, and "raises" their TTLs
 * to at least --lease-ttl-floor. A promotion hands them over to clients, which it tells to switch
 * when it "opens" the destination. It "restores" as many as it can to their source TTL. The rest
 * stay raised, and settle-leases.ts later revokes those that no client renews.
 */

const MARGIN_SECONDS = 10;
/**
 * The longest pause in keepalives before the destination opens to clients. After a longer one, all
 * leases are renewed again.
 */
const MAX_PAUSE_MS = 10_000;
/**
 * Number of leases, shortest TTL first, that get a final keepalive just before the destination
 * opens. It takes about a second.
 */
const LAST_KEEPALIVES = 10_000;

/** Decides whether a lease needs renewing, given its ID and its TTL at the source. */
type NeedsRenewal = (id: bigint, ttl: number) => boolean;

interface PromotionLeasesOptions {
  readonly permit: Permit<'promotion'>;
  readonly replication: PromotionPipeline;
  readonly config: DestinationConfig & ReplicationConfig;
  /** Key of the checkpoint, which holds the promotion record. */
  readonly checkpointKey: ByteString;
  /** The checkpoint, which tells whether the destination is shared with other writers. */
  readonly checkpoint?: Checkpoint | undefined;
  /** --lease-grace. */
  readonly graceSeconds: number;
  readonly logger: Logger;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * Manages leases from the end of replication until the destination opens to clients. They must not
 * expire in that time. At the end, etcd-syncer's keepalives must pause, so that later keepalives
 * are known to come from clients.
 */
export class PromotionLeases {
  /**
   * `scope` decides which leases are this etcd-syncer's to handle, if the destination is shared.
   */
  readonly #options: PromotionLeasesOptions & { readonly scope: LeaseScope };
  readonly #restorer: LeaseTtlRestorer;
  readonly #writer: ClusterWriter;
  #pausedAtMs = 0;

  constructor(options: PromotionLeasesOptions) {
    const { permit, replication, config, checkpointKey, checkpoint, retry, signal } = options;
    const { client, leases, filter } = replication.destination;
    const { bulk } = client;
    const limits = txnLimits(config.maxTxnOps, config.maxRequestBytes, filter.sharesKeys);
    const { confirmedReader: state } = replication.storage.state;
    const scope = new LeaseScope(filter, checkpoint);
    this.#options = { ...options, scope };
    this.#writer = permit.writer(client);
    // A resumed promotion has not acquired the checkpoint, which would have set these two.
    leases.writer = this.#writer;
    if (scope.isShared) leases.setScope(scope);
    this.#restorer = new LeaseTtlRestorer({
      client: bulk,
      writer: permit.writer(bulk),
      leases,
      checkpointKey,
      limits,
      ownsKeys: scope.isShared ? keys => scope.ownsKeys(keys, state) : undefined,
      findPromotedPairs: scope.isFiltered
        ? () => PromotedPairs.find(bulk, filter, checkpointKey)
        : undefined,
      retry,
      signal,
    });
  }

  /** The leases whose source TTL was restored: ID to TTL in seconds. */
  get restored(): ReadonlyMap<bigint, number> {
    return this.#restorer.restored;
  }

  get keepaliveDelays(): ReadonlyMap<bigint, number> {
    return this.#restorer.keepaliveDelays;
  }

  /**
   * Deletes the crash-recovery keys that LeaseTtlRestorer stored at the destination. Call it once
   * the destination is open to clients.
   */
  async clear(): Promise<void> {
    const { replication, checkpoint, checkpointKey, retry } = this.#options;
    await this.#restorer.clear();
    // A rehearsing standby may still be promoted with --standby-only.
    if (promotionOf(checkpoint))
      await retry("delete the primary's TTLs", () =>
        deletePages(replication.destination.client, checkpointKey),
      );
  }

  /**
   * Takes over the leases of a process that crashed: reattaches keys that it left detached, and
   * renews the leases that this process has not renewed yet. Call it before any slow step, since
   * they may be about to expire.
   */
  async renewUnseen(): Promise<void> {
    const { replication, config, scope } = this.#options;
    const { leases } = replication.destination;
    await this.#restorer.recover();
    await this.#renew(id => leases.isUnverified(id));
    // Pick up the leases that an earlier process restored. They need the same handling as those
    // restored here.
    for (const [id, { ttl }] of scope.neededLeases(replication.storage.state.confirmedReader)) {
      const isRestored =
        ttl < config.leaseTtlFloor && leases.has(id) && leases.ttlOf(id, ttl) <= ttl;
      if (isRestored) this.#restorer.restored.set(id, ttl);
    }
  }

  /** Restores the source TTLs of raised leases, as many as the time limit allows. */
  async restoreTtls(limitSeconds: number, onProgress: OnProgress): Promise<void> {
    const { replication, scope, logger } = this.#options;
    const raised = raisedLeases(replication, scope).filter(([id]) => !this.restored.has(id));
    if (raised.length === 0 || limitSeconds === 0) return;
    const startedMs = performance.now();
    await this.#restorer.restore(raised, startedMs + limitSeconds * 1_000, onProgress);
    const seconds = Math.round(performance.now() - startedMs) / 1_000;
    const leases = this.restored.size;
    logger.info({ leases, raised: raised.length, seconds }, 'restored the original TTLs of leases');
  }

  /**
   * Renews the leases that may have less time left than their source TTL plus the grace period,
   * then stops all keepalives.
   *
   * @param mayRestore false if all raised TTLs are to stay
   */
  async stopKeepalives(mayRestore: boolean): Promise<void> {
    const { replication, scope, graceSeconds } = this.#options;
    const { leases } = replication.destination;
    await this.#stopKeepalives(mayRestore, (id, ttl) => {
      // Restored leases get their last keepalive later.
      if (this.restored.has(id)) return false;
      // A lease without replicated keys is renewed too. That tells other etcd-syncers which share
      // the destination that clients may be using it here: see SharedLeases.mayRevoke.
      if (!scope.needs(id, replication.storage.state.confirmedReader)) return true;
      const secondsLeft = leases.ttlOf(id, ttl) - leases.msSinceRenewal(id) / 1_000;
      return secondsLeft < ttl + graceSeconds + MARGIN_SECONDS || leases.isUnverified(id);
    });
  }

  /**
   * Renews all leases again if the destination was unreachable for so long that they could expire
   * before clients arrive.
   */
  async renewIfPausedTooLong(): Promise<void> {
    if (performance.now() - this.#pausedAtMs <= MAX_PAUSE_MS) return;
    await this.#stopKeepalives(false, () => true);
  }

  async #stopKeepalives(mayRestore: boolean, needsRenewal: NeedsRenewal): Promise<void> {
    const { replication, scope, signal } = this.#options;
    const { leases } = replication.destination;
    await this.#renew(needsRenewal);
    this.#pausedAtMs = performance.now();
    const others = [...replication.storage.state.confirmedReader.leases()]
      .filter(([id]) => !this.restored.has(id))
      .map(([id, { ttl }]) => [id, ttl] as const);
    // A keepalive within QUIET_MS of `openMs` would pass for a client's. That matters only if the
    // lease is raised, or if another pair may have raised it.
    const raised = others.filter(([id, ttl]) => scope.isShared || leases.ttlOf(id, ttl) > ttl);
    // Usually so few were renewed that recently that restoring them is quicker than waiting.
    const restoresRecent = mayRestore && !scope.isShared;
    const ambiguous = raised.filter(
      ([id]) => !restoresRecent || leases.mayBeRenewedWithin(id, QUIET_MS),
    );
    for (const [id] of others) leases.forget(id);
    const quietAtMs = performance.now() + QUIET_MS;
    if (restoresRecent) await this.#restorer.restore(ambiguous, quietAtMs);
    const unrestored = ambiguous.filter(([id]) => !this.restored.has(id));
    for (const [id] of unrestored) leases.forget(id);
    if (unrestored.length > 0) await pause(quietAtMs - performance.now(), signal);
    // A restored lease expires by itself, regardless of who renewed it last, so restart its TTL as
    // late as possible.
    const last = [...this.restored]
      .filter(([, ttl]) => ttl < LONG_TTL)
      .toSorted(([, a], [, b]) => a - b)
      .slice(0, LAST_KEEPALIVES);
    for (const [id, ttl] of this.restored) if (!leases.has(id)) leases.trackGranted(id, ttl);
    const ids = last.map(([id]) => id);
    if (ids.length > 0) await leases.renew(ids, signal);
    leases.pause();
  }

  /**
   * Renews the leases that are due, and recreates those that have expired. Afterwards, all leases
   * are being kept alive.
   */
  async #renew(needsRenewal: NeedsRenewal): Promise<void> {
    const { replication, config, scope, logger, retry, signal } = this.#options;
    const { leases } = replication.destination;
    const { confirmedReader: state } = replication.storage.state;
    const due: bigint[] = [];
    for (const [id, { ttl }] of state.leases()) {
      // This process has never renewed it. Either the source died before replication caught up, or
      // this promotion resumed after a crash.
      const isUnknown = !leases.has(id);
      if (isUnknown) leases.adopt(id, ttl);
      if (isUnknown && scope.isFiltered && scope.needs(id, state)) leases.markInUse(id);
      if (isUnknown || needsRenewal(id, ttl)) due.push(id);
    }
    if (due.length > 0) await leases.renew(due, signal);
    const lost = due.filter(id => !leases.has(id) && scope.needs(id, state));
    if (lost.length === 0) return;
    // They are recreated with a raised TTL.
    for (const id of lost) this.#restorer.restored.delete(id);
    const { filter } = replication.destination;
    const limits = txnLimits(config.maxTxnOps, config.maxRequestBytes, filter.sharesKeys);
    const writer = this.#writer;
    await recreateExpiredLeases(lost, { writer, leases, filter, limits, state, logger, retry });
    // Recreating them may have taken minutes.
    await leases.renew(due, signal);
  }
}

/**
 * Returns the ID and source TTL of the leases in `scope` that have a longer TTL at the destination
 * than at the source.
 */
export function raisedLeases(
  { storage, destination }: PromotionPipeline,
  scope: LeaseScope,
): [bigint, number][] {
  return scope
    .neededLeases(storage.state.confirmedReader)
    .flatMap(([id, { ttl }]) =>
      destination.leases.ttlOf(id, ttl) > ttl ? [[id, ttl] as [bigint, number]] : [],
    );
}

/**
 * Counts the leases that will expire at the destination before --lease-grace is over. Those with
 * their source TTL do not count, because they are kept alive through the grace period.
 */
export function leasesCutShort(
  { storage, destination }: PromotionPipeline,
  request: PromotionRequest,
  scope: LeaseScope,
): number {
  const { leaseGrace, leaseLimit } = request;
  if (leaseGrace === 0 || leaseLimit > 0) return 0;
  const state = storage.state.confirmedReader;
  return scope.neededLeases(state).filter(([id, { ttl }]) => {
    const extra = destination.leases.ttlOf(id, ttl) - ttl;
    return (
      extra > 0 && extra < leaseGrace && hasGraceInState(request, id, state, destination.filter)
    );
  }).length;
}

/**
 * Leases granted per round before their keys are put. A crash in between leaves at most this many
 * without their keys.
 */
const LEASES_PER_ROUND = 256;
const IN_FLIGHT = 64;

interface LostLeasesOptions {
  readonly writer: ClusterWriter;
  readonly leases: Pick<LeaseKeeper, 'grant'>;
  readonly filter: KeyFilter;
  readonly limits: TxnLimits;
  /** The local state, which may be older than the destination. */
  readonly state: ConfirmedState;
  readonly logger: Logger;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

/**
 * Recreates leases that expired at the destination before it opened to clients, with their keys
 * from the local copy of the source's data. An existing key is left alone, since it may be newer.
 *
 * If the local copy is behind, a lease or key that the source has since removed is recreated too,
 * because that looks the same as an expiry here. It lasts until it is revoked as abandoned, or for
 * as long as its owner renews it.
 *
 * Call this only after the promotion record is written. Replication would not know about the
 * recreated keys.
 */
export async function recreateExpiredLeases(
  lost: readonly bigint[],
  { writer, leases, filter, limits, state, logger, retry }: LostLeasesOptions,
): Promise<void> {
  let keys = 0;
  for (let from = 0; from < lost.length; from += LEASES_PER_ROUND) {
    const grants = new Map<bigint, number>();
    for (const id of lost.slice(from, from + LEASES_PER_ROUND))
      grants.set(id, state.getLease(id)?.ttl ?? 0);
    await retry('grant lost leases again', () => leases.grant(grants));
    for (const ops of leasedKeys(grants.keys(), state, filter, limits)) {
      await inParallel([...ops], IN_FLIGHT, async ([key, op]) => {
        if (op.kind !== 'put') return;
        const request = putIfAbsent(key, op.value, op.lease);
        if (await retry('put a key of a lost lease', () => tryPut(writer, request))) keys += 1;
      });
    }
  }
  logger.warn(
    { code: 'DEST_LEASE_LOST', leases: lost.length, keys },
    'leases had expired at the standby: granted them again, with their keys from the local state',
  );
}

async function tryPut(writer: ClusterWriter, request: Uint8Array): Promise<boolean> {
  try {
    return (await writer.txn(request)).succeeded === true;
  } catch (error) {
    // The lease is so short that it has expired again. It is checked once more before the
    // destination opens.
    if (isEtcdError(error, 'requested lease not found')) return false;
    throw error;
  }
}

function putIfAbsent(key: ByteString, value: Uint8Array, lease: bigint): Uint8Array {
  const writer = new Writer(256);
  writeCreateCompare(writer, key, 0);
  writePutOp(writer, key, value, lease);
  return writer.finish();
}
