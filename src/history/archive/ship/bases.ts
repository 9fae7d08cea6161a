import { rm } from 'node:fs/promises';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { SnapshotFile } from '../../../storage/snapshot/snapshot-file.ts';
import { isComputed } from '../../replay/carried.ts';
import type { Base, BaseFile } from '../../store/layout.ts';
import { orDamage } from '../format/errors.ts';
import type { HeaderFields, SliceHeader } from '../format/header.ts';
import { type ArchivedBase, baseName, parseBaseName } from '../format/names.ts';
import { readHeader } from '../objects.ts';
import type { ChainWriter } from './chain-writer.ts';
import type { ShipperOptions } from './options.ts';
import type { SealedFile, Spool } from './spool.ts';

const RETRY_MS = 5 * 60_000;

/** A snapshot of the timeline of `header`, at or before that slice's end. */
export interface Snapshot extends Base {
  readonly path: string;
  readonly header: SliceHeader;
}

/** Stores a slice that announces the base, unless a newer one has overtaken it. */
type Announce = (
  snapshot: Snapshot,
  sealed: SealedFile,
  firstSlice: number,
) => Promise<ArchivedBase | undefined>;

export function announcementOf(base: ArchivedBase, sealed: SealedFile): HeaderFields['base'] {
  const { sha256, bytes, databaseBytes } = sealed;
  return { name: baseName(base), sha256, bytes, database_bytes: databaseBytes };
}

/** Seals and uploads a session's bases, while its slices keep flowing. */
export class Bases {
  readonly #options: ShipperOptions;
  readonly #chain: ChainWriter;
  readonly #spool: Spool;
  readonly #announce: Announce;
  readonly #signal: AbortSignal;
  /** The timelines whose first base is being uploaded. */
  readonly #uploading = new Set<number>();
  /** When to consider each local base again, by its path. */
  #dueMs = new Map<string, number>();
  readonly #running = new Set<Promise<void>>();

  constructor(
    options: ShipperOptions,
    chain: ChainWriter,
    spool: Spool,
    announce: Announce,
    signal: AbortSignal,
  ) {
    this.#options = options;
    this.#chain = chain;
    this.#spool = spool;
    this.#announce = announce;
    this.#signal = signal;
  }

  /** True if the head's timeline has a base, or will get one. */
  get hasBase(): boolean {
    return this.#chain.bases.length > 0 || this.#uploading.has(this.#chain.head?.timeline ?? 0);
  }

  /** Empties the spool, but continues the upload of a first base that an earlier session has announced. */
  async resume(): Promise<void> {
    const { head } = this.#chain;
    const first = head && !this.hasBase ? await this.#announcedIn(head.began) : undefined;
    const path = await this.#spool.clear(first?.sha256);
    const base = first && parseBaseName(first.name);
    if (path !== undefined && base !== undefined) this.uploadFirst(base, path);
  }

  /** Names a base that the next slice will announce. */
  describe(
    { index, revision, timeMs }: Base,
    { timeline, cluster }: Pick<HeaderFields, 'timeline' | 'cluster'>,
    firstSlice: number,
  ): ArchivedBase {
    const announcer = this.#chain.nextNumber;
    const isEncrypted = this.#options.recipients.length > 0;
    const place = { announcer, firstSlice, timeline, clusterId: cluster };
    return { index, revision, timeMs, ...place, isEncrypted };
  }

  /** If this fails, the timeline has no base, and the session begins another. */
  uploadFirst(base: ArchivedBase, path: string): void {
    this.#uploading.add(base.timeline);
    this.#inBackground(async () => {
      using _ = { [Symbol.dispose]: () => void this.#uploading.delete(base.timeline) };
      await this.#upload(base, path, this.#signal);
      await rm(path, { force: true });
    });
  }

  /** Resolves once the snapshot is stored as a base, or has been overtaken by a newer one. */
  async publish(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    const firstSlice = await this.#chain.firstSliceAfter(snapshot.index, snapshot.header, signal);
    const sealed = await this.#spool.seal(snapshot.path, this.#options.recipients, signal);
    try {
      const base = await this.#announce(snapshot, sealed, firstSlice);
      if (base !== undefined) await this.#upload(base, sealed.path, signal);
    } finally {
      await rm(sealed.path, { force: true });
    }
  }

  /** Publishes the local bases that came from the primary. They correct what a replay cannot know. */
  passOn(local: readonly BaseFile[], header: SliceHeader): void {
    const after = this.#chain.bases.at(-1)?.index ?? header.last;
    const candidates = local.filter(({ index }) => after < index && index <= header.last);
    this.#dueMs = new Map(candidates.map(({ path }) => [path, this.#dueMs.get(path) ?? 0]));
    const base = candidates.find(({ path }) => (this.#dueMs.get(path) ?? 0) <= performance.now());
    if (base === undefined || this.#running.size > 0) return;
    this.#dueMs.set(base.path, performance.now() + RETRY_MS);
    this.#inBackground(async () => {
      if (!(await isComputedFile(base.path))) await this.publish({ ...base, header }, this.#signal);
      this.#dueMs.set(base.path, Number.POSITIVE_INFINITY);
    });
  }

  /** Waits for the work in the background. Never rejects. */
  async idle(): Promise<void> {
    await Promise.all(this.#running);
  }

  async #upload(base: ArchivedBase, path: string, signal: AbortSignal): Promise<void> {
    await this.#chain.addBase(base, path, signal);
    this.#options.logger.info({ base: baseName(base) }, 'added a base to the archive');
  }

  async #announcedIn(number: number): Promise<HeaderFields['base']> {
    const header = await orDamage(readHeader(this.#options.store, number, this.#signal));
    // A base without its announcer would not count.
    return header instanceof SyncerError ? undefined : header.base;
  }

  #inBackground(work: () => Promise<void>): void {
    const running = work()
      .catch((cause: unknown) => {
        const text = `could not add a base to the archive: ${errorText(cause)}`;
        if (!this.#signal.aborted)
          this.#options.errors.report(new SyncerError('HISTORY_FAILED', text, {}, { cause }));
      })
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
  }
}

async function isComputedFile(path: string): Promise<boolean> {
  await using snapshot = await SnapshotFile.open(path, 'known');
  return await isComputed(snapshot);
}
