import { SyncerError } from '../../../base/errors/errors.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { required } from '../../../base/util/required.ts';
import { SerialQueue } from '../../../base/util/serial-queue.ts';
import type { Base } from '../../store/layout.ts';
import { trustedUpTo } from '../../store/source-facts.ts';
import type { Catalog, StoredCatalog } from '../catalog.ts';
import type { SliceHeader } from '../format/header.ts';
import { fingerprintOf } from '../format/keys.ts';
import type { ArchivedBase } from '../format/names.ts';
import { probeStore } from '../stores/probe.ts';
import { Admission } from './admission.ts';
import { announcementOf, Bases, type Snapshot } from './bases.ts';
import { ChainWriter } from './chain-writer.ts';
import { factsOf, type LocalTimeline, listLocalTimelines, writerOf } from './local.ts';
import type { ActiveRole, ShipperOptions } from './options.ts';
import { type Beginning, nextTimeline } from './plan.ts';
import { type Findings, type Progress, Shipping } from './shipping.ts';
import { Soundness } from './soundness.ts';
import { type SealedFile, Spool } from './spool.ts';
import { NO_CHANGES } from './tail.ts';

/** The data at the end of slice `header`, replayed from the local history. */
export interface Replayed extends Snapshot, AsyncDisposable {}

/**
 * Writes an archive from the moment that its catalog was read, until an error or a change of role. Each
 * step continues the head's timeline (shipping.ts), or begins another.
 */
export class Session {
  readonly #options: ShipperOptions;
  readonly #signal: AbortSignal;
  readonly #chain: ChainWriter;
  readonly #spool: Spool;
  readonly #bases: Bases;
  readonly #admission: Admission;
  readonly #soundness: Soundness;
  readonly #keys: string[];
  /** Slices are written one at a time, by `step` and for the upkeep. */
  readonly #turns = new SerialQueue();
  /** undefined if the head's timeline cannot be continued, or that is not known yet. */
  #shipping: Shipping | undefined;

  /** @param signal ends the session and its background work */
  constructor(options: ShipperOptions, catalog: StoredCatalog, signal: AbortSignal) {
    const { store, recipients, errors, spoolDir, root, runJob } = options;
    this.#options = options;
    this.#signal = signal;
    this.#chain = new ChainWriter(store, catalog, recipients, error => errors.report(error));
    this.#spool = new Spool(spoolDir, root, runJob);
    this.#bases = new Bases(options, this.#chain, this.#spool, this.#announce, signal);
    this.#admission = new Admission(options);
    this.#soundness = new Soundness(options, this.#chain);
    this.#keys = recipients.map(fingerprintOf).sort();
  }

  get catalog(): Catalog {
    return this.#chain.catalog;
  }

  get problem(): SyncerError | undefined {
    return this.#admission.refusal ?? this.#chain.failure ?? this.#soundness.gap;
  }

  get progress(): Progress | undefined {
    return this.#sound?.progress;
  }

  /** The size of the entries that this session has shipped since the latest base. */
  get bytesSinceBase(): number {
    return this.#shipping?.bytesSinceBase ?? 0;
  }

  /** @param stored a slice that the archive is known to have had */
  async open(stored: number): Promise<void> {
    if (this.#chain.head === undefined) await probeStore(this.#options.store, this.#signal);
    await this.#soundness.checkAtStart(stored, this.#signal);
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
      if (!isLast && this.#sound?.tail.hasEntries && !this.#sound.isDue) return false;
      const timelines = await listLocalTimelines(this.#options.root);
      const { head } = this.#chain;
      const own = head && timelines.find(({ writer }) => writer === head.writer);
      const next = nextTimeline(timelines, own, role.primary);
      const shipping = head && (await this.#follow(head, own, next));
      this.#shipping = shipping;
      if (shipping !== undefined) {
        const { tail } = shipping;
        if (tail.hasMarks && (isLast || next || shipping.isDue)) await this.#ship(shipping);
        if (!this.#soundness.isSound) return true;
        if (next === undefined) shipping.noteProgress(role);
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
    const { own, head: header } = this.#requireShipping();
    const file = await this.#spool.replay(own.dir, header.last, this.#withSession(signal));
    return { ...file, index: header.last, timeMs: header.time_ms, header };
  }

  publish(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    return orAborted(this.#bases.publish(snapshot, this.#withSession(signal)), signal);
  }

  async record(findings: Findings, signal: AbortSignal): Promise<void> {
    await orAborted(
      this.#inTurn(() => this.#requireShipping().append(NO_CHANGES, findings)),
      signal,
    );
  }

  async beginAgain(signal: AbortSignal): Promise<void> {
    this.#requireShipping();
    const { history } = this.#options;
    await this.#soundness.endAfter(() => history.downloadBase(this.#withSession(signal)));
  }

  /** undefined from the moment that the head's timeline has ended. */
  get #sound(): Shipping | undefined {
    return this.#soundness.isSound ? this.#shipping : undefined;
  }

  /** Reads the new marks of the head's timeline. Returns undefined if that timeline cannot continue. */
  async #follow(
    head: SliceHeader,
    own: LocalTimeline | undefined,
    next: LocalTimeline | undefined,
  ): Promise<Shipping | undefined> {
    const isDropped = own ? (own.bases[0]?.index ?? 0) > head.last : this.#shipping !== undefined;
    const text = 'the local history was deleted before it was uploaded, so the archive has a gap';
    if (isDropped) this.#soundness.noteGap(new SyncerError('HISTORY_SHORTENED', text));
    if (own === undefined || isDropped || own.lastIndex < head.last) return undefined;
    const hasSameKeys = head.keys.join() === this.#keys.join();
    if (!this.#soundness.isSound || !this.#bases.hasBase || !hasSameKeys) return undefined;
    if (await this.#admission.hasWrongTimes(head, own)) return undefined;

    const { intervalMs } = this.#options;
    const shipping =
      this.#shipping ?? new Shipping(this.#chain, { head, own }, intervalMs, this.#signal);
    await shipping.poll(own, next);
    return shipping;
  }

  async #ship(shipping: Shipping): Promise<void> {
    const { own, tail } = shipping;
    const changes = await shipping.take().catch(this.#soundness.endIfDamaged);
    if (changes === undefined) return;
    const facts = await shipping.append(changes);
    await this.#admission.expireConsent(tail.completeMs ?? 0);
    // After the self-check has found a wrong result, replication adds a snapshot to the history.
    const isTrusted = (base: Base | undefined): boolean =>
      base === undefined || trustedUpTo(facts, base.index) === Number.POSITIVE_INFINITY;
    if (!isTrusted(this.#chain.bases[0]) && isTrusted(own.bases.at(-1))) this.#soundness.end();
  }

  readonly #announce = (
    snapshot: Snapshot,
    sealed: SealedFile,
    firstSlice: number,
  ): Promise<ArchivedBase | undefined> =>
    this.#inTurn(async () => {
      const shipping = this.#requireShipping();
      const { head } = shipping;
      const newest = this.#chain.bases.at(-1);
      // Readers take a timeline's bases to be in the order of their entries and times.
      if (head.timeline !== snapshot.header.timeline || snapshot.index < (newest?.index ?? 0))
        return undefined;
      const timeMs = Math.max(snapshot.timeMs, newest?.timeMs ?? 0);
      const base = this.#bases.describe({ ...snapshot, timeMs }, head, firstSlice);
      await shipping.announce(announcementOf(base, sealed), base.revision);
      return base;
    });

  async #maintain({ own, head }: Shipping): Promise<void> {
    this.#admission.clear();
    await this.#soundness.checkIfDue(head, this.#signal);
    if (!this.#soundness.isDoubted) this.#bases.passOn(own.bases, head);
  }

  /** Returns true if a new timeline has begun. */
  async #begin(
    local: LocalTimeline,
    own: LocalTimeline | undefined,
    role: ActiveRole,
  ): Promise<boolean> {
    const { head, catalog, nextNumber: began } = this.#chain;
    const isHeadSound = this.#soundness.isSound;
    const plan = await this.#admission.plan(head, { own, local, isHeadSound }, role);
    if (plan === undefined) return false;
    // After damage, the next attempt uses only the newest local base.
    const onFailure = head && isHeadSound ? this.#soundness.endIfDamaged : undefined;
    const first = await this.#sealFirst(local, plan).catch(onFailure);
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

  #requireShipping(): Shipping {
    if (this.#sound === undefined) throw notShipping();
    return this.#sound;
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
