import type { SourceFacts } from '../../store/source-facts.ts';
import type { HeaderFields, SliceHeader } from '../format/header.ts';
import type { ChainWriter } from './chain-writer.ts';
import { factsOf, type LocalTimeline } from './local.ts';
import type { ActiveRole } from './options.ts';
import { switchoverMark } from './plan.ts';
import { type Changes, NO_CHANGES, sizeOfChanges, Tail, timesAfter } from './tail.ts';

/** An empty slice shows that nothing has happened. Each also costs a read and a delete, later. */
export const REST_MS = 240_000;
/** A step that comes this much before the interval's end ships, since the next would be too late. */
const EARLY_MS = 500;

/** What the upkeep records in a header. Later headers repeat it. */
export type Findings = Partial<Pick<HeaderFields, 'proven_ms' | 'oldest' | 'damaged'>>;

export interface Progress {
  /** The last time at which the primary had nothing that the head's timeline lacks. */
  readonly completeMs: number;
  readonly isAtRest: boolean;
}

/** Adds slices to the archive's newest timeline. Calls must not overlap. */
export class Shipping {
  readonly tail: Tail;
  /** The local timeline that the slices come from. */
  own: LocalTimeline;
  head: SliceHeader;
  progress: Progress | undefined;
  /** The size of the entries shipped since the latest base. */
  bytesSinceBase = 0;
  readonly #chain: ChainWriter;
  readonly #intervalMs: number;
  readonly #signal: AbortSignal;
  /** On the monotonic clock. */
  #sliceAtMs: number;
  /** One that the shipped entries have reached. */
  #revision = 0;
  /** A revision counts once a later mark has been shipped. */
  #sample = { revision: 0, timeMs: 0 };

  constructor(
    chain: ChainWriter,
    { head, own }: Pick<Shipping, 'head' | 'own'>,
    intervalMs: number,
    signal: AbortSignal,
  ) {
    this.tail = new Tail(own.dir, head.last, head.time_ms);
    this.own = own;
    this.head = head;
    this.#chain = chain;
    this.#intervalMs = intervalMs;
    this.#signal = signal;
    this.#sliceAtMs = performance.now() - intervalMs;
  }

  get isDue(): boolean {
    const { head, tail } = this;
    // After a restart, the newest slice may be old, or may not yet say that the outage is over.
    const isOutdated = head.complete_ms !== undefined || Date.now() - head.time_ms >= REST_MS;
    const hasNews = tail.hasEntries || (isOutdated && tail.hasMarks);
    const waitMs = hasNews ? this.#intervalMs - EARLY_MS : REST_MS;
    return tail.hasBacklog || performance.now() - this.#sliceAtMs >= waitMs;
  }

  /** Reads the new marks. Both timelines must have just been listed. */
  async poll(own: LocalTimeline, next: LocalTimeline | undefined): Promise<void> {
    this.own = own;
    await this.tail.poll(own.times);
    const end = switchoverMark(own, next);
    if (end !== undefined && !this.tail.hasBacklog) this.tail.add(end);
  }

  /** Returns the next slice's contents. Throws like `Tail.take`. */
  take(): Promise<Changes> {
    this.#sliceAtMs = performance.now();
    return this.tail.take();
  }

  /** Resolves once the slice is stored, and returns its facts. */
  async append(
    changes: Changes,
    fields: Findings & Pick<HeaderFields, 'base'> = {},
  ): Promise<SourceFacts> {
    const { head, own } = this;
    const last = head.last + changes.entries.length;
    const base = own.bases.findLast(({ index }) => index <= last);
    const facts = await factsOf(own);
    const header = {
      ...head,
      after: head.last,
      last,
      ...timesAfter(head, changes.marks),
      revision: Math.max(head.revision, base?.revision ?? 0, this.#revision),
      base: undefined,
      ...fields,
    };
    this.head = await this.#chain.append(header, { facts, ...changes }, this.#signal);
    this.bytesSinceBase += sizeOfChanges(changes);
    return facts;
  }

  /** Stores an empty slice that announces a base at this revision. */
  async announce(base: HeaderFields['base'], revision: number): Promise<void> {
    this.#revision = Math.max(this.#revision, revision);
    this.bytesSinceBase = 0;
    await this.append(NO_CHANGES, { base });
  }

  /** Call this only while all that was taken is stored. */
  noteProgress({ primary, revision = 0 }: ActiveRole): void {
    const { completeMs, isAtRest } = this.tail;
    // An idle former primary says nothing about the writes at the current one.
    const isFormer = primary !== undefined && primary !== this.own.clusterId;
    if (completeMs === undefined || isFormer) return;
    this.progress = { completeMs, isAtRest };
    if (completeMs <= this.#sample.timeMs) return;
    this.#revision = Math.max(this.#revision, this.#sample.revision);
    this.#sample = { revision: primary === undefined ? 0 : revision, timeMs: Date.now() };
  }
}
