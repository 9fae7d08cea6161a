import { join } from 'node:path';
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
  entries(after: number): AsyncIterable<readonly Entry[]>;
}

/** Returns bcrypt hashes, and undefined for a password that has none. */
type HashPasswords = (passwords: readonly Uint8Array[]) => Promise<readonly (string | undefined)[]>;

/**
 * Opens a member's WAL. A member stores a commit index only with its next entry, so on an idle
 * cluster the very write that must be undone lies beyond it. Such entries are included.
 *
 * @param hash for the passwords that etcd 3.4 logs in plain text
 */
export async function openWal(path: string, hash: HashPasswords): Promise<RawLog> {
  const wal = await WalDirectory.open(path);
  const { clusterId, memberId, firstIndex, lastIndex, commit, isRestored, hole } = wal;
  async function* entries(after: number): AsyncGenerator<readonly Entry[]> {
    for await (const entry of wal.entries(after + 1)) {
      const passwords: Uint8Array[] = [];
      const redacted = redactEntries([entry], (_, password) => passwords.push(password));
      const hashed = passwords.length > 0 ? (await hash(passwords)).at(-1) : undefined;
      yield hashed === undefined
        ? redacted
        : redacted.map(each => ({ ...each, data: withPasswordHash(each.data, hashed) }));
    }
    if (hole === undefined) return;
    throw damaged(hole.path, `zeros at byte ${hole.at} hide the entries after index ${lastIndex}`);
  }
  const baseIndex = firstIndex === 0 ? commit : firstIndex - 1;
  return { path, clusterId, memberId, baseIndex, lastIndex, commit, isRestored, entries };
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
