import { errorText, SyncerError, toOperationError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { required } from '../../base/util/required.ts';
import { hasKubernetesKeys } from '../../client-apps/kubernetes.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { loadRewrites } from '../../old-source/watchers/rewrites.ts';
import { dependsOnLoss } from '../../promotion/lost-writes.ts';
import { kubernetesRefusal } from '../../promotion/skip-compaction.ts';
import { readSourceRevision, warnOfLead } from '../../promotion/source-revision.ts';
import { SOURCE_TIMEOUT_MS } from '../../promotion/source-wait.ts';
import { refuseOtherId } from '../../promotion/standby-id.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { realPromotionError, type UndoPlan } from '../../promotion/undo.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { UndoApi } from '../../server/operations/api.ts';
import { OUTDATED_ACTION } from '../../server/status/verdict/outdated-verdict.ts';
import type { UndoStatus } from '../../status/rehearsal-status.ts';
import { requireRoomForRecords } from '../../storage/data-dir/write-check.ts';
import { formatId } from '../../transport/peer-http.ts';
import { openStandbyClient } from '../observe/standby-client.ts';
import { readEndReason } from '../records/end-markers.ts';
import { changed, endReasonOf, type PromotionToUndo } from '../records/undo-record.ts';
import { readPromotion } from '../rehearsal/ended-promotion.ts';
import { guardUndo, undoTargetOf } from '../rehearsal/evidence.ts';
import { type CheckedUndo, planUndo, warnOfRestarts } from '../rehearsal/plan.ts';
import { warnOfTestClients } from '../rehearsal/test-clients.ts';
import type { Controller } from './controller.ts';
import type { WaitingPromotion } from './waiting-promotion.ts';

const DISCARDS =
  "a failover first saves and discards the rehearsal's writes, and applies the primary's since then. Stop the test's clients first, or they will write to the new primary";

interface Planned extends CheckedUndo {
  readonly promotion: PromotionToUndo;
  /** Why the operator has to confirm the undo of a rehearsal, as that of a real promotion. */
  readonly missingProof?: string | undefined;
}

/** Handles `promote --undo`, and the failover that has to undo a rehearsal first. */
export class UndoRequests implements UndoApi {
  readonly #context: ModeContext;
  readonly #controller: Controller;

  constructor(context: ModeContext, controller: Controller) {
    this.#context = context;
    this.#controller = controller;
  }

  async check(): Promise<UndoPlan | undefined> {
    const { store, rehearsals } = this.#controller;
    await rehearsals.review();
    this.#controller.admit('undo');
    const planned = await this.#plan(false);
    const endReason = endReasonOf(store.record.undo);
    const clients =
      planned && endReason.kind === 'rehearsal'
        ? await warnOfTestClients(store.current, planned.promotion, this.#context.signal)
        : [];
    const rewrites = await loadRewrites(store.current, planned?.promotion.openRevision);
    return (
      planned && {
        rehearsal: endReason.kind === 'rehearsal',
        promoted_at:
          endReason.kind === 'rehearsal' ? new Date(endReason.startedMs).toISOString() : undefined,
        source_cluster_id: formatId(planned.promotion.source),
        standby_cluster_id: formatId(planned.promotion.standby),
        later_revisions:
          planned.revision && planned.revision - planned.promotion.openRevision - rewrites.size,
        blockers: planned.blockers,
        open_watchers: planned.openWatchers || undefined,
        unproven: planned.missingProof !== undefined || undefined,
        diverged: planned.isDiverged || undefined,
        warnings: planned.warnings.concat(clients, planned.missingProof ?? []),
      }
    );
  }

  async begin(
    overwrite: bigint,
    isConfirmed: boolean,
    isRehearsal = false,
  ): Promise<UndoStatus | undefined> {
    await this.#begin({ isFailover: false }, ({ promotion: { standby }, missingProof }) => {
      if (isRehearsal && endReasonOf(this.#controller.store.record.undo).kind !== 'rehearsal')
        throw realPromotionError();
      if (missingProof !== undefined && !isConfirmed) throw refused(missingProof);
      if (standby !== overwrite)
        throw refused(`the standby is cluster ${formatId(standby)}, not ${formatId(overwrite)}`);
    });
    return this.#controller.operations.undoStatus;
  }

  confirmCleanup(): Promise<boolean> {
    return confirmCleanup(this.#controller);
  }

  /** The promotion waits until the undo has ended. */
  failOver(request: PromotionRequest): void {
    const { promotion } = this.#controller.store.record.undo ?? {};
    const mismatch = promotion && refuseOtherId(promotion.standby, request.standbyId);
    if (mismatch !== undefined) throw mismatch;
    const waiting = this.#controller.enqueuePromotion(request);
    const work = request.dryRun
      ? this.#assess(waiting, request)
      : this.#clearWayFor(waiting, request);
    work.catch((error: unknown) => waiting.refuse(toOperationError(error)));
  }

  /**
   * Throws what would refuse the failover. The dry run and /status ask this too.
   *
   * @param standbyId --cluster-id, which replaces a missing proof
   */
  async planFailover(standbyId?: string): Promise<Planned> {
    await requireRoomForRecords(this.#context.config.dataDir.path);
    const planned = await this.#requirePlan(true);
    const blockers = [standbyId === undefined && planned.missingProof, ...planned.blockers].filter(
      Boolean,
    );
    if (blockers.length > 0) throw refused(blockers.join('; '), true);
    return planned;
  }

  async #assess(waiting: WaitingPromotion, request: PromotionRequest): Promise<void> {
    await this.#refuseForKubernetes(request);
    await this.#controller.rehearsals.review();
    const { promotion, adoption, warnings } = await this.planFailover(request.standbyId);
    const restarts = await warnOfRestarts(this.#controller.store.current, promotion);
    const { positions, source } = this.#controller.direction?.status() ?? {};
    const { received = 0, committed = 0 } = positions ?? {};
    const isReceiving = source?.connected && 1_000 * source.silent_seconds < SOURCE_TIMEOUT_MS;
    const reported = isReceiving
      ? undefined
      : await readSourceRevision(this.#controller.store.current, promotion.source);
    const lead = (reported && warnOfLead(reported)) ?? [];
    waiting.finishDryRun({
      cluster_id: formatId(promotion.source),
      destination: this.#controller.store.current.config.standbyPeers.join(),
      client_urls: adoption?.real.flatMap(({ clientUrls }) => clientUrls) ?? [],
      warnings: [DISCARDS].concat(lead, warnings, restarts ?? []).map(text => ({ text })),
      ...{ received, committed, confirmed: committed },
    });
  }

  async #clearWayFor(waiting: WaitingPromotion, request: PromotionRequest): Promise<void> {
    const { standbyId } = request;
    const { operations, rehearsals } = this.#controller;
    waiting.reason = DISCARDS;
    using _ = startTask("checking the standby's members");
    if (operations.undo.running === undefined) await this.#refuseForKubernetes(request);
    await rehearsals.review();
    await this.#begin({ isFailover: true, standbyId }, () => {
      if (waiting.isFinished) throw new SyncerError('PROMOTE_CALLED_OFF', 'it was cancelled');
      // The standby's clients would otherwise keep their watches on data that has gone.
      waiting.isEndingRehearsal = true;
    });
    if (operations.undo.running?.steps.undoes === 'promotion')
      await operations.undo.running.abort('a failover was requested');
  }

  /** The promotion checks again, but only after the rehearsal's writes have been discarded. */
  async #refuseForKubernetes(request: PromotionRequest): Promise<void> {
    if (!request.skipCompaction || dependsOnLoss(request)) return;
    const context = this.#controller.store.current;
    try {
      using standby = await openStandbyClient(context);
      if (!(await hasKubernetesKeys(standby.client, keyFilterOf(context.config)))) return;
    } catch (error) {
      return context.logger.warn(
        { reason: errorText(error) },
        "could not search for Kubernetes' keys",
      );
    }
    throw kubernetesRefusal(request);
  }

  /** @param confirm throws to keep a new undo from starting */
  async #begin(
    { isFailover, standbyId }: { isFailover: boolean; standbyId?: string | undefined },
    confirm: (planned: Planned) => void,
  ): Promise<void> {
    const { operations, rehearsals } = this.#controller;
    if (operations.undo.running !== undefined) {
      if (rehearsals.outdated === undefined) return;
      throw refused(`${rehearsals.outdated}. ${OUTDATED_ACTION}`, isFailover);
    }
    await this.#controller.begin(
      isFailover ? 'fail-over' : 'undo',
      () => (isFailover ? this.planFailover(standbyId) : this.#requirePlan(false)),
      async planned => {
        const { promotion, adoption, blockers } = planned;
        if (blockers.length > 0) throw refused(blockers.join('; '), isFailover);
        confirm(planned);
        const fresh = { startedMs: Date.now(), step: 'adopting' } as const;
        const pending = {
          ...fresh,
          ...required(adoption, 'the plan'),
          isInterrupted: undefined,
          isOffline: isFailover || planned.isDiverged || undefined,
        };
        const isConfirmed =
          planned.missingProof !== undefined || rehearsals.state?.kind !== 'rehearsal';
        operations.confirmedUndo = isConfirmed ? pending.startedMs : undefined;
        await rehearsals.beginUndo(promotion, pending);
      },
    );
  }

  async #requirePlan(isFailover: boolean): Promise<Planned> {
    const planned = await this.#plan(isFailover);
    if (planned === undefined) throw refused('the standby is not promoted');
    return planned;
  }

  async #plan(isFailover: boolean): Promise<Planned | undefined> {
    const { store } = this.#controller;
    const { current: context, record } = store;
    const { undo } = record;
    const promotion = undo?.promotion ?? (await this.#readRealPromotion());
    if (promotion === undefined) return undefined;
    const undoes = endReasonOf(undo).kind;
    if (isFailover && undoes === 'promotion' && undo?.pending === undefined)
      throw new SyncerError('STANDBY_REMOVED', 'the standby has been promoted with its own data');
    const { signal } = this.#context;
    const { hasBase } = this.#controller;
    const request = { promotion, undoes, isFailover, hasBase, interrupted: undo?.pending, signal };
    const isRecorded = undoes === 'promotion' && context.config.archive !== undefined;
    const otherRecorders = isRecorded ? this.#controller.otherInstances : 0;
    const [checked, { blocker, missingProof, failure }] = await Promise.all([
      planUndo(context, { ...request, otherRecorders }),
      guardUndo(context, undoTargetOf(promotion, undo)),
    ]);
    const protection = this.#controller.direction?.protection;
    const blockers = [
      blocker,
      // A plan that could not inspect the standby either has the remedy.
      checked.adoption && failure,
      ...checked.blockers,
      protection?.reserves.blocker,
      isFailover &&
        protection?.hasBase === false &&
        "this instance has no copy of the primary's data: use another one, or promote the rehearsal's data with --standby-only --accept-incomplete",
    ];
    return {
      ...checked,
      promotion,
      missingProof,
      blockers: blockers.filter(each => typeof each === 'string'),
    };
  }

  async #readRealPromotion(): Promise<PromotionToUndo | undefined> {
    const { dataDir } = this.#controller.store.current.config;
    if ((await readEndReason(dataDir))?.kind !== 'promotion') return undefined;
    const promotion = await readPromotion(dataDir);
    if (promotion !== undefined) return promotion;
    throw refused(
      `${dataDir.standby} is missing or corrupt, so the clusters cannot be identified: under --ha, run this command on another instance`,
    );
  }
}

function refused(reason: string, isFailover = false): SyncerError {
  return new SyncerError(isFailover ? 'PROMOTE_INCONSISTENT' : 'ADOPTION_REFUSED', reason);
}

/** Ends the hold on the standby's writes (../requests/write-hold.ts). Returns false if there is none. */
async function confirmCleanup(controller: Controller): Promise<boolean> {
  const { records, direction } = controller;
  controller.admit('confirm-cleanup');
  if (direction?.role === 'promoted') return false;
  const hold = direction?.opened?.session.hold;
  if (hold === undefined) {
    const text = 'this instance does not lead the standby: repeat the command once one replicates';
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }
  if (!hold.isActive) return false;
  await records.changeUndo(record => {
    controller.admit('confirm-cleanup');
    return changed(record, { confirmedMarks: hold.marks });
  });
  return true;
}
