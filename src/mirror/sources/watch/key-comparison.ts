import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthState } from '../../../base/model/changes.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { pause } from '../../../base/util/pause.ts';
import type { KeyRead } from '../../../clusters/majority/key-reads.ts';
import { readsOf } from '../../../clusters/majority/newest-keys.ts';
import { TransferProgress } from '../../../download/transfer-progress.ts';
import { PROXY_PAGE_BYTES } from '../../../etcd/client/grpc-proxy.ts';
import type { LocalState } from '../../../storage/data-dir/storage.ts';
import { fieldsOf, keyOf } from '../../../watch/messages.ts';
import { unverifiedGapError } from '../../../watch/source-history.ts';
import type { SnapshotReadProgress } from '../../source-api/stream.ts';
import { buildSnapshot, type SnapshotSummary } from './build-snapshot.ts';
import { copyKeys } from './copy-keys.ts';
import { RangeReader } from './range-reader.ts';
import type { WatchResources } from './resources.ts';
import type { SourceAccess } from './source-access.ts';

/** Interval at which an idle source is polled for its revision. */
const POLL_MS = 500;
const VERIFY_ACTION = "verify the primary's history";

interface ComparisonOptions {
  /** The last revision before the gap. */
  readonly gapAfter: number;
  /** Returns the revision of the destination's checkpoint; 0 = unknown. */
  readonly destinationRevision: () => number;
  /**
   * Called when the source is idle at this revision and the local state differs. The repair must
   * wait for the source's next write, because a snapshot can only replace an older state.
   */
  readonly onIdleMismatch: (revision: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Scans all keys of a watched source and fetches those that are missing or outdated in the state,
 * while the watches deliver new events. The result is a snapshot for the pipeline to load.
 *
 * Used after a "gap", a range of revisions whose events were lost, for example to a compaction.
 * Also makes the "first copy", the initial read of all keys, when the source's database is not
 * downloaded.
 */
export class KeyComparison {
  readonly #resources: WatchResources;
  readonly #access: SourceAccess;
  readonly #options: ComparisonOptions;
  readonly #reader: RangeReader;
  readonly #signal: AbortSignal;
  #progress = new TransferProgress();
  /**
   * False if the source may have been restored from a backup during the gap. No key may be deleted
   * in that case.
   */
  #isContinuous = true;

  private constructor(resources: WatchResources, access: SourceAccess, options: ComparisonOptions) {
    this.#resources = resources;
    this.#access = access;
    this.#options = options;
    this.#reader = new RangeReader(resources.client.bulk);
    this.#signal = options.signal;
  }

  /**
   * Chooses the revision at which keys are read. A snapshot only replaces an older state, so the
   * revision must be newer than everything in the local log; if necessary, this waits for the
   * source's next write. The caller must then start the watches at the end of the log. Returns
   * undefined if nothing turns out to be missing.
   */
  static async begin(
    resources: WatchResources,
    access: SourceAccess,
    options: ComparisonOptions,
  ): Promise<KeyComparison | undefined> {
    const comparison = new KeyComparison(resources, access, options);
    await comparison.#waitForFirstCopyLoaded();
    if (!(comparison.#isFirstCopy || (await comparison.#waitForNewerRevision()))) return undefined;
    await comparison.#pinAndVerify();
    return comparison;
  }

  /**
   * Waits until a pending first copy is loaded into the state: keys are compared with it, and its
   * users are carried over.
   */
  async #waitForFirstCopyLoaded(): Promise<void> {
    const { local } = this.#resources;
    const isLoaded = (): boolean => !isFirstCopyPending(local);
    await local.state.confirmedAdvanced.until(isLoaded, { signal: this.#signal });
  }

  /**
   * Waits until the source is ahead of the log and the destination. Returns false if it is idle and
   * the state equals it.
   */
  async #waitForNewerRevision(): Promise<boolean> {
    const { client, log } = this.#resources;
    const { state } = this.#resources.local;
    const { destinationRevision, onIdleMismatch } = this.#options;
    for (let isCompared = false; ; await pause(POLL_MS, this.#signal)) {
      const reader = new RangeReader(client.bulk);
      const revision = await this.#pinRevision(reader);
      if (revision > Math.max(log.last, destinationRevision())) return true;
      if (isCompared || state.confirmed.index !== revision) continue;
      if (await this.#isStateEqual(reader)) return false;
      isCompared = true;
      onIdleMismatch(revision);
    }
  }

  async #isStateEqual(reader: RangeReader): Promise<boolean> {
    const { ranges } = this.#resources;
    const { state } = this.#resources.local;
    const discard = { add: async () => undefined };
    let keys = 0;
    const { fetched } = await copyKeys(discard, {
      ranges,
      reader,
      localKeys: state.confirmedReader,
      onProgress: done => {
        keys = done;
        this.#access.queries.recordProgress();
      },
      retry: this.#retry,
      signal: this.#signal,
    });
    return fetched === 0 && keys === state.keyCount && reader.last === reader.first;
  }

  /** Makes a reader use the source's current revision, and returns that revision. */
  async #pinRevision(reader: RangeReader): Promise<number> {
    const { readableKey } = this.#resources;
    const revision = await this.#retry("read the primary's revision", () =>
      reader.begin(readableKey),
    );
    this.#access.queries.recordContact();
    return revision;
  }

  async #pinAndVerify(): Promise<void> {
    const { log } = this.#resources;
    const { history } = this.#access;
    const { gapAfter } = this.#options;
    const isFirstCopy = this.#isFirstCopy;
    await Promise.all([this.#pinRevision(this.#reader), this.#resources.majority.voters.connect()]);
    await this.#refuseMinority(undefined);
    // Verify after choosing the revision and before advancing the log: the source may have been
    // restored during the wait.
    await this.#retry(VERIFY_ACTION, async () => {
      if (isFirstCopy) await history.verifyFirstCopy(this.#signal);
      else this.#isContinuous = await history.verifyGap(gapAfter, this.#signal);
    });
    // Move the log to this revision, so that the watches start after it. It may lack earlier
    // events, so the caller does not let the pipeline read it until all keys have been read.
    if (isFirstCopy) await log.reset(this.#reader.first);
    else log.append([], this.#reader.first);
  }

  /**
   * Throws STANDBY_SOURCE_DIVIDED if other members contradict one that has answered the reader.
   *
   * @param newest the fetched record with the highest mod revision
   */
  async #refuseMinority(newest: Uint8Array | undefined): Promise<void> {
    const reads = newest ? readsOfRow(newest) : [];
    for (const id of this.#reader.suppliers)
      await orAborted(this.#access.history.refuseMinority(id, reads), this.#signal);
  }

  /** Keys read so far, and their total. */
  get progress(): SnapshotReadProgress {
    return { ...this.#progress.current, step: 'reading', index: this.#reader.last };
  }

  /**
   * Builds the snapshot. Throws SOURCE_HISTORY_DIVERGED if it would delete keys and a restore
   * cannot be ruled out.
   *
   * @param waitForLog resolves when the log has all events up to a revision
   */
  async run(waitForLog: (revision: number) => Promise<void>): Promise<SnapshotSummary> {
    const { state } = this.#resources.local;
    const { history, queries, leases } = this.#access;
    const { gapAfter } = this.#options;
    // Counts the local keys that the source still has. The snapshot would delete the others.
    let survivors = 0;
    const countSurvivor = (key: ByteString): void => {
      if (state.confirmedReader.getKeyHead(key) !== undefined) survivors += 1;
    };
    // Deletions can only be counted once the state has stopped advancing.
    if (!this.#isContinuous) {
      const isAtGap = (): boolean => state.confirmed.index >= gapAfter;
      await state.confirmedAdvanced.until(isAtGap, { signal: this.#signal });
    }
    // The waits up to here must not count towards the rate.
    this.#progress = new TransferProgress();
    return await buildSnapshot(this.#resources, {
      ranges: this.#resources.ranges,
      leases,
      pageBytes: queries.isProxy ? PROXY_PAGE_BYTES : undefined,
      onKey: this.#isContinuous ? undefined : countSurvivor,
      verify: async newest => {
        await this.#refuseMinority(newest);
        await this.#retry(VERIFY_ACTION, () => history.verify());
        const deleted = state.keyCount - survivors;
        if (this.#isContinuous || deleted <= 0) return;
        throw unverifiedGapError(gapAfter, `continuing would delete ${deleted} of the keys`);
      },
      reader: this.#reader,
      localKeys: this.#isFirstCopy ? undefined : state.confirmedReader,
      waitForLog,
      auth: () => this.#auth(),
      onProgress: (done, total) => this.#progress.report(done, total),
      retry: this.#retry,
      signal: this.#signal,
    });
  }

  /**
   * Returns the users and roles for the snapshot, which range reads do not include. A first copy reads
   * them from the source, so that its seeding saves the ones that it replaces. If they cannot be read,
   * it keeps those of the state that a `resync` has set aside, which would otherwise be deleted.
   */
  async #auth(): Promise<AuthState> {
    const { state, former } = this.#resources.local;
    const { config, logger } = this.#resources.context;
    if (!this.#isFirstCopy) return state.auth;
    const read = config.auth === 'skip' ? undefined : await this.#access.readAuth();
    if (read !== undefined) return read;
    const before = await former.read(logger);
    // An auth revision from another history must not be mistaken for the source's.
    return before === undefined ? state.auth : { ...before.auth, revision: 0 };
  }

  /** True when there is neither a state nor a pending snapshot yet. */
  get #isFirstCopy(): boolean {
    const { state, snapshots } = this.#resources.local;
    return state.confirmed.index === 0 && snapshots.find() === undefined;
  }

  readonly #retry = <T>(what: string, attempt: () => Promise<T>): Promise<T> =>
    this.#access.queries.retry(what, attempt, this.#signal);
}

/** True if the first copy has been read, but the destination does not have it yet. */
export function isFirstCopyPending({ state, snapshots }: LocalState): boolean {
  return state.confirmed.index === 0 && snapshots.find() !== undefined;
}

function readsOfRow(row: Uint8Array): readonly KeyRead[] {
  const { modRevision, valueStart, valueEnd } = fieldsOf(row);
  const record = { value: row.subarray(valueStart, valueEnd) };
  return readsOf({ key: keyOf(row), revision: modRevision, record });
}
