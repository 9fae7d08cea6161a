import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import type { Commit } from '../../etcd/bbolt/meta.ts';
import { decodeConfChange } from '../../etcd/wire/conf-change.ts';
import { kindsWith } from '../../etcd/wire/request-traits.ts';
import {
  type Entry,
  EntryType,
  type PutRequest,
  type Request,
  type RequestOp,
} from '../../etcd/wire/types.ts';
import { bothBranches, walkTxn } from '../../etcd/wire/walk-txn.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { payloadOf } from '../request.ts';
import type { Base } from '../store/layout.ts';
import type { SourceFacts } from '../store/source-facts.ts';
import { TimeMarks } from '../store/time-marks.ts';
import { oldestRevision } from './past-revisions.ts';
import { beginsWithCluster, type RawLog } from './raw-logs.ts';
import { EMPTY_BASE, type ReplayInput, type Timeline } from './timeline.ts';

const REVISING = kindsWith('revises');

export interface Backup {
  readonly path: string;
  /** What `etcdutl snapshot restore` added to its revision, if the log begins with that. */
  readonly bump?: number | undefined;
  readonly commit?: Commit;
  /** True for the database that etcd itself would apply the log to. */
  readonly isOwn?: boolean;
}

type OpenBase = () => Promise<SnapshotFile>;

/** The bases that a backup provides. */
type Bases = Pick<Timeline, 'bases' | 'rowsUpTo' | 'memberIds' | 'assumption'>;

/**
 * Makes a timeline of a raw log and a backup. A log that begins with its cluster needs no backup.
 * Throws HISTORY_NO_BASE.
 */
export async function rawTimeline(
  log: RawLog,
  backup: Backup | undefined,
  facts: SourceFacts,
): Promise<Timeline> {
  const isComplete = beginsWithCluster(log);
  if (backup === undefined) {
    if (isComplete) return timelineOf(log, undefined, { bases: [EMPTY_BASE] }, facts);
    const beginning = log.isRestored ? 'with a restored backup' : `after entry ${log.baseIndex}`;
    const text = `there is no recorded history to read, and the log in ${log.path} begins ${beginning}: add --snapshot with a backup from that time or later, or with a stopped member's member/snap/db, or use --from-cluster`;
    throw new SyncerError('HISTORY_NO_BASE', text);
  }
  await using snapshot = await SnapshotFile.open(backup.path, 'check', backup.commit);
  const open = reopener(snapshot, backup.commit);
  const mismatch = await findMismatch(snapshot, log, backup);
  if (mismatch === undefined) {
    const bases = isComplete ? { bases: [EMPTY_BASE, baseOf(snapshot)] } : basesIn(snapshot);
    return timelineOf(log, open, bases, facts);
  }
  // A cluster is restored from a backup's last commit, and its own database has moved on since.
  const mayBeOrigin = log.isRestored && !backup.isOwn && backup.commit !== 'previous';
  if (mayBeOrigin && !(await hasLastPutOf(log, snapshot))) {
    await requireReachableCompaction(log, snapshot, backup);
    return timelineOf(log, open, originOf(snapshot, backup), facts);
  }
  const text = `${backup.path} does not fit the log in ${log.path}: ${mismatch}`;
  throw new SyncerError('HISTORY_NO_BASE', text);
}

/**
 * Makes a timeline of the revisions that a snapshot holds.
 *
 * @param clusterId 0n if unknown, since a snapshot does not name its cluster
 */
export async function snapshotTimeline(path: string, clusterId = 0n): Promise<Timeline> {
  await using snapshot = await SnapshotFile.open(path);
  const noLog = { clusterId, lastIndex: 0, commit: 0, async *entries() {} };
  const facts = { min_lease_ttl: 0, eras: [], readings: [] };
  return timelineOf(noLog, reopener(snapshot), basesIn(snapshot), facts);
}

/** A file without a hash may be the database of a running member, which outdates its bases. */
function reopener({ path, meta }: SnapshotFile, commit?: Commit): OpenBase {
  return async () => {
    const file = await SnapshotFile.open(path, 'known', commit);
    if (meta.hasHash || file.meta.index === meta.index) return file;
    await file.close();
    throw snapshotDamaged(
      path,
      undefined,
      'the file has changed, so its etcd member is still running',
    );
  };
}

function timelineOf(
  log: Pick<RawLog, 'clusterId' | 'lastIndex' | 'commit' | 'entries'>,
  openBase: OpenBase | undefined,
  bases: Bases,
  facts: SourceFacts,
): Timeline {
  const { clusterId, lastIndex, commit } = log;
  const marks = new TimeMarks();
  return {
    id: 1,
    clusterId,
    start: bases.bases[0] ?? EMPTY_BASE,
    ...bases,
    endMs: undefined,
    lastIndex,
    endsInGap: false,
    marks: async () => marks,
    open: async base => {
      const snapshot = base === EMPTY_BASE ? undefined : await openBase?.();
      const entries: ReplayInput['entries'] = () => log.entries(base.index);
      const close = async (): Promise<void> => await snapshot?.close();
      return { snapshot, facts, marks, lastIndex, commit, entries, [Symbol.asyncDispose]: close };
    },
  };
}

function baseOf({ meta: { index, revision } }: SnapshotFile): Base {
  return { index, revision, timeMs: 0 };
}

function basesIn(snapshot: SnapshotFile): Bases {
  const own = baseOf(snapshot);
  const oldest = { ...own, revision: oldestRevision(snapshot) };
  const memberIds = [...snapshot.meta.membership.members.keys()];
  return { bases: [oldest, own], rowsUpTo: own.revision, memberIds };
}

/** The log of a restored cluster begins with its members, and does not identify the backup. */
function originOf({ meta }: SnapshotFile, { path, bump = 0 }: Backup): Bases {
  const flag = bump === 0 ? 'without --bump-revision' : `with --bump-revision=${bump}`;
  return {
    bases: [{ index: 1, revision: meta.revision + bump, timeMs: 0 }],
    assumption: `the cluster was restored from ${path}, ${flag}`,
  };
}

/**
 * Throws CONFIG_INVALID if the log compacts a revision that its writes cannot reach from the backup.
 * Only the last compaction counts, since the log also has the mistyped ones that etcd refused.
 */
async function requireReachableCompaction(
  log: RawLog,
  { meta }: SnapshotFile,
  { path, bump = 0 }: Backup,
): Promise<void> {
  let highest = meta.revision + bump;
  let last = { compacted: 0n, highest };
  for await (const request of requestsIn(log)) {
    if (REVISING.has(request.kind)) highest += 1;
    if (request.kind === 'compaction') last = { compacted: request.revision, highest };
  }
  if (last.compacted <= last.highest) return;
  const text = `${path} does not fit the log in ${log.path}: it compacts revision ${last.compacted}, but from this backup it reaches at most ${last.highest}. Pass the backup that the cluster was restored from, with the --bump-revision that etcdutl got, or a backup taken since`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** A backup does not name its cluster, so its position, members and data are compared. */
async function findMismatch(
  snapshot: SnapshotFile,
  log: RawLog,
  { isOwn }: Backup,
): Promise<string | undefined> {
  const { index, term, membership } = snapshot.meta;
  if (index < log.baseIndex)
    return `the backup ends at entry ${index}, and the log begins after entry ${log.baseIndex}`;
  // A restored cluster has its predecessor's IDs, and counts entries and terms from 1 again.
  let unseen = log.isRestored && !isOwn ? await lastPut(snapshot) : undefined;
  let hasMember = log.memberId === undefined || membership.members.has(log.memberId);
  let lastIndex = log.baseIndex;
  for await (const entries of log.entries(log.baseIndex)) {
    for (const entry of entries) {
      lastIndex = entry.index;
      if (entry.index === index && term !== 0 && entry.term !== term)
        return `entry ${index} has term ${term} in the backup, and ${entry.term} in the log`;
      if (unseen && entry.index <= index && mayPut(entry, unseen)) unseen = undefined;
      if (entry.index > index && entry.type === EntryType.ConfChange)
        hasMember ||= decodeConfChange(entry.data).nodeId === log.memberId;
    }
    if (hasMember && lastIndex >= index) break;
  }
  if (!hasMember) return 'the backup is of another cluster';
  if (index > lastIndex) return `the backup is at entry ${index}, and the log ends at ${lastIndex}`;
  return unseen && 'the backup has no write from after the cluster was restored';
}

interface Put {
  readonly key: ByteString;
  readonly value: Buffer;
}

export async function lastPut(snapshot: SnapshotFile): Promise<Put | undefined> {
  for await (const rows of snapshot.rows('descending'))
    for (const { key, record } of rows)
      if (record !== undefined) return { key, value: Buffer.from(record.value) };
  return undefined;
}

/** Without a replay, either branch of a transaction may have run. */
export function mayPut(entry: Entry, { key, value }: Put): boolean {
  const payload = payloadOf(entry);
  if (payload?.kind !== 'v3') return false;
  const ops: (Request | RequestOp)[] = [payload.request];
  if (payload.request.kind === 'txn') walkTxn(payload.request, bothBranches, op => ops.push(op));
  return ops.some(
    op => op.kind === 'put' && op.key === key && (op.ignoreValue || value.equals(op.value)),
  );
}

/** True if the snapshot was taken after the log's end, and so not before its beginning. */
async function hasLastPutOf(log: RawLog, snapshot: SnapshotFile): Promise<boolean> {
  let put: PutRequest | undefined;
  for await (const request of requestsIn(log)) put = putsIn(request).at(-1) ?? put;
  if (put === undefined) return false;
  const { key, value } = put;
  for await (const rows of snapshot.rows('descending'))
    if (rows.some(row => row.key === key && row.record && !Buffer.compare(row.record.value, value)))
      return true;
  return false;
}

async function* requestsIn(log: RawLog): AsyncGenerator<Request> {
  for await (const entries of log.entries(log.baseIndex)) {
    for (const payload of entries.map(payloadOf)) if (payload?.kind === 'v3') yield payload.request;
    // Damage after the last entry does not matter here.
    if (entries.at(-1)?.index === log.lastIndex) return;
  }
}

function putsIn(request: Request): PutRequest[] {
  return (request.kind === 'txn' ? request.success : [request]).filter(op => op.kind === 'put');
}
