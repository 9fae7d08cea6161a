import { SyncerError } from '../../base/errors/errors.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { mapRepeats } from '../../base/util/map-repeats.ts';
import { Reader, WireError } from '../../etcd/wire/cursor.ts';
import { decodeCompaction } from '../../etcd/wire/requests/kv.ts';
import { type Entry, EntryType } from '../../etcd/wire/types.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import type { Run } from '../core/log-map.ts';
import { publishedBy } from '../core/proposal.ts';
import { type GuardTarget, rewriteEntry } from '../core/rewrite.ts';

/** Maximum bytes per append, the same as for an etcd leader. */
const BATCH_BYTES = 1024 * 1024;
const COMPACTION_TAG = 0x3a;

export interface RunReaderOptions {
  /** The local copy of the source's log. */
  readonly log: SegmentedLog;
  /** True for a member of the standby, real or virtual. */
  readonly isMember: (id: bigint) => boolean;
  /**
   * Returns what `rewriteEntry` must know about the standby to adapt transactions for it (see
   * `withReadsGuarded`).
   */
  readonly guardsOf: () => GuardTarget;
  /** Called whenever an entry of the source is read for a member. */
  readonly onEntry: (entry: Entry) => void;
  /** Called whenever a compaction entry is read for a member. */
  readonly onCompaction: (index: number, revision: number) => void;
}

/**
 * Reads the entries that etcd-syncer, as the standby's leader, sends in one append. A `Run` is a
 * range of consecutive entries of one kind. Those of kind `source` are read from the local copy of
 * the source's log, and rewritten for the standby. Those of kind `own` were added by etcd-syncer,
 * and the run already contains their data.
 */
export class RunReader {
  readonly #options: RunReaderOptions;

  constructor(options: RunReaderOptions) {
    this.#options = options;
  }

  /**
   * Returns the data of the first entries of a run; undefined if the local log no longer has them.
   * Throws LOG_DAMAGED, or STANDBY_ENTRY for an entry that cannot be rewritten.
   */
  async read(run: Run): Promise<readonly Uint8Array[] | undefined> {
    if (run.kind === 'own') {
      if (run.type !== EntryType.Normal) return run.data;
      return mapRepeats(run.data, data => (this.#isSafeToSend(data) ? data : EMPTY_BYTES));
    }
    const { log } = this.#options;
    if (run.from <= log.base.index) return undefined;
    let entries: readonly Entry[];
    try {
      entries = await log.read(run.from, run.from + run.count - 1, BATCH_BYTES);
    } catch (error) {
      // The log was trimmed during the read, or was reset by a snapshot from the source.
      if (run.from <= log.base.index) return undefined;
      throw error;
    }
    const target = this.#options.guardsOf();
    return entries.map(entry => {
      try {
        this.#options.onEntry(entry);
        this.#detectCompaction(entry);
        return rewriteEntry(entry, target);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        const text = `source entry ${entry.index}: ${error.message}`;
        throw new SyncerError('STANDBY_ENTRY', text, {}, { cause: error });
      }
    });
  }

  /**
   * Returns false for an entry that publishes the attributes of a member that has since been
   * removed. A member seeded after the removal does not know that member and would panic. For all
   * other members the entry no longer matters.
   */
  #isSafeToSend(data: Uint8Array): boolean {
    const member = publishedBy(data);
    return member === undefined || this.#options.isMember(member);
  }

  /** InternalRaftRequest: 7 compaction { 1 revision }. etcd encodes the request field first. */
  #detectCompaction({ index, data }: Entry): void {
    if (data[0] !== COMPACTION_TAG) return;
    const request = decodeCompaction(new Reader(data, 1).nested());
    if (request.kind === 'compaction') this.#options.onCompaction(index, Number(request.revision));
  }
}
