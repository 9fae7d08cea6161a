import * as z from 'zod';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { type Evidence, evidenceFile } from '../../storage/data-dir/evidence-file.ts';
import type { TxnOp } from './planner/key-op.ts';

/** Thousands of keys. The destination's standby is normally milliseconds behind. */
const MAX_BYTES = 256 * 1024;
const KEYS = z.array(z.string().transform(text => text as ByteString));

/**
 * The keys that this pair has deleted last, in ranges that have other writers too. A failover of the
 * destination may lose those deletes, and the keys then look like another writer's.
 */
export class RecentDeletes {
  readonly #file: Evidence<ByteString[]>;
  /** Oldest first. */
  readonly #keys = new Set<ByteString>();
  #bytes = 0;
  #isSaved = true;

  constructor(dataDir: DataDir, logger: Logger) {
    this.#file = evidenceFile(dataDir.evidence('recentDeletes'), KEYS, logger);
  }

  async load(): Promise<void> {
    for (const key of (await this.#file.load()) ?? []) this.#add(key);
    this.#isSaved = true;
  }

  /** Writes the file, unless nothing has changed. Never rejects. */
  async save(): Promise<void> {
    if (this.#isSaved) return;
    this.#isSaved = true;
    await this.#file.save([...this.#keys]);
  }

  has(key: ByteString): boolean {
    return this.#keys.has(key);
  }

  /** Skips a key with a known lease, which its series identifies. */
  noteWritten(ops: ReadonlyMap<ByteString, TxnOp>): void {
    for (const [key, op] of ops) {
      if (op.kind === 'delete' && !op.expectedLease) this.#add(key);
      else this.forget(key);
    }
  }

  /** Also for a key that another writer has put since, and that is then its own. */
  forget(key: ByteString): void {
    if (!this.#keys.delete(key)) return;
    this.#bytes -= key.length;
    this.#isSaved = false;
  }

  #add(key: ByteString): void {
    this.forget(key);
    this.#keys.add(key);
    this.#bytes += key.length;
    this.#isSaved = false;
    for (const oldest of this.#keys) {
      if (this.#bytes <= MAX_BYTES) return;
      this.forget(oldest);
    }
  }
}
