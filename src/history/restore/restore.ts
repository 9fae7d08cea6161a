import { mkdtemp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Member, MembershipState } from '../../base/model/changes.ts';
import { DatabaseWriter, type Element, elementOf } from '../../etcd/bbolt/database-writer.ts';
import { finishDatabase, leaseRow, uint64Row } from '../../storage/snapshot/new-database.ts';
import { writeNewFile } from '../../storage/snapshot/new-file.ts';
import { BucketName, encodeRevision } from '../../storage/snapshot/schema.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { appendTrailer } from '../../storage/snapshot/trailer.ts';
import type { State } from '../../storage/state/state.ts';
import { carriedRow, type Uncertainty } from '../replay/carried.ts';
import { Replay } from '../replay/replay.ts';
import { locate, outOfRange, type Position, type Target } from '../replay/target.ts';
import type { Timeline } from '../replay/timeline.ts';
import type { Workspace } from '../replay/workspace.ts';
import type { TimeMark } from '../store/time-marks.ts';
import { compactedRows } from './compaction.ts';
import { writeNewRows } from './new-rows.ts';

/** In seconds. Long enough for an owner to reconnect, and to renew the lease. */
export const ENDED_LEASE_TTL = 60;

export interface RestoreOptions {
  readonly target: Target;
  /** The file appears only once it is complete. */
  readonly out: string;
  readonly workspace: Workspace;
  /** True if a later replay will start from the file. */
  readonly isBase?: boolean;
  /** For a base of another cluster, replaces the members that the replay ends with. */
  readonly members?: readonly Member[];
}

export interface Restored {
  readonly timeline: Timeline;
  readonly index: number;
  readonly revision: number;
  /**
   * Set if the revision is from within a snapshot, whose index, leases, users and roles were kept:
   * the number of leases that had ended by then, and have been given ENDED_LEASE_TTL.
   */
  readonly endedLeases: number | undefined;
  /** When the last entry arrived, if that is known. */
  readonly arrival: TimeMark | undefined;
  /** Such as 3.5.0; empty if unknown. */
  readonly clusterVersion: string;
  /** The voting members that the cluster had. */
  readonly voters: readonly Member[];
  readonly bytes: number;
  readonly keys: number;
  readonly leases: number;
  readonly users: number;
  readonly roles: number;
  readonly uncertain: Uncertainty;
}

/**
 * Writes the snapshot that `etcdctl snapshot save` would have taken at the target, without members
 * and alarms. etcd keeps rows in the order of their revisions, so the new ones follow the base's.
 */
export async function restore(
  timelines: readonly Timeline[],
  { target, out, workspace, isBase = false, members }: RestoreOptions,
): Promise<Restored> {
  const { timeline, base, position } = await locate(timelines, target);
  const interest = { lastIndex: lastIndexFor(position, timeline) };
  await using replay = await Replay.open(timeline, base, workspace, interest);
  const { state, input } = replay;
  // The service retries a failed base, which must not fill the disk each time.
  if (isBase) await workspace.requireSpace(input.snapshot?.meta.bytes ?? 0, dirname(out));
  const newRowsPath = join(await mkdtemp(join(workspace.dir, 'rows-')), 'new-rows.db');
  await writeNewRows(replay, position, newRowsPath);
  const { revision, resolved, auth, alarms, membership } = state;
  const reached = position.kind === 'index' ? resolved.index : revision;
  if (reached < position.at && Number.isFinite(position.at))
    throw outOfRange(timelines, position, { timeline, at: reached });
  await state.confirmResolved();

  await using newRows = await SnapshotFile.open(newRowsPath);
  const isRewound = revision < (input.snapshot?.meta.revision ?? 0);
  const ttls = new Map(Array.from(state.leases(), ([id, { ttl }]) => [id, ttl]));
  const liveLeases = ttls.size;
  let keys = 0;
  const rows = compactedRows({
    files: input.snapshot === undefined ? [newRows] : [input.snapshot, newRows],
    revision: state.compactRevision,
    lastRevision: revision,
    onLiveKey: lease => {
      keys += 1;
      // etcd would keep the keys of a missing lease for ever.
      if (isRewound && lease !== 0n && !ttls.has(lease)) ttls.set(lease, ENDED_LEASE_TTL);
    },
    signal: workspace.signal,
  });
  const { uncertain } = replay;
  const carried = isBase
    ? [carriedRow({ alarms, membership: withMembers(membership, members), uncertain })]
    : [];
  const bytes = await writeNewFile(
    out,
    async (handle, path) => {
      const database = new DatabaseWriter(handle, { durability: 'durable' });
      await database.bucket(BucketName.Key, whileSpaceLasts(rows, workspace, dirname(out)));
      await database.bucket(BucketName.Lease, [leaseRows(ttls)]);
      await database.bucket(BucketName.Meta, [metaRows(state), carried]);
      await appendTrailer(path, handle, await finishDatabase(database, auth));
      return (await handle.stat()).size;
    },
    async ({ written, publish }) => {
      await publish();
      return written;
    },
  );
  return {
    timeline,
    index: resolved.index,
    endedLeases: isRewound ? ttls.size - liveLeases : undefined,
    revision,
    arrival: input.marks.arrivalOf(resolved.index),
    clusterVersion: membership.clusterVersion,
    voters: [...membership.members.values()].filter(({ isLearner }) => !isLearner),
    bytes,
    keys,
    leases: ttls.size,
    users: auth.users.size,
    roles: auth.roles.size,
    uncertain,
  };
}

/** Bounds the entries that lead to a position. A revision ends before the next base. */
function lastIndexFor({ kind, at }: Position, { bases }: Timeline): number | undefined {
  return kind === 'index' ? at : bases.find(({ revision }) => revision > at)?.index;
}

function leaseRows(ttls: ReadonlyMap<bigint, number>): Element[] {
  return [...ttls]
    .sort(([a], [b]) => (BigInt.asUintN(64, a) < BigInt.asUintN(64, b) ? -1 : 1))
    .map(([id, ttl]) => leaseRow(id, ttl));
}

function withMembers(membership: MembershipState, members?: readonly Member[]): MembershipState {
  if (members === undefined) return membership;
  const byId = new Map(members.map(member => [member.id, member]));
  return { ...membership, members: byId, removed: new Set() };
}

function metaRows({ resolved, compactRevision }: State): Element[] {
  const compaction = compactRevision < 0 ? [] : ['finishedCompactRev', 'scheduledCompactRev'];
  return [
    uint64Row('consistent_index', resolved.index),
    ...compaction.map(name => elementOf(Buffer.from(name), encodeRevision(compactRevision))),
  ];
}

async function* whileSpaceLasts<Batch>(
  batches: AsyncIterable<Batch>,
  workspace: Workspace,
  dir: string,
): AsyncGenerator<Batch> {
  for await (const batch of batches) {
    await workspace.keepSpace(dir);
    yield batch;
  }
}
