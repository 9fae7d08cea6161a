import { errorText } from '../../base/errors/errors.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { startRepeating, withTimeout } from '../../base/util/pause.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { findObjection } from '../../clusters/overwrite/gate.ts';
import { unseen } from '../../clusters/primary/decide.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import { LATE_SWITCHOVER } from '../../clusters/primary/record.ts';
import { isLateSwitchover, isReturn } from '../../clusters/primary/review.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { reservationIn } from '../member-lists/adoption-members.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import { roleOf } from '../core/role.ts';
import { findWasLed, wasLedSince } from '../core/terms.ts';
import { findStrayMembers } from '../failback/stray-members.ts';
import { listStandby } from '../observe/locate-standby.ts';
import { openStandbyClient } from '../observe/standby-client.ts';
import { isSyncerLearner } from '../records/dispute.ts';
import { readPromotionFacts } from '../records/promotion-facts.ts';
import type { SwitchoverRecord } from '../records/switchover-record.ts';
import { sourceIn } from '../standby-only/members.ts';
import { readPromotion } from '../rehearsal/ended-promotion.ts';
import { readUndoEvidence, undoTargetOf } from '../rehearsal/evidence.ts';
import type { Controller } from './controller.ts';

const CHECK_MS = 250;
const REVIEW_MS = 10_000;
const READ_TIMEOUT_MS = 3_000;

/**
 * Asks the guard whether a failback would be right, while this instance idles after a promotion. An
 * instance that has slept through later operations would otherwise advise one.
 */
export class PromotionReview {
  readonly #controller: Controller;
  #last:
    | {
        readonly record: SwitchoverRecord;
        readonly atMs: number;
        readonly reason: string | undefined;
      }
    | undefined;

  constructor(controller: Controller) {
    this.#controller = controller;
  }

  /** How the clusters contradict the promotion, if they do. */
  get outdated(): string | undefined {
    return this.#isCurrent ? this.#last?.reason : undefined;
  }

  start(): AsyncDisposable {
    return startRepeating(signal => this.#poll(signal), CHECK_MS);
  }

  get #isCurrent(): boolean {
    return this.#isPromoted && this.#last?.record === this.#controller.store.record;
  }

  get #isPromoted(): boolean {
    return roleOf(this.#controller.state) === 'promoted';
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const atMs = performance.now();
    if (!this.#isPromoted || (this.#isCurrent && atMs - (this.#last?.atMs ?? 0) < REVIEW_MS))
      return;
    const { current: context, record } = this.#controller.store;
    let reason = this.outdated;
    try {
      const find = async () =>
        (await this.#findMissedFailback()) ?? (await findContradiction(context, signal));
      reason = await orAborted(find(), signal);
    } catch (error) {
      context.logger.debug({ reason: errorText(error) }, 'could not review the promotion');
    }
    this.#last = { record, atMs, reason };
  }

  /** Such an old source has no leader, so only its peer ports tell. */
  async #findMissedFailback(): Promise<string | undefined> {
    const { store, records, sync } = this.#controller;
    const promotion = await readPromotion(store.current.config.dataDir);
    const known = await records.listSource();
    // A failback may have gone to a cluster that has replaced the old source.
    const lists =
      known.length > 0 ? known : [(await findStrayMembers(store.current))?.members ?? []];
    // Read these last, since an operation may have begun meanwhile.
    const isSeeded = lists.some(members => learnerIn(members) !== undefined);
    const { switchover } = this.#controller.state;
    // A directory from the middle of a completed switchover suspends that one's rollback.
    const isSwitching = switchover && !(isSeeded && switchover.rollback === 'suspended');
    if (isSwitching || store.record.failback !== undefined || sync?.isOtherRunning)
      return undefined;
    if (!(isSeeded || lists.some(members => sourceIn(members) === promotion?.standby)))
      return undefined;
    // Without a learner, that failback was lost before it had copied anything, and can be repeated.
    const [promoted] = await Promise.allSettled([listStandby(store.current)]);
    if (
      !isSeeded &&
      promoted.status === 'fulfilled' &&
      !promoted.value.members.some(isSyncerLearner)
    )
      return undefined;
    return 'the old primary has become the standby of the promoted cluster';
  }
}

async function findContradiction(
  context: Context,
  signal: AbortSignal,
): Promise<string | undefined> {
  const promotion = await readPromotion(context.config.dataDir);
  if (promotion === undefined) return await findContradictionWithoutRecord(context, signal);
  const { sourceTerm } = await readPromotionFacts(context.config.dataDir);
  const deadline = withTimeout(signal, READ_TIMEOUT_MS);
  using oldSource = await sourceCluster(context).connect({ clusterId: promotion.source });
  // A cluster that does not respond contradicts nothing.
  const [held, old, promoted] = await Promise.allSettled([
    readUndoEvidence(context, undoTargetOf(promotion, undefined)),
    readCluster(context, oldSource, deadline),
    readPromoted(context, deadline),
  ]);
  if (held.status === 'fulfilled' && held.value.heldBy) return findObjection(held.value)?.reason;
  const [source = unseen(promotion.source), header] = old.status === 'fulfilled' ? old.value : [];
  const [destination] = promoted.status === 'fulfilled' ? promoted.value : [];
  const wasLed = sourceTerm && wasLedSince(sourceTerm, header?.term ?? 0);
  // By itself, the old source's record may be from before the promotion.
  if (destination === undefined && !wasLed) return undefined;
  const pair = { source, destination: destination ?? unseen(promotion.standby) };
  // This instance can still undo its promotion then, so it has missed nothing.
  if (!wasLed && isReturn(pair)) return undefined;
  if (!wasLed && isLateSwitchover(pair)) return LATE_SWITCHOVER;
  // A term that has risen is no objection by itself, but the records are then taken as they are.
  const wasPromotedLed = findWasLed(promotion.term, destination?.term);
  const terms = wasLed ? {} : { wasLed: sourceTerm ? false : undefined, wasPromotedLed };
  return findObjection({ kind: 'failback', pair, ...terms })?.reason;
}

/** An instance that has only been told of the promotion knows neither the clusters' IDs nor their terms. */
async function findContradictionWithoutRecord(
  context: Context,
  signal: AbortSignal,
): Promise<string | undefined> {
  const listed = await listStandby(context);
  if (learnerIn(listed.members) !== undefined || reservationIn(listed) !== undefined)
    return 'the promoted cluster is a standby again';
  const deadline = withTimeout(signal, READ_TIMEOUT_MS);
  using oldSource = await sourceCluster(context).connect();
  const [old, promoted] = await Promise.allSettled([
    readCluster(context, oldSource, deadline),
    readPromoted(context, deadline),
  ]);
  if (old.status === 'rejected' || promoted.status === 'rejected') return undefined;
  const pair = { source: old.value[0], destination: promoted.value[0] };
  // The source's endpoints may be a name that follows the primary.
  const isOneCluster = pair.source.clusterId === pair.destination.clusterId;
  if (isOneCluster || isReturn(pair) || isLateSwitchover(pair)) return undefined;
  return findObjection({ kind: 'failback', pair, wasPromotedLed: false })?.reason;
}

async function readCluster({ config }: Context, client: EtcdClient, deadline: AbortSignal) {
  const view = readClusterView(client, config.checkpointPrefix);
  return await orAborted(Promise.all([view, readHeader(client, FROM_KEY)]), deadline);
}

async function readPromoted(context: Context, deadline: AbortSignal) {
  using access = await openStandbyClient(context);
  return await readCluster(context, access.client, deadline);
}
