import * as z from 'zod';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Change } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { type Evidence, evidenceFile } from '../../storage/data-dir/evidence-file.ts';
import type { TxnOp } from './planner/key-op.ts';

/** Thousands of keys. The destination's standby is normally milliseconds behind. */
const MAX_BYTES = 256 * 1024;

/** The source's index of a delete that a passive instance has seen, or `written` for its own. */
type Origin = number | 'written';

const DELETES = z.array(
  z.tuple([z.string().transform(text => text as ByteString), z.int().or(z.literal('written'))]),
);

/**
 * The keys that this pair has deleted last, in ranges that have other writers too. A failover of the
 * destination may lose those deletes, and the keys then look like another writer's.
 */
export class RecentDeletes {
  readonly #file: Evidence<[ByteString, Origin][]>;
  /** Oldest first. */
  readonly #keys = new Map<ByteString, Origin>();
  #bytes = 0;
  #isSaved = true;

  constructor(dataDir: DataDir, logger: Logger) {
    this.#file = evidenceFile(dataDir.evidence('recentDeletes'), DELETES, logger);
  }

  async load(): Promise<void> {
    for (const [key, origin] of (await this.#file.load()) ?? []) this.#add(key, origin);
    this.#isSaved = true;
  }

  /** Writes the file, unless nothing has changed. Never rejects. */
  async save(): Promise<void> {
    if (this.#isSaved) return;
    this.#isSaved = true;
    await this.#file.save([...this.#keys]);
  }

  /**
   * A passive instance does not see another writer put a key again. So a delete that it has seen
   * counts only if the destination is known to have stopped short of it.
   *
   * @param reached a source index that the destination has reached; 0 if none is known
   */
  mayBeLost(key: ByteString, reached: number): boolean {
    const origin = this.#keys.get(key);
    return origin === 'written' || (origin !== undefined && reached > 0 && origin > reached);
  }

  /** Skips a key with a known lease, which its series identifies. */
  noteWritten(ops: ReadonlyMap<ByteString, TxnOp>): void {
    for (const [key, op] of ops) {
      if (op.kind === 'delete' && !op.expectedLease) this.#add(key, 'written');
      else this.forget(key);
    }
  }

  /** For an entry that the active instance has written. */
  notePassed(index: number, changes: readonly Change[], filter: Pick<KeyFilter, 'map'>): void {
    for (const change of changes) {
      if ((change.kind !== 'delete' && change.kind !== 'delete-keys') || change.previousLease)
        continue;
      for (const key of change.kind === 'delete' ? [change.key] : change.keys) {
        const mapped = filter.map(key);
        if (mapped !== undefined) this.#add(mapped, index);
      }
    }
  }

  /** Also for a key that another writer has put since, and that is then its own. */
  forget(key: ByteString): void {
    if (!this.#keys.delete(key)) return;
    this.#bytes -= key.length;
    this.#isSaved = false;
  }

  #add(key: ByteString, origin: Origin): void {
    this.forget(key);
    this.#keys.set(key, origin);
    this.#bytes += key.length;
    this.#isSaved = false;
    for (const oldest of this.#keys.keys()) {
      if (this.#bytes <= MAX_BYTES) return;
      this.forget(oldest);
    }
  }
}
