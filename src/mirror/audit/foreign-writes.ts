import type { ByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import type { AuditPosition } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Change } from '../../old-source/change.ts';
import { PrefixWatch } from '../../old-source/prefix-watch.ts';
import { hasOtherWrites } from './positions.ts';

const POLL_MS = 50;
/** A watch that is already open survives a compaction, so it outlasts the writes that needed it. */
const LINGER_MS = 300_000;
/** Forgetting a revision is harmless: its keys are compared. */
const MAX_OWN_REVISIONS = 1_000_000;

/**
 * Lists the keys that others have written at the destination. Each of this pair's transactions also
 * puts the checkpoint. So if the revision has grown no more than that key's version, no other client has
 * written, and one read proves it. Only a destination that has other writers is watched.
 */
export class ForeignWrites implements Disposable {
  readonly #client: EtcdClient;
  #prefixes: readonly ByteString[];
  readonly #ownRevisions = new Set<number>();
  #watches: PrefixWatch[] = [];
  #neededMs = Number.NEGATIVE_INFINITY;

  constructor(client: EtcdClient, prefixes: readonly ByteString[]) {
    this.#client = client;
    this.#prefixes = prefixes;
  }

  setPrefixes(prefixes: readonly ByteString[]): void {
    this[Symbol.dispose]();
    this.#prefixes = prefixes;
  }

  /** Call it with the revision of each of this pair's transactions. */
  noteOwn(revision: number): void {
    if (this.#ownRevisions.size < MAX_OWN_REVISIONS) this.#ownRevisions.add(revision);
  }

  /**
   * Calls `visit` for each change under the prefixes that someone else made between two audit
   * positions. Returns false if some are unknown, because their revisions have been compacted.
   */
  async between(
    from: AuditPosition,
    to: AuditPosition,
    visit: (change: Change) => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    const hasOthers = hasOtherWrites(from, to);
    if (hasOthers) this.#neededMs = performance.now();
    else if (performance.now() - this.#neededMs > LINGER_MS) this[Symbol.dispose]();
    try {
      const isComplete = await this.#read(from.revision, to.revision, hasOthers, visit, signal);
      if (!isComplete) this[Symbol.dispose]();
      for (const revision of this.#ownRevisions)
        if (revision <= to.revision) this.#ownRevisions.delete(revision);
      return isComplete || !hasOthers;
    } catch (error) {
      this[Symbol.dispose]();
      if (hasOthers) throw error;
      return true;
    }
  }

  /** Closes the watches. A later call of `between` opens new ones. */
  [Symbol.dispose](): void {
    for (const watch of this.#watches.splice(0)) watch[Symbol.dispose]();
  }

  async #read(
    after: number,
    upTo: number,
    hasOthers: boolean,
    visit: (change: Change) => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (hasOthers && this.#watches.length === 0) await this.#open(after);
    const needed = hasOthers ? upTo : 0;
    for (;;) {
      for (const watch of this.#watches) {
        for (const change of watch.take(upTo))
          if (change.revision > after && !this.#ownRevisions.has(change.revision)) visit(change);
        if (watch.advance(needed) !== undefined) return false;
      }
      if (this.#watches.every(({ reached }) => reached >= needed)) return true;
      await pause(POLL_MS, signal);
    }
  }

  async #open(after: number): Promise<void> {
    let skipped = after;
    while (this.#ownRevisions.has(skipped + 1)) skipped += 1;
    for (const prefix of this.#prefixes) {
      const watch = new PrefixWatch(this.#client, skipped);
      this.#watches.push(watch);
      await watch.open(prefix, { withPrevious: false });
    }
  }
}
