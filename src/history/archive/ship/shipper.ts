import { errorText, type SyncerError, Timeout } from '../../../base/errors/errors.ts';
import { backoffMs } from '../../../base/util/backoff.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../../base/util/pause.ts';
import { type Catalog, periodsOf, readCatalog, type StoredCatalog } from '../catalog.ts';
import { toArchiveError } from '../format/errors.ts';
import { type ArchiveStatus, FAULT_SHOWN_MS, type Period, problemOf } from '../status.ts';
import { LostRace } from './chain-writer.ts';
import { listLocalTimelines } from './local.ts';
import type { ShipperOptions } from './options.ts';
import { CURRENT_MS } from './plan.ts';
import { notShipping, type Replayed, Session } from './session.ts';
import type { Findings } from './shipping.ts';

export type { Replayed };

const STEP_MS = 1_000;
/** How long a shutdown waits for the last slice. */
const LAST_SLICE_MS = 3_000;
/** Another writer counts as gone after this silence, which is longer than the interval between an idle primary's slices. */
const SILENCE_MS = 5 * 60_000;
const RIVAL_CHECK_MS = 60_000;
/** The previous writer's last slices may arrive while a process is taking over. */
const TAKEOVER_ATTEMPTS = 3;
const STORE_BACKOFF = { firstMs: 1_000, maxMs: 15_000 };
/** Other failures may have cost a replay. */
const BACKOFF = { firstMs: 1_000, maxMs: 5 * 60_000 };
const SLICES_PER_NOTE = 32;

export type ShipperStatus = Pick<
  ArchiveStatus,
  'state' | 'periods' | 'loss_seconds' | 'proven_at' | 'proof_problem' | 'problem'
>;

/**
 * Copies the local history into an archive while this process is active. It runs one `Session` after
 * another, reports their failures, and never throws them at its caller.
 */
export class Shipper {
  readonly #options: ShipperOptions;
  #session: Session | undefined;
  /** As last known, for the status between sessions. */
  #catalog: Catalog | undefined;
  /** Why the last session has ended, or none can begin. */
  #problem: SyncerError | undefined;
  /** A new timeline repairs this at once, but not the earlier moments that it has cost. */
  #damage: { readonly error: SyncerError; readonly shownUntilMs: number } | undefined;
  #hasSteppedDown = false;
  /** How many more races this process may lose before it steps down. */
  #attempts = TAKEOVER_ATTEMPTS;
  #failures = 0;
  /** The slice that `options.stored` has. */
  #noted = 0;

  constructor(options: ShipperOptions) {
    const report = (error: SyncerError): void => {
      if (error.code === 'ARCHIVE_DAMAGED')
        this.#damage = { error, shownUntilMs: performance.now() + FAULT_SHOWN_MS };
      options.errors.report(error);
    };
    this.#options = { ...options, errors: { report } };
  }

  get status(): ShipperStatus {
    const role = this.#options.role();
    if (role.kind === 'passive' || (role.defers && this.#hasSteppedDown))
      return { state: 'passive' };
    const catalog = this.#session?.catalog ?? this.#catalog;
    const periods = catalog && periodsOf(catalog);
    const provenMs = catalog?.ends.at(-1)?.proven_ms;
    const problem = this.#session?.problem ?? this.#problem;
    const isForeign =
      problem?.code === 'ARCHIVE_REFUSED' && catalog?.ends.at(-1)?.cluster !== role.primary;
    const { error: damage, shownUntilMs = 0 } = this.#damage ?? {};
    return {
      state: problem ? 'blocked' : this.#session ? 'shipping' : 'opening',
      periods,
      loss_seconds: isForeign ? undefined : this.#lossSeconds(periods?.at(-1)),
      proven_at: provenMs === undefined ? undefined : new Date(provenMs).toISOString(),
      proof_problem: performance.now() < shownUntilMs ? problemOf(damage) : undefined,
      problem: problemOf(problem),
    };
  }

  /** undefined unless this process is shipping. It has only the bases that are stored. */
  get catalog(): Catalog | undefined {
    return this.#session?.progress && this.#session.catalog;
  }

  /** The size of the entries since the latest base, as far as this process has shipped them. */
  get bytesSinceBase(): number {
    return this.#session?.bytesSinceBase ?? 0;
  }

  /** The local history after this time has yet to be shipped, and must not expire. */
  get shippedUpToMs(): number {
    if (this.#options.role().kind === 'passive') return Number.POSITIVE_INFINITY;
    const catalog = this.#session?.catalog ?? this.#catalog;
    if (catalog === undefined) return Number.NEGATIVE_INFINITY;
    return catalog.ends.at(-1)?.time_ms ?? Number.POSITIVE_INFINITY;
  }

  /** Disposing of the result ships a last slice, if the store takes it within seconds. */
  start(): AsyncDisposable {
    const running = startRepeating(signal => this.#run(signal), STEP_MS);
    return {
      [Symbol.asyncDispose]: async () => {
        await this.#finish();
        await running[Symbol.asyncDispose]();
      },
    };
  }

  /** Replays the local history up to the archive's newest slice. */
  async replayShipped(signal: AbortSignal): Promise<Replayed> {
    return await this.#requireSession().replayShipped(signal);
  }

  /** Resolves once the file is stored as a base, or a newer base or timeline has overtaken it. */
  async publish(replayed: Replayed, signal: AbortSignal): Promise<void> {
    await this.#requireSession().publish(replayed, signal);
  }

  /** Resolves once a slice with these findings is stored. */
  async record(findings: Findings, signal: AbortSignal): Promise<void> {
    await this.#requireSession().record(findings, signal);
  }

  /** Resolves once the local history has a new snapshot of the primary. A new timeline follows. */
  async beginAgain(signal: AbortSignal): Promise<void> {
    await this.#requireSession().beginAgain(signal);
  }

  /** Runs one session. It ends at once if the process becomes passive, even within a request. */
  async #run(stopped: AbortSignal): Promise<void> {
    const isPassive = (): boolean => this.#options.role().kind === 'passive';
    if (isPassive()) {
      this.#catalog = this.#problem = undefined;
      this.#attempts = TAKEOVER_ATTEMPTS;
      this.#hasSteppedDown = false;
      return;
    }
    const ended = new AbortController();
    const signal = AbortSignal.any([stopped, ended.signal]);
    const timer = setInterval(() => isPassive() && ended.abort(notShipping()), STEP_MS).unref();
    const retryMs = await orAborted(this.#ship(signal), signal).then(
      () => 0,
      (error: unknown) => (signal.aborted ? 0 : this.#fail(error)),
    );
    clearInterval(timer);
    ended.abort(notShipping());
    const session = this.#session;
    this.#catalog = session?.catalog ?? this.#catalog;
    this.#session = undefined;
    // The next session empties the spool.
    if (!stopped.aborted) await session?.idle();
    if (retryMs > STEP_MS) await pause(retryMs - STEP_MS, stopped).catch(() => undefined);
  }

  async #ship(signal: AbortSignal): Promise<void> {
    const { store, stored, role } = this.#options;
    const former = this.#catalog?.ends.at(-1)?.number ?? 0;
    const catalog = await this.#awaitTurn(signal);
    const note = await stored.load();
    this.#noted = note?.url === store.url ? note.number : 0;
    const session = new Session(this.#options, catalog, signal);
    await session.open(Math.max(former, this.#noted));
    signal.throwIfAborted();
    this.#session = session;
    for (let current = role(); current.kind === 'active'; current = role()) {
      const beganMs = performance.now();
      const hasMore = await session.step(current);
      this.#problem = undefined;
      const head = session.catalog.ends.at(-1);
      if (head !== undefined && head !== catalog.ends.at(-1)) await this.#noteStored(head.number);
      if (!hasMore) await pause(beganMs + STEP_MS - performance.now(), signal);
    }
  }

  /** Returns the catalog once this process may write. */
  async #awaitTurn(signal: AbortSignal): Promise<StoredCatalog> {
    const { store, root, role } = this.#options;
    let seen = { newest: 0, atMs: 0 };
    for (;;) {
      const catalog = await readCatalog(store, signal);
      this.#catalog = catalog;
      const [head, current] = [catalog.ends.at(-1), role()];
      const isOwn = (await listLocalTimelines(root)).some(({ writer }) => writer === head?.writer);
      const hasLost = this.#problem instanceof LostRace;
      const mustWait = hasLost || (current.kind === 'active' && current.defers === true && !isOwn);
      if (seen.newest !== catalog.newest)
        seen = { newest: catalog.newest, atMs: performance.now() };
      this.#hasSteppedDown =
        head !== undefined && mustWait && performance.now() - seen.atMs < SILENCE_MS;
      if (hasLost && !this.#hasSteppedDown) this.#problem = undefined;
      if (!this.#hasSteppedDown) return catalog;
      await pause(RIVAL_CHECK_MS, signal);
    }
  }

  /** @param step how far the note may fall behind */
  async #noteStored(number: number, step = SLICES_PER_NOTE): Promise<void> {
    this.#attempts = this.#failures = 0;
    if (this.#noted > 0 && number >= this.#noted && number < this.#noted + step) return;
    this.#noted = number;
    await this.#options.stored.save({ url: this.#options.store.url, number });
  }

  /** Returns the time until the next session. */
  #fail(cause: unknown): number {
    const role = this.#options.role();
    if (cause instanceof LostRace && role.kind === 'active' && role.defers) {
      this.#problem = cause;
      this.#hasSteppedDown = true;
      return 0;
    }
    if (cause instanceof LostRace && --this.#attempts > 0) return 0;
    const error = toArchiveError(cause, 'HISTORY_FAILED', 'write the archive');
    if (error.message !== this.#problem?.message) this.#options.errors.report(error);
    // A failed read says nothing about the other writer.
    if (!(this.#problem instanceof LostRace)) this.#problem = error;
    this.#failures += 1;
    return backoffMs(this.#failures, error.code === 'ARCHIVE_STORE' ? STORE_BACKOFF : BACKOFF);
  }

  async #finish(): Promise<void> {
    const [session, role] = [this.#session, this.#options.role()];
    if (session === undefined || role.kind === 'passive') return;
    const shipRest = async (): Promise<void> => {
      while (await session.step(role, true));
      await session.idle();
      const head = session.catalog.ends.at(-1);
      if (head && this.#noted > 0) await this.#noteStored(head.number, 1);
    };
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(new Timeout(LAST_SLICE_MS)), LAST_SLICE_MS);
    await orAborted(shipRest(), timeout.signal).catch((error: unknown) => {
      const reason = errorText(error);
      this.#options.logger.warn({ reason }, 'the last writes will be archived at the next start');
    });
    clearTimeout(timer);
  }

  #lossSeconds(period: Period | undefined): number | undefined {
    if (period === undefined) return undefined;
    const head = this.#session?.catalog.ends.at(-1);
    const toMs = Date.parse(period.to);
    const reachesHead = period.timeline === head?.timeline && toMs >= head.time_ms;
    const progress = reachesHead ? this.#session?.progress : undefined;
    // A time in the future comes from a wrong clock, and must not pass for a recent one.
    const ageMs = Math.abs(Date.now() - (progress?.completeMs ?? toMs));
    return progress?.isAtRest && ageMs <= CURRENT_MS ? 0 : Math.ceil(ageMs / 100) / 10;
  }

  #requireSession(): Session {
    if (this.#session === undefined) throw notShipping();
    return this.#session;
  }
}
