import { type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import { requireFreeSpace } from '../../../base/util/files.ts';
import { seedingProgressOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { KeyContent } from '../../../etcd/paging/page-cursor.ts';
import { lineOf } from '../../../old-source/change.ts';
import { CHANGES_FILE, type Summary, writeSummary } from '../../../storage/saves/summary.ts';
import type { DestinationParts } from '../parts.ts';
import {
  goesBack,
  isAtKnownRevision,
  reachedRevision,
  type SaveReason,
  WENT_BACK,
} from './save-reason.ts';

type SaveParts = Pick<DestinationParts, 'saves' | 'client' | 'filter' | 'logger' | 'onError'>;

interface KeySaveOptions {
  readonly checkpoint: Checkpoint;
  /** The source's data that the comparison writes. */
  readonly data: Pick<StateReader, 'revision' | 'getKeyHead'>;
  /** An earlier copy of the source, if there is one. It knows when the previous values were written. */
  readonly replicated: Pick<StateReader, 'getKey'> | undefined;
  readonly reason: SaveReason;
}

interface OpenSave {
  readonly folder: string;
  readonly file: FileHandle;
  bytes: number;
  changes: number;
  /** What summary.json says; undefined until it has been written. */
  reason: SaveReason | undefined;
}

/**
 * Saves the previous value of each key that a comparison changes (invariant 34). The caller adds the
 * keys, and awaits `flush` before it changes them. A comparison that replaces nothing leaves no folder.
 */
export class KeySave implements AsyncDisposable {
  readonly #parts: SaveParts;
  readonly #options: KeySaveOptions;
  readonly #reachedRevision: number;
  readonly #isAtKnownRevision: boolean;
  #reason: SaveReason;
  #pending: string[] = [];
  #open: OpenSave | undefined;
  #hasSkipped = false;

  constructor(parts: SaveParts, options: KeySaveOptions) {
    const { checkpoint, data, reason } = options;
    this.#parts = parts;
    this.#options = options;
    this.#reachedRevision = reachedRevision(checkpoint);
    this.#isAtKnownRevision = isAtKnownRevision(checkpoint);
    this.#reason = reason;
    if (this.#isAtKnownRevision && data.revision < this.#reachedRevision) this.#noteWentBack();
  }

  /** @param previous undefined if the destination lacks the key */
  add(key: ByteString, previous: KeyContent | undefined): void {
    const sourceKey = this.#parts.filter.unmap(key);
    const next = this.#options.data.getKeyHead(sourceKey);
    const isOlder = goesBack(previous, next, this.#reachedRevision);
    if (isOlder && this.#isAtKnownRevision) this.#noteWentBack();
    // Otherwise the key is new, rather than one whose deletion the source has lost.
    if (previous === undefined && !isOlder) return;
    const revision = previous ? this.#revisionOf(sourceKey, previous) : 0;
    const change = { revision, key, value: previous?.value, lease: previous?.lease };
    this.#pending.push(lineOf(change, () => false));
  }

  /**
   * Makes the added keys durable. If that fails, an ordinary catch-up goes on with a warning, and
   * anything else gets SNAPSHOT_WRITE.
   */
  async flush(): Promise<void> {
    const lines = this.#pending;
    if (lines.length === 0) return;
    this.#pending = [];
    try {
      await this.#append(lines);
    } catch (cause) {
      const text = `could not save the standby's keys in the data directory: ${errorText(cause)}`;
      const { kind, reason, may_be_newer } = this.#reason;
      if (kind !== 'catch-up') {
        const why = may_be_newer ? `. They stay unchanged, and may be newer: ${reason}` : '';
        throw new SyncerError('SNAPSHOT_WRITE', `${text}${why}`, {}, { cause });
      }
      if (this.#hasSkipped) return;
      this.#hasSkipped = true;
      this.#parts.logger.warn({ reason: text }, 'catching up without a complete save');
      this.#parts.onError?.(new SyncerError('STANDBY_OVERWRITTEN', text));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#open === undefined) return;
    const { folder, file, bytes, changes, reason } = this.#open;
    const { logger, onError } = this.#parts;
    try {
      await file.truncate(bytes).finally(() => file.close());
      if (reason === undefined) return await rm(folder, { recursive: true });
      await this.#writeSummary(this.#open);
    } catch (error) {
      logger.warn({ folder, reason: errorText(error) }, "could not update a save's summary");
    }
    if (reason === undefined) return;
    logger.info({ folder, changes, kind: reason.kind }, 'saved the keys that were replaced');
    const text = `the standby may have had newer data than the primary, which is saved in ${folder}: ${reason.reason}`;
    if (reason.may_be_newer) onError?.(new SyncerError('STANDBY_OVERWRITTEN', text));
  }

  /** Lets `undo` tell a lost write from a value that is merely old. An ordinary catch-up spares the lookup. */
  #revisionOf(sourceKey: ByteString, { value }: KeyContent): number {
    if (this.#reason.kind === 'catch-up') return 0;
    const record = this.#options.replicated?.getKey(sourceKey);
    return record && Buffer.compare(record.value, value) === 0 ? record.modRevision : 0;
  }

  #noteWentBack(): void {
    const { kind, may_be_newer } = this.#reason;
    if (!may_be_newer) this.#reason = kind === 'rehearsal' ? { ...WENT_BACK, kind } : WENT_BACK;
  }

  async #append(lines: readonly string[]): Promise<void> {
    const data = Buffer.from(lines.join(''));
    this.#open ??= await this.#create();
    const save = this.#open;
    // An ordinary catch-up leaves the usual reserve to the log.
    if (this.#reason.kind === 'catch-up') await requireFreeSpace(save.folder, data.length);
    // Writing at a position overwrites what a failed attempt has left.
    for (let at = 0; at < data.length;)
      at += (await save.file.write(data, at, data.length - at, save.bytes + at)).bytesWritten;
    await save.file.datasync();
    save.bytes += data.length;
    save.changes += lines.length;
    if (save.reason !== this.#reason) await this.#writeSummary(save);
  }

  async #create(): Promise<OpenSave> {
    const { saves } = this.#parts;
    if (this.#reason.kind === 'catch-up' && seedingProgressOf(this.#options.checkpoint))
      await this.#continueInterrupted();
    const folder = await saves.create();
    const file = await open(join(folder, CHANGES_FILE), 'wx', 0o600);
    return { folder, file, bytes: 0, changes: 0, reason: undefined };
  }

  /** The keys that made an interrupted comparison's save worth keeping may all be done by now. */
  async #continueInterrupted(): Promise<void> {
    const [{ summary } = { summary: 'missing' }] = await this.#parts.saves.list();
    if (typeof summary === 'string' || !summary.may_be_newer) return;
    if (summary.common_revision !== this.#reachedRevision) return;
    this.#reason = { kind: 'overwrite', reason: summary.reason, may_be_newer: true };
  }

  async #writeSummary(save: OpenSave): Promise<void> {
    const { checkpoint, data } = this.#options;
    const reason = this.#reason;
    const summary: Summary = {
      ...reason,
      cluster_id: this.#parts.client.clusterId?.toString(16),
      ...(checkpoint.source !== 'zookeeper' && {
        primary_id: checkpoint.clusterId.toString(16),
        primary_revision: Math.min(this.#reachedRevision, data.revision),
      }),
      common_revision: this.#reachedRevision,
      revision: this.#reachedRevision,
      changes: save.changes,
    };
    await writeSummary({ folder: save.folder, ...summary });
    save.reason = reason;
  }
}
