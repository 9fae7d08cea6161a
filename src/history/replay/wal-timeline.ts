import { SyncerError } from '../../base/errors/errors.ts';
import { databaseBeside } from '../../etcd/wal/wal-directory.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { SourceFacts } from '../store/source-facts.ts';
import { findIntactCommit } from './intact-commit.ts';
import { beginsWithCluster, type HashPasswords, openWal, type Wal } from './raw-logs.ts';
import { type Backup, rawTimeline, snapshotTimeline } from './raw-timeline.ts';
import type { MemberFiles, Timeline } from './timeline.ts';

/** What a restore wants from a member's files: their newest data, or a position that it was given. */
export type RestoreGoal = 'latest' | 'position';

export interface WalOptions {
  readonly backup: Backup | undefined;
  /** If set, the member's own database takes the place of a backup that was not given. */
  readonly goal: RestoreGoal | undefined;
  readonly facts: SourceFacts;
  readonly hash: HashPasswords;
}

/** Makes a timeline of an etcd member's WAL and a database. It changes none of the files. */
export async function walTimeline(path: string, options: WalOptions): Promise<Timeline> {
  const { backup, goal, facts, hash } = options;
  if (backup !== undefined) return await withBackup(await openWal(path, hash), backup, facts);
  const database = goal && (await databaseBeside(path));
  // A running member logs an entry before it commits the result, so its database is read first.
  const applied = database === undefined ? 0 : await appliedIndex(database);
  const wal = await openWal(path, hash);
  const log = wal.logFor(undefined);
  const walAlone = async (faults?: Pick<MemberFiles, 'damage' | 'gap'>): Promise<Timeline> => ({
    ...(await rawTimeline(log, undefined, facts)),
    memberFiles: { lastIndex: log.lastIndex, ...faults },
  });
  if (database === undefined) return await walAlone();
  if (!beginsWithCluster(log)) return await withOwnDatabase(wal, database, facts);
  const isWhole = log.interruption === undefined && applied <= log.lastIndex;
  if (isWhole || goal === 'position') return await walAlone();
  try {
    return await withOwnDatabase(wal, database, facts);
  } catch (error) {
    if (!(error instanceof SyncerError) || log.lastIndex === 0) throw error;
    const gap = log.interruption?.message ?? describeShortWal(path, applied);
    return await walAlone({ damage: error.message, gap });
  }
}

/** Returns 0 for an unreadable database, whose error is reported if the WAL turns out to need it. */
async function appliedIndex(database: string): Promise<number> {
  try {
    await using file = await SnapshotFile.open(database, 'known');
    return file.meta.index;
  } catch (error) {
    if (error instanceof SyncerError) return 0;
    throw error;
  }
}

async function withBackup(wal: Wal, backup: Backup, facts: SourceFacts): Promise<Timeline> {
  const { commit, meta, damage } = await findIntactCommit(backup.path, wal);
  const log = wal.logFor(meta.index);
  const { lastIndex } = log;
  const memberFiles = { database: { path: backup.path, commit }, lastIndex, damage };
  return { ...(await rawTimeline(log, { ...backup, commit }, facts)), memberFiles };
}

async function withOwnDatabase(wal: Wal, path: string, facts: SourceFacts): Promise<Timeline> {
  const { commit, meta, damage } = await findIntactCommit(path, wal);
  const { index, membership } = meta;
  const log = wal.logFor(index);
  if (index < log.baseIndex) {
    const text = `${path} ends at entry ${index}, and the WAL begins after entry ${log.baseIndex}: add --snapshot with a newer backup. To do without the later writes, pass that database as --snapshot, and omit --from-wal`;
    throw new SyncerError('HISTORY_NO_BASE', text);
  }
  const lastIndex = Math.max(log.baseIndex, log.lastIndex);
  const gap = log.interruption?.message;
  const files: MemberFiles = { database: { path, commit }, lastIndex, damage, gap };
  // A WAL that is damaged from its first record on names no member.
  const isSameMember = !log.memberId || membership.members.has(log.memberId);
  if (index <= lastIndex || !isSameMember)
    return {
      ...(await rawTimeline(log, { path, commit, isOwn: true }, facts)),
      memberFiles: files,
    };
  const memberFiles = { ...files, lastIndex: index, gap: gap ?? describeShortWal(log.path, index) };
  return { ...(await snapshotTimeline(path, log.clusterId)), memberFiles };
}

function describeShortWal(path: string, applied: number): string {
  return `the WAL in ${path} ends before entry ${applied}, which the member had applied`;
}
