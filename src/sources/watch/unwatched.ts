import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { Applied, AuthState, Change, StateReader } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import type { LeaseBook } from './lease-book.ts';
import { authAnew, authChanges, type SourceAuth, together } from './source-auth.ts';

/**
 * Minimum interval between lease listings. With many leases, the interval is 1 ms per LEASES_PER_MS
 * leases.
 */
const LEASES_MS = 5_000;
const LEASES_A_MS = 2;
/**
 * Number of leases whose TTL is rechecked at each listing, round-robin. A lease without keys can be
 * granted again with another TTL without causing any event.
 */
const REFRESHED_LEASES = 100;
/** Interval of checking whether users and roles are due to be read. */
const DUE_MS = 500;
/**
 * Delay before rechecking leases, so that those that expire together are looked up in one batch.
 */
const DOUBTS_MS = 100;

export interface UnwatchedOptions {
  readonly client: EtcdClient;
  readonly state: StateReader & {
    readonly resolved: { readonly index: number };
    leases(): Iterable<readonly [bigint, unknown]>;
  };
  readonly leases: LeaseBook;
  readonly auth: SourceAuth;
  /** True on a passive instance, where users and roles only go into the local state. */
  readonly isStandingBy: () => boolean;
  /**
   * True when other instances may have written to the destination since it last matched the local
   * state.
   */
  readonly isShared: boolean;
  /** Reads the source's current revision. */
  readonly askRevision: () => Promise<number>;
  /** Called when `take` has changes to return. */
  readonly onNews: () => void;
  readonly onTrouble: (error: SyncerError) => void;
  readonly signal: AbortSignal;
}

/**
 * Polls the source for what a watch does not show: leases that have no keys or have lost them, users and roles. Each
 * difference from the state becomes a change that belongs to no revision.
 */
export class Unwatched {
  readonly #options: UnwatchedOptions;
  /** TTLs in seconds of source leases that the state may lack, or have with a different TTL. */
  readonly #granted = new Map<bigint, number>();
  /**
   * Leases that are gone at the source, each with a revision by which all its keys were deleted.
   */
  readonly #ended = new Map<bigint, number>();
  /** Leases that may have expired, or been granted again under the same ID. */
  readonly #doubts = new Set<bigint>();
  #asking: Promise<void> | undefined;
  #reading: Promise<void> = Promise.resolve();
  #auth: AuthState | undefined;
  /** True when the destination is known to have the same users and roles as the local state. */
  #knowsAuth: boolean;
  /**
   * Every user and role that the state has had in the meantime: the previous active instance may
   * not have deleted those that were removed.
   */
  #everHeld = NEW_AUTH_STATE;
  #mayListLeases = true;
  /** Offset in the state's leases at which the next REFRESHED_LEASES start. */
  #refreshFrom = 0;

  constructor(options: UnwatchedOptions) {
    this.#options = options;
    this.#knowsAuth = !options.isShared;
  }

  /** True when all leases can be listed, not only those that have keys. */
  get seesLeases(): boolean {
    return this.#mayListLeases;
  }

  /** True when the source user may read users and roles. */
  get seesAuth(): boolean {
    return this.#options.auth.isReadable;
  }

  /** Polls until the signal is aborted. */
  async run(): Promise<void> {
    await Promise.all([this.#lookAtLeases(), this.#lookAtAuth()]);
    await Promise.all([this.#asking, this.#reading]);
  }

  /** Polls immediately, for a promotion, which cannot wait for the next regular poll. */
  async lookNow(): Promise<void> {
    await Promise.all([this.#compareLeases(), this.#readAuth(true)]);
  }

  /**
   * Records that the destination's users and roles may differ from the state's, so that all are
   * written again.
   */
  doubtAuth(): void {
    this.#knowsAuth = false;
  }

  /** Schedules a check of whether the source still has these leases, and with which TTLs. */
  doubtLeases(ids: readonly bigint[]): void {
    if (ids.length === 0) return;
    for (const id of ids) this.#doubts.add(id);
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = undefined;
    });
  }

  /** Returns the pending changes relative to the current state, if there are any. */
  take(): Applied | undefined {
    // The first copy assumes an empty destination: a lease that was granted before it, and is not
    // in it, would never be revoked.
    if (this.#options.state.resolved.index === 0) return undefined;
    if (this.#granted.size + this.#ended.size === 0 && this.#auth === undefined) return undefined;
    const changes = [...this.#leaseChanges(), ...this.#authChanges()];
    return changes.length === 0 ? undefined : { outcome: { kind: 'applied' }, changes };
  }

  *#leaseChanges(): Generator<Change> {
    const { state } = this.#options;
    for (const [id, ttl] of this.#granted) {
      const held = state.getLease(id);
      if (held === undefined) yield { kind: 'lease-grant', id, ttl };
      else if (held.ttl !== ttl) yield { kind: 'lease-ttl', id, ttl };
    }
    this.#granted.clear();
    for (const [id, revision] of this.#ended) {
      // The lease's keys must be deleted first, by their own events.
      if (state.resolved.index < revision) continue;
      this.#ended.delete(id);
      // A lease that still has keys was granted again under the same ID.
      if (state.getLease(id) !== undefined && isEmpty(state, id))
        yield { kind: 'lease-revoke', id };
    }
  }

  *#authChanges(): Generator<Change> {
    const auth = this.#auth;
    if (auth === undefined) return;
    this.#auth = undefined;
    const { state, isStandingBy } = this.#options;
    if (!this.#knowsAuth) this.#everHeld = together(this.#everHeld, state.auth);
    const isAnew = !this.#knowsAuth && !isStandingBy();
    yield* isAnew ? authAnew(this.#everHeld, auth) : authChanges(state.auth, auth);
    if (isAnew) this.#knowsAuth = true;
  }

  async #lookAtLeases(): Promise<void> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      let count = 0;
      try {
        count = await this.#compareLeases();
      } catch (error) {
        if (!signal.aborted) this.#failed(error);
      }
      await pause(Math.max(LEASES_MS, count / LEASES_A_MS), signal).catch(() => undefined);
    }
  }

  /** Compares the source's leases with the state's, and returns their number. */
  async #compareLeases(): Promise<number> {
    const { client, state, leases, onNews } = this.#options;
    const there = await this.#listLeases(client);
    const held = [...state.leases()].map(([id]) => id);
    if (this.#refreshFrom >= held.length) this.#refreshFrom = 0;
    this.doubtLeases(held.slice(this.#refreshFrom, this.#refreshFrom + REFRESHED_LEASES));
    this.#refreshFrom += REFRESHED_LEASES;
    if (there === undefined) {
      this.doubtLeases(held.filter(id => isEmpty(state, id)));
      return held.length;
    }
    this.doubtLeases(held.filter(id => !there.has(id) && isEmpty(state, id)));
    const unheld = [...there].filter(id => state.getLease(id) === undefined);
    for (const [id, ttl] of await leases.ttls(unheld)) this.#note(id, ttl);
    if (this.#granted.size > 0) onNews();
    return there.size;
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

  async #ask(): Promise<void> {
    const { leases, askRevision, onNews, signal } = this.#options;
    try {
      while (this.#doubts.size > 0) {
        await pause(DOUBTS_MS, signal);
        const doubts = [...this.#doubts];
        this.#doubts.clear();
        const answers = await leases.refresh(doubts);
        const revision = answers.some(([, ttl]) => ttl === 0) ? await askRevision() : 0;
        for (const [id, ttl] of answers) {
          this.#note(id, ttl);
          if (ttl === 0) this.#ended.set(id, revision);
        }
        if (this.#granted.size + this.#ended.size > 0) onNews();
      }
    } catch (error) {
      // The next listing of all leases finds these leases again.
      if (!signal.aborted) this.#failed(error);
    }
  }

  /**
   * Records the TTL that the source has reported for a lease (0 = gone), replacing any earlier
   * report.
   */
  #note(id: bigint, ttl: number): void {
    this.#ended.delete(id);
    if (ttl === 0 || ttl === this.#options.state.getLease(id)?.ttl) this.#granted.delete(id);
    else this.#granted.set(id, ttl);
  }

  async #lookAtAuth(): Promise<void> {
    const { auth, state, isStandingBy, signal } = this.#options;
    let dueMs = 0;
    let wasStandingBy = isStandingBy();
    while (!signal.aborted) {
      const isDue = performance.now() >= dueMs || wasStandingBy !== isStandingBy();
      // Wait for the first copy: it may include users and roles, which saves a second database
      // download.
      if (isDue && state.resolved.index > 0) {
        wasStandingBy = isStandingBy();
        await this.#readAuth(false);
        dueMs = performance.now() + auth.pauseMs;
      }
      await pause(DUE_MS, signal).catch(() => undefined);
    }
  }

  /** Reads are serialized, so that an older response never replaces a newer one. */
  async #readAuth(isUrgent: boolean): Promise<void> {
    const { auth, onNews, signal } = this.#options;
    this.#reading = this.#reading.then(async () => {
      try {
        this.#auth = (await auth.read(isUrgent)) ?? this.#auth;
        if (this.#auth !== undefined) onNews();
      } catch (error) {
        if (!signal.aborted) this.#failed(error);
      }
    });
    await this.#reading;
  }

  #failed(error: unknown): void {
    this.#options.onTrouble(toSyncerError(error));
  }
}

function isEmpty(state: StateReader, id: bigint): boolean {
  for (const _ of state.scanAttachments(id)) return false;
  return true;
}
