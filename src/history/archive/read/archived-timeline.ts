import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError } from '../../../base/errors/errors.ts';
import { required } from '../../../base/util/required.ts';
import { openBase, requireTrusted, trustedEntries } from '../../replay/stored-timeline.ts';
import type { ReplayInput, Timeline } from '../../replay/timeline.ts';
import type { Workspace } from '../../replay/workspace.ts';
import { restore } from '../../restore/restore.ts';
import type { Base } from '../../store/layout.ts';
import { damagedObject, orDamage } from '../format/errors.ts';
import type { SliceHeader } from '../format/header.ts';
import type { Identity } from '../format/keys.ts';
import { identitiesFor } from '../format/slice.ts';
import { ChainReader } from './chain-reader.ts';
import type { AnnouncedBase, Outline } from './contents.ts';
import type { Downloads } from './downloads.ts';
import { SliceRun, withNearest } from './slice-run.ts';

export interface Reading {
  readonly downloads: Downloads;
  readonly workspace: Workspace;
  /** The spans in which a proof has found a fault. */
  readonly faults: NonNullable<SliceHeader['damaged']>;
  /** Throws ARCHIVE_KEY unless the timeline may be read. */
  readonly admit: (end: SliceHeader) => void;
  readonly identities: readonly Identity[];
  readonly onDamage: (reason: string) => void;
}

/** Returns a timeline that downloads nothing until it is read. */
export function archivedTimeline(outline: Outline, reading: Reading): Timeline {
  const { end, bases, endMs, endsInGap, gapError, isContinued } = outline;
  const timeline: Timeline = {
    id: end.timeline,
    clusterId: end.cluster,
    start: required(bases[0], 'a base'),
    bases,
    endMs,
    lastIndex: Math.max(end.last, bases.at(-1)?.index ?? 0),
    endsInGap,
    gapError,
    isContinued,
    isArchived: true,
    marks: async (base, untilMs) => await parts.runOf(base).readMarks(untilMs),
    open: base => parts.open(base),
  };
  const parts = new Parts(timeline, outline, reading);
  return timeline;
}

/** A timeline's bases, each with the slices after it. */
class Parts {
  readonly #timeline: Timeline;
  readonly #outline: Outline;
  readonly #reading: Reading;
  readonly #chain: ChainReader;
  readonly #runs = new Map<Base, SliceRun>();
  readonly #snapshots = new Map<Base, Promise<string>>();

  constructor(timeline: Timeline, outline: Outline, reading: Reading) {
    this.#timeline = timeline;
    this.#outline = outline;
    this.#reading = reading;
    this.#chain = new ChainReader(outline.end, reading.downloads, reading.identities);
  }

  runOf(base: Base): SliceRun {
    const { end, bases, limitMs, nextMs } = this.#outline;
    this.#reading.admit(end);
    const own = this.#own(base);
    const options = {
      limitMs,
      resumesMs: (damaged: number) =>
        bases.find(each => each.firstSlice > damaged)?.timeMs ?? nextMs,
      wrong: this.#reading.faults.find(({ differs, last }) => differs && last >= own.firstSlice),
    };
    return this.#runs.getOrInsertComputed(base, () => new SliceRun(this.#chain, own, options));
  }

  async open(base: Base): Promise<ReplayInput> {
    const run = this.runOf(base);
    // An upgrade or a wrong result is noticed after the entries that it concerns have been shipped.
    const { facts } = await this.#chain.open(this.#outline.end.number);
    const trusted = requireTrusted(facts, base);
    run.readings.push(...facts.readings);
    const path = await this.#snapshots.getOrInsertComputed(base, () => this.#fetch(base));
    // The checksum of the object covers the snapshot, which saves a pass over it.
    const snapshot = await openBase(path, 'known');
    if (snapshot.meta.revision !== base.revision) {
      await snapshot.close();
      throw damagedObject(
        this.#own(base).announced.name,
        `holds revision ${snapshot.meta.revision}`,
      );
    }
    return {
      snapshot,
      facts: { ...facts, readings: run.readings },
      marks: run.marks,
      lastIndex: this.#timeline.lastIndex,
      entries: () => trustedEntries(run.entries(), trusted),
      [Symbol.asyncDispose]: () => snapshot.close(),
    };
  }

  #own(base: Base): AnnouncedBase {
    return required(
      this.#outline.bases.find(each => each === base),
      'a base of this timeline',
    );
  }

  /** Returns the path of a base's snapshot. A damaged one is computed from the base before it. */
  async #fetch(base: Base): Promise<string> {
    const { end, bases, previousMs, nextMs } = this.#outline;
    const { downloads, identities, workspace, onDamage } = this.#reading;
    const own = this.#own(base);
    const file = await orDamage(downloads.base(own.announced, identitiesFor(end, identities)));
    if (!(file instanceof SyncerError)) return file;
    const position = bases.indexOf(own);
    if (position === 0) throw withNearest(file, [previousMs, bases[1]?.timeMs ?? nextMs]);
    onDamage(`${file.message}, so the base before it is used`);
    const out = join(await mkdtemp(join(workspace.dir, 'base-')), 'base.db');
    const earlier = { ...this.#timeline, bases: bases.slice(0, position) };
    const target = { kind: 'index', at: base.index } as const;
    await restore([earlier], { target, out, workspace, isBase: true });
    return out;
  }
}
