import { warnOfLostLeases } from '../../client-apps/inherited-leases/lost-by-undo.ts';
import { isHistoryLost } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { diskSpaceShortage } from '../../base/util/files.ts';
import { required } from '../../base/util/required.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { isWildcard } from '../../config/values.ts';
import { onAllPaths } from '../../config/virtual-urls.ts';
import { describeDivergence } from '../../promotion/undo.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { refuseOtherSource } from '../../learner/membership/learner-member.ts';
import { requireKnownLearner } from '../../learner/membership/source-access.ts';
import { listMembers, newMemberId } from '../../learner/membership/source-members.ts';
import { saveWarnings } from '../../old-source/save-rehearsal.ts';
import { readDivergence } from '../../storage/data-dir/divergence.ts';
import { discover, STRAGGLER_MS } from '../../transport/discovery.ts';
import { formatId } from '../../transport/peer-http.ts';
import { MemberClients } from '../virtual-members/member-clients.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { undoName } from '../member-lists/undo-mark.ts';
import { quorumOf } from '../core/adoption.ts';
import { termLimitAfter } from '../core/claim.ts';
import type { EndReason } from '../core/end-reason.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { countLastingWatchers } from '../promote/lasting-watchers.ts';
import { RESTART_AFTER_UNDO } from '../promote/rehearsed-watches.ts';
import type { PendingUndo, PromotionToUndo } from '../records/undo-record.ts';
import { newMarkedId } from '../requests/write-hold.ts';
import { logInAtDestination } from '../adopt/destination.ts';
import { problemOf } from '../switchover/plan.ts';
import {
  adviseOnReplacedStandby,
  describeExtra,
  findExtras,
  requireLeader,
  requireMembers,
  requirePeerUrls,
} from './members.ts';
import { describeAbsent, describeLockedOut, findFull } from './shrink.ts';

/* Plans an undo without changing either cluster. */

const NOT_READY = 'the standby is not ready: ';
const WITHOUT_BASE =
  "This instance has no copy of the primary's earlier data, so use another one. Otherwise stop etcd-syncer, and either keep the rehearsal's data with `etcd-syncer promote --accept-loss --standby-only --accept-incomplete`, or discard it with `etcd-syncer reset --force` and `etcd-syncer adopt`";
const RESTORE_LOGIN =
  "If a client has changed the logins there, restore the password and the root role of etcd-syncer's user, or disable authentication";

export interface UndoRequest {
  readonly promotion: PromotionToUndo;
  readonly undoes: EndReason['kind'];
  /** A failover needs neither the source, nor every member, nor the standby's clients to have left. */
  readonly isFailover: boolean;
  /** True if this instance could seed the standby without the source. */
  readonly hasBase: boolean;
  /** The other instances that watch the promoted cluster for its archive. They stop once the undo begins. */
  readonly otherRecorders?: number;
  /** The undo that this one continues. The standby may then have no leader. */
  readonly interrupted: PendingUndo | undefined;
  readonly signal: AbortSignal;
}

export interface CheckedUndo {
  /** undefined if the standby could not be inspected, which is a blocker. */
  readonly adoption: Pick<PendingUndo, 'real' | 'extras' | 'virtual' | 'termLimit'> | undefined;
  /** The standby's, if it was read. */
  readonly revision?: number | undefined;
  /** True if a rehearsal has to end without the source, which has lost its history. */
  readonly isDiverged?: boolean;
  /** The watchers that the undo leaves open, after --skip-compaction. The operator has to accept that. */
  readonly openWatchers?: number;
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
}

type Goal = Pick<UndoRequest, 'promotion' | 'undoes' | 'isFailover'>;

interface Membership extends Pick<PendingUndo, 'real' | 'virtual'> {
  readonly extras: readonly Member[];
  /** The real members that respond. */
  readonly responding: readonly Member[];
  /** False if it lacks a quorum until the undo has removed the extras. */
  readonly hasLeader: boolean;
}

export async function planUndo(context: Context, request: UndoRequest): Promise<CheckedUndo> {
  const { undoes, isFailover, interrupted } = request;
  let standby: CheckedUndo = { adoption: interrupted, blockers: [], warnings: [] };
  let divergence: string | undefined;
  const checkSource = (): Promise<void> =>
    proveSource(context, request).catch((error: unknown) => {
      const { code, message } = toSyncerError(error);
      if (undoes !== 'rehearsal' || !isHistoryLost(code)) throw error;
      if (!request.hasBase) throw new SyncerError(code, `${message}. ${WITHOUT_BASE}`);
      divergence = message;
    });
  const problems = await Promise.all([
    !isFailover && problemOf(checkSource, 'the primary cannot take over again: '),
    !interrupted &&
      problemOf(async () => {
        standby = await inspectStandby(context, request);
      }, NOT_READY),
    undoes === 'promotion' &&
      !context.config.join &&
      'the promotion has removed the learner: restart etcd-syncer with --join and --after-promote',
  ]);
  const blockers = problems.filter(problem => typeof problem === 'string');
  return {
    ...standby,
    isDiverged: divergence !== undefined,
    blockers: [...blockers, ...standby.blockers],
    warnings: [...(divergence ? [describeDivergence(divergence)] : []), ...standby.warnings],
  };
}

/** The part of the plan for /status: what blocks a rehearsal's undo even after its clients have left. */
export async function findDamage(
  context: Context,
  promotion: PromotionToUndo,
): Promise<string | undefined> {
  return await problemOf(async () => {
    using peers = await openPeerClient(standbyPeerSettings(context.config), context.logger);
    const request = { promotion, undoes: 'rehearsal', isFailover: false } as const;
    const { responding, hasLeader } = await inspectMembers(context, peers, request);
    using _ = hasLeader ? await logIn(context, peers, responding) : undefined;
  }, NOT_READY);
}

/** Names the members that a failover would leave full, for /status and the dry run. See shrink.ts. */
export async function warnOfRestarts(
  context: Context,
  promotion: PromotionToUndo,
): Promise<string | undefined> {
  using peers = await openPeerClient(standbyPeerSettings(context.config), context.logger);
  try {
    const request = { promotion, undoes: 'rehearsal', isFailover: true } as const;
    const { real, responding, hasLeader } = await inspectMembers(context, peers, request);
    const options = { members: responding, http: peers.http, peerTls: peers.tls };
    using clients = await MemberClients.openUnchecked(context, options);
    const full = await findFull(clients.all);
    if (full.length === 0) return undefined;
    const tryLogin = async (): Promise<void> => {
      using _ = await logInAtDestination(context, options);
    };
    const isLockedOut = hasLeader && (await problemOf(tryLogin, NOT_READY)) !== undefined;
    const absent = real.filter(member => !responding.includes(member));
    const warnings = [isLockedOut && describeLockedOut(full), describeAbsent(absent, true)];
    return warnings.filter(Boolean).join('; ') || undefined;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    context.logger.debug({ reason: error.message }, "could not check the standby's quota");
    return undefined;
  }
}

/** etcd cancels no watch when the revision falls, so its client would wait forever. */
export function describeOpenWatches(count: number): string {
  return `the standby has ${formatCountOf(count, 'watcher')}, which would silently miss changes when its revision falls: stop its clients first, including each grpc-proxy in front of it`;
}

/** Throws unless the source has a leader, continues the standby's history, and is no standby itself. */
export async function proveSource(
  context: Context,
  { promotion, signal }: Pick<UndoRequest, 'promotion' | 'signal'>,
): Promise<void> {
  const divergence = await readDivergence(context.config.dataDir);
  if (divergence !== undefined) throw divergence;
  using client = await sourceCluster(context).connect();
  await readHeader(client, FROM_KEY);
  const { clusterId, members } = await listMembers(client);
  refuseOtherSource({ clusterId: promotion.source }, clusterId);
  if (members.some(isVirtual))
    throw new SyncerError('ADOPTION_REFUSED', 'it has virtual members, so it is a standby itself');
  await requireKnownLearner(context, promotion.learner || undefined, signal);
}

async function inspectStandby(context: Context, request: UndoRequest): Promise<CheckedUndo> {
  const { config, logger } = context;
  const { promotion, undoes, isFailover } = request;
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const { responding, hasLeader, ...members } = await inspectMembers(context, peers, request);
  const blockers: string[] = [];
  const warnings = members.extras.map(
    each => `${describeExtra(each)} will be removed from the standby`,
  );
  const planWith = (term: number): CheckedUndo['adoption'] => ({
    ...members,
    termLimit: termLimitAfter(term),
  });
  // A failover does without the login, which a test may have changed. An undo tries it later.
  if (isFailover || !hasLeader) {
    warnings.push(...(await saveWarnings(config.dataDir.path, 0)));
    return { adoption: planWith(promotion.term), blockers, warnings };
  }

  using clients = await logIn(context, peers, responding);
  const { client } = required(clients.all[0], "a member's client");
  const ports = clients.all.map(({ port }) => port);
  const lasting = await countLastingWatchers(context, ports, request.signal);
  const watchers = Math.max(0, lasting - (request.otherRecorders ?? 0));
  if (watchers > 0 && !promotion.keepsHistory) blockers.push(describeOpenWatches(watchers));
  const databaseBytes = toNumber((await client.status()).dbSize);
  const shortage = await diskSpaceShortage(config.dataDir.path, databaseBytes);
  if (undoes === 'rehearsal')
    warnings.push(...(await saveWarnings(config.dataDir.path, databaseBytes)));
  else if (shortage)
    blockers.push(`the data directory has no room for the standby's data (${shortage})`);
  const { term, revision } = await readHeader(client, FROM_KEY);
  return {
    adoption: planWith(term),
    revision,
    openWatchers: promotion.keepsHistory ? watchers : 0,
    blockers,
    warnings: [
      ...warnings,
      ...(undoes === 'promotion' ? await warnOfLostLeases(context, client) : []),
      promotion.keepsHistory
        ? RESTART_AFTER_UNDO
        : "the standby returns to the primary's revisions: restart any client that has used it",
    ],
  };
}

/** Throws if the members do not allow the undo. */
async function inspectMembers(
  context: Context,
  peers: PeerClient,
  request: Goal,
): Promise<Membership> {
  const { promotion, undoes, isFailover } = request;
  const { config, logger } = context;
  const listed = await listStandby(context, peers, promotion);
  const ports = new PeerPorts(peers.http, promotion.standby, logger);
  const extras = undoes === 'rehearsal' ? await findExtras(ports, listed) : [];
  const real = listed.filter(member => !extras.includes(member));
  if (real.some(({ isLearner }) => isLearner))
    throw new SyncerError('ADOPTION_REFUSED', 'it has a learner: promote or remove that');
  const responding = await requireMembers(ports, real, !isFailover);
  const virtual = virtualMembers(config, request, real.length + 1);
  if (virtual.length <= real.length) {
    const text = `it has ${real.length} members, so it needs ${real.length + 1} virtual members: remove a member, or widen --virtual-member-ports or --standby-listen-peer-urls`;
    throw new SyncerError('ADOPTION_REFUSED', text);
  }
  const hasLeader = responding.length >= quorumOf(listed.filter(each => !each.isLearner).length);
  if (hasLeader) await requireLeader(ports, responding);
  return { real, extras, virtual, responding, hasLeader };
}

async function logIn(
  context: Context,
  { http, tls: peerTls }: PeerClient,
  members: readonly Member[],
): Promise<MemberClients> {
  return await logInAtDestination(context, { members, http, peerTls }).catch((cause: unknown) => {
    const text = `its data cannot be saved, because ${errorText(cause)}. ${RESTORE_LOGIN}`;
    throw new SyncerError('STANDBY_CLIENT_PORT', text, {}, { cause });
  });
}

async function listStandby(
  context: Context,
  { http }: PeerClient,
  { standby }: PromotionToUndo,
): Promise<readonly Member[]> {
  const urls = await requirePeerUrls(context, standby);
  const [view] = await discover(http, urls, STRAGGLER_MS).catch((cause: unknown) => {
    if (toSyncerError(cause).code !== 'SOURCE_UNREACHABLE') throw cause;
    const text = `no member responds at ${urls.join(', ')}: start the members`;
    throw new SyncerError('STANDBY_UNREACHABLE', text, {}, { cause });
  });
  const { clusterId, members } = required(view, "the standby's member list");
  const problem = [
    clusterId !== standby &&
      `it was cluster ${formatId(standby)}, but its URLs now lead to cluster ${formatId(clusterId)}. ${adviseOnReplacedStandby(standby)}`,
    members.some(isVirtual) &&
      `it has virtual members, so another instance has undone the promotion, or its disks were restored. Start that instance. If there is none, stop etcd-syncer, run \`etcd-syncer reset --force\` at every instance, and start it with --standby-peers=${urls.join(',')}. If the primary is lost, fail over instead, with --standby-only and those peers`,
  ].find(Boolean);
  if (problem) throw new SyncerError('ADOPTION_REFUSED', problem);
  return members;
}

/** Each instance gets its former URLs back. The first member leads, and so is this instance's. */
function virtualMembers(config: Config, request: Goal, count: number): Member[] {
  const { promotion, undoes } = request;
  const ownUrls = standbyAdvertiseUrls(config);
  const own = ownUrls.filter(url => !isWildcard(url)).map(url => onAllPaths(config, url).sort());
  const candidates = [...promotion.virtualUrls, ...own]
    .map(peerUrls => ({ id: 0n, name: '', peerUrls, clientUrls: [], isLearner: false }))
    .filter((each, i, all) => all.findIndex(other => isOwn(other, each.peerUrls)) === i);
  const first = candidates.find(member => isOwn(member, ownUrls));
  const ordered = [...(first ? [first] : []), ...candidates.filter(member => member !== first)];
  // A standby that has shrunk needs fewer members, but an instance without one cannot take over.
  const owners = ordered.map(each =>
    isOwn(each, ownUrls) ? '' : each.peerUrls[0]?.replace(/:\d+$/, ''),
  );
  const onePerOwner = ordered.filter((_, i) => owners.indexOf(owners[i]) === i);
  const kept = [...new Set([...onePerOwner, ...ordered])].slice(0, count);
  const firstId = undoes === 'rehearsal' ? newMarkedId() : newMemberId();
  return ordered
    .filter(each => kept.includes(each))
    .map((each, i) => ({
      ...each,
      id: firstId + BigInt(i),
      name: undoName(promotion.source, i),
    }));
}
