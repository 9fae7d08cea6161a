import { ERROR_CODES } from '../../base/errors/error-codes.ts';
import { SyncerError, Timeout } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { authDifferences, readAuthWithRetry } from '../../check/auth.ts';
import { RetryBudget } from '../../check/retry-budget.ts';
import { digestSnapshot } from '../../check/snapshot-digest.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { compareKeys, type KeyDifference } from './compare-keys.ts';

const RETRY_BUDGET_MS = 10_000;
/** A member applies no writes while it hashes, so only a small database is hashed. */
const MAX_HASHED_BYTES = 128 * 1024 ** 2;
const HASH_TIMEOUT_MS = 60_000;

export type Outcome = 'equal' | 'differs' | 'not-confirmed';

/** These cannot always be compared at a revision. A difference fails a proof, but a proof can pass without them. */
type Extra = 'hash' | 'leases' | 'users';

export type ProofDifference = KeyDifference | 'key-count' | Extra;

/** It names no key, so it is safe to log and to keep. */
export interface Comparison extends Readonly<Record<Extra, Outcome>> {
  /** `equal` means that the keys match, with their values, revisions and leases, and that nothing else differs. */
  readonly result: Outcome;
  /** Why the result is not `equal`. */
  readonly reason?: string;
  readonly revision: number;
  readonly compared_keys: number;
  /** The primary has changed them, and compacted `revision`, during the comparison. */
  readonly skipped_keys: number;
  /** How many of each kind. */
  readonly differences: Readonly<Partial<Record<ProofDifference, number>>>;
}

export interface ComparisonOptions {
  /** A restored snapshot. A temporary file is made beside it. */
  readonly file: string;
  /** What has recorded its entries. */
  readonly source: 'raft' | 'watch';
  /** Must be bound to the cluster that the file is from. */
  readonly client: EtcdClient;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Compares a file with the primary at the file's revision. Throws only if the file cannot be read. */
export async function compareWithPrimary(options: ComparisonOptions): Promise<Comparison> {
  await using snapshot = await SnapshotFile.open(options.file, 'known');
  const { revision } = snapshot.meta;
  try {
    return await new Comparer(snapshot, options).run();
  } catch (error) {
    options.signal.throwIfAborted();
    if (!isPrimaryError(error)) throw error;
    return {
      result: 'not-confirmed',
      reason: whyUnread(error, revision),
      revision,
      compared_keys: 0,
      skipped_keys: 0,
      differences: {},
      hash: 'not-confirmed',
      leases: 'not-confirmed',
      users: 'not-confirmed',
    };
  }
}

class Comparer {
  readonly #snapshot: SnapshotFile;
  readonly #options: ComparisonOptions;
  readonly #retries: RetryBudget;

  constructor(snapshot: SnapshotFile, options: ComparisonOptions) {
    this.#snapshot = snapshot;
    this.#options = options;
    this.#retries = new RetryBudget(options.logger, options.signal, RETRY_BUDGET_MS);
  }

  async run(): Promise<Comparison> {
    const { client } = this.#options;
    const { revision } = this.#snapshot.meta;
    // After a compaction, only the count can show that the file lacks a key which was deleted since.
    const count = await this.#retries.run('count the keys', () =>
      countKeys(client, '' as ByteString, revision),
    );
    // The keys come last, because the rest is more likely to have changed with every second.
    const liveLeases = await this.#ifAvailable('leases', () => leaseIds(client));
    const users = (await this.#ifAvailable('users', () => this.#users())) ?? 'not-confirmed';
    const hash = (await this.#ifAvailable('hash', () => this.#hash(count))) ?? 'not-confirmed';
    const keys = await compareKeys(this.#snapshot, client, this.#retries, count);
    const leases = liveLeases ? await this.#leases(liveLeases, keys.leases) : 'not-confirmed';

    const differences: Partial<Record<ProofDifference, number>> = { ...keys.differences };
    if (keys.restored !== count) differences['key-count'] = Math.abs(keys.restored - count);
    const extras = { hash, leases, users };
    for (const name of ['hash', 'leases', 'users'] as const)
      if (extras[name] === 'differs') differences[name] = 1;
    const counts = { revision, compared_keys: keys.compared, skipped_keys: keys.skipped };
    const found = { ...counts, differences, ...extras };
    const kinds = Object.entries(differences).map(([kind, number]) => `${kind}: ${number}`);
    if (kinds.length > 0) {
      const reason = `the archive's data differs from the primary's at revision ${revision} (${kinds.join(', ')})`;
      return { result: 'differs', reason, ...found };
    }
    if (keys.skipped <= keys.compared) return { result: 'equal', ...found };
    return { result: 'not-confirmed', reason: compactedText(revision), ...found };
  }

  /** The hash also covers the past revisions since the last compaction, which a watch does not see. */
  async #hash(keys: number): Promise<Outcome> {
    const { client, file, source, signal } = this.#options;
    const { bytes, revision, compactRevision } = this.#snapshot.meta;
    // Without a live key, etcd's hash depends on how far its compaction has got.
    if (source === 'watch' || bytes > MAX_HASHED_BYTES || keys === 0) return 'not-confirmed';
    const found = await orAborted(client.hashKv(revision), withTimeout(signal, HASH_TIMEOUT_MS));
    if (found.compacted !== compactRevision) return 'not-confirmed';
    return found.hash === (await digestSnapshot(file, signal)).hash ? 'equal' : 'differs';
  }

  /** Different users may be due to a later change, unless the auth revision is still the file's. */
  async #users(): Promise<Outcome> {
    const { client, source } = this.#options;
    const restored = this.#snapshot.meta.auth;
    const live = await readAuthWithRetry(client, this.#retries);
    const rules = { ownUser: undefined, keptUsers: [] };
    const differences = [
      ...authDifferences(live, restored, rules),
      ...authDifferences(restored, live, rules),
    ];
    if (differences.length === 0) return 'equal';
    const status = source === 'raft' ? await client.authStatus() : undefined;
    return status?.revision === restored.revision ? 'differs' : 'not-confirmed';
  }

  /** Leases may have been granted or revoked since, so only a missing lease of a restored key is a difference. */
  async #leases(live: readonly bigint[], attached: ReadonlySet<bigint>): Promise<Outcome> {
    const restored = new Set<bigint>();
    for await (const batch of this.#snapshot.leases()) for (const [id] of batch) restored.add(id);
    const missing = live.filter(id => !restored.has(id));
    if (missing.some(id => attached.has(id))) return 'differs';
    return missing.length === 0 && restored.size === live.length ? 'equal' : 'not-confirmed';
  }

  async #ifAvailable<T>(what: Extra, read: () => Promise<T>): Promise<T | undefined> {
    const { logger, signal } = this.#options;
    try {
      return await read();
    } catch (error) {
      signal.throwIfAborted();
      if (!isPrimaryError(error)) throw error;
      logger.info({ reason: error.message }, `could not read the primary's ${what} for a proof`);
      return undefined;
    }
  }
}

/** After a failover, the primary may be the configured destination. */
function isPrimaryError(error: unknown): error is Error {
  if (error instanceof Timeout) return true;
  const subjects = ['source', 'destination', 'connection'];
  return error instanceof SyncerError && subjects.includes(ERROR_CODES[error.code].about);
}

function whyUnread(error: Error, revision: number): string {
  if (isEtcdError(error, 'has been compacted')) return compactedText(revision);
  if (isEtcdError(error, 'is a future revision'))
    return `the primary is below the archive's revision ${revision}, so it may have been restored or emptied`;
  return `could not compare the archive with the primary: ${error.message}`;
}

function compactedText(revision: number): string {
  return `the primary compacted revision ${revision} before the archive could be compared with it`;
}
