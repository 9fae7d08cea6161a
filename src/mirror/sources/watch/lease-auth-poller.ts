import { errorText, type SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { NEW_AUTH_STATE } from '../../../base/model/auth.ts';
import type { Applied, AuthState, Change, StateReader } from '../../../base/model/changes.ts';
import { pause } from '../../../base/util/pause.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { leaseIds } from '../../../etcd/client/leases.ts';
import type { LeaseCache } from '../../../watch/lease-cache.ts';
import {
  authChanges,
  authRewriteChanges,
  mergeAuth,
  type SourceAuth,
} from '../../../watch/source-auth.ts';

/**
 * Minimum interval between lease listings. With many leases, the interval is 1 ms per LEASES_PER_MS
 * leases.
 */
const MIN_LIST_INTERVAL_MS = 5_000;
const LEASES_PER_MS = 2;
/**
 * Number of leases whose TTL is rechecked at each listing, round-robin. A lease without keys can be
 * granted again with another TTL without causing any event.
 */
const REFRESHED_LEASES = 100;
/** Interval of checking whether users and roles are due to be read. */
const AUTH_TICK_MS = 500;
/** The wait for another read of users and roles after a failed one. */
const AUTH_RETRY_MS = 10_000;
/**
 * Delay before rechecking leases, so that those that expire together are looked up in one batch.
 */
const RECHECK_DELAY_MS = 100;

export interface LeaseAuthPollerOptions {
  readonly client: EtcdClient;
  readonly state: StateReader & {
    readonly resolved: { readonly index: number };
    leases(): Iterable<readonly [bigint, unknown]>;
  };
  readonly leases: LeaseCache;
  readonly auth: SourceAuth;
  /** True on a passive instance, where users and roles only go into the local state. */
  readonly isPassive: () => boolean;
  /**
   * True when other instances may have written to the destination since it last matched the local
   * state.
   */
  readonly isShared: boolean;
  /** Reads the source's current revision. */
  readonly fetchRevision: () => Promise<number>;
  /** Called when `take` has changes to return. */
  readonly onChanges: () => void;
  readonly onError: (error: SyncerError) => void;
  readonly signal: AbortSignal;
}

/**
 * Polls the source for what a watch does not show: leases that have no keys or have lost them,
 * users and roles. It compares them with the state, whose `resolved.index` is the last revision
 * applied to it. The pipeline collects the differences with `take`, as changes that belong to no
 * revision.
 */
export class LeaseAuthPoller {
  readonly #options: LeaseAuthPollerOptions;
  /** TTLs in seconds of source leases that the state may lack, or have with a different TTL. */
  readonly #pendingTtls = new Map<bigint, number>();
  /**
   * Leases that are gone at the source, each with a revision by which all its keys were deleted.
   */
  readonly #goneAtRevision = new Map<bigint, number>();
  /** Leases that may have expired, or been granted again under the same ID. */
  readonly #toRecheck = new Set<bigint>();
  #rechecking: Promise<void> | undefined;
  #readingAuth: Promise<void> = Promise.resolve();
  /** The source's users and roles as last read, until `take` has compared them with the state. */
  #pendingAuth: AuthState | undefined;
  /** True when the destination is known to have the same users and roles as the local state. */
  #isAuthInSync: boolean;
  /**
   * Every user and role that the state has had while the destination was not known to match it. The
   * destination may still have any of them, for example if the previous active instance did not get
   * to delete one.
   */
  #everSeenAuth = NEW_AUTH_STATE;
  /** The reads of users and roles that have failed since the last successful one. */
  #authFailures: { readonly count: number; readonly reason: string } | undefined;
  #mayListLeases = true;
  /** Offset in the state's leases at which the next REFRESHED_LEASES start. */
  #refreshFrom = 0;

  constructor(options: LeaseAuthPollerOptions) {
    this.#options = options;
    this.#isAuthInSync = !options.isShared;
  }

  /** True when all leases can be listed, not only those that have keys. */
  get canListLeases(): boolean {
    return this.#mayListLeases;
  }

  /** True when the source user may read users and roles. */
  get canReadAuth(): boolean {
    return this.#options.auth.isReadable;
  }

  /** Why users and roles cannot be read. A single failure does not count, since an election causes one. */
  get authFailure(): string | undefined {
    const { count = 0, reason } = this.#authFailures ?? {};
    return count > 1 ? reason : undefined;
  }

  /** While the source is known to have enabled auth: resolves when `take` has that change, or the read has failed. */
  get enabling(): Promise<void> | undefined {
    return this.#options.auth.isEnabling ? this.#readingAuth : undefined;
  }

  /** Polls until the signal is aborted. */
  async run(): Promise<void> {
    await Promise.all([this.#pollLeases(), this.#pollAuth()]);
    await Promise.all([this.#rechecking, this.#readingAuth]);
  }

  /** Polls immediately, for a promotion, which cannot wait for the next regular poll. */
  async pollNow(): Promise<void> {
    await Promise.all([this.#compareLeases(), this.#readAuth(true)]);
  }

  /** Reads the source's users and roles immediately. Returns undefined if that is not possible. */
  async readAuthNow(): Promise<AuthState | undefined> {
    await this.#readAuth(true);
    return this.#pendingAuth;
  }

  /**
   * Records that the destination's users and roles may differ from the state's, so that all are
   * written again.
   */
  invalidateAuth(): void {
    this.#isAuthInSync = false;
  }

  /** Schedules a check of whether the source still has these leases, and with which TTLs. */
  recheckLeases(ids: readonly bigint[]): void {
    if (ids.length === 0) return;
    for (const id of ids) this.#toRecheck.add(id);
    this.#rechecking ??= this.#runRechecks().finally(() => {
      this.#rechecking = undefined;
    });
  }

  /** Returns the pending changes relative to the current state, if there are any. */
  take(): Applied | undefined {
    // Wait for the initial snapshot. Writing it assumes an empty destination, so a lease that was
    // granted there earlier, and is not in the snapshot, would never be revoked.
    if (this.#options.state.resolved.index === 0) return undefined;
    if (this.#pendingTtls.size + this.#goneAtRevision.size === 0 && this.#pendingAuth === undefined)
      return undefined;
    const changes = [...this.#leaseChanges(), ...this.#authChanges()];
    return changes.length === 0 ? undefined : { outcome: { kind: 'applied' }, changes };
  }

  *#leaseChanges(): Generator<Change> {
    const { state } = this.#options;
    for (const [id, ttl] of this.#pendingTtls) {
      const local = state.getLease(id);
      if (local === undefined) yield { kind: 'lease-grant', id, ttl };
      else if (local.ttl !== ttl) yield { kind: 'lease-ttl', id, ttl };
    }
    this.#pendingTtls.clear();
    for (const [id, revision] of this.#goneAtRevision) {
      // The lease's keys must be deleted first, by their own events.
      if (state.resolved.index < revision) continue;
      this.#goneAtRevision.delete(id);
      // A lease that still has keys was granted again under the same ID.
      if (state.getLease(id) !== undefined && hasNoKeys(state, id))
        yield { kind: 'lease-revoke', id };
    }
  }

  *#authChanges(): Generator<Change> {
    const auth = this.#pendingAuth;
    if (auth === undefined) return;
    this.#pendingAuth = undefined;
    const { state, isPassive } = this.#options;
    if (!this.#isAuthInSync) this.#everSeenAuth = mergeAuth(this.#everSeenAuth, state.auth);
    const isRewrite = !this.#isAuthInSync && !isPassive();
    yield* isRewrite ? authRewriteChanges(this.#everSeenAuth, auth) : authChanges(state.auth, auth);
    if (isRewrite) this.#isAuthInSync = true;
  }

  async #pollLeases(): Promise<void> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      let count = 0;
      try {
        count = await this.#compareLeases();
      } catch (error) {
        if (!signal.aborted) this.#reportError(error);
      }
      await pause(Math.max(MIN_LIST_INTERVAL_MS, count / LEASES_PER_MS), signal).catch(
        () => undefined,
      );
    }
  }

  /** Compares the source's leases with the state's, and returns their number. */
  async #compareLeases(): Promise<number> {
    const { client, state, leases, onChanges } = this.#options;
    const atSource = await this.#listLeases(client);
    const local = [...state.leases()].map(([id]) => id);
    if (this.#refreshFrom >= local.length) this.#refreshFrom = 0;
    this.recheckLeases(local.slice(this.#refreshFrom, this.#refreshFrom + REFRESHED_LEASES));
    this.#refreshFrom += REFRESHED_LEASES;
    if (atSource === undefined) {
      this.recheckLeases(local.filter(id => hasNoKeys(state, id)));
      return local.length;
    }
    this.recheckLeases(local.filter(id => !atSource.has(id) && hasNoKeys(state, id)));
    const missing = [...atSource].filter(id => state.getLease(id) === undefined);
    for (const [id, ttl] of await leases.ttls(missing)) this.#recordTtl(id, ttl);
    if (this.#pendingTtls.size > 0) onChanges();
    return atSource.size;
  }

  /**
   * Lists the source's leases. Returns undefined if that is denied, as it is by some etcd versions
   * when the user may not read one of the attached keys.
   */
  async #listLeases(client: EtcdClient): Promise<ReadonlySet<bigint> | undefined> {
    try {
      const ids = new Set(await leaseIds(client));
      this.#mayListLeases = true;
      return ids;
    } catch (error) {
      if (toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
      this.#mayListLeases = false;
      return undefined;
    }
  }

  async #runRechecks(): Promise<void> {
    const { leases, fetchRevision, onChanges, signal } = this.#options;
    try {
      while (this.#toRecheck.size > 0) {
        await pause(RECHECK_DELAY_MS, signal);
        const ids = [...this.#toRecheck];
        this.#toRecheck.clear();
        const answers = await leases.refresh(ids);
        const revision = answers.some(([, ttl]) => ttl === 0) ? await fetchRevision() : 0;
        for (const [id, ttl] of answers) {
          this.#recordTtl(id, ttl);
          if (ttl === 0) this.#goneAtRevision.set(id, revision);
        }
        if (this.#pendingTtls.size + this.#goneAtRevision.size > 0) onChanges();
      }
    } catch (error) {
      // The next listing of all leases finds these leases again.
      if (!signal.aborted) this.#reportError(error);
    }
  }

  /**
   * Records the TTL that the source has reported for a lease (0 = gone), replacing any earlier
   * report.
   */
  #recordTtl(id: bigint, ttl: number): void {
    this.#goneAtRevision.delete(id);
    if (ttl === 0 || ttl === this.#options.state.getLease(id)?.ttl) this.#pendingTtls.delete(id);
    else this.#pendingTtls.set(id, ttl);
  }

  async #pollAuth(): Promise<void> {
    const { auth, state, isPassive, signal } = this.#options;
    let dueMs = 0;
    let wasPassive = isPassive();
    while (!signal.aborted) {
      const isDue = performance.now() >= dueMs || wasPassive !== isPassive();
      // Wait for the initial snapshot: it may include users and roles, which saves a second
      // database download.
      if (isDue && state.resolved.index > 0) {
        wasPassive = isPassive();
        await this.#readAuth(false);
        dueMs = performance.now() + (this.#authFailures ? AUTH_RETRY_MS : auth.intervalMs);
      }
      await pause(AUTH_TICK_MS, signal).catch(() => undefined);
    }
  }

  /** Reads are serialized, so that an older response never replaces a newer one. */
  async #readAuth(isUrgent: boolean): Promise<void> {
    const { auth, onChanges, signal } = this.#options;
    this.#readingAuth = this.#readingAuth.then(async () => {
      try {
        const found = await auth.read(isUrgent);
        if (found !== undefined || !auth.isReadable) this.#authFailures = undefined;
        this.#pendingAuth = found ?? this.#pendingAuth;
        if (this.#pendingAuth !== undefined) onChanges();
      } catch (error) {
        if (signal.aborted) return;
        const count = (this.#authFailures?.count ?? 0) + 1;
        this.#authFailures = { count, reason: errorText(error) };
        this.#reportError(error);
      }
    });
    await this.#readingAuth;
  }

  #reportError(error: unknown): void {
    this.#options.onError(toSyncerError(error));
  }
}

function hasNoKeys(state: StateReader, id: bigint): boolean {
  for (const _ of state.scanAttachments(id)) return false;
  return true;
}
