import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { type CompareOptions, RETRY_BUDGET_MS } from '../../check/check.ts';
import { KeyCheck } from '../../check/key-check.ts';
import type { KeySource } from '../../check/key-source.ts';
import { unalignedReason } from '../../check/pair.ts';
import { buildCheckReport, type CheckReport, Findings } from '../../check/report.ts';
import { RetryBudget } from '../../check/retry-budget.ts';
import { scopeOf } from '../../check/scope.ts';
import type { AlignedPair } from '../../check/types.ts';
import { checkpointKey, decodeCheckpoint, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { paceOf } from '../../etcd/paging/pace.ts';
import type { KeyPage } from '../../etcd/paging/page-cursor.ts';
import { ownershipUnder } from '../../ownership/ownership.ts';
import { statePages } from '../writer/state-pages.ts';

interface SnapshotCheckOptions extends CompareOptions {
  readonly clusterId: bigint;
  readonly contents: SnapshotContents;
}

/**
 * Compares a snapshot with the destination as it was at the snapshot's revision, or shortly before.
 * Only keys, their values and their lease IDs are compared, since etcd keeps no history of leases,
 * users and roles. Throws CHECK_NO_CHECKPOINT or CHECK_NO_PAIR if there is no such past state.
 */
export async function compareWithSnapshot(options: SnapshotCheckOptions): Promise<CheckReport> {
  const { destination, filter, contents, clusterId, signal, limit } = options;
  const startedMs = performance.now();
  const retryBudget = new RetryBudget(options.logger, signal, RETRY_BUDGET_MS);
  const findings = new Findings(limit);
  const scope = scopeOf(filter, options.onlyPrefix);
  const key = checkpointKey(options.checkpointPrefix, clusterId);
  const stored = await retryBudget.run('read the checkpoint', () =>
    readCheckpoint(destination, key),
  );
  const keys = new KeyCheck({
    ...options,
    ownership: ownershipUnder(stored.checkpoint, filter, options.nonemptyRules),
    source: new SnapshotSource(contents, filter, scope.source),
    pairs: new SnapshotPairs({
      destination,
      checkpointKey: key,
      sourceRevision: contents.state.revision,
      retryBudget,
    }),
    prefixes: scope.destination,
    share: 1,
    seed: 0,
    pace: paceOf(options),
    retryBudget,
    findings,
  });
  await keys.run();
  return buildCheckReport(keys.progress, findings, {
    clusterId,
    sourceRevision: contents.state.revision,
    seconds: (performance.now() - startedMs) / 1_000,
  });
}

interface SnapshotPairOptions {
  readonly destination: Pick<EtcdClient, 'range'>;
  readonly checkpointKey: ByteString;
  /** Revision of the snapshot. */
  readonly sourceRevision: number;
  readonly retryBudget: RetryBudget;
}

/** A past version of the checkpoint, and a revision of the destination at which that version was current. */
interface PastCheckpoint {
  readonly checkpoint: Checkpoint;
  /** The destination revision that wrote this version. */
  readonly modRevision: number;
  readonly revision: number;
}

/**
 * Finds the last destination revision that corresponds to the snapshot's revision or an earlier
 * one. Each version of the checkpoint key records the source revision that the destination had
 * reached, so this searches that key's past versions, which the destination keeps until it is
 * compacted.
 */
export class SnapshotPairs {
  readonly #options: SnapshotPairOptions;

  constructor(options: SnapshotPairOptions) {
    this.#options = options;
  }

  /** Throws CHECK_NO_CHECKPOINT or CHECK_NO_PAIR if there is no such revision. */
  async take(): Promise<AlignedPair> {
    const { sourceRevision, checkpointKey } = this.#options;
    const newest = await this.#checkpointAt(0);
    if (newest === undefined) {
      const text = `the standby has no key ${JSON.stringify(checkpointKey)}`;
      throw new SyncerError('CHECK_NO_CHECKPOINT', text);
    }
    const isBefore = ({ checkpoint }: PastCheckpoint): boolean =>
      checkpoint.revision <= sourceRevision;
    const found = isBefore(newest) ? newest : await this.#search(newest.modRevision - 1, isBefore);
    if (found === undefined) {
      const text = `the standby has compacted its state as of the snapshot's revision ${sourceRevision}`;
      throw new SyncerError('CHECK_NO_PAIR', text);
    }
    const { checkpoint, revision } = await this.#lastConsistent(found);
    return {
      index: checkpoint.index,
      sourceRevision: checkpoint.revision,
      destinationRevision: revision,
    };
  }

  /**
   * Returns `found`, or the last consistent checkpoint before it if the destination then matched no
   * single source revision (see `unalignedReason`). Throws CHECK_NO_PAIR if there is none.
   */
  async #lastConsistent(found: PastCheckpoint): Promise<PastCheckpoint> {
    const reason = unalignedReason(found.checkpoint, 0);
    if (reason === undefined) return found;
    const { index } = found.checkpoint;
    const earlier = await this.#search(
      found.modRevision - 1,
      ({ checkpoint }) => checkpoint.index < index || unalignedReason(checkpoint, 0) === undefined,
    );
    if (earlier === undefined) {
      throw new SyncerError('CHECK_NO_PAIR', `${reason}; no earlier consistent state is available`);
    }
    return await this.#lastConsistent(earlier);
  }

  /**
   * Finds the last checkpoint that satisfies `isBefore`, up to destination revision `last`.
   * Checkpoints only move forward, so a binary search works.
   */
  async #search(
    last: number,
    isBefore: (found: PastCheckpoint) => boolean,
  ): Promise<PastCheckpoint | undefined> {
    let found: PastCheckpoint | undefined;
    let [low, high] = [1, last];
    while (low <= high) {
      const middle = Math.floor((low + high) / 2);
      const stored = await this.#checkpointAt(middle);
      if (stored === undefined) low = middle + 1;
      else if (isBefore(stored)) {
        found = stored;
        low = middle + 1;
      } else high = stored.modRevision - 1;
    }
    return found;
  }

  /**
   * Reads the checkpoint at a destination revision, where 0 means the current one. Returns
   * undefined if it did not exist then, or if the revision is compacted.
   */
  async #checkpointAt(revision: number): Promise<PastCheckpoint | undefined> {
    const { destination, checkpointKey, retryBudget } = this.#options;
    const key = Buffer.from(checkpointKey, 'latin1');
    try {
      const { kvs, header } = await retryBudget.run('read the checkpoint', () =>
        destination.range({ key, revision }),
      );
      const kv = kvs?.[0];
      if (kv === undefined) return undefined;
      return {
        checkpoint: decodeCheckpoint(kv.value ?? EMPTY_BYTES),
        modRevision: toNumber(kv.mod_revision),
        revision: revision === 0 ? toNumber(header?.revision) : revision,
      };
    } catch (error) {
      if (isEtcdError(error, 'has been compacted')) return undefined;
      throw error;
    }
  }
}

/** The contents of a snapshot of the source. */
export interface SnapshotContents {
  readonly state: StateReader;
  /** Returns the source revision at which an absent key was deleted, if known. */
  readonly deletedAt: (key: ByteString) => number | undefined;
  /** `deletedAt` covers the deletions after this revision, unless they were compacted. */
  readonly deletionsAfter: number;
}

/**
 * Reads the source's data from a snapshot. Replication writes in batches, so the destination was
 * never at exactly the snapshot's revision unless a batch happened to end there. The compared
 * source revision (`pair.sourceRevision`) may therefore be earlier, and keys that changed in
 * between cannot be compared.
 */
export class SnapshotSource implements KeySource {
  readonly #contents: SnapshotContents;
  readonly #filter: KeyFilter;
  readonly #prefixes: readonly ByteString[];

  /** @param prefixes source prefixes to scan, in ascending order */
  constructor(contents: SnapshotContents, filter: KeyFilter, prefixes: readonly ByteString[]) {
    this.#contents = contents;
    this.#filter = filter;
    this.#prefixes = prefixes;
  }

  pages(after: ByteString): AsyncGenerator<KeyPage> {
    return statePages(this.#contents.state, this.#filter, after, this.#prefixes);
  }

  async value(key: ByteString): Promise<Uint8Array> {
    return this.#contents.state.getKey(this.#filter.unmap(key))?.value ?? EMPTY_BYTES;
  }

  async isLive(lease: bigint): Promise<boolean> {
    return this.#contents.state.getLease(lease) !== undefined;
  }

  /**
   * A key's state is unknown if it changed after the pair's revision, or if a compaction may have
   * removed the record of its deletion.
   */
  isKnown(key: ByteString, { sourceRevision }: AlignedPair): boolean {
    const { state, deletedAt, deletionsAfter } = this.#contents;
    if (sourceRevision >= state.revision) return true;
    const sourceKey = this.#filter.unmap(key);
    const record = state.getKey(sourceKey);
    if (record !== undefined) return record.modRevision <= sourceRevision;
    const deleted = deletedAt(sourceKey);
    return deleted === undefined
      ? Math.max(state.compactRevision, deletionsAfter) <= sourceRevision
      : deleted <= sourceRevision;
  }
}
