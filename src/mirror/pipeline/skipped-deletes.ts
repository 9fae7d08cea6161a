import type { ByteString } from '../../base/model/bytes.ts';
import type { Change } from '../../base/model/changes.ts';

const MAX_BYTES = 64 * 1024 * 1024;
/** The estimated memory that a key needs in addition to its bytes. */
const KEY_OVERHEAD_BYTES = 64;

/**
 * The keys deleted by entries that the destination never received, because a comparison of all keys
 * takes their place. At a shared destination, that comparison keeps every key that the source
 * lacks, unless it is known to be the source's.
 */
export class SkippedDeletes {
  readonly #keys = new Set<ByteString>();
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBytes = MAX_BYTES) {
    this.#maxBytes = maxBytes;
  }

  get keys(): ReadonlySet<ByteString> {
    return this.#keys;
  }

  /** False if some keys did not fit into the memory limit. */
  get isComplete(): boolean {
    return this.#bytes <= this.#maxBytes;
  }

  add(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.kind === 'delete') this.#addKey(change.key);
      else if (change.kind === 'delete-keys') for (const key of change.keys) this.#addKey(key);
    }
  }

  #addKey(key: ByteString): void {
    if (this.#keys.has(key)) return;
    this.#bytes += key.length + KEY_OVERHEAD_BYTES;
    if (this.isComplete) this.#keys.add(key);
  }
}
