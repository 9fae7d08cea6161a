import type { ByteString } from '../base/model/bytes.ts';
import { pause } from '../base/util/pause.ts';
import { required } from '../base/util/required.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isCompacted } from '../etcd/client/is-compacted.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import type { Change } from './change.ts';
import { PrefixWatch } from './prefix-watch.ts';
import { MAX_REVISIONS } from './read-history.ts';

const POLL_MS = 20;

/** Like `readHistory`, but for some prefixes only, and with watches that stay open between reads. */
export class ChangeReader implements Disposable {
  readonly #client: EtcdClient;
  readonly #prefixes: readonly ByteString[];
  readonly #after: number;
  readonly #watches: PrefixWatch[] = [];

  constructor(client: EtcdClient, prefixes: readonly ByteString[], after: number) {
    this.#client = client;
    this.#prefixes = prefixes;
    this.#after = after;
  }

  /**
   * Passes the next changes up to a revision to `visit`, in order for each key. Returns false if they
   * are too many, or some are missing. The reader is unusable after that, and after an error.
   */
  async read(upTo: number, visit: (change: Change) => void, signal: AbortSignal): Promise<boolean> {
    if (this.#watches.length > 0) return await this.#receive(upTo, visit, signal);
    if (upTo - this.#after > MAX_REVISIONS) return false;
    for (const prefix of this.#prefixes) {
      const watch = new PrefixWatch(this.#client, this.#after);
      this.#watches.push(watch);
      await watch.open(prefix, { withPrevious: false });
    }
    if (!(await this.#receive(upTo, visit, signal))) return false;
    // etcd accepts a watch from the compacted revision itself, but may have dropped its deletions.
    const { key } = keysUnder(required(this.#prefixes[0], 'a prefix'));
    return !(await isCompacted(this.#client, key, this.#after));
  }

  [Symbol.dispose](): void {
    for (const watch of this.#watches) watch[Symbol.dispose]();
  }

  async #receive(
    upTo: number,
    visit: (change: Change) => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    for (;;) {
      for (const watch of this.#watches) watch.take(upTo).forEach(visit);
      const behind = this.#watches.filter(({ reached }) => reached < upTo);
      if (behind.length === 0) return true;
      if (behind.some(watch => watch.advance(upTo) !== undefined)) return false;
      await pause(POLL_MS, signal);
    }
  }
}
