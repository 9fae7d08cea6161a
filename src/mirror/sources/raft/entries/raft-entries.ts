import { applyInTurns } from '../../../../apply/apply-in-turns.ts';
import type { SourceProfile } from '../../../../apply/types.ts';
import { SyncerError } from '../../../../base/errors/errors.ts';
import type { Applied } from '../../../../base/model/changes.ts';
import { decodePayload } from '../../../../etcd/wire/internal-raft-request.ts';
import { type Entry, EntryType } from '../../../../etcd/wire/types.ts';
import type { SegmentedLog } from '../../../../storage/log/segmented-log.ts';
import type { State } from '../../../../storage/state/state.ts';
import type { LeaseEndReader, SourceEntries } from '../../../source-api/stream.ts';
import type { AmbiguityResolver } from './ambiguity-resolver.ts';

const READ_BYTES = 256 * 1024;

export interface RaftEntriesOptions {
  readonly log: SegmentedLog;
  /** The local copy of the source's data, as of just before the entry passed to `decide`. */
  readonly state: State;
  /**
   * Returns the facts, such as the members' etcd versions, that determine what the next entry does.
   */
  readonly profile: () => SourceProfile;
  readonly resolver: AmbiguityResolver;
  /** Called with each result, before an ambiguous one is resolved. */
  readonly onDecided?: ((entry: Entry, applied: Applied) => void) | undefined;
}

/**
 * Supplies the pipeline with committed entries from the local raft log. The log holds requests, not
 * results, so `decide` re-executes each one against the local state, as the source's members did.
 */
export class RaftEntries implements SourceEntries<Entry> {
  readonly #options: RaftEntriesOptions;
  readonly #reader: ReadAhead;

  constructor(options: RaftEntriesOptions) {
    this.#options = options;
    this.#reader = new ReadAhead(options.log, READ_BYTES);
  }

  async read(from: number, to: number): Promise<readonly Entry[]> {
    const { base } = this.#options.log;
    if (from > base.index) return await this.#reader.read(from, to);
    const text = `the local state is at entry ${from - 1}, but the local log starts after entry ${base.index}`;
    throw new SyncerError('STATE_BEHIND_CHECKPOINT', text);
  }

  /**
   * Returns the entry's changes. Synchronous unless it needs many keys read, or is ambiguous:
   * members may have applied it differently, and the resolver must choose one result.
   */
  decide(entry: Entry): Applied | Promise<Applied> {
    const { state, profile, resolver } = this.#options;
    const result = applyInTurns(entry, state, resolver.profileOf(entry, profile()));
    return result instanceof Promise
      ? result.then(applied => this.#resolveIfAmbiguous(entry, applied))
      : this.#resolveIfAmbiguous(entry, result);
  }

  /** The log also has the revokes that the source refused, so each is evaluated. */
  leaseEnds(): LeaseEndReader<Entry> {
    const { state, profile } = this.#options;
    return {
      endedBy: async entry => {
        if (entry.type !== EntryType.Normal) return [];
        const payload = decodePayload(entry.data, { v2Requests: true });
        if (payload.kind !== 'v3' || payload.request.kind !== 'lease-revoke') return [];
        const { changes } = await applyInTurns(entry, state, profile());
        return changes.flatMap(change => (change.kind === 'lease-revoke' ? change.id : []));
      },
    };
  }

  #resolveIfAmbiguous(entry: Entry, applied: Applied): Applied | Promise<Applied> {
    const { state, resolver, onDecided } = this.#options;
    onDecided?.(entry, applied);
    if (applied.outcome.kind !== 'ambiguous') return applied;
    return resolver.resolve(entry, applied, state, state.durable.index);
  }
}

/**
 * Reads committed entries in batches, prefetching the next batch while the caller processes the
 * current one. Committed entries never change, so a prefetched batch cannot go stale.
 */
export class ReadAhead {
  readonly #log: Pick<SegmentedLog, 'read'>;
  readonly #batchBytes: number;
  #prefetch: { readonly from: number; readonly batch: Promise<Entry[] | undefined> } | undefined;

  /** @param batchBytes approximate size of each read */
  constructor(log: Pick<SegmentedLog, 'read'>, batchBytes: number) {
    this.#log = log;
    this.#batchBytes = batchBytes;
  }

  /**
   * Returns at least one entry, starting at `from` and ending at or before `to`. `to` must be
   * committed.
   */
  async read(from: number, to: number): Promise<Entry[]> {
    const prefetch = this.#prefetch;
    this.#prefetch = undefined;
    const batch = prefetch?.from === from ? await prefetch.batch : undefined;
    const fetched = batch ?? (await this.#readBatch(from, to));
    const exceedsRange = (fetched.at(-1)?.index ?? 0) > to;
    const entries = exceedsRange ? fetched.filter(({ index }) => index <= to) : fetched;
    const next = from + entries.length;
    if (next <= to) {
      // A failed prefetch is ignored. The next call repeats the read and gets the error then.
      this.#prefetch = { from: next, batch: this.#readBatch(next, to).catch(() => undefined) };
    }
    return entries;
  }

  async #readBatch(from: number, to: number): Promise<Entry[]> {
    const entries = await this.#log.read(from, to, this.#batchBytes);
    const gap = entries.findIndex(({ index }, i) => index !== from + i);
    if (gap < 0) return entries;
    const text = `the log returned entry ${entries[gap]?.index} instead of ${from + gap}`;
    throw new SyncerError('INTERNAL', text);
  }
}
