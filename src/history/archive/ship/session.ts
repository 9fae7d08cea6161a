import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { required } from '../../../base/util/required.ts';
import { SerialQueue } from '../../../base/util/serial-queue.ts';
import type { Base } from '../../store/layout.ts';
import { type SourceFacts, trustedUpTo } from '../../store/source-facts.ts';
import type { Catalog, StoredCatalog } from '../catalog.ts';
import type { HeaderFields, SliceHeader } from '../format/header.ts';
import { fingerprintOf } from '../format/keys.ts';
import type { ArchivedBase } from '../format/names.ts';
import { probeStore } from '../stores/probe.ts';
import { Admission } from './admission.ts';
import { announcementOf, Bases, type Snapshot } from './bases.ts';
import { Chain } from './chain.ts';
import { factsOf, type LocalTimeline, listLocalTimelines, writerOf } from './local.ts';
import type { ActiveRole, ShipperOptions } from './options.ts';
import { type Beginning, nextTimeline, switchoverMark } from './plan.ts';
import { type SealedFile, Spool } from './spool.ts';
import { type Changes, sizeOfChanges, Tail } from './tail.ts';

/** An empty slice shows that nothing has happened. Each also costs a read and a delete, later. */
export const REST_MS = 240_000;
/** A step that comes this much before the interval's end ships, since the next would be too late. */
const EARLY_MS = 500;
/** The archive is checked for having vanished after this many slices, or this long. */
const CHECK = { slices: 32, ms: 20 * 60_000 };
const NO_CHANGES: Changes = { marks: [], entries: [] };

/** What the upkeep records in a header. Later headers repeat it. */
export type Findings = Partial<Pick<HeaderFields, 'proven_ms' | 'oldest' | 'damaged'>>;

/** The data at the end of slice `header`, replayed from the local history. */
export interface Replayed extends Snapshot, AsyncDisposable {}

export interface Progress {
  /** The last time at which the primary had nothing that the head's timeline lacks. */
  readonly completeMs: number;
  readonly isAtRest: boolean;
}

/** The shipping of one of the archive's timelines. */
interface Shipping {
  own: LocalTimeline;
  readonly tail: Tail;
  /** On the monotonic clock. */
  sliceAtMs: number;
  bytesSinceBase: number;
  progress?: Progress;
  /** One that the shipped entries have reached. */
  revision: number;
  /** A revision counts once a later mark has been shipped. */
  sample: { readonly revision: number; readonly timeMs: number };
}

/**
 * Writes an archive from the moment that its catalog was read, until an error or a change of role. It
 * keeps nothing that the next session cannot find in the store and the data directory.
 */
export class Session {
  readonly #options: ShipperOptions;
  readonly #signal: AbortSignal;
  readonly #chain: Chain;
  readonly #spool: Spool;
  readonly #bases: Bases;
  readonly #admission: Admission;
  readonly #keys: string[];
  /** Slices are written one at a time, by `step` and for the upkeep. */
  readonly #turns = new SerialQueue();
  /** undefined if the head's timeline cannot be continued, or that is not known yet. */
  #shipping: Shipping | undefined;
  /** A timeline that may be wrong or damaged. It is `waiting` while a better base is downloaded. */
  #doubt: { readonly timeline: number; readonly state: 'waiting' | 'ended' } | undefined;
  /** Why there is a gap after this timeline. */
  #gap: { readonly timeline: number; readonly error: SyncerError } | undefined;
  #checked = { number: 0, atMs: 0 };

  /** @param signal ends the session and its background work */
  constructor(options: ShipperOptions, catalog: StoredCatalog, signal: AbortSignal) {
    const { store, recipients, errors, spoolDir, root, runJob } = options;
    this.#options = options;
    this.#signal = signal;
    this.#chain = new Chain(store, catalog, recipients, error => errors.report(error));
    this.#spool = new Spool(spoolDir, root, runJob);
    this.#bases = new Bases(options, this.#chain, this.#spool, this.#announce, signal);
    this.#admission = new Admission(options);
    this.#keys = recipients.map(fingerprintOf).sort();
  }

  get catalog(): Catalog {
    return this.#chain.catalog;
  }

  get problem(): SyncerError | undefined {
    const isClosed = (this.#chain.bases[0]?.timeline ?? 0) > (this.#gap?.timeline ?? 0);
    const gap = isClosed ? undefined : this.#gap?.error;
    return this.#admission.refusal ?? this.#chain.failure ?? gap;
  }

  get progress(): Progress | undefined {
    return this.#isHeadSound ? this.#shipping?.progress : undefined;
  }

  /** The size of the entries that this session has shipped since the latest base. */
  get bytesSinceBase(): number {
    return this.#shipping?.bytesSinceBase ?? 0;
  }

  /** @param stored a slice that the archive is known to have had */
  async open(stored: number): Promise<void> {
    const { store } = this.#options;
    const { head, nextNumber } = this.#chain;
    if (head === undefined) await probeStore(store, this.#signal);
    const text = `slices of the archive at ${store.url} have been deleted or damaged, so it begins again with a base`;
    const damage =
      Math.max(stored, nextNumber - 1) > (head?.number ?? 0)
        ? new SyncerError('ARCHIVE_DAMAGED', text)
        : await this.#chain.findDamage(head?.number ?? 0, this.#signal);
    if (damage !== undefined) this.#endTimeline(damage);
    this.#checked = { number: head?.number ?? 0, atMs: performance.now() };
    await this.#bases.resume();
  }

  /**
   * Does what is due. Returns true if more is waiting. Throws if the session must end.
   *
   * @param isLast ships what there is without waiting for the interval, and starts nothing new
   */
  step(role: ActiveRole, isLast = false): Promise<boolean> {
    return this.#inTurn(async () => {
      // Under load, reading the files each second would cost more than the shipping.
      if (!isLast && this.#shipping?.tail.hasEntries && !this.#isDue(this.#shipping)) return false;
      const timelines = await listLocalTimelines(this.#options.root);
      const { head } = this.#chain;
      const own = head && timelines.find(({ writer }) => writer === head.writer);
      const next = nextTimeline(timelines, own, role.primary);
      this.#shipping = head && (await this.#follow(head, own, next));
      const shipping = this.#shipping;
      if (shipping !== undefined) {
        const { tail } = shipping;
        if (tail.hasMarks && (isLast || next || this.#isDue(shipping))) await this.#ship(shipping);
        if (!this.#isHeadSound) return true;
        if (next === undefined) noteProgress(shipping, role);
        if (tail.hasBacklog) return true;
        if (next === undefined && !isLast) await this.#maintain(shipping);
        if (next === undefined) return false;
      }
      // A later timeline of the primary may be about to get its base.
      const local = next ?? timelines.findLast(({ clusterId }) => clusterId === role.primary);
      if (local === undefined || (local !== next && local !== own) || isLast) return false;
      return local.bases.length > 0 && (await this.#begin(local, own, role));
    });
  }

  /** Waits for the bases that are being uploaded in the background. Never rejects. */
  idle(): Promise<void> {
    return this.#bases.idle();
  }

  /** Replays the local history up to the head. */
  async replayShipped(signal: AbortSignal): Promise<Replayed> {
    const [{ own }, header] = this.#requireShipping();
    const file = await this.#spool.replay(own.dir, header.last, this.#withSession(signal));
    return { ...file, index: header.last, timeMs: header.time_ms, header };
  }

  publish(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    return orAborted(this.#bases.publish(snapshot, this.#withSession(signal)), signal);
  }

  async record(findings: Findings, signal: AbortSignal): Promise<void> {
    await orAborted(
      this.#inTurn(() => this.#append(NO_CHANGES, findings)),
      signal,
    );
  }

  async beginAgain(signal: AbortSignal): Promise<void> {
    const [, { timeline }] = this.#requireShipping();
    this.#doubt = { timeline, state: 'waiting' };
    try {
      await this.#options.history.downloadBase(this.#withSession(signal));
      this.#doubt = { timeline, state: 'ended' };
    } catch (error) {
      if (this.#doubt.state === 'waiting') this.#doubt = undefined;
      throw error;
    }
  }

  get #isHeadSound(): boolean {
    return this.#doubt?.state !== 'ended' || this.#doubt.timeline !== this.#chain.head?.timeline;
  }

  #isDue({ tail, sliceAtMs }: Shipping): boolean {
    const waitMs = tail.hasEntries ? this.#options.intervalMs - EARLY_MS : REST_MS;
    return tail.hasBacklog || performance.now() - sliceAtMs >= waitMs;
  }

  /** Reads the new marks of the head's timeline. Returns undefined if that cannot go on. */
  async #follow(
    head: SliceHeader,
    own: LocalTimeline | undefined,
    next: LocalTimeline | undefined,
  ): Promise<Shipping | undefined> {
    const isDropped = own ? (own.bases[0]?.index ?? 0) > head.last : this.#shipping !== undefined;
    const text = 'the local history was deleted before it was uploaded, so the archive has a gap';
    if (isDropped) this.#noteGap(new SyncerError('HISTORY_SHORTENED', text));
    if (own === undefined || isDropped || own.lastIndex < head.last) return undefined;
    const hasSameKeys = head.keys.join() === this.#keys.join();
    if (!this.#isHeadSound || !this.#bases.hasBase || !hasSameKeys) return undefined;
    if (await this.#admission.hasWrongTimes(head, own)) return undefined;

    const shipping = this.#shipping ?? {
      own,
      tail: new Tail(own.dir, head.last, head.time_ms),
      sliceAtMs: performance.now() - this.#options.intervalMs,
      bytesSinceBase: 0,
      revision: 0,
      sample: { revision: 0, timeMs: 0 },
    };
    shipping.own = own;
    await shipping.tail.poll(own.times);
    const end = switchoverMark(own, next);
    if (end !== undefined && !shipping.tail.hasBacklog) shipping.tail.add(end);
    return shipping;
  }

  async #ship(shipping: Shipping): Promise<void> {
    const { own, tail } = shipping;
    shipping.sliceAtMs = performance.now();
    const changes = await tail.take().catch(this.#endIfDamaged);
    if (changes === undefined) return;
    const facts = await this.#append(changes);
    shipping.bytesSinceBase += sizeOfChanges(changes);
    await this.#admission.expireConsent(tail.completeMs ?? 0);
    // After the self-check has found a wrong result, replication adds a snapshot to the history.
    const isTrusted = (base: Base | undefined): boolean =>
      base === undefined || trustedUpTo(facts, base.index) === Number.POSITIVE_INFINITY;
    if (!isTrusted(this.#chain.bases[0]) && isTrusted(own.bases.at(-1))) this.#endTimeline();
  }

  /** Adds a slice to the head's timeline, and returns its facts. */
  async #append(
    changes: Changes,
    fields: Findings & Pick<HeaderFields, 'base'> = {},
  ): Promise<SourceFacts> {
    const [{ own, revision }, head] = this.#requireShipping();
    const last = head.last + changes.entries.length;
    const base = own.bases.findLast(({ index }) => index <= last);
    const facts = await factsOf(own);
    const header = {
      ...head,
      after: head.last,
      last,
      time_ms: changes.marks.at(-1)?.timeMs ?? head.time_ms,
      revision: Math.max(head.revision, base?.revision ?? 0, revision),
      base: undefined,
      ...fields,
    };
    await this.#chain.append(header, { facts, ...changes }, this.#signal);
    return facts;
  }

  readonly #announce = (
    snapshot: Snapshot,
    sealed: SealedFile,
    firstSlice: number,
  ): Promise<ArchivedBase | undefined> =>
    this.#inTurn(async () => {
      const [shipping, head] = this.#requireShipping();
      const newest = this.#chain.bases.at(-1);
      // Readers take a timeline's bases to be in the order of their entries and times.
      if (head.timeline !== snapshot.header.timeline || snapshot.index < (newest?.index ?? 0))
        return undefined;
      const timeMs = Math.max(snapshot.timeMs, newest?.timeMs ?? 0);
      const base = this.#bases.describe({ ...snapshot, timeMs }, head, firstSlice);
      shipping.revision = Math.max(shipping.revision, base.revision);
      shipping.bytesSinceBase = 0;
      await this.#append(NO_CHANGES, { base: announcementOf(base, sealed) });
      return base;
    });

  async #maintain({ own }: Shipping): Promise<void> {
    const [, head] = this.#requireShipping();
    this.#admission.clear();
    const { number, atMs } = this.#checked;
    if (head.number - number >= CHECK.slices || performance.now() - atMs >= CHECK.ms) {
      this.#checked = { number: head.number, atMs: performance.now() };
      await this.#chain.requireBase(this.#signal);
      // A store that has lost its newest objects still takes new ones, so an earlier head is read.
      const damage = await this.#chain.findDamage(Math.max(number, head.began), this.#signal);
      if (damage !== undefined) this.#endTimeline(damage);
    }
    if (this.#doubt?.timeline !== head.timeline) this.#bases.passOn(own.bases, head);
  }

  /** Returns true if a new timeline has begun. */
  async #begin(
    local: LocalTimeline,
    own: LocalTimeline | undefined,
    role: ActiveRole,
  ): Promise<boolean> {
    const { head, catalog, nextNumber: began } = this.#chain;
    const isHeadSound = this.#isHeadSound;
    const plan = await this.#admission.plan(head, { own, local, isHeadSound }, role);
    if (plan === undefined) return false;
    const sealing = this.#sealFirst(local, plan);
    // After damage, the next attempt uses only the newest local base.
    const first = await (head && isHeadSound ? sealing.catch(this.#endIfDamaged) : sealing);
    if (first === undefined) return false;

    const facts = await factsOf(local);
    const { index, timeMs, continues } = plan;
    const { revision } = first;
    const timeline = Math.max(head?.timeline ?? 0, catalog.bases.at(-1)?.timeline ?? 0) + 1;
    const cluster = local.clusterId;
    const base = this.#bases.describe({ index, revision, timeMs }, { timeline, cluster }, began);
    const header = {
      timeline,
      began,
      ...(continues && { continues }),
      writer: await writerOf(local),
      cluster,
      source: facts.source ?? ('raft' as const),
      after: index,
      last: index,
      time_ms: timeMs,
      revision,
      keys: this.#keys,
      oldest: head?.oldest ?? began,
      proven_ms: head?.proven_ms,
      damaged: head?.damaged,
      base: announcementOf(base, first),
    };
    await this.#chain.append(header, { facts, ...NO_CHANGES }, this.#signal);
    this.#shipping = undefined;
    this.#bases.uploadFirst(base, first.path);
    this.#options.logger.info({ timeline, revision, continues }, 'began a timeline in the archive');
    // A timeline that was only waiting for the store is not the one that the consent is for.
    if (cluster === role.primary) await this.#options.consent.revoke();
    return true;
  }

  /** Returns undefined if the data shows that the primary has gone back. */
  async #sealFirst(
    local: LocalTimeline,
    { base, index, minRevision }: Beginning,
  ): Promise<(SealedFile & Pick<Base, 'revision'>) | undefined> {
    const [spool, signal] = [this.#spool, this.#signal];
    await using replayed = base ? undefined : await spool.replay(local.dir, index, signal);
    const { path, revision } = required(base ?? replayed, 'a base');
    if (revision >= minRevision)
      return { ...(await spool.seal(path, this.#options.recipients, signal)), revision };
    this.#admission.refuseGoneBack(local);
    return undefined;
  }

  readonly #endIfDamaged = (cause: unknown): undefined => {
    const error = toSyncerError(cause);
    if (error.code !== 'HISTORY_DAMAGED') throw cause;
    this.#endTimeline(error);
  };

  #endTimeline(reason?: SyncerError): void {
    this.#doubt = { timeline: this.#chain.head?.timeline ?? 0, state: 'ended' };
    this.#shipping = undefined;
    if (reason !== undefined) this.#noteGap(reason);
  }

  #noteGap(error: SyncerError): void {
    const timeline = this.#chain.head?.timeline ?? 0;
    if (this.#gap?.timeline !== timeline) this.#options.errors.report(error);
    this.#gap = { timeline, error };
  }

  #requireShipping(): [Shipping, SliceHeader] {
    const { head } = this.#chain;
    if (this.#shipping === undefined || head === undefined) throw notShipping();
    return [this.#shipping, head];
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(() => {
      this.#signal.throwIfAborted();
      this.#chain.requireUsable();
      return work();
    });
  }

  #withSession(signal: AbortSignal): AbortSignal {
    return AbortSignal.any([signal, this.#signal]);
  }
}

export function notShipping(): SyncerError {
  return new SyncerError('ARCHIVE_PROOF', 'this process is not writing the archive at the moment');
}

function noteProgress(shipping: Shipping, { primary, revision = 0 }: ActiveRole): void {
  const { completeMs, isAtRest } = shipping.tail;
  // A former primary's rest says nothing about the writes at the present one.
  const isFormer = primary !== undefined && primary !== shipping.own.clusterId;
  if (completeMs === undefined || isFormer) return;
  shipping.progress = { completeMs, isAtRest };
  if (completeMs <= shipping.sample.timeMs) return;
  shipping.revision = Math.max(shipping.revision, shipping.sample.revision);
  shipping.sample = { revision: primary === undefined ? 0 : revision, timeMs: Date.now() };
}
