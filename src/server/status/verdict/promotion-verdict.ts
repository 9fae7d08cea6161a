import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import { actionOf, ERROR_CODES } from '../../../base/errors/error-codes.ts';
import type { NextStep } from '../../../base/model/next-step.ts';
import { formatSeconds } from '../../../base/util/units.ts';
import { RETURNED } from '../../../clusters/primary/record.ts';
import { modeFacts } from '../../../config/mode-facts.ts';
import { describeStep, describeStepProgress } from '../../../promotion/types.ts';
import { type Assessment, capitalize } from '../../../status/assessment.ts';
import {
  adviseAfterUpgrade,
  type ListedMember,
  standbyMemberName,
} from '../../../status/member-list.ts';
import {
  describeOldSource,
  findOldSourceProblem,
  notesOnOldSource,
  type OldSourceStatus,
} from '../../../status/old-source-status.ts';
import { confirmationStep } from '../../../status/primary-status.ts';
import {
  describeUndoStep,
  isRehearsalOpen,
  rehearsalProtection,
} from '../../../status/rehearsal-status.ts';
import type { FailbackStatus } from '../../../status/switchover-status.ts';
import { configurationIn } from '../figures.ts';
import { hasReturned, isUndoing, situationOf } from '../situation.ts';
import type { Status } from '../status.ts';
import { describeFailbackStep } from '../text/failback-text.ts';
import { ROLLBACK_SUSPENDED } from '../text/switchover-text.ts';

/** A refusal of the learner that still applies recurs within this time. */
const LEARNER_RETRY_MS = 30_000;
const UNDO = ['promote', '--undo'];
const END_REHEARSAL = ['rehearse', '--end'];

/* The verdicts from the start of a promotion to the end of its failback. */

export function assessPromoting({ promotion, replica, member_lists }: Status): Assessment {
  const members = replica?.members.filter(({ non_voting }) => !non_voting) ?? [];
  const away = members
    .filter(({ state }) => state === 'away')
    .map(({ id }) => standbyMemberName(member_lists, id));
  // The members also disconnect for the last moment of a promotion, when they have every entry.
  const isStuck = replica !== undefined && (!replica.leading || replica.committed < replica.index);
  if (isStuck && away.length > 0 && 2 * away.length >= members.length) {
    return {
      kind: 'promoting without a quorum',
      state: 'bad',
      text: 'The promotion is waiting: too few standby members are connected',
      detail: '',
      action: `Leave etcd-syncer running, and start these standby members: ${away.join(', ')}.`,
    };
  }
  const { step = 'asking the source', progress, hindrances: [blocker] = [] } = promotion ?? {};
  if (replica !== undefined && blocker !== undefined) {
    const text = `The promotion is waiting: ${blocker.text}`;
    return { kind: 'promotion stalled', state: 'bad', text, detail: '' };
  }
  if (promotion?.error !== undefined && !promotion.rehearsal) {
    const text = 'The promotion was interrupted: do not switch clients yet';
    const detail = `${capitalize(promotion.error.message)}.`;
    const next_step = { action: 'run', args: ['promote', '--accept-loss'] } as const;
    const hint = 'That is safe, and resumes the promotion.';
    return { kind: 'promotion interrupted', state: 'bad', text, detail, next_step, hint };
  }
  const progressText = progress === undefined ? '' : `: ${describeStepProgress(progress)}`;
  const text = promotion?.rehearsal
    ? 'A rehearsal is starting: keep the clients at the primary'
    : 'Promotion in progress: do not switch clients yet';
  return {
    kind: 'promoting',
    state: 'warning',
    text,
    detail: `${capitalize(describeStep(step))}${progressText}.`,
    side: 'source',
  };
}

/** @param fault why the source's writes are not arriving, if they are not */
export function assessRehearsal(
  status: Status,
  fault: Omit<Assessment, 'state' | 'detail'> | undefined,
  nowMs: number,
): Assessment {
  const { started_at = new Date(nowMs).toISOString(), failover_seconds } = status.rehearsal ?? {};
  const seconds = Math.max(0, (nowMs - Date.parse(started_at)) / 1_000);
  const text = `A rehearsal has been in progress for ${formatSeconds(seconds)}`;
  if (fault !== undefined) return { ...fault, state: 'bad', detail: `${text}.` };
  if (status.rehearsal?.lacks_base)
    return {
      kind: 'no base',
      state: 'bad',
      side: 'source',
      text: "A real failover would lack the primary's data: this instance has no snapshot of it yet",
      detail: `${text}.`,
      action: 'Wait for the download, or end the rehearsal with `etcd-syncer rehearse --end`.',
    };
  if (status.rehearsal?.undo_blocker !== undefined)
    return {
      kind: 'no undo',
      state: 'bad',
      text: `The rehearsal cannot be undone: ${status.rehearsal.undo_blocker}`,
      detail: `${text}. ${capitalize(rehearsalProtection(configurationIn(status)))}.`,
      action: 'Correct that, and confirm with `etcd-syncer rehearse --end --dry-run`.',
    };
  const leaseProblem = status.rehearsal?.leases?.problem;
  if (leaseProblem !== undefined)
    return {
      kind: 'rehearsal leases',
      state: 'warning',
      text: "The standby's registrations may expire, or outlast the primary's",
      detail: `${capitalize(leaseProblem)}. ${text}.`,
      action: 'Repair that, or end the rehearsal with `etcd-syncer rehearse --end`.',
    };
  // A checkpoint records a rehearsal before the standby is writable. Without one, it is recorded
  // only afterwards, but may not have been timed.
  const state =
    failover_seconds === undefined && modeFacts(status).hasCheckpoint
      ? 'Its failover was interrupted, so the standby is not ready for clients'
      : 'The standby is writable, and is not being updated';
  return {
    // The start time may arrive after the phase, and the verdict must then follow it.
    kind: `rehearsal ${status.rehearsal?.started_at}`,
    seconds,
    state: 'warning',
    text,
    detail: `${state}. ${capitalize(rehearsalProtection(configurationIn(status)))}.`,
    next_step: {
      action: 'run',
      args: END_REHEARSAL,
      first: "When the test is over, stop the standby's clients.",
    },
    hint: 'In a real disaster, fence the primary, and run `etcd-syncer promote --accept-loss`.',
  };
}

const WITHOUT_LEARNER: readonly string[] = [
  'SEAT_MISSING',
  'SEAT_REMOVED',
  'SEAT_LEFT',
  'SEAT_PROMOTED',
  'SEAT_STOLEN',
  'SEAT_SLOT_TAKEN',
];

/** Seeding begins only once the instance has a learner. */
function findLearnerError({ undo, last_errors }: Status, nowMs: number): string | undefined {
  if (undo?.step !== 'seeding') return undefined;
  const fromMs = Math.max(Date.parse(undo.started_at), nowMs - LEARNER_RETRY_MS);
  return last_errors.findLast(
    ({ at, code }) => WITHOUT_LEARNER.includes(code) && Date.parse(at) >= fromMs,
  )?.message;
}

/** Returns undefined unless a promotion or a rehearsal is being undone. */
export function assessUndo(status: Status, nowMs: number): Assessment | undefined {
  const { undo } = status;
  if (undo === undefined || !isUndoing(status)) return undefined;
  const detail = `${capitalize(describeUndoStep(undo))}.`;
  const refusal = undo.interrupted ? undefined : findLearnerError(status, nowMs);
  if (refusal !== undefined) {
    const text = `The undo is waiting for a learner, and the standby has no leader: ${refusal}`;
    return { kind: 'undo blocked', state: 'bad', side: 'source', text, detail };
  }
  const isRehearsal = isRehearsalOpen(status);
  const subject = isRehearsal ? 'rehearsal' : 'promotion';
  if (!undo.interrupted)
    return { kind: 'undo', state: 'warning', text: `The ${subject} is being undone`, detail };
  return {
    kind: 'undo interrupted',
    state: 'bad',
    text: `The instance that was undoing the ${subject} is lost, and the standby may have no leader`,
    detail,
    next_step: { action: 'run', args: isRehearsal ? END_REHEARSAL : UNDO },
  };
}

/** Returns undefined if there is nothing to add to the news of the promotion. */
export function assessAfterPromotion(status: Status, nowMs: number): Assessment | undefined {
  if (hasReturned(status)) return assessReturn(status);
  return assessNewPrimary(status) ?? assessOldSource(status, nowMs);
}

export const START_NEW_PRIMARY =
  "Start the new primary's members, or restore the connection to them.";

/** Returns none if the operator has confirmed another cluster in place of the listed one. */
function membersOfNewPrimary({ member_lists, primary_record }: Status): readonly ListedMember[] {
  const { members = [], replaced_by } = member_lists?.destination ?? {};
  return replaced_by !== undefined && replaced_by === primary_record?.cluster_id ? [] : members;
}

/** Returns undefined unless too few of its members respond for a quorum. */
function assessNewPrimary(status: Status): Assessment | undefined {
  const { old_source } = status;
  const voters = membersOfNewPrimary(status).filter(({ is_learner }) => !is_learner);
  const down = voters.filter(({ responds }) => responds === false);
  const lacksQuorum = down.length > 0 && 2 * down.length >= voters.length;
  if (!lacksQuorum || situationOf(status) !== 'promoted') return undefined;
  const names = down.map(({ name, id }) => name || id).sort();
  const problem =
    down.length === voters.length
      ? 'is not responding'
      : `has no quorum (no response from ${names.join(', ')})`;
  const isFenced = old_source?.state === 'fenced';
  return {
    kind: 'new primary down',
    state: 'bad',
    text: `The new primary ${problem}${isFenced ? ', and the old one refuses writes' : ''}`,
    // The notes would offer to lift the write fence, which moves no gateway.
    detail: isFenced
      ? 'Unless clients still reach the new primary, no cluster takes writes.'
      : old_source === undefined
        ? ''
        : `The old primary ${describeOldSource(old_source)}.`,
    ...adviseOnNewPrimary(status),
  };
}

function adviseOnNewPrimary(status: Status): Pick<Assessment, 'code' | 'next_step'> {
  // Another cluster may have taken its addresses, in which case no member can be started.
  if (status.old_source?.state === 'unknown')
    return { code: 'OLD_SOURCE_UNSAVED', next_step: afterProblem(status, 'OLD_SOURCE_UNSAVED') };
  const sentences = [START_NEW_PRIMARY, describeReplacement(status), describeReturn(status)];
  const text = sentences.filter(Boolean).join(' ');
  return { next_step: { action: 'supply', needs: 'primary', text } };
}

/** A restore from a backup gives a cluster a new ID. */
function describeReplacement({ member_lists }: Status): string | undefined {
  const [oldId, newId] = [member_lists?.source.cluster_id, member_lists?.destination.replaced_by];
  if (!(oldId && newId) || newId === oldId) return undefined;
  return `Cluster ${newId} responds at its endpoints: if that is the new primary after a restore, check its data, and run \`etcd-syncer promote --confirm-primary=${newId} --cluster-id=${oldId}\`.`;
}

/** Returns undefined unless a confirmation would make the old primary usable. */
function describeReturn({ member_lists, old_source }: Status): string | undefined {
  const isUsable = old_source?.state === 'writable' || old_source?.write_fence?.state === 'raised';
  const [oldId, newId] = [member_lists?.source.cluster_id, member_lists?.destination.cluster_id];
  if (!(isUsable && oldId && newId)) return undefined;
  return `Only if it is lost for good, return to the old primary, without the writes since the promotion: run \`etcd-syncer promote --confirm-primary=${oldId} --cluster-id=${newId} --accept-loss\`, and restart the clients.`;
}

function assessOldSource(status: Status, nowMs: number): Assessment | undefined {
  const { old_source } = status;
  if (old_source === undefined) return undefined;
  if (old_source.state === 'standby') return FAILED_BACK;
  const problem = findOldSourceProblem(old_source, nowMs);
  if (problem === undefined)
    return old_source.write_fence?.state === 'raised'
      ? { ...assessPromoted(status), detail: `The old primary ${describeOldSource(old_source)}.` }
      : undefined;
  const text =
    problem.state === 'bad'
      ? `Two primaries: ${problem.text}`
      : `${announcePromotion(status)}, but ${problem.text}`;
  return {
    ...problem,
    kind: problem.text,
    text,
    despite: text,
    side: 'source',
    detail:
      problem.code === 'OLD_SOURCE_UNSAVED'
        ? `It ${describeOldSource(old_source)}.`
        : describeBesidesState(old_source),
    next_step:
      problem.code === 'OLD_SOURCE_UNSAVED' || configurationIn(status) === 'zookeeper'
        ? afterProblem(status, problem.code)
        : afterPromotion(status, old_source.write_fence ? STOP_WRITES : SWITCH_CLIENTS),
  };
}

function assessReturn({ member_lists, destination }: Status): Assessment {
  const promotedId = member_lists?.destination.cluster_id ?? destination.cluster_id;
  return {
    kind: 'returned',
    state: 'bad',
    text: `${capitalize(RETURNED)}, and has no standby`,
    detail: 'It lacks what clients wrote to the promoted cluster.',
    next_step: {
      action: 'run',
      args: [...UNDO, `--cluster-id=${promotedId ?? 'CLUSTER_ID'}`],
      first: 'Keep clients away from the promoted cluster.',
    },
    hint: 'That saves its writes, and makes it the standby again. If that cluster is lost, see docs/reference/api.md#confirm-the-primary.',
  };
}

function describeBesidesState(oldSource: OldSourceStatus): string {
  const notes = [oldSource.reason, ...notesOnOldSource(oldSource)].filter(Boolean).join('; ');
  return notes && `Details: ${notes}.`;
}

const SWITCH_CLIENTS =
  'Switch all clients to the new primary, and make sure that none can reach the old primary.';
const STOP_WRITES =
  "Switch all clients to the new primary, and stop the old primary's writes with `etcd-syncer fence --stop-writes`.";

const AWAIT_OLD_PRIMARY =
  'Leave etcd-syncer running: when the old primary returns, it saves the writes that only that cluster has. Then make it the standby with `etcd-syncer failback`.';
const IF_GONE =
  'If it is gone for good, see docs/4-recover/failback.md#if-the-old-primary-is-gone-for-good.';
const WATCH_ENSEMBLE =
  'Leave etcd-syncer running until the ensemble is shut down for good: it reports if the ensemble returns.';

const FAILED_BACK: Assessment = {
  kind: 'failed back',
  state: 'good',
  text: 'Promotion complete, and the old primary has become a standby',
  detail: 'This process replicates nothing, and no longer watches the old primary.',
};

/**
 * A process that was started to replicate may instead have found the record of an old promotion,
 * which deserves a warning.
 */
export function assessPromoted(status: Status): Assessment {
  const { promotion, switchover } = status;
  if (promotion?.promoted_before === true && promotion.step === 'done') {
    return {
      kind: 'promoted before',
      state: 'warning',
      text: 'The standby was already promoted: nothing is being replicated',
      detail: '',
      ...(configurationIn(status) === 'zookeeper'
        ? { action: ERROR_CODES.DEST_PROMOTED.action }
        : { next_step: afterPromotion(status) }),
    };
  }
  return {
    kind: 'promoted',
    state: 'good',
    text: `${announcePromotion(status)}: switch clients to the new primary`,
    ...(status.primary_record?.open === false && { despite: 'Promoted' }),
    detail: switchover?.rollback_suspended
      ? `${capitalize(ROLLBACK_SUSPENDED)}.`
      : 'Replication has ended permanently.',
    next_step: afterPromotion(status),
  };
}

/** A promotion is called complete only if every member serves. */
function announcePromotion(status: Status): string {
  // A passive or restarted instance does not have the promotion's result.
  const down = membersOfNewPrimary(status).filter(({ responds }) => responds === false);
  const absent = status.promotion?.not_serving?.map(({ name }) => name);
  const names = absent ?? down.map(({ name, id }) => name || id);
  if (names.length === 0) return 'Promotion complete';
  const list = names.join(', ');
  return absent ? `Promoted (${list} did not serve)` : `Promoted (no response from ${list})`;
}

/** @param advice sentences that precede the step */
function afterPromotion(status: Status, advice?: string): NextStep {
  const { promotion, old_source, primary_record, member_lists: lists } = status;
  const after = (text: string): string => (advice ? `${advice} ${text}` : text);
  const confirmation = primary_record && confirmationStep(primary_record);
  if (confirmation !== undefined) return confirmation;
  if (promotion?.step === 'settling leases' && old_source?.state !== 'writable')
    return {
      action: 'wait',
      text: after('Leave etcd-syncer running until the leases are settled.'),
    };
  if (configurationIn(status) === 'zookeeper')
    return { action: 'wait', text: after(WATCH_ENSEMBLE) };
  const upgraded = adviseAfterUpgrade(lists?.source.versions, lists?.destination.versions);
  if (upgraded !== undefined) return { action: 'supply', needs: 'repair', text: after(upgraded) };
  if (old_source === undefined) return { action: 'wait', text: after(AWAIT_OLD_PRIMARY) };
  if (old_source.state === 'unreachable')
    return {
      action: 'supply',
      needs: 'old-primary',
      text: after(`${AWAIT_OLD_PRIMARY} ${IF_GONE}`),
    };
  const first = after(
    "A failback saves the old primary's data, and makes it the standby. Leave etcd-syncer running.",
  );
  return { action: 'run', args: ['failback'], first };
}

function afterProblem(status: Status, code: ErrorCode): NextStep {
  if (status.old_source?.state === 'unreachable') return afterPromotion(status, SWITCH_CLIENTS);
  return { action: 'supply', needs: 'repair', text: actionOf(code, configurationIn(status)) };
}

export function assessFailback(failback: FailbackStatus): Assessment {
  return {
    kind: 'failback',
    state: 'warning',
    text: 'A failback is in progress: the promoted cluster has no standby yet',
    detail: `${capitalize(describeFailbackStep(failback))}.`,
    next_step: {
      action: 'wait',
      text: 'Leave etcd-syncer running, and keep clients away from the old primary.',
    },
  };
}
