import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';

/** Most pairs of revisions that are remembered. */
const MAX_PAIRS = 8_192;

/** A revision of the source, and that of the destination at which it held nothing newer. */
interface Pair {
  readonly source: number;
  readonly destination: number;
}

/**
 * Compacts the destination when the source was compacted: at the destination revision of the last batch that
 * held nothing newer than the source's compacted revision. A lost compaction is harmless: the next covers it.
 *
 * Sources compact at a revision of minutes or hours ago. Pairs of revisions are therefore remembered back to the last
 * compaction, however many batches ago that was, and thinned out to fit into MAX_PAIRS.
 */
export class CompactionMirror {
  readonly #client: Pick<EtcdClient, 'compact'>;
  readonly #logger: Logger;
  readonly #onTrouble: ((error: SyncerError) => void) | undefined;
  #pairs: Pair[] = [];
  /** Revisions of the source from one pair to the next, at least. */
  #distance = 1;
  #hasSaid = false;

  /** @param onTrouble told of each compaction that failed */
  constructor(
    client: Pick<EtcdClient, 'compact'>,
    logger: Logger,
    onTrouble?: (error: SyncerError) => void,
  ) {
    this.#client = client;
    this.#logger = logger;
    this.#onTrouble = onTrouble;
  }

  /** Records that the batch up to source revision `source` was written at revision `destination`; 0 = not known. */
  confirmed(source: number, destination: number): void {
    const last = this.#pairs.at(-1);
    if (destination === 0 || (last !== undefined && source - last.source < this.#distance)) return;
    while (this.#pairs.length >= MAX_PAIRS) this.#thinOut();
    this.#pairs.push({ source, destination });
  }

  /** The source was compacted at a revision that the destination has come to. Does not wait for the destination. */
  compact(sourceRevision: number): void {
    const pair = this.#pairs.findLast(({ source }) => source <= sourceRevision) ?? this.#atStart();
    if (pair === undefined) return;
    this.#pairs = this.#pairs.filter(({ source }) => source >= pair.source);
    this.#distance = Math.max(1, this.#distance / 2);
    this.#client.compact(pair.destination).catch((error: unknown) => {
      if (isEtcdError(error, 'has been compacted')) return;
      const text = 'the destination could not be compacted';
      const reason = errorText(error);
      this.#logger.warn({ code: 'DEST_NOT_COMPACTED', reason }, text);
      this.#onTrouble?.(new SyncerError('DEST_NOT_COMPACTED', `${text}: ${reason}`));
    });
  }

  /**
   * Returns the oldest pair, for a source revision from before our start. The destination then keeps less history than
   * the source; but if we restart more often than the source's retention lasts, nothing would be compacted otherwise.
   */
  #atStart(): Pair | undefined {
    const [first] = this.#pairs;
    if (!this.#hasSaid && first !== undefined) {
      this.#hasSaid = true;
      const text =
        'the source was compacted at a revision of before our start: so is the destination, at our start';
      this.#logger.info({ revision: first.destination }, text);
    }
    return first;
  }

  /** Doubles the distance, and keeps the pairs that are so far apart. */
  #thinOut(): void {
    this.#distance *= 2;
    let kept = Number.NEGATIVE_INFINITY;
    this.#pairs = this.#pairs.filter(({ source }) => {
      if (source - kept < this.#distance) return false;
      kept = source;
      return true;
    });
  }
}
