import type { DisposableTempDir } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import { temporaryFolder } from '../../base/util/temporary-folder.ts';
import { formatCount } from '../../base/util/units.ts';
import type { Context } from '../../config/context.ts';
import {
  COST_OF_JUMP,
  MAX_JUMP,
  maxWrittenBump,
  planStandbyOnlySkip,
  type SkipEffect,
} from '../../promotion/skip-plan.ts';
import { type PromotionRequest, seenRevisionAt } from '../../promotion/types.ts';
import { SOURCE_WAS_FULL } from '../../etcd/alarms.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { peerHeaders } from '../../transport/peer-http.ts';
import { PEER_VERSION } from '../../transport/post-message.ts';
import {
  encodeFollowerMark,
  encodeStandbyOnlyMark,
  hasPromotionMark,
  type StandbyOnlyMark,
  standbyOnlyMarkIn,
} from '../member-lists/promotion-mark.ts';
import { encodeNoOp } from '../core/adoption.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import {
  clearNoSpace,
  nextRound,
  putAsRoot,
  skippingKey,
  skipRevisions,
  txnAsRoot,
} from '../core/skip-revisions.ts';
import { ClientPorts, type ClientPortsOptions, tryEachPort } from '../peer/client-ports.ts';
import { idsOf } from '../../clusters/differing-members.ts';
import { findDifferingMembers } from '../promote/differing-members.ts';
import { detectKubernetes, encodePrimaryTxn, nextStandbyEpoch } from '../promote/primary-entry.ts';
import { readRevisionAfter } from '../promote/standby-revision.ts';
import { encodePromotionKey, promotionKeyOf } from '../records/promotion-key.ts';
import { SnapshotSender } from '../seeding/snapshot-sender.ts';
import {
  effectOfJump,
  type ResetOutcome,
  WatchReset,
  warnOfReset,
} from '../seeding/watch-reset.ts';
import { Setback } from './attempts.ts';
import type { InterimLeader } from './interim-leader.ts';
import { namesOf, sourceIn, votersIn } from './members.ts';

export interface StandbyOnlySkip {
  readonly revisions: number;
  readonly hasSnapshot: boolean;
  readonly effect: SkipEffect | undefined;
}

export interface PreparationOptions {
  readonly leader: InterimLeader;
  readonly clientPorts: ClientPortsOptions;
  readonly request: PromotionRequest;
  /** Called before each mark is proposed. The first one is the point of no return. */
  readonly onMark: (mark: StandbyOnlyMark) => void;
  /** Called with what was really skipped. */
  readonly onSkipped: (skip: StandbyOnlySkip) => void;
  readonly warn: (text: string) => void;
}

/**
 * Does what has to precede the first write of a client: skips revisions, and cancels watches. Each
 * step is recorded in the member list before it is taken, and can be repeated by any process.
 */
export class StandbyPreparation {
  readonly #context: Context;
  readonly #options: PreparationOptions;
  readonly #leader: InterimLeader;
  readonly #keepsHistory: boolean;
  readonly #keepsWatches: boolean;
  #source = 0n;
  #commonRevision = 0;
  #hasLeftWatches = false;
  /** True if the skip has not reached the revision that a gateway has seen. */
  isBelowSource = false;

  constructor(context: Context, options: PreparationOptions) {
    this.#context = context;
    this.#options = options;
    this.#leader = options.leader;
    this.#keepsHistory = options.request.skipCompaction === true;
    this.#keepsWatches = this.#keepsHistory || options.request.keepWatches === true;
  }

  /** See `Hazards`. */
  get mayMislead(): boolean {
    return this.#keepsWatches || this.#hasLeftWatches;
  }

  /** Returns a member that has the whole log. */
  async run(): Promise<Member> {
    const leader = this.#leader;
    const { ports, real, remaining } = leader.channel.survey;
    // Until now, the lists may have lacked committed changes, the mark among them.
    const member = await leader.commit([encodeNoOp(this.#requestId())]);
    const listed = await ports.listAt(member);
    const voters = votersIn([listed]);
    if (voters.real.length !== real.length || voters.virtual.length !== remaining.length)
      throw new Setback('the members have changed');
    const mark = standbyOnlyMarkIn(listed);
    if (mark?.step === 'releasing') return member;

    const revision = await this.#readRevision(member);
    this.#source = sourceIn(listed);
    // An instance's promotion may have skipped revisions already.
    this.#commonRevision = mark?.commonRevision ?? (hasPromotionMark(listed) ? 0 : revision);
    if (mark === undefined) await leader.commit([this.#encodeMark('skipping')]);
    if (voters.unstarted !== undefined)
      await leader.commit(
        [encodeRemoval(voters.unstarted.id, this.#requestId())],
        EntryType.ConfChange,
      );
    const roles = { primary: ports.clusterId, standby: this.#source };
    const epoch = nextStandbyEpoch(this.#context, this.#options.clientPorts, roles);
    await this.#skipAndReset(revision, mark?.step === 'resetting');
    const { mayMislead, isBelowSource } = this;
    const [isKubernetes, differing] = await Promise.all([
      mayMislead && detectKubernetes(this.#context, this.#options.clientPorts, leader.signal),
      findDifferingMembers(this.#context, this.#options.clientPorts, leader.signal),
    ]);
    const outcome = { isFailover: true, differingMembers: idsOf(differing) };
    const record = { ...roles, epoch: await epoch, cause: 'promotion', ...outcome } as const;
    const hazards = { mayMislead, isKubernetes, isBelowSource };
    const txn = encodePrimaryTxn(this.#context.config.checkpointPrefix, record, hazards);
    // If the real members change during the removals, another virtual member may be the last to go.
    const others = voters.virtual.filter(({ id }) => id !== leader.channel.self.id);
    return await leader.commit([
      ...others.map(other => encodeFollowerMark(other, this.#source)),
      txnAsRoot(txn, this.#requestId()),
      this.#encodeMark('releasing'),
    ]);
  }

  async #skipAndReset(from: number, wasResetBegun: boolean): Promise<void> {
    const { request, onSkipped, warn } = this.#options;
    const base = this.#commonRevision || from;
    const seenRevision = seenRevisionAt(this.#source, request);
    const { written, jump } = planStandbyOnlySkip(base, request, seenRevision);
    let revision = await this.#writeKey([]);
    if (revision === from) revision = await this.#writeKey(await this.#findNoSpaceAlarms());
    const isWritable = revision > from;
    if (isWritable) revision = await this.#writeSkips(revision, base + written);
    else
      warn(
        'the standby rejects writes, so no revisions were skipped: check `etcdctl alarm list`, disarm the alarms, and restart all clients that cache revisions',
      );
    const target = base + written + jump;
    const remaining = jump > 0 ? Math.max(0, target - revision) : 0;
    if (remaining > 0)
      this.#context.logger.warn(
        `skipping ${formatCount(remaining)} revisions with a snapshot. ${COST_OF_JUMP}`,
      );
    const outcome = await this.#resetWatches(wasResetBegun, remaining);
    // An explicit --bump-revision is reached even without the snapshot.
    const mayWrite =
      isWritable && request.bumpMargin && request.bumpMargin <= maxWrittenBump(request);
    const writesRest = outcome.failure !== undefined && remaining > 0 && mayWrite;
    if (writesRest) await this.#writeSkips(revision, target);
    const plan = { jump: writesRest ? 0 : remaining, keepsHistory: this.#keepsHistory };
    const effect = effectOfJump(plan, outcome);
    const isShort = effect === 'falls-short';
    const reached = isShort ? revision : target;
    this.isBelowSource = reached < seenRevision;
    onSkipped({
      revisions: reached - base,
      hasSnapshot: plan.jump > 0 && !isShort,
      effect,
    });
    const warning = warnOfReset(plan, outcome);
    if (warning !== undefined) warn(warning);
  }

  /** Returns the revision afterwards. */
  async #writeSkips(from: number, target: number): Promise<number> {
    using task = startTask('skipping revisions', 'revisions', Math.max(2, target - from));
    const key = skippingKey(this.#context.config.checkpointPrefix);
    const options = {
      key,
      keepsHistory: this.#keepsHistory,
      sourceMembers: [],
      requestId: this.#requestId,
    };
    let revision = from;
    // At least once, because an earlier attempt may have ended before its compaction.
    do {
      const count = nextRound(Math.max(2, target - revision));
      await this.#leader.commit(skipRevisions({ count, revision, ...options }));
      revision += count;
      task.advance(count);
    } while (revision < target);
    return revision;
  }

  /** Returns the revision afterwards, which an alarm keeps from rising. */
  async #writeKey(alarmed: readonly bigint[]): Promise<number> {
    const { ports, remaining } = this.#leader.channel.survey;
    const value = encodePromotionKey({
      kind: 'promotion',
      source: this.#source,
      standby: ports.clusterId,
      promotedAt: new Date().toISOString(),
      commonRevision: this.#commonRevision,
      virtualUrls: remaining.flatMap(({ peerUrls }) => peerUrls),
    });
    const member = await this.#leader.commit([
      ...clearNoSpace({ sourceMembers: alarmed, requestId: this.#requestId }),
      putAsRoot(promotionKeyOf(this.#context.config), value, this.#requestId()),
    ]);
    return await this.#readRevision(member);
  }

  /** Returns the members that have raised one. A standby has only those of its source. */
  async #findNoSpaceAlarms(): Promise<readonly bigint[]> {
    using ports = new ClientPorts(this.#context, this.#options.clientPorts);
    try {
      const { errors } = await tryEachPort((await ports.find()).flat(), client => client.status());
      const ids = errors.flatMap(
        text => /memberID:\s*(\d{1,20})\s+alarm:\s*NOSPACE/.exec(text)?.[1] ?? [],
      );
      if (ids.length > 0) this.#options.warn(SOURCE_WAS_FULL);
      return ids.map(BigInt);
    } catch (error) {
      this.#options.warn(`could not read the standby's alarms: ${errorText(error)}`);
      return [];
    }
  }

  /** @param wasBegun true if an earlier attempt may have sent its snapshot */
  async #resetWatches(wasBegun: boolean, jump: number): Promise<ResetOutcome> {
    const { warn } = this.#options;
    const { channel, followers } = this.#leader;
    // A member that alone has installed that snapshot can only rejoin through a later one.
    const absent = channel.survey.real.filter(member => !followers.includes(member));
    const isRequired = wasBegun && absent.length > 0;
    // So may that of an instance's promotion, but its mark does not tell.
    const isAdvised = this.#commonRevision === 0 && absent.length > 0;
    const mustOvertake = isRequired || isAdvised;
    if (this.#keepsWatches && jump === 0 && !mustOvertake) return {};
    const outcome = await this.#sendSnapshot(mustOvertake ? MAX_JUMP : jump);
    const { isSent, failure } = outcome;
    this.#hasLeftWatches = failure !== undefined;
    if (isRequired && !isSent) {
      const text = `an interrupted attempt may have sent a snapshot to ${namesOf(absent)}, and no newer one could be made (${failure ?? 'it has just returned'}): start that member or fix the cause, and run the same command again`;
      throw new SyncerError('PROMOTE_INCONSISTENT', text);
    }
    if (this.#keepsWatches && mustOvertake && isSent)
      warn(
        `an interrupted promotion may have sent a snapshot to ${namesOf(absent)}, so the others needed one too, which can cancel watches: restart the clients that do not list again, proxies first`,
      );
    if (isAdvised && !isSent)
      warn(
        `an interrupted promotion may have sent a snapshot to ${namesOf(absent)}: replace that member instead of starting it`,
      );
    return outcome;
  }

  /** Sends none if no member has a watch, and `jump` is 0. */
  async #sendSnapshot(jump: number): Promise<ResetOutcome & { isSent: boolean }> {
    const leader = this.#leader;
    await using folder = await createSnapshotFolder(this.#context.config).catch(error => ({
      failure: errorText(error),
      [Symbol.dispose]: () => undefined,
    }));
    if ('failure' in folder) return { isSent: false, failure: folder.failure };
    const reset = this.#createReset(folder.path, jump);
    const isSent = await reset.prepare(leader.lastIndex, leader.signal);
    if (isSent)
      await leader.restartLog(this.#encodeMark('resetting'), jump, (to, at, members) =>
        reset.send(to, at, leader.term, members),
      );
    return { isSent, ...reset.outcome };
  }

  #createReset(dir: string, jump: number): WatchReset {
    const { channel, signal } = this.#leader;
    const { http, clusterId } = channel.survey.ports;
    const from = channel.self.id;
    const headers = (): Record<string, string> =>
      peerHeaders({ clusterId, memberId: from, peerUrls: [] }, PEER_VERSION);
    return new WatchReset(this.#context, {
      clientPorts: () => this.#options.clientPorts,
      file: join(dir, 'standby.db'),
      dir,
      sender: new SnapshotSender({ dir, http, from, headers, signal }, 'watch-reset'),
      clusterVersion: () => PEER_VERSION,
      plan: () => ({ jump, keepsHistory: this.#keepsHistory }),
      signal,
    });
  }

  /** @param member one that has applied every write */
  async #readRevision(member: Member): Promise<number> {
    const { channel, signal } = this.#leader;
    const options = { ...this.#options.clientPorts, members: [member] };
    return (
      (await readRevisionAfter(this.#context, options, this.#leader.lastIndex, signal)) ??
      (await channel.survey.ports.revisionAt(member, signal))
    );
  }

  #encodeMark(step: StandbyOnlyMark['step']): Uint8Array {
    const mark = { step, commonRevision: this.#commonRevision };
    this.#leader.signal.throwIfAborted();
    this.#options.onMark(mark);
    return encodeStandbyOnlyMark(this.#leader.channel.self, this.#source, mark);
  }

  readonly #requestId = (): bigint => requestId(this.#leader.channel.self.id);
}

/** Creates the folder for the snapshot that cancels the standby's watches. */
export function createSnapshotFolder({ dataDir }: Context['config']): Promise<DisposableTempDir> {
  return temporaryFolder('etcd-syncer-promote-', dataDir.path);
}
