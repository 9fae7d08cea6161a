import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import type { UndoEvidence } from '../../clusters/overwrite/evidence.ts';
import { findContradiction, findObjection, type Objection } from '../../clusters/overwrite/gate.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { OUTDATED_ACTION } from '../../server/status/verdict/outdated-verdict.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { type ClusterView, fetchMembers } from '../../transport/discovery.ts';
import { formatId, type PeerHttp } from '../../transport/peer-http.ts';
import {
  askMajority,
  confirmationOf,
  type MemberIdState,
  memberIdStateAt,
  sealOf,
} from '../virtual-members/removed-ids.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { isOwnLearner } from '../member-lists/standby-cluster.ts';
import { quorumOf } from '../core/adoption.ts';
import { type EndReason, isSameEndReason } from '../core/end-reason.ts';
import { wasLedSince } from '../core/terms.ts';
import { readAtAnyMember } from '../peer/any-member.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import {
  type PromotionKey,
  promotionKeyOf,
  tryDecodePromotionKey,
} from '../records/promotion-key.ts';
import {
  endReasonOf,
  type PendingUndo,
  type PromotionToUndo,
  type UndoRecord,
} from '../records/undo-record.ts';
import { requirePeerUrls } from './members.ts';
import { askWasLed } from './raft-state.ts';

/* Asks the standby whether it still holds the data of a promotion, for the guard before an undo. */

/** The peer ports suffice, so a failover does not wait long for the client ports. */
const KEYS_TIMEOUT_MS = 3_000;

export interface UndoTarget {
  readonly promotion: PromotionToUndo;
  readonly endReason: EndReason;
  /** The undo that has begun, and may have added its virtual members. */
  readonly pending: PendingUndo | undefined;
}

interface Keys {
  readonly term: number;
  readonly promotionKey: PromotionKey | undefined;
  /** The epoch of its primary record, if that names the standby. It is at least the record's Unix time. */
  readonly primaryEpoch: number | undefined;
}

interface Findings extends UndoEvidence {
  /** True if the removed ID is gone, and either a restore or a seeding may have erased it. */
  readonly mayBeRestored: boolean;
}

export function undoTargetOf(
  promotion: PromotionToUndo,
  record: UndoRecord | undefined,
): UndoTarget {
  return { promotion, endReason: endReasonOf(record), pending: record?.pending };
}

/**
 * Throws unless a majority of the standby's members responds, with the expected cluster ID. The code
 * is PEER_CLUSTER_MISMATCH if none does, and another cluster responds at most of their URLs.
 */
export async function readUndoEvidence(context: Context, target: UndoTarget): Promise<Findings> {
  const { config, logger } = context;
  const { promotion, endReason, pending } = target;
  const urls = await requirePeerUrls(context, promotion.standby, pending?.real);
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const { http, tls: peerTls } = peers;
  const { members: listed } = await Promise.any(
    urls.map(url => listStandbyAt(http, url, promotion.standby)),
  ).catch(({ errors }: AggregateError) => {
    const replaced = errors.filter(each => toSyncerError(each).code === 'PEER_CLUSTER_MISMATCH');
    const code =
      replaced.length >= quorumOf(urls.length) ? 'PEER_CLUSTER_MISMATCH' : 'STANDBY_UNREACHABLE';
    throw new SyncerError(code, errors.map(errorText).join('; '));
  });
  const isOfUndo = ({ id }: Member): boolean =>
    pending?.virtual.some(own => own.id === id) === true;
  const members = listed.filter(
    each => hasPublished(each) && !(each.isLearner || isVirtual(each) || isOfUndo(each)),
  );
  const ports = new PeerPorts(http, promotion.standby, logger);
  const stateOfId = async (id: bigint | undefined): Promise<MemberIdState | undefined> =>
    id === undefined ? undefined : await askMajority(members, at => memberIdStateAt(ports, at, id));
  const holderAt = async (member: Member): Promise<UndoEvidence['heldBy']> => {
    const list = await ports.listAt(member);
    if (list.some(isOfUndo)) return 'this-undo';
    return list.some(isVirtual) ? 'another' : undefined;
  };
  const removedId = promotion.removedId ?? (await findRemovedId(config.dataDir, endReason));
  const [heldBy, leader, seal, confirmation] = await Promise.all([
    askMajority(members, holderAt),
    stateOfId(removedId),
    stateOfId(endReason.kind === 'rehearsal' ? sealOf(endReason.startedMs) : undefined),
    stateOfId(pending && confirmationOf(pending.startedMs)),
  ]);
  const clientPorts = { members, http, peerTls };
  // A cluster with virtual members may have no leader to read from.
  const keys = heldBy ? undefined : await readKeys(context, clientPorts, promotion);
  // A later adoption can reuse the ID, and an earlier release promoted without a seal.
  const isInconclusive =
    wasLedSince(promotion.term, keys?.term ?? 0) || (await hasSyncerLearner(config, listed));
  // A seeding raises the term. If the removed ID is gone without that, the members were erased or
  // restored.
  const lacksRemoval =
    endReason.kind === 'rehearsal' && (leader === 'unknown' || leader === 'listed');
  let wasLed = keys && keys.term >= promotion.term;
  if (lacksRemoval && !(heldBy && pending))
    wasLed ??= await askWasLed(context, clientPorts, promotion.term);
  // A member that starts without a leader serves no client port. An undo would have used new IDs.
  if (leader === 'listed' && pending === undefined) wasLed ??= false;
  const isRebuilt = lacksRemoval && wasLed === false;
  const current = keys && isRebuilt ? writtenSince(keys, endReason.startedMs) : keys;
  // From here on, the undo may have erased the removed ID itself.
  const mayHaveSeeded =
    heldBy === 'this-undo' && (pending?.step === 'seeding' || pending?.step === 'rolling-back');
  const isLossExplained = mayHaveSeeded || isRebuilt || confirmation === 'removed';
  return {
    kind: 'undo',
    clusterId: promotion.standby,
    undoes: endReason.kind,
    recordedPromotion:
      seal === 'listed' || seal === 'removed'
        ? 'other-promotion'
        : comparePromotionKey(current?.promotionKey, target),
    ...(leader === 'unknown' && !isLossExplained && { memberRemoval: 'erased' }),
    ...(leader === 'removed' && !isInconclusive && { memberRemoval: 'present' }),
    // Restored disks bring back former virtual members, which the plan reports.
    heldBy: isRebuilt ? undefined : heldBy,
    isPrimary: current && current.primaryEpoch !== undefined,
    mayBeRestored: wasLed === undefined && heldBy === undefined,
  };
}

/** The guard's part in a plan. A `missingProof` blocks it unless the operator gives --cluster-id. */
export async function guardUndo(
  context: Context,
  target: UndoTarget,
): Promise<{
  readonly blocker?: string;
  readonly missingProof?: string;
  readonly failure?: string;
}> {
  try {
    // The undo of a real promotion always needs --cluster-id.
    const isReal = target.endReason.kind === 'promotion';
    const objection = findObjection(await readUndoEvidence(context, target), isReal);
    if (objection === undefined) return {};
    const text = describeObjection(objection, target.promotion, isReal);
    return objection.kind === 'unproven' ? { missingProof: text } : { blocker: text };
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    return { failure: `the standby cannot be identified: ${error.message}` };
  }
}

/** True only if the standby shows a later operation. Damage, or a failure to read it, shows none. */
export async function hasMovedOn(context: Context, target: UndoTarget): Promise<boolean> {
  try {
    const found = await readUndoEvidence(context, target);
    const memberRemoval = found.mayBeRestored ? undefined : found.memberRemoval;
    return findContradiction({ ...found, memberRemoval }) !== undefined;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    context.logger.debug({ reason: error.message }, 'could not read the standby');
    return false;
  }
}

/** Adds what the operator can do. */
export function describeObjection(
  { kind, reason }: Objection,
  { standby }: PromotionToUndo,
  isRealPromotion: boolean,
): string {
  const undo = isRealPromotion ? 'promote --undo' : 'rehearse --end';
  if (kind === 'primary') return reason;
  if (kind === 'outdated') return `${reason}. ${OUTDATED_ACTION}`;
  return `${reason}. If no client depends on it, discard its data with \`etcd-syncer ${undo} --cluster-id=${formatId(standby)}\`, or fail over with \`etcd-syncer promote --accept-loss --cluster-id=${formatId(standby)}\``;
}

async function listStandbyAt(http: PeerHttp, url: string, standby: bigint): Promise<ClusterView> {
  const view = await fetchMembers(http, url);
  if (view.clusterId === standby) return view;
  const text = `the standby was cluster ${formatId(standby)}, but ${url} now leads to cluster ${formatId(view.clusterId)}`;
  throw new SyncerError('PEER_CLUSTER_MISMATCH', text);
}

/** True if an etcd-syncer follows this cluster, as its source. Any other learner is a test's. */
async function hasSyncerLearner(config: Config, members: readonly Member[]): Promise<boolean> {
  const learners = members.filter(member => member.isLearner && !hasPublished(member));
  if (learners.length === 0) return false;
  const ofOthers = Object.values((await config.dataDir.learnerUrls.read()) ?? {}).flat();
  const urls = [...advertiseUrls(config), ...ofOthers];
  return learners.some(member => isOwnLearner(member) || isOwn(member, urls));
}

/** Earlier releases kept the ID only in the leader's record. */
async function findRemovedId(dataDir: DataDir, endReason: EndReason): Promise<bigint | undefined> {
  const summary = await readRecordSummary(dataDir.standby);
  return isSameEndReason(endReason, summary?.endReason) ? summary?.leader : undefined;
}

/** Drops the records of earlier operations, which a backup brings back. */
function writtenSince({ term, promotionKey, primaryEpoch = 0 }: Keys, sinceMs: number): Keys {
  const writtenMs =
    promotionKey &&
    (promotionKey.kind === 'rehearsal'
      ? promotionKey.startedMs
      : Date.parse(promotionKey.promotedAt));
  return {
    term,
    promotionKey: (writtenMs ?? 0) < sinceMs ? undefined : promotionKey,
    primaryEpoch: primaryEpoch < sinceMs ? undefined : primaryEpoch,
  };
}

function comparePromotionKey(
  key: PromotionKey | undefined,
  { promotion, endReason }: UndoTarget,
): UndoEvidence['recordedPromotion'] {
  if (key?.source !== promotion.source || key.standby !== promotion.standby) return undefined;
  if (key.kind === 'rehearsal') return isSameEndReason(key, endReason) ? 'same' : 'other-rehearsal';
  // The data directory does not say when a real promotion was made.
  return endReason.kind === 'promotion' ? undefined : 'other-promotion';
}

/** Returns undefined if they cannot be read: a test may have changed the login. */
async function readKeys(
  context: Context,
  options: ClientPortsOptions,
  { source, standby }: PromotionToUndo,
): Promise<Keys | undefined> {
  const { config, logger } = context;
  const read = async (client: EtcdClient): Promise<Keys> => {
    const store = new PrimaryStore(client, config.checkpointPrefix, {
      primary: standby,
      standby: source,
    });
    const { header, kvs } = await client.range({ key: promotionKeyOf(config) });
    const record = await store.read();
    return {
      term: toNumber(header?.raft_term),
      promotionKey: tryDecodePromotionKey(kvs[0]?.value ?? EMPTY_BYTES),
      primaryEpoch: record?.primary === standby ? record.epoch : undefined,
    };
  };
  try {
    return await readAtAnyMember(context, options, read, AbortSignal.timeout(KEYS_TIMEOUT_MS));
  } catch (error) {
    logger.debug({ reason: errorText(error) }, "could not read the standby's keys");
    return undefined;
  }
}
