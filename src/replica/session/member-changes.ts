import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isAddedVirtual } from '../../base/model/virtual-members.ts';
import { pause } from '../../base/util/pause.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { RunContext } from '../../config/context.ts';
import { onAllPaths } from '../../config/virtual-urls.ts';
import { decodeConfChange, encodeAddition, encodeUpdate } from '../../etcd/wire/conf-change.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { hasUrl, newMemberId, ownMember } from '../../learner/membership/source-members.ts';
import { formatId, type PeerHttp } from '../../transport/peer-http.ts';
import { markedMember } from '../member-lists/learner-mark.ts';
import {
  membersOf,
  newAddedVirtual,
  type StandbyCluster,
  sharesIdSuffix,
  snapshotMembers,
} from '../member-lists/standby-cluster.ts';
import { encodeName } from '../core/claim.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import {
  decodeMemberChange,
  encodeChangeRejection,
  encodeLearnerPromotion,
  type MemberChange,
  nextChangeStep,
  nextRetirementStep,
  withChange,
  withChangesUpTo,
} from '../core/member-change.ts';
import type { StandbyMembers } from '../observe/standby-members.ts';
import { findOwners, findSurplus, offeredUrls } from '../observe/virtual-members.ts';
import type { PromoteResponse } from '../peer/routes.ts';
import type { StandbyNode } from './standby-node.ts';

/** How long a request waits for earlier ones, and for members. etcdctl gives up after 5 s. */
const WAIT_MS = 4_000;
const RETRY_MS = 100;
const MAX_QUEUED = 16;
const BUSY = 'earlier membership changes are still in progress; try again later';

interface MemberChangesParts {
  readonly node: StandbyNode;
  readonly members: StandbyMembers;
  readonly http: PeerHttp;
  readonly sourceId: bigint;
  readonly sourceMembers: () => readonly Member[];
  /** Aborted when the session ends. */
  readonly signal: AbortSignal;
}

/**
 * Carries out `etcdctl member add`, `remove`, `update` and `promote` at the standby, one at a time.
 * core/member-change.ts chooses the steps.
 */
export class MemberChanges {
  readonly #context: RunContext;
  readonly #parts: MemberChangesParts;
  readonly #queue = new SerialQueue();
  #queued = 0;
  /** The virtual member that this session has named after its learner, or is naming. */
  #markedId: bigint | undefined;

  constructor(context: RunContext, parts: MemberChangesParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** True while the session's membership may be about to change. */
  get isBusy(): boolean {
    return this.#queued > 0 || this.#parts.members.isOutdated;
  }

  /** Brings the session's membership up to date, so that an operation can follow a change at once. */
  async settle(): Promise<void> {
    const { node, members } = this.#parts;
    await node.stepped.until(() => this.#queued === 0, { timeoutMs: WAIT_MS });
    const mayDiffer = members.isOutdated || this.#cluster.nonVoters !== undefined;
    if (mayDiffer && node.servesReads) await members.confirm();
  }

  /**
   * Returns the list to store in a snapshot at `index`. If most members need one, they cannot confirm
   * the last changes, which may be an earlier session's. The snapshot must not undo those: etcd panics
   * at the attributes of a member that it does not know.
   */
  async listForSnapshot(index: number): Promise<readonly Member[]> {
    const { node, members } = this.#parts;
    const listed = await members.forSnapshot();
    const unconfirmed = node.leader.changes.filter(each => each.index > members.confirmedIndex);
    return withChangesUpTo(listed, unconfirmed, index);
  }

  /**
   * Gives the leading virtual member its URLs on the other paths, if it lacks them. The members
   * forward their clients' keepalives there. Never rejects.
   */
  async advertiseAllPaths(): Promise<void> {
    const { config, logger } = this.#context;
    const { node, members } = this.#parts;
    const [leader] = this.#cluster.virtual;
    const peerUrls = [...new Set(leader.peerUrls.flatMap(url => onAllPaths(config, url)))].sort();
    if (peerUrls.length === leader.peerUrls.length || this.isBusy || !node.servesReads) return;
    this.#queued += 1;
    try {
      await this.#queue.run(async () => {
        await this.#commit(encodeUpdate({ ...leader, peerUrls }, this.#requestId()));
        await members.confirm();
      });
      logger.info({ urls: peerUrls }, 'the leading virtual member now has a URL on each path');
    } catch (error) {
      logger.debug({ reason: errorText(error) }, "could not add to a virtual member's URLs");
    } finally {
      this.#queued -= 1;
    }
  }

  /**
   * Makes the standby remember the session's learner (../member-lists/learner-mark.ts). A promotion's mark
   * may rename the same member, so this must not follow one. Never rejects.
   */
  async markLearner(learnerId: bigint): Promise<void> {
    const { node, sourceId } = this.#parts;
    if (this.isBusy || !node.servesReads || node.requests.isHoldingWrites) return;
    const marked = markedMember(snapshotMembers(this.#cluster, sourceId), sourceId, learnerId);
    if (marked === undefined || marked.id === this.#markedId) return;
    this.#markedId = marked.id;
    try {
      await this.#commit(encodeName(marked, this.#requestId()), EntryType.Normal);
    } catch (error) {
      this.#markedId = undefined;
      this.#context.logger.debug({ reason: errorText(error) }, 'could not record the learner');
    }
  }

  /** Handles a ConfChange that a member has proposed. Never rejects. */
  async propose(data: Uint8Array): Promise<void> {
    const { node, signal } = this.#parts;
    const change = decodeMemberChange(data);
    const reason = typeof change === 'string' ? change : await this.#enqueue(change, data);
    if (reason === undefined || signal.aborted) return;
    this.#context.errors.report(refused(`membership change rejected: ${reason}`));
    const rejection = encodeChangeRejection(data, this.#cluster.virtual[0].id);
    if (rejection !== undefined) node.addChanges([rejection]);
  }

  /** Never rejects. Tools repeat the request until the learner is ready, so a refusal is no error. */
  async promote(memberId: bigint): Promise<PromoteResponse> {
    const data = encodeLearnerPromotion(memberId, this.#requestId());
    const change = { kind: 'promote', memberId, peerUrls: [] } as const;
    const reason = await this.#enqueue(change, data);
    const listed = membersOf(this.#cluster);
    if (reason === undefined) return withChange(listed, change);
    this.#context.logger.info({ member_id: formatId(memberId), reason }, 'member was not promoted');
    const member = listed.find(({ id }) => id === memberId);
    if (member?.isLearner || this.#parts.members.isOutdated) return 'not ready';
    return member === undefined ? 'not found' : 'not a learner';
  }

  get #cluster(): StandbyCluster {
    return this.#parts.members.cluster;
  }

  /** Returns the reason if the change was not committed. */
  async #enqueue(change: MemberChange, data: Uint8Array): Promise<string | undefined> {
    if (this.#queued >= MAX_QUEUED) return BUSY;
    const deadlineMs = performance.now() + WAIT_MS;
    this.#queued += 1;
    const reason = await this.#queue
      .run(() => this.#run(change, data, deadlineMs))
      .then(() => undefined, errorText);
    this.#queued -= 1;
    return reason;
  }

  async #run(change: MemberChange, data: Uint8Array, deadlineMs: number): Promise<void> {
    const { node, members, signal } = this.#parts;
    const { leader } = node;
    const { commit } = leader;
    const isInSync = ({ id, name }: Member): boolean =>
      name !== '' &&
      leader.isFollowing(id) &&
      leader.members.some(each => each.id === id && each.match >= commit);
    if (performance.now() >= deadlineMs) throw refused(BUSY);
    const isRetirement = await this.#retiresInstance(change);
    // A process that has missed a switchover takes the standby for the source, and tries to join it.
    const learnerUrls = await members.learnerUrls();
    for (;;) {
      this.#requireReplicating();
      await members.confirm();
      const step = isRetirement
        ? nextRetirementStep(this.#cluster)
        : nextChangeStep(change, this.#cluster, isInSync);
      if (step.kind === 'refuse') throw refused(step.reason);
      if (step.kind === 'conflict') return this.#answerConflict(change, data);
      this.#requireUsable(change, learnerUrls);
      if (step.kind === 'apply') return await this.#apply(change, data);
      if (step.kind === 'add-virtual') await this.#addVirtual();
      else if (step.kind === 'erase-name')
        await this.#commit(
          encodeName({ ...step.member, name: '' }, this.#requestId()),
          EntryType.Normal,
        );
      else if (performance.now() < deadlineMs) await pause(RETRY_MS, signal);
      else throw refused(step.reason);
    }
  }

  /** True for the removal of a stopped instance's virtual member. If it returns, it enrols again. */
  async #retiresInstance({ kind, memberId }: MemberChange): Promise<boolean> {
    const { http, signal } = this.#parts;
    const position = this.#cluster.virtual.findIndex(({ id }) => id === memberId);
    if (kind !== 'remove' || position < 1 || !this.#context.config.managesStandby) return false;
    return (await findOwners(this.#context, http, this.#cluster, signal))[position] === undefined;
  }

  #requireUsable({ kind, memberId, peerUrls }: MemberChange, learnerUrls: readonly string[]): void {
    const { config } = this.#context;
    const ownUrls = [...offeredUrls(config, this.#cluster), ...learnerUrls];
    if (peerUrls.some(url => hasUrl(ownUrls, url)))
      throw refused('etcd-syncer itself listens at that peer URL');
    const isNew = kind === 'add' || kind === 'add-learner';
    if (isNew && config.forwardWrites && sharesIdSuffix(memberId, this.#parts.sourceMembers()))
      throw refused("the new ID ends like a primary member's: repeat the command to get another");
  }

  async #apply({ kind, memberId }: MemberChange, data: Uint8Array): Promise<void> {
    const { logger } = this.#context;
    const { members, signal } = this.#parts;
    const isListed = membersOf(this.#cluster).some(({ id }) => id === memberId);
    logger.info({ change: kind, member_id: formatId(memberId) }, "changing the standby's members");
    if (kind === 'add' || kind === 'add-learner') this.#publishNames();
    await this.#commit(data);
    try {
      await members.confirm();
      if (kind === 'remove' && isListed) await this.#removeSurplus();
    } catch (error) {
      // The next poll finds the change, and spare virtual members are harmless.
      if (!signal.aborted)
        logger.warn({ reason: errorText(error) }, 'could not follow up on a membership change');
    }
  }

  async #addVirtual(): Promise<void> {
    const { config, logger } = this.#context;
    const listed = membersOf(this.#cluster);
    const url = offeredUrls(config, this.#cluster).find(each => !ownMember(listed, [each]));
    if (url === undefined)
      throw refused(
        'the standby needs another virtual member, and this instance has no free URL for one: widen --virtual-member-ports, or add a URL to --standby-listen-peer-urls if that overrides it (to --switchover-listen-peer-urls while the direction is reversed), and restart etcd-syncer',
      );
    const member = newAddedVirtual(this.#parts.sourceId, url);
    logger.info({ member_id: formatId(member.id), url }, 'adding a virtual member to the standby');
    await this.#commit(encodeAddition(member, this.#requestId()));
  }

  /**
   * etcd 3.5 may forget the name that a member was added with, and etcdctl needs it to print the
   * --initial-cluster. A name for an unknown member would make etcd panic, so it is not sent earlier.
   */
  #publishNames(): void {
    const { node, sourceId } = this.#parts;
    const added = snapshotMembers(this.#cluster, sourceId).filter(isAddedVirtual);
    this.#requireReplicating();
    node.add(...added.map(member => encodeName(member, this.#requestId())));
  }

  async #removeSurplus(): Promise<void> {
    const { members, http, signal } = this.#parts;
    for (const { id } of await findSurplus(this.#context, http, this.#cluster, signal)) {
      this.#context.logger.info({ member_id: formatId(id) }, 'removing a spare virtual member');
      await this.#commit(encodeRemoval(id, this.#requestId()));
      await members.confirm();
    }
  }

  /**
   * Makes the client get etcd's "Peer URLs already exists". The removal is for a member that replays
   * these entries on a later snapshot, in which the URL is free.
   */
  #answerConflict({ peerUrls }: MemberChange, data: Uint8Array): void {
    const member = { id: newMemberId(), name: '', peerUrls, clientUrls: [], isLearner: true };
    this.#parts.node.addChanges([
      encodeAddition(member, decodeConfChange(data).id),
      encodeRemoval(member.id, this.#requestId()),
    ]);
  }

  async #commit(data: Uint8Array, type: number = EntryType.ConfChange): Promise<void> {
    this.#requireReplicating();
    if (!(await this.#parts.node.commit(data, type)))
      throw refused("etcd-syncer has lost the standby's leadership: check the member list");
  }

  #requireReplicating(): void {
    const { node, signal } = this.#parts;
    signal.throwIfAborted();
    if (node.requests.isHoldingWrites) throw refused('a promotion or switchover is in progress');
    if (node.isWithholdingHeartbeats) throw refused('the primary is unreachable');
  }

  #requestId(): bigint {
    return requestId(this.#cluster.virtual[0].id);
  }
}

function refused(text: string): SyncerError {
  return new SyncerError('STANDBY_CHANGE_REFUSED', text);
}
