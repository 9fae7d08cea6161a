import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import { encodeAddition } from '../../etcd/wire/conf-change.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { quorumOf } from '../core/adoption.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { PromotionToUndo } from '../records/undo-record.ts';

/*
 * etcd remembers the IDs of the members that it has removed, and its peer ports reveal them without
 * a login or a leader. A promotion removes the virtual members, and a seeding empties the list of
 * removed IDs. So a removed ID proves that the cluster still has the promotion's data, and no
 * client of the standby can erase it.
 */

const REMOVAL_TIMEOUT_MS = 5_000;
const POLL_MS = 50;
const SEAL_ID_OFFSET = 0x5ea1n << 48n;
const CONFIRMATION_ID_OFFSET = 0x5ea2n << 48n;

export type MemberIdState = 'listed' | 'removed' | 'unknown';

export async function memberIdStateAt(
  ports: PeerPorts,
  member: Member,
  id: bigint,
): Promise<MemberIdState> {
  if ((await ports.listAt(member)).some(each => each.id === id)) return 'listed';
  return (await ports.hasRemoved(member, id)) ? 'removed' : 'unknown';
}

/**
 * Resolves as soon as a majority of the members gives the same answer, or else with undefined. A
 * single member may have slept through a seeding. Throws STANDBY_UNREACHABLE if too few respond.
 */
export async function askMajority<T>(
  members: readonly Member[],
  ask: (member: Member) => Promise<T>,
): Promise<T | undefined> {
  const quorum = quorumOf(members.length);
  const answers: T[] = [];
  return await new Promise((resolve, reject) => {
    const requests = members.map(async member => {
      const answer = await ask(member);
      answers.push(answer);
      if (answers.filter(each => each === answer).length >= quorum) resolve(answer);
    });
    void Promise.allSettled(requests).then(() => {
      if (answers.length >= quorum) return resolve(undefined);
      const text = `only ${answers.length} of ${members.length} members respond at their peer URLs`;
      reject(new SyncerError('STANDBY_UNREACHABLE', text));
    });
  });
}

/** Returns the promotion's first revision if a majority of the members has been seeded since. */
export async function findErasedPromotion(
  promotion: PromotionToUndo | undefined,
  { members, http }: ClientPortsOptions,
  logger: Logger,
): Promise<number | undefined> {
  if (promotion?.removedId === undefined) return undefined;
  const { standby, removedId, openRevision } = promotion;
  const ports = new PeerPorts(http, standby, logger);
  const state = await askMajority(members, member => memberIdStateAt(ports, member, removedId));
  return state === 'unknown' ? openRevision : undefined;
}

/** A member ID that is added and removed to record that this rehearsal became a real promotion. */
export function sealOf(rehearsalMs: number): bigint {
  return SEAL_ID_OFFSET + BigInt(rehearsalMs);
}

/**
 * A member ID that is added and removed to record that the operator has confirmed this undo. The
 * next seeding erases it.
 */
export function confirmationOf(undoMs: number): bigint {
  return CONFIRMATION_ID_OFFSET + BigInt(undoMs);
}

/**
 * Puts `id` on the cluster's list of removed members, by adding and removing a learner. Safe to
 * repeat. Rejects after a timeout, as when the cluster has no room for another learner.
 *
 * @param peerUrls those of a former virtual member, since the members dial them meanwhile
 */
export async function recordRemovedId(
  ports: PeerPorts,
  at: Member,
  id: bigint,
  peerUrls: readonly string[],
): Promise<void> {
  const learner = { id, name: '', peerUrls, clientUrls: [], isLearner: true };
  for (const deadline = AbortSignal.timeout(REMOVAL_TIMEOUT_MS); ; await pause(POLL_MS, deadline)) {
    const state = await memberIdStateAt(ports, at, id);
    if (state === 'removed') return;
    const data =
      state === 'listed'
        ? encodeRemoval(id, requestId(id))
        : encodeAddition(learner, requestId(id));
    await ports.tryPropose(at, [{ type: EntryType.ConfChange, term: 0, index: 0, data }]);
  }
}
