import { link, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Context, RunContext } from '../../config/context.ts';
import { databaseSizeFromMetrics } from '../../download/database-sizes.ts';
import { stageSnapshot, type VerifiedSnapshot } from '../../download/verified-snapshot.ts';
import { isComputed } from '../../history/replay/carried.ts';
import { openIntactBase } from '../../history/store/base-crc.ts';
import { RECEIVING_PREFIX } from '../../storage/snapshot/pending-snapshots.ts';
import { oldestMinorVersion } from '../member-lists/versions.ts';
import { awaitServing } from '../peer/catching-up.ts';
import { type ClientPort, ClientPorts, tryEachPort } from '../peer/client-ports.ts';
import { relabel } from '../seeding/relabel.ts';
import type { SnapshotOrigin } from '../seeding/seeder.ts';
import type { StandbyIdentity } from '../seeding/standby-database.ts';
import type { ReplicaSession } from '../session/session.ts';

/*
 * Until replication ends, a member's database differs from the source's only in the member list and
 * the log position: injected entries change no keys, leases, users or alarms. So if the history has no
 * base for a rehearsal, the first one is a seeding in reverse.
 */

/** Saves the first base. Returns a warning if only the source could supply it. */
export async function saveFirstBase(
  context: RunContext,
  session: ReplicaSession,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (await linkFromHistory(context, session)) return [];
  const { cluster, node, seeder } = session;
  const members = cluster.real.filter(({ id }) => node.leader.isFollowing(id));
  const reason =
    (await compareMembers(context, session, members).catch(errorText)) ??
    (await saveFromAny(context, session, members, signal));
  if (reason === undefined) return [];
  signal.throwIfAborted();
  const text = `no member of the standby could supply a snapshot (${reason}), so the primary has to send one`;
  context.logger.warn(text);
  await seeder.save();
  return [text];
}

/**
 * Returns false unless the log continues the history's newest base. The log keeps only recent
 * entries, which bounds how much the standby has to replay when the rehearsal ends.
 *
 * A base that etcd-syncer has computed must not replace real data while that is at hand. Equal hashes
 * would not prove it right: they cover no lease, no user, and no write that it has wrongly left out last.
 */
async function linkFromHistory(
  { history, logger }: RunContext,
  { options }: ReplicaSession,
): Promise<boolean> {
  const { log, snapshots } = options.storage;
  const file = join(snapshots.dir, `${RECEIVING_PREFIX}base.db`);
  try {
    const { base } = (await history?.latestBaseOf(log)) ?? {};
    const term = base && log.termAt(base.index);
    // The base at index 0 is an empty placeholder.
    if (!base?.index || term === undefined) return false;
    await link(base.path, file);
    await using snapshot = await openIntactBase(dirname(base.path), file);
    const { meta } = snapshot;
    // A trim may have been in progress.
    if (!meta.hasHash || base.index < log.base.index || (await isComputed(snapshot))) return false;
    const position = { index: base.index, term };
    await stageSnapshot(snapshots, { file, position, membership: undefined, rows: 0, meta });
    logger.info(position, "the rehearsal starts from the history's base");
    return true;
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not use the history's base for the rehearsal");
    return false;
  } finally {
    await rm(file, { force: true });
  }
}

/** The undo would copy one member's divergence to all, and only the source can say which is right. */
async function compareMembers(
  context: Context,
  session: ReplicaSession,
  members: readonly Member[],
): Promise<string | undefined> {
  if (members.length < 2) return undefined;
  return await session.hashes.findDisagreement(members, member =>
    catchUp(context, session, member),
  );
}

function catchUp(
  context: Context,
  { clientPorts, cluster, ended }: ReplicaSession,
  member: Member,
): Promise<void> {
  return awaitServing(context, { ...clientPorts, clusterId: cluster.clusterId }, member, ended);
}

/** Returns the reasons if every member has failed. */
async function saveFromAny(
  context: Context,
  session: ReplicaSession,
  members: readonly Member[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const reasons = new Set<string>();
  for (const member of members) {
    signal.throwIfAborted();
    try {
      await saveFrom(context, session, member, signal);
      return undefined;
    } catch (error) {
      reasons.add(errorText(error));
    }
  }
  return [...reasons].join('; ') || 'none is connected';
}

async function saveFrom(
  context: Context,
  session: ReplicaSession,
  member: Member,
  signal: AbortSignal,
): Promise<void> {
  const { clientPorts, seeder } = session;
  // The log may no longer have the entries that a lagging member has yet to apply.
  await catchUp(context, session, member);
  const convert = async (snapshot: VerifiedSnapshot): Promise<VerifiedSnapshot> => {
    const base = await relabel(snapshot, sourceIdentityOf(snapshot, session), signal);
    // A difference that was known earlier has refused the rehearsal.
    if (session.readiness.hasDifference)
      throw new SyncerError('STANDBY_DIFFERS', "its data differs from the primary's");
    return base;
  };
  using ports = new ClientPorts(context, clientPorts);
  await tryEachPort(await ports.findFor(member), (client, port) =>
    seeder.saveFromStandby({ client, sizes: sizesAt(port), signal }, convert),
  );
}

/** Returns the metadata that the source had when it held the data of a member's snapshot. */
function sourceIdentityOf(
  { meta }: VerifiedSnapshot,
  { node, log, link }: ReplicaSession,
): StandbyIdentity {
  const index = node.leader.sourceOf(meta);
  const term = index === undefined ? undefined : log.termAt(index);
  if (!meta.hasHash || index === undefined || term === undefined) {
    const text = `the standby's snapshot at index ${meta.index} is incomplete, or the local log does not continue it`;
    throw new SyncerError('STANDBY_SNAPSHOT_OLD', text);
  }
  const versions = [...link.versions, meta.membership.clusterVersion].filter(Boolean);
  const clusterVersion = `${oldestMinorVersion(versions)}.0`;
  return { members: link.members, clusterVersion, position: { index, term } };
}

/** The member keeps applying writes while it sends, so its quota is watched like the source's. */
function sizesAt(port: ClientPort): SnapshotOrigin['sizes'] {
  return {
    read: async () => {
      // A missed sample is made up for by the next.
      const size = await port.metrics().then(databaseSizeFromMetrics, () => undefined);
      return size === undefined ? [] : [size];
    },
  };
}
