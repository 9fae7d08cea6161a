import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { isSuccessor } from '../../base/util/successor-id.ts';
import { hasUrl } from './source-members.ts';

/*
 * Under --ha, the instances of a pair take turns at running a single learner. The learner record, a
 * key at the destination, says which instance used it last and lists all instances' peer URLs. Its
 * `fruitless` field counts the consecutive new learners that never caught up. This file makes the
 * decision; shared-learner.ts carries it out.
 */

/** The fields of mirror mode's learner record (mirror/ha/learner-record.ts) that the plan uses. */
interface LearnerRecord {
  readonly instanceId: string;
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
  readonly handOver: Position | undefined;
  readonly fruitless: number;
  readonly promoted?: bigint | undefined;
}

/** What a newly active instance needs to know to choose its learner. */
export interface LearnerFacts {
  readonly record: LearnerRecord | undefined;
  /** All members of the source. */
  readonly members: readonly Member[];
  readonly instanceId: string;
  /** This instance's peer URLs. */
  readonly peerUrls: readonly string[];
  /** The other instances' peer URLs in replica mode, which has no learner record. */
  readonly otherUrls?: readonly string[];
  /** Returns true if the local log contains this entry. */
  readonly hasEntry: (index: number, term: number) => boolean;
  /**
   * A learner that cannot be resumed, because the leader expects it to have entries that the local
   * log lacks.
   */
  readonly lostLearnerId: bigint | undefined;
}

interface LearnerPlan {
  /** The learner to resume, or undefined to add a new one. */
  readonly keep: bigint | undefined;
  /** Learners left behind by instances of this pair. */
  readonly remove: readonly bigint[];
  /**
   * A learner that was promoted to voter and removed itself. After that, only an operator may add
   * another.
   */
  readonly promoted: bigint | undefined;
  /**
   * Backoff before adding a new learner, so that learners that never catch up do not churn the
   * source's membership.
   */
  readonly delayMs: number;
}

const BACKOFF = { firstMs: 1_000, maxMs: 60_000 };

/**
 * Decides which learner a newly active instance uses. An instance may resume a learner only if it
 * has every entry that the learner acknowledged, because leaders from etcd 3.6 on never resend
 * those. A member is removed only if it is a learner and all its peer URLs belong to this pair's
 * instances, or its ID shows that one of them added it.
 *
 * Throws SEAT_PROMOTED if another instance's learner is now a voter: removing a voter is the
 * operator's decision.
 */
export function planLearner(facts: LearnerFacts): LearnerPlan {
  const { record, members, peerUrls } = facts;
  const pairUrls = [...(record?.peerUrls ?? facts.otherUrls ?? []), ...peerUrls];
  const pairMembers = members.filter(
    member =>
      isSuccessor(member.id, record?.memberId) ||
      (member.peerUrls.length > 0 && member.peerUrls.every(url => hasUrl(pairUrls, url))),
  );
  for (const member of pairMembers) refuseEtcdServer(member);
  // A learner that lacks one of this instance's URLs is replaced, so that the members dial that too.
  const isAtOwnUrls = (member: Member): boolean =>
    member.peerUrls.every(url => hasUrl(peerUrls, url)) &&
    (!member.isLearner || peerUrls.every(url => hasUrl(member.peerUrls, url)));
  const keep = pairMembers.find(member => isAtOwnUrls(member) && canResume(member.id, facts));
  const others = pairMembers.filter(member => member.id !== keep?.id);
  const voter = others.find(member => !member.isLearner);
  if (voter !== undefined) {
    const id = voter.id.toString(16);
    const endpoints = members.flatMap(({ isLearner, clientUrls }) => (isLearner ? [] : clientUrls));
    const command = `etcdctl member remove ${id} --endpoints=${shellQuote(endpoints.join())}`;
    // A source that had one member cannot commit anything without its second voter, not even that
    // voter's removal.
    const restartAdvice = `restart the instance at ${voter.peerUrls.join(', ')} with its data directory`;
    const text = `learner ${id} of another instance was promoted to voter, and no process is voting for it: ${restartAdvice}; or, if the primary has a leader, run \`${command}\``;
    throw new SyncerError('SEAT_PROMOTED', text, { command });
  }
  const failedAttempts = keep === undefined ? (record?.fruitless ?? 0) : 0;
  const delayMs = backoffMs(failedAttempts, BACKOFF);
  // An earlier promotion to voter no longer blocks anything if a learner with one of the pair's
  // URLs exists: an operator must have added it deliberately since then.
  const promoted = pairMembers.length === 0 ? record?.promoted : undefined;
  return { keep: keep?.id, remove: others.map(({ id }) => id), promoted, delayMs };
}

/** Returns true if the local log has every entry that this learner ever acknowledged. */
function canResume(memberId: bigint, facts: LearnerFacts): boolean {
  const { record, instanceId, hasEntry, lostLearnerId } = facts;
  if (memberId === lostLearnerId) return false;
  // No instance has recorded using this learner: it was added manually, or dates from running a
  // single instance.
  if (record === undefined || record.memberId !== memberId) return true;
  if (record.instanceId === instanceId) return true;
  return record.handOver !== undefined && hasEntry(record.handOver.index, record.handOver.term);
}

/**
 * Throws CONFIG_INVALID for a member with client URLs. etcd-syncer's learner never has any, so such
 * a member is a real etcd server. Mistaking it for the learner would impersonate it, and then
 * remove it as a promoted learner.
 */
export function refuseEtcdServer({ id, peerUrls, clientUrls }: Member): void {
  if (clientUrls.length === 0) return;
  throw new SyncerError(
    'CONFIG_INVALID',
    `${peerUrls.join(', ')} belongs to member ${id.toString(16)}, which is an etcd server: set --initial-advertise-peer-urls to an address of this host`,
  );
}
