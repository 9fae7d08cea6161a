import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { WalDirectory } from '../../etcd/wal/wal-directory.ts';
import { redactEntries, withPasswordHash } from '../../etcd/wire/redact-passwords.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import { segmentNames } from '../../storage/log/recover.ts';
import { damaged } from '../store/damaged.ts';
import { SegmentReader } from './segment-reader.ts';

/** A raft log that was not kept as history, and so has neither bases nor times. */
export interface RawLog {
  readonly path: string;
  readonly clusterId: bigint;
  /** A member of that cluster, if one is known. */
  readonly memberId: bigint | undefined;
  /** The entry before the first. */
  readonly baseIndex: number;
  /** 0 if unknown. */
  readonly lastIndex: number;
  /** Later entries may not have been committed. */
  readonly commit: number;
  /** True if the log begins with `etcdutl snapshot restore`, and thus with data. */
  readonly isRestored: boolean;
  /** Why later entries cannot be read. `entries` ends by throwing it. */
  readonly interruption?: SyncerError | undefined;
  entries(after: number): AsyncIterable<readonly Entry[]>;
}

/**
 * A member's WAL. A member stores a commit index only with its next entry, so on an idle cluster
 * the very write that must be undone lies beyond it. Such entries are included.
 */
export interface Wal {
  /**
   * Damage, or a snapshot from the leader, divides a WAL into runs. Returns the run that continues
   * a database at this index, or else the first.
   */
  logFor(index: number | undefined): WalLog;
}

export interface WalLog extends RawLog, Pick<WalDirectory, 'highestCommit' | 'cutFile'> {}

/** Returns bcrypt hashes, and undefined for a password that has none. */
export type HashPasswords = (
  passwords: readonly Uint8Array[],
) => Promise<readonly (string | undefined)[]>;

/** True if the log needs no database to be replayed on. */
export function beginsWithCluster({ baseIndex, isRestored }: RawLog): boolean {
  return baseIndex === 0 && !isRestored;
}

/** @param hash for the passwords that etcd 3.4 logs in plain text */
export async function openWal(path: string, hash: HashPasswords): Promise<Wal> {
  const runs = await WalDirectory.openRuns(path);
  return {
    logFor: index => {
      const run = required(runFor(runs, index), `a run in ${path}`);
      return logOf(path, run, describeEnd(run, runs.slice(runs.indexOf(run) + 1)), hash);
    },
  };
}

function logOf(
  path: string,
  wal: WalDirectory,
  interruption: SyncerError | undefined,
  hash: HashPasswords,
): WalLog {
  const { clusterId, memberId, baseIndex, lastIndex, commit, isRestored } = wal;
  async function* entries(after: number): AsyncGenerator<readonly Entry[]> {
    for await (const entry of wal.entries(after + 1)) {
      const passwords: Uint8Array[] = [];
      const redacted = redactEntries([entry], (_, password) => passwords.push(password));
      const hashed = passwords.length > 0 ? (await hash(passwords)).at(-1) : undefined;
      yield hashed === undefined
        ? redacted
        : redacted.map(each => ({ ...each, data: withPasswordHash(each.data, hashed) }));
    }
    if (interruption !== undefined) throw interruption;
  }
  return {
    path,
    clusterId,
    memberId,
    baseIndex,
    lastIndex,
    commit,
    highestCommit: wal.highestCommit,
    cutFile: wal.cutFile,
    isRestored,
    interruption,
    entries,
  };
}

function runFor(
  runs: readonly WalDirectory[],
  index: number | undefined,
): WalDirectory | undefined {
  const [first] = runs;
  if (index === undefined) return first;
  const run = runs.findLast(({ baseIndex }) => baseIndex <= index) ?? first;
  // The backup that a cluster was restored from has an index of the cluster's predecessor.
  return first?.isRestored && index > (run?.lastIndex ?? 0) ? first : run;
}

function describeEnd(
  { end, lastIndex }: WalDirectory,
  later: readonly WalDirectory[],
): SyncerError | undefined {
  if (end === undefined) return undefined;
  const lost = lastIndex === 0 ? 'the first entries' : `the entries after index ${lastIndex}`;
  const next = later.find(run => run.lastIndex > 0);
  const rest = next
    ? `. The WAL resumes after index ${next.baseIndex}: to read that part, pass a backup that was taken since then as --snapshot`
    : '';
  if (end.kind === 'hole') return damaged(end.path, `zeros at byte ${end.at} hide ${lost}`);
  if (end.kind === 'damage') {
    const { message, details } = end.error;
    return new SyncerError(
      'HISTORY_DAMAGED',
      `${message}, so ${lost} cannot be read${rest}`,
      details,
    );
  }
  const text = `the writes after index ${lastIndex} are not in this WAL, because the member fell behind and received a snapshot of index ${end.index} instead. Another member's WAL may have them${rest}`;
  return damaged(end.path, text);
}

/** Opens the entries that replication happens to have left in etcd-syncer's own log. */
export async function openLocalLog(
  path: string,
  { clusterId, memberId }: Pick<RawLog, 'clusterId' | 'memberId'>,
): Promise<RawLog> {
  const paths = (await segmentNames(path)).map(name => join(path, name));
  await using first = await SegmentReader.open(paths, clusterId);
  return {
    path,
    clusterId,
    memberId,
    baseIndex: await first.baseIndex(),
    lastIndex: 0,
    commit: Number.POSITIVE_INFINITY,
    isRestored: false,
    async *entries(after) {
      await using reader = await SegmentReader.open(paths, clusterId);
      yield* reader.entries(after, 0);
    },
  };
}
