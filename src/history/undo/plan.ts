import { hash } from 'node:crypto';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import { EntryFilter } from '../entry-filter.ts';
import { isKubernetes, metadataOf, type Owner } from '../kubernetes.ts';
import type { Uncertainty } from '../replay/carried.ts';
import { type KeyWrite, Replay, type Replayed, writesOf } from '../replay/replay.ts';
import { rangeError } from '../replay/target.ts';
import type { Timeline } from '../replay/timeline.ts';
import { ALWAYS, type Interval, type Selection, selectsWrite } from '../selection.ts';
import { compactedWrites } from './compacted-writes.ts';
import { type DeletionSearch, findFirstSteps, isMarked } from './deletions.ts';
import { infersDeletesIn, requireOneRun, type Span, type SpanPart } from './span.ts';
import { ValueFile, type ValueLocation } from './value-file.ts';

/** A key's record before the writes. */
interface OldRecord
  extends Pick<KeyRecord, 'createRevision' | 'modRevision' | 'lease'>,
    ValueLocation {
  /** See deletions.ts. undefined if that cannot be told. */
  readonly isMarked: boolean | undefined;
  /** Of a readable Kubernetes object. */
  readonly uid?: string | undefined;
  readonly owners?: readonly Owner[] | undefined;
}

/** A key's record after the writes. */
interface BadRecord extends Pick<KeyRecord, 'createRevision' | 'lease'> {
  readonly digest: number;
  readonly length: number;
}

/**
 * What the selected writes did to a key. A record is undefined if the key did not exist. A write
 * that is not selected stays, so only the selected ones after it count.
 */
export interface PlannedKey {
  /** Its name in the cluster that is written to. */
  readonly key: ByteString;
  readonly before: OldRecord | undefined;
  readonly after: BadRecord | undefined;
  readonly isKubernetes: boolean;
  /** Set if the first of the selected writes, or a later one, has deleted or marked the key. */
  readonly deletion?: 'first' | 'later' | undefined;
  /** Why `before` cannot be written. */
  readonly obstacle?: {
    readonly action: 'terminating' | 'unreadable' | 'leased';
    readonly reason: string | undefined;
  };
  /** Why `after` counts as a client's later write, which must be kept. */
  readonly conflict?: string;
  /**
   * The last later write in the history; 0 if there is none. The cluster cannot tell that about a
   * deleted key which was created and deleted again.
   */
  laterRevision: number;
}

/** What `Undo` carries out. */
export interface UndoPlan {
  /** In the order in which they are written, unless order.ts has another. */
  readonly keys: readonly PlannedKey[];
  readonly leaseTtls: ReadonlyMap<bigint, number>;
  oldValue(record: OldRecord): Buffer;
}

/** A write as a live cluster reports it. Only a selected one needs its records. */
export interface KnownWrite {
  readonly key: ByteString;
  readonly revision: number;
  readonly selected: Readonly<Record<'previous' | 'record', KeyRecord | undefined>> | undefined;
}

/** The data before a write. */
type Before = Pick<StateReader, 'getKey' | 'getLease'>;

export interface PlanOptions extends DeletionSearch {
  readonly span: Span;
  readonly selection: Selection;
  /** Returns a key's name in the cluster that is written to; undefined if it was not copied there. */
  readonly nameOf: (key: ByteString) => ByteString | undefined;
  /** The keys that a running mirror puts with each of its writes to the cluster. */
  readonly checkpointKeys?: readonly ByteString[];
}

function only(previous: KeyRecord | undefined): Before {
  return { getKey: () => previous, getLease: () => undefined };
}

export function objectFieldsOf(
  key: ByteString,
  value: Uint8Array,
): Pick<OldRecord, 'uid' | 'owners'> {
  const { uid, owners } = metadataOf(key, value) ?? {};
  return { uid, owners };
}

export function digestOf(value: Uint8Array): number {
  return hash('sha256', value, 'buffer').readUIntBE(0, 6);
}

/** The keys that the selected writes have changed, according to the history. */
export class RevertPlan implements UndoPlan, AsyncDisposable {
  /** The first and last revision with a selected write; undefined if there is none. */
  revisions: Interval | undefined;
  /** The last revision that was read. */
  endRevision = 0;
  /** The selected changes to users and roles, which are not undone. */
  authChanges = 0;
  /** The selected writes to keys for which `nameOf` has no name. */
  outOfScope = 0;
  /** True if a mirror has made one of the selected writes. */
  hasMirroredWrites = false;
  uncertain: Uncertainty = { count: 0, entries: [] };
  /** Why `laterRevision` may miss some later writes. */
  blindSpot: string | undefined;
  /** In seconds, for the leases of the old records, as far as the input has them. */
  readonly leaseTtls = new Map<bigint, number>();
  /** The Kubernetes objects that were deleted with --cascade=orphan. */
  readonly orphaning = new Set<ByteString>();
  /** The unreadable objects whose deletion is taken to begin with their first selected put. */
  readonly assumedUnmarked = new Set<ByteString>();
  /** The keys that come back from before a compacted range, in which they may have been updated. */
  readonly stale = new Set<ByteString>();
  readonly #options: PlanOptions;
  readonly #keys = new Map<ByteString, PlannedKey>();
  readonly #values: ValueFile;
  #isDamaged = false;
  /** True if the first selected write ends a deletion that may have begun before it. */
  #mayBeginMidway: boolean | undefined;

  private constructor(options: PlanOptions, values: ValueFile) {
    this.#options = options;
    this.#values = values;
  }

  /** Throws HISTORY_RANGE unless the span has all the revisions. */
  static read(options: PlanOptions): Promise<RevertPlan> {
    return RevertPlan.#create(options, plan => plan.#fill());
  }

  /** @param writes oldest first: the selected ones, and all later ones to their keys */
  static of(
    options: PlanOptions,
    writes: AsyncIterable<KnownWrite>,
    endRevision: number,
  ): Promise<RevertPlan> {
    return RevertPlan.#create(options, async plan => {
      for await (const { key, revision, selected } of writes) {
        if (selected)
          await plan.#addWrite({ key, record: selected.record }, revision, only(selected.previous));
        else plan.#noteLaterWrite(key, revision);
      }
      plan.endRevision = endRevision;
    });
  }

  static async #create(
    options: PlanOptions,
    fill: (plan: RevertPlan) => Promise<void>,
  ): Promise<RevertPlan> {
    const plan = new RevertPlan(options, await ValueFile.create(options.workspace));
    try {
      await fill(plan);
      await plan.#removeMarks();
      await plan.#values.end();
      return plan;
    } catch (error) {
      await plan[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** In order of creation, which puts most owners first even if their dependents are encrypted. */
  get keys(): PlannedKey[] {
    const created = ({ before, after }: PlannedKey): number =>
      (before ?? after)?.createRevision ?? 0;
    return [...this.#keys.values()]
      .filter(({ before, after }) => before !== undefined || after !== undefined)
      .sort((a, b) => created(a) - created(b));
  }

  oldValue(record: OldRecord): Buffer {
    return this.#values.read(record);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#values[Symbol.asyncDispose]();
  }

  async #fill(): Promise<void> {
    const { timelines, span, selection } = this.#options;
    for (const part of span) if (!this.#isDamaged) await this.#readPart(part);
    const { from = 0, to = 0 } = selection.revisions ?? {};
    if (this.endRevision >= to) return;
    const next = timelines.find(({ id }) => id > (span.at(-1)?.timeline.id ?? 0));
    const rest = next ? `, and after a gap those from ${next.start.revision + 1} on` : '';
    const text = `the history does not have all of revisions ${from} to ${to}. The nearest that can be undone are those up to ${this.endRevision}${rest}.`;
    throw rangeError(text, span.at(-1)?.timeline);
  }

  async #readPart({ timeline, base, indexes }: SpanPart): Promise<void> {
    const { timelines, selection, workspace } = this.#options;
    const interest = { selection, keys: this.#keys.keys() };
    await using replay = await Replay.open(timeline, base, workspace, interest);
    const { state } = replay;
    const earlier = timelines[timelines.indexOf(timeline) - 1];
    const compacted = { from: (earlier?.rowsUpTo ?? 0) + 1, to: timeline.start.revision };
    if (earlier?.rowsUpTo !== undefined && infersDeletesIn(selection, compacted))
      await this.#addCompacted(earlier, timeline);
    else if (state.revision > this.endRevision) this.#noteMissedWrites(state);
    const filter = new EntryFilter(selection, indexes, replay.input.facts);
    const { to } = selection.revisions ?? ALWAYS;
    const hasEnded = (): boolean => state.revision >= to || state.resolved.index >= indexes.to;
    const hadEnded = hasEnded();
    let uncertain: Uncertainty | undefined;
    try {
      for await (const replayed of replay.entries()) {
        // Snapshots of one cluster may overlap.
        if (replayed.entry === undefined && replayed.revision <= this.endRevision) continue;
        if (hasEnded()) uncertain ??= replay.uncertain;
        await this.#add(replayed, state, uncertain === undefined ? filter : undefined);
      }
      if (timeline.endsInGap) this.blindSpot = 'the history has a gap';
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (!(code === 'HISTORY_DAMAGED' || code === 'ARCHIVE_DAMAGED') || !hasEnded()) throw error;
      this.blindSpot = message;
      this.#isDamaged = true;
    }
    if (!hadEnded) this.uncertain = uncertain ?? replay.uncertain;
    this.endRevision = state.revision;
  }

  /** Of the writes between two snapshots, deletes and deletion marks are selected, and puts stay. */
  async #addCompacted(earlier: Timeline, later: Timeline): Promise<void> {
    const { selection, workspace } = this.#options;
    const { isSelected = () => true } = selection;
    for await (const write of compactedWrites(earlier, later, isSelected, workspace.signal)) {
      const { key, revisions, previous } = write;
      if (previous && selectsWrite({ onlyDeletes: true, withMarks: true }, write)) {
        this.revisions ??= revisions;
        await this.#addWrite(write, revisions.to, only(previous));
      } else this.#noteLaterWrite(key, revisions.to);
    }
  }

  /** Gives each deleted Kubernetes object its last value without the mark, or else an obstacle. */
  async #removeMarks(): Promise<void> {
    const { timelines, span } = this.#options;
    const marked = new Map<ByteString, number>();
    for (const [key, planned] of this.#keys) {
      const { before, deletion } = planned;
      if (before === undefined || deletion === undefined || before.isMarked === false) continue;
      if (before.isMarked) {
        marked.set(key, before.modRevision);
        const reason = 'its deletion began before the revisions that were read';
        this.#keys.set(key, { ...planned, obstacle: { action: 'terminating', reason } });
      } else if (deletion === 'later' && !this.#mayBeginMidway)
        this.assumedUnmarked.add(planned.key);
      else {
        const reason = `its put in revision ${before.modRevision} may have marked it for deletion`;
        this.#keys.set(key, { ...planned, obstacle: { action: 'unreadable', reason } });
      }
    }
    if (marked.size === 0) return;
    const run = requireOneRun(
      timelines,
      span.map(({ timeline }) => timeline),
    );
    const search = { ...this.#options, timelines: run };
    const likelyFrom = (span[0]?.base.revision ?? 0) + 1;
    for await (const { key, previous, revisions } of findFirstSteps(search, marked, likelyFrom)) {
      const { obstacle: _, ...planned } = required(this.#keys.get(key), 'a planned key');
      this.#keys.set(key, { ...planned, before: await this.#keep(key, previous, only(previous)) });
      if (revisions.from < revisions.to) this.stale.add(planned.key);
    }
  }

  /** The data after a gap shows which keys were written in it, though not when one was deleted. */
  #noteMissedWrites(state: StateReader): void {
    for (const [key, known] of this.#keys) {
      const head = state.getKeyHead(key);
      if (head ? head.modRevision > this.endRevision : known.after !== undefined)
        known.laterRevision = head?.modRevision ?? state.revision;
    }
  }

  /** @param filter undefined once the selection has ended */
  async #add(replayed: Replayed, state: StateReader, filter?: EntryFilter): Promise<void> {
    const { changes, revision } = replayed;
    const isSelected = changes.length > 0 && filter?.selects(replayed) === true;
    if (isSelected && changes.some(({ kind }) => kind === 'auth')) this.authChanges += 1;
    const { selection, checkpointKeys = [] } = this.#options;
    const isMirrored =
      isSelected && changes.some(each => each.kind === 'put' && checkpointKeys.includes(each.key));
    for (const write of writesOf(changes)) {
      if (isSelected && selectsWrite(selection, write)) {
        this.hasMirroredWrites ||= isMirrored;
        await this.#addWrite(write, revision, state);
      } else this.#noteLaterWrite(write.key, revision);
    }
  }

  #noteLaterWrite(key: ByteString, revision: number): void {
    const known = this.#keys.get(key);
    if (known !== undefined) known.laterRevision = revision;
  }

  async #addWrite({ key, record }: KeyWrite, revision: number, state: Before): Promise<void> {
    this.revisions = { from: this.revisions?.from ?? revision, to: revision };
    const name = this.#options.nameOf(key);
    if (name === undefined) {
      this.outOfScope += 1;
      return;
    }
    const earlier = this.#keys.get(key);
    // The plan for the selected writes that directly precede this one.
    const known = earlier?.laterRevision === 0 ? earlier : undefined;
    const old = known ? undefined : state.getKey(key);
    const after = record && {
      createRevision: record.createRevision,
      lease: record.lease,
      digest: digestOf(record.value),
      length: record.value.length,
    };
    const before = known ? known.before : old && (await this.#keep(key, old, state));
    const metadata = record && metadataOf(key, record.value);
    const isDeletion =
      record === undefined || (metadata?.isTerminating && this.#options.selection.onlyDeletes);
    this.#mayBeginMidway ??= record === undefined && before?.isMarked !== false;
    for (const each of [metadata, old && metadataOf(key, old.value)])
      if (each?.isTerminating && each.finalizers.includes('orphan')) this.orphaning.add(name);
    this.#keys.set(key, {
      key: name,
      isKubernetes: known?.isKubernetes ?? isKubernetes(key, (old ?? record)?.value),
      deletion: known?.deletion ?? (isDeletion ? (known ? 'later' : 'first') : undefined),
      before,
      after,
      laterRevision: 0,
    });
  }

  async #keep(key: ByteString, record: KeyRecord, state: Before): Promise<OldRecord> {
    const { createRevision, modRevision, lease, value } = record;
    const ttl = lease === 0n ? undefined : state.getLease(lease)?.ttl;
    if (ttl !== undefined) this.leaseTtls.set(lease, ttl);
    const location = await this.#values.append(value);
    const mark = { isMarked: isMarked(key, record, this.#options.deletionBegan) };
    return {
      createRevision,
      modRevision,
      lease,
      ...location,
      ...objectFieldsOf(key, value),
      ...mark,
    };
  }
}
