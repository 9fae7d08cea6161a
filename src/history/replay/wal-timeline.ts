import { SyncerError } from '../../base/errors/errors.ts';
import type { SourceFacts } from '../store/source-facts.ts';
import { findIntactCommit } from './intact-commit.ts';
import { endOf, findGap, readSnapFolder, type Witness } from './member-progress.ts';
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

interface Member {
  readonly wal: Wal;
  readonly witnesses: readonly Witness[];
  readonly facts: SourceFacts;
}

/** Makes a timeline of an etcd member's WAL and a database. It changes none of the files. */
export async function walTimeline(path: string, options: WalOptions): Promise<Timeline> {
  const { backup, goal, facts, hash } = options;
  const { database, damage, witnesses = [] } = goal ? await readSnapFolder(path) : {};
  const member: Member = { wal: await openWal(path, hash), witnesses, facts };
  if (backup !== undefined) return await withBackup(member, backup);
  const log = member.wal.logFor(undefined);
  const gap = findGap(log, witnesses);
  const walAlone = async (damage: string | undefined): Promise<Timeline> => ({
    ...(await rawTimeline(log, undefined, facts)),
    memberFiles: { lastIndex: log.lastIndex, damage, gap },
  });
  if (database === undefined) {
    if (goal === undefined || endOf(log) > 0) return await walAlone(damage);
    const text = `the WAL in ${path} has no entries that can be read, and no database is beside it: pass a backup as --snapshot, and omit --from-wal`;
    throw new SyncerError('HISTORY_NO_BASE', text);
  }
  const canStandAlone = beginsWithCluster(log) && log.lastIndex > 0;
  if (canStandAlone && (gap === undefined || goal === 'position')) return await walAlone(damage);
  try {
    return await withOwnDatabase(member, database);
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    if (canStandAlone) return await walAlone(error.message);
    if (error.code !== 'SNAPSHOT_DAMAGED' && error.code !== 'SNAPSHOT_NOT_BBOLT') throw error;
    const text = `${error.message}\nThe WAL does not begin with the cluster, so it needs a database: add a backup with --snapshot.`;
    throw new SyncerError('SNAPSHOT_DAMAGED', text, error.details, { cause: error });
  }
}

async function withBackup({ wal, witnesses, facts }: Member, backup: Backup): Promise<Timeline> {
  const { commit, meta, damage } = await findIntactCommit(backup.path, wal);
  const log = wal.logFor(meta.index);
  const database = { path: backup.path, commit, hasHash: meta.hasHash };
  const memberFiles = { database, lastIndex: endOf(log), damage, gap: findGap(log, witnesses) };
  return { ...(await rawTimeline(log, { ...backup, commit }, facts)), memberFiles };
}

async function withOwnDatabase({ wal, witnesses, facts }: Member, path: string): Promise<Timeline> {
  const { commit, meta, damage } = await findIntactCommit(path, wal);
  const { index, membership } = meta;
  const log = wal.logFor(index);
  if (index < log.baseIndex) {
    const text = `${path} ends at entry ${index}, and the WAL begins after entry ${log.baseIndex}: add --snapshot with a newer backup. To do without the later writes, pass that database as --snapshot, and omit --from-wal`;
    throw new SyncerError('HISTORY_NO_BASE', text);
  }
  const memberFiles: MemberFiles = {
    database: { path, commit, hasHash: meta.hasHash },
    lastIndex: Math.max(index, endOf(log)),
    damage,
    gap: findGap(log, [...witnesses, { index, source: path }]),
  };
  // A WAL that is damaged from its first record on names no member.
  const isSameMember = !log.memberId || membership.members.has(log.memberId);
  const timeline =
    index <= endOf(log) || !isSameMember
      ? await rawTimeline(log, { path, commit, isOwn: true }, facts)
      : await snapshotTimeline(path, log.clusterId);
  return { ...timeline, memberFiles };
}
