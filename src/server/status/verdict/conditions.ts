import { actionOf, type ErrorCode, isErrorCode } from '../../../base/errors/error-codes.ts';
import type { NextStep } from '../../../base/model/next-step.ts';
import { RESERVE_BYTES } from '../../../base/util/files.ts';
import {
  formatBytes,
  formatCount,
  formatEntries,
  formatSeconds,
} from '../../../base/util/units.ts';
import { remedyFor } from '../../../etcd/alarms.ts';
import { checkNewest } from '../../../etcd/client/supported-releases.ts';
import { describeDemotion } from '../../../promotion/copier-status.ts';
import type { IssueKind } from '../../../promotion/issues.ts';
import { isAboutClosedRecord, MAY_KEEP_LOST_WRITES } from '../../../promotion/issues.ts';
import { describeChangedKeys, describeDoubt } from '../../../status/audit-status.ts';
import {
  describeHold,
  describeLeftovers,
  isOpenStep,
  RELEASE_HOLD,
  REMOVE_LEFTOVERS,
} from '../../../status/cleanup-status.ts';
import { describeMembers, REPLACE_MEMBER } from '../../../status/compared-member.ts';
import { describeNameProblem } from '../../../status/dns-status.ts';
import { standbyMemberName } from '../../../status/member-list.ts';
import {
  describeOldSource,
  findOldSourceProblem,
  LIFT_WRITE_FENCE,
  RECENT_WRITE_MS,
} from '../../../status/old-source-status.ts';
import { confirmationStep } from '../../../status/primary-status.ts';
import { assessArchive } from '../archive.ts';
import {
  configurationIn,
  hasLearner,
  hasLostSource,
  isBacklogKnown,
  isSilent,
} from '../figures.ts';
import { undoCommand } from '../saves.ts';
import { hasReturned } from '../situation.ts';
import type { Condition, ConditionName, Status } from '../status.ts';
import { recentRollback } from './switchover-verdict.ts';

/*
 * What a good verdict requires. Each condition needs positive evidence that is fresh: without it, it
 * is `unknown`, and the verdict is a warning. If a healthy pair need not produce such evidence, the
 * condition is listed only while it is unmet. verdict.ts explains the faults that stop replication.
 * Pure.
 */

/** Lag up to this is normal. */
export const LAG_WARNING_SECONDS = 5;
/** Each kind of evidence is renewed at least every ten seconds. */
const STALE_SECONDS = 30;
/** With no more revisions than this, a promotion raises the destination's within its default limit. */
const FEW_REVISIONS = 2_000;
/**
 * Enough for a promotion's records, and to begin saving the old source's writes, which leaves the
 * reserve free. In replica mode, a promotion also needs a snapshot of the standby.
 */
const PROMOTION_BYTES = RESERVE_BYTES + 16 * 1024 ** 2;

/** The operator has chosen these costs, and nothing can remedy them. */
const ACCEPTED_COSTS: readonly (IssueKind | undefined)[] = [
  'accepted-cost',
  'possible-loss',
  'keeps-lost-writes',
];
const KEY_PROBLEMS = ['STANDBY_DIFFERS', 'STANDBY_UNCOMPARED', 'STANDBY_SOURCE_DIVIDED'];
const FORWARDING_PROBLEMS = ['STANDBY_KEEPALIVES', 'STANDBY_INDEX_GAP'];

/** A condition, and what to do if it is not met. Its evidence is a clause that can follow "but". */
export interface Finding extends Omit<Condition, 'name'> {
  readonly action?: string | undefined;
  readonly next_step?: NextStep | undefined;
}

/** Returns nothing if the condition does not apply, and several findings if it fails in several ways. */
type Check = (status: Status, nowMs: number) => readonly (Finding | false | undefined)[];
type Checks = Partial<Record<ConditionName, Check>>;

const REPLICATING: Checks = {
  source: checkSource,
  destination: checkDestination,
  lag: checkLag,
  keys: checkKeys,
  forwarding: checkForwarding,
  filter: checkFilter,
  revisions: checkRevisions,
  clients: checkClients,
  version: checkVersion,
  promotion: checkPromotionNeeds,
  history: checkHistory,
  // Late, because one held change is routine: root's password is never copied automatically.
  auth: checkAuth,
  archive: checkArchive,
};
const PASSIVE: Checks = {
  takeover: checkTakeover,
  promotion: checkPromotionNeeds,
  history: checkHistory,
};
const REHEARSING: Checks = {
  source: checkSource,
  destination: checkRehearsingStandby,
  promotion: checkPromotionNeeds,
  history: checkHistory,
  archive: checkArchive,
};
const PROMOTED: Checks = {
  old_source: checkOldSource,
  promotion: checkPromotionResult,
  archive: checkArchive,
};

/** Returns every finding, in order of importance. The last one of each condition may be met. */
export function findingsOf(
  status: Status,
  nowMs: number,
): readonly (Finding & Pick<Condition, 'name'>)[] {
  const { phase, ha, old_source } = status;
  const isPromoted = phase === 'promoted' || ha?.promoted === true || old_source !== undefined;
  const byPhase: Partial<Record<Status['phase'], Checks>> = {
    passive: PASSIVE,
    rehearsing: REHEARSING,
  };
  const checks = isPromoted ? PROMOTED : (byPhase[phase] ?? REPLICATING);
  return (Object.entries(checks) as [ConditionName, Check][]).flatMap(([name, check]) =>
    check(status, nowMs).flatMap(finding => (finding ? { name, ...finding } : [])),
  );
}

/** The conditions in /status: the first finding for each. */
export function conditionsOf(status: Status, nowMs: number): readonly Condition[] {
  return findingsOf(status, nowMs)
    .filter(({ name }, at, all) => name !== all[at - 1]?.name)
    .map(({ action: _action, next_step: _step, ...condition }) => condition);
}

function checkSource(status: Status): ReturnType<Check> {
  const stale = status.dns?.find(({ addresses }) => addresses.length > 0);
  if (!status.source.connected && (status.phase === 'starting' || status.phase === 'seating'))
    return [unmet('etcd-syncer has not connected to the primary yet')];
  if (status.phase === 'stopped') return [unmet('etcd-syncer is not reading from the primary')];
  if (status.source_serving) return [unmet('the primary responds only at its client ports')];
  if (!status.source.connected || isSilent(status)) return [unmet('the primary is not responding')];
  return [
    ...findSourceAlarms(status),
    findWriteFence(status),
    stale && coded(status, 'DNS_FAILED', describeNameProblem(stale)),
    checkArrival(status),
  ];
}

/** A connection that is reopened again and again is never silent for long, so silence is not enough. */
function checkArrival({ source }: Status): Finding {
  const { caught_up_seconds: seconds, heartbeat_seconds = 0 } = source;
  return fresh(seconds, STALE_SECONDS + Math.min(heartbeat_seconds, STALE_SECONDS), {
    met: 'everything that the primary has committed is arriving',
    unknown: 'the primary has not confirmed that all its changes have arrived',
  });
}

/** In replica mode, STANDBY_ALARM reports a CORRUPT alarm for both clusters. */
function findSourceAlarms({ replica, member_lists }: Status): readonly Finding[] {
  const alarms = replica?.source_full ? (['NOSPACE'] as const) : member_lists?.source.alarms;
  return (alarms ?? []).map(alarm => {
    const standby =
      alarm === 'NOSPACE' ? " The standby's members need at least the same quota." : '';
    const action = `To repair the primary, ${remedyFor(alarm, 'SOURCE')}.${standby}`;
    return unmet(`the primary has a ${alarm} alarm, and rejects writes`, action);
  });
}

/** An old primary keeps the fence if it becomes the primary without an undo, as after a `reset`. */
function findWriteFence({ replica, member_lists }: Status): Finding | undefined {
  if (!(replica?.source_write_fence || member_lists?.source.write_fence)) return undefined;
  return unmet(
    "the primary rejects writes, because it still has etcd-syncer's write fence from a failover",
    `Make sure that no client uses the cluster that was promoted then, and lift the fence: ${LIFT_WRITE_FENCE}.`,
  );
}

function checkDestination(status: Status, nowMs: number): ReturnType<Check> {
  const { destination, replica } = status;
  const absent = replica?.members.find(({ state }) => state !== 'following');
  const others = [...KEY_PROBLEMS, ...FORWARDING_PROBLEMS, absent && 'STANDBY_NOT_APPLYING'];
  const rollback = recentRollback(status, nowMs);
  const { destination_replaced_by: successor } = status;
  const faults = [
    successor !== undefined && coded(status, 'DEST_NOT_PRIMARY', describeDemotion(successor)),
    destination.blocked && unmet('the standby is not accepting writes'),
    replica === undefined &&
      !destination.consistent &&
      unmet('a primary transaction is only partly applied', 'Wait a moment.'),
    absent &&
      unmet(
        `standby member ${standbyMemberName(status.member_lists, absent.id)} is not in sync (${absent.state})`,
        'If the member is down, start it. It catches up automatically.',
      ),
    ...problemsOf(status, code => !others.includes(code)),
    rollback && unmet(rollback.text, rollback.action),
  ].filter(Boolean);
  return [
    ...faults,
    faults.length === 0 &&
      (findRefusal(status) ?? findSilentMembers(status) ?? findFailedCheck(status)),
    met(replica ? 'every member applies the entries' : 'the standby accepts the replicated writes'),
  ];
}

/** For a mirror, which keeps writing through the other members. If none responds, replication reports that. */
function findSilentMembers({ replica, member_lists }: Status): Finding | undefined {
  const members = replica === undefined ? (member_lists?.destination.members ?? []) : [];
  const silent = members.filter(({ responds }) => responds === false);
  if (silent.length === 0 || !members.some(({ responds }) => responds)) return undefined;
  const names = silent.map(({ name, id }) => name || id).join(', ');
  return unmet(
    `standby ${silent.length === 1 ? `member ${names} is` : `members ${names} are`} not responding`,
    "Start each member that is down. If it runs, check that etcd-syncer's host can reach its client URL.",
  );
}

function checkRehearsingStandby(status: Status): ReturnType<Check> {
  const { failover } = status;
  if (failover?.answer === 'unknown') return [unknown(failover.reason)];
  const problem = status.rehearsal?.leases?.problem;
  const leases = problem === undefined ? undefined : unmet(problem);
  return [findRefusal(status) ?? leases ?? met('a failover could end the rehearsal')];
}

function findRefusal({ failover }: Status): Finding | undefined {
  if (failover?.answer !== 'no') return undefined;
  const { reason, code } = failover;
  const action =
    code === 'CONFIG_INVALID'
      ? 'Correct the configuration of each instance, and restart it.'
      : undefined;
  return { ...unmet(`a failover would not work: ${reason}`, action), code };
}

/** While the primary is idle, no write shows that the standby has stopped responding. */
function findFailedCheck({ failover }: Status): Finding | undefined {
  return failover?.answer === 'unknown' && failover.check_failed
    ? unknown(failover.reason)
    : undefined;
}

function checkLag(status: Status): ReturnType<Check> {
  const { lag, phase } = status;
  if (lag.seconds > LAG_WARNING_SECONDS) return [unmet(describeBacklog(status))];
  if (phase !== 'replicating') return [unmet('it has not caught up')];
  if (hasLostSource(status)) return [unknown('the lag cannot be measured without the primary')];
  if (checkArrival(status).state !== 'met')
    return [unknown('the lag counts only the changes that have arrived')];
  return [met(describeBacklog(status))];
}

function checkKeys(status: Status): ReturnType<Check> {
  const { audit, check, replica, zookeeper } = status;
  const repair = 'Run `etcd-syncer check` to list them, and add `--repair` to fix them.';
  const differences = [
    findNewerSave(status),
    zookeeper?.digest_differs === true &&
      coded(
        status,
        'ZOOKEEPER_DIGEST_MISMATCH',
        "the copy is unverified: its digest differs from the leader's",
      ),
    ...problemsOf(status, code => KEY_PROBLEMS.includes(code)),
    findDifferingMembers(status),
    findDoubt(status),
    audit !== undefined &&
      audit.changed_keys > 0 &&
      coded(status, 'CHECK_DIFFERENT', describeChangedKeys(audit)),
    audit?.leftovers && unmet(describeLeftovers(audit.leftovers), REMOVE_LEFTOVERS),
    check !== undefined &&
      check.differences > 0 &&
      unmet(`the last check found ${formatCount(check.differences)} differences`, repair),
  ];
  if (replica !== undefined) {
    const met = "the standby's members matched the primary's revision when last compared";
    const unknown = "the standby's revision has not been compared with the primary's";
    return [...differences, fresh(replica.checked_seconds, STALE_SECONDS, { met, unknown })];
  }
  const reason = audit?.failure ?? (audit?.comparing_all ? 'all keys are being compared' : '');
  const verified = fresh(audit?.seconds, STALE_SECONDS, {
    met: 'no other client has changed a replicated key',
    unknown: `replicated keys have not been checked for other clients' changes${reason && ` (${reason})`}`,
  });
  const other =
    verified.state === 'met' &&
    (findStrayClient(status) ?? findUncompared(status) ?? findUnreadMembers(status));
  return [...differences, other || verified];
}

function findNewerSave({ saves }: Status): Finding | undefined {
  const save = saves?.find(({ may_be_newer }) => may_be_newer);
  if (save === undefined) return undefined;
  const text = `the standby was overwritten, and may have had newer data than the primary: ${save.reason}`;
  const action = `Run ${undoCommand(save)} to see the saved writes that the primary lacks, and add --apply to put them back. Then delete that folder, which ends this warning.`;
  return { ...unmet(text, action), code: 'STANDBY_OVERWRITTEN' };
}

function findDifferingMembers({ audit }: Status): Finding | undefined {
  const text = describeMembers(audit?.each_member?.members ?? [], 'differs');
  return text === undefined
    ? undefined
    : { ...unmet(text, REPLACE_MEMBER), code: 'STANDBY_DIFFERS' };
}

function findUnreadMembers({ audit }: Status): Finding | undefined {
  if (audit?.each_member === undefined) return undefined;
  const { seconds = Number.POSITIVE_INFINITY, members, failure } = audit.each_member;
  if (seconds <= STALE_SECONDS) return undefined;
  const unread = failure === undefined ? describeMembers(members, 'unread') : undefined;
  return unknown(
    unread ?? `the standby's members have not been compared${failure ? ` (${failure})` : ''}`,
  );
}

function findDoubt(status: Status): Finding | undefined {
  const { doubt, divided, waiting, failure } = status.self_check ?? {};
  if (divided !== undefined) return coded(status, 'STANDBY_SOURCE_DIVIDED', divided);
  if (doubt === undefined) return undefined;
  const failed = failure ? `the repair has failed (${failure})` : 'it has not been repaired yet';
  const repair = waiting ? `the repair waits, because ${waiting}` : failed;
  return coded(status, 'STANDBY_DIFFERS', `${describeDoubt(doubt)}, and ${repair}`);
}

function findUncompared(status: Status): Finding | undefined {
  if (status.self_check === undefined || hasLostSource(status)) return undefined;
  const { seconds = Number.POSITIVE_INFINITY, failure } = status.self_check;
  if (seconds <= STALE_SECONDS) return undefined;
  const text = "the replicated data has not been compared with the primary's";
  if (failure === undefined) return unknown(text);
  return { ...coded(status, 'STANDBY_UNCOMPARED', `${text} (${failure})`), state: 'unknown' };
}

function findStrayClient({ audit }: Status): Finding | undefined {
  const put = audit?.stray_put;
  if (put === undefined || 1_000 * put.seconds >= RECENT_WRITE_MS) return undefined;
  const text = `a client still writes to the standby, which was the primary until the failback (key ${JSON.stringify(put.key)})`;
  const action =
    'Move that client to the primary, which does not get these writes. `etcd-syncer check` lists the keys that only the standby has: copy those that you need before you repair. This warning ends five minutes after the last such write.';
  return { ...unmet(text, action), code: 'CHECK_DIFFERENT', age_seconds: Math.round(put.seconds) };
}

/** Only the requests of the standby's clients test forwarding, and there may be none. So it is never met. */
function checkForwarding(status: Status): ReturnType<Check> {
  const hold = status.replica?.write_hold;
  return [
    hold && isOpenStep(hold) && unmet(describeHold(hold), RELEASE_HOLD),
    ...problemsOf(status, code => FORWARDING_PROBLEMS.includes(code)),
  ];
}

function checkFilter(status: Status): ReturnType<Check> {
  const { keys, replica } = status;
  if (replica !== undefined) return [];
  if (keys === undefined) return [unknown("the primary's keys have not been examined")];
  if (keys.unmatched !== undefined) return [coded(status, 'PREFIX_UNMATCHED', keys.unmatched)];
  if (keys.no_prefix) return [met('no --prefix limits the replicated keys')];
  const empty = keys.empty_prefixes?.map(prefix => `--prefix=${prefix}`).join(' or ');
  if (empty) return [met(`no key has matched ${empty} so far; the other prefixes match keys`)];
  return [met('the prefixes match keys at the primary')];
}

function checkRevisions(status: Status): ReturnType<Check> {
  const { keys, destination, positions } = status;
  if (keys?.kubernetes !== true || configurationIn(status) === 'zookeeper') return [];
  if (destination.revision_state === 'high')
    return [met("the standby's revision is far above the primary's")];
  if (positions.source_revision <= FEW_REVISIONS)
    return [met("a promotion would raise the standby's revision above the primary's")];
  const revisions = `${formatCount(destination.revision)}, and the primary's is ${formatCount(positions.source_revision)}`;
  const text = `a failover would give Kubernetes unsafe revisions: the standby's is ${revisions}`;
  const alternative = hasLearner(status)
    ? ', or use --mode=replica, in which revisions stay equal'
    : '';
  const action = `Run the commands that \`etcd-syncer lift\` prints${alternative}.`;
  return [{ ...unmet(text, action), code: 'DEST_REVISION_LOW' }];
}

/**
 * The handshakes use etcd-syncer's certificates, whose acceptance does not prove that of the API
 * servers'. So it is never met. Other applications may have separate clients at each site, and only
 * `restarts` lists them.
 */
function checkClients(status: Status): ReturnType<Check> {
  const text = "the TLS settings of the primary's API servers would not work at the standby";
  return [status.api_servers_rejected && coded(status, 'TLS_CLIENTS_REJECTED', text)];
}

function checkVersion(status: Status): ReturnType<Check> {
  if (configurationIn(status) === 'zookeeper') return [];
  const versions = [...new Set(status.source.peers.flatMap(({ version }) => version ?? []))];
  const tooNew = checkNewest(versions);
  if (tooNew !== undefined) return [coded(status, tooNew.code, tooNew.message)];
  if (versions.length > 0) return [met(`the primary runs etcd ${versions.join(' and ')}`)];
  // A watch receives the results of writes, which mean the same in every version.
  return [hasLearner(status) && unknown("the primary's version is not known")];
}

function checkPromotionNeeds(status: Status): ReturnType<Check> {
  const { workspace, replica, config_error } = status;
  const needed = PROMOTION_BYTES + (replica?.database_bytes ?? 0);
  const free = formatBytes(workspace?.free_bytes ?? 0);
  // A rehearsal keeps a ballast file for its end.
  const shortage =
    status.phase === 'rehearsing'
      ? `the data directory has only ${free} free, which may be too little for the primary's changes and for a copy of the test's writes`
      : `a promotion needs ${formatBytes(needed)} in the data directory to save the old primary's writes too, and it has ${free} free`;
  return [
    workspace?.failure !== undefined &&
      coded(status, 'DATA_DIR', `a promotion could not write its files: ${workspace.failure}`),
    workspace !== undefined &&
      workspace.free_bytes < needed &&
      coded(status, 'DISK_SPACE', shortage),
    findRecordProblem(status),
    config_error !== undefined && {
      ...unmet(config_error, 'Correct the configuration, and restart etcd-syncer.'),
      code: 'CONFIG_INVALID',
    },
    fresh(workspace?.seconds, STALE_SECONDS, {
      met: `the data directory has ${free} free for a promotion's files`,
      unknown: 'the data directory has not been checked',
    }),
  ];
}

function findRecordProblem({ primary_record }: Status): Finding | undefined {
  if (primary_record?.problem === undefined) return undefined;
  return { ...unmet(primary_record.problem), next_step: confirmationStep(primary_record) };
}

function checkHistory({ history }: Status): ReturnType<Check> {
  if (history === undefined) return [];
  const action = 'See EtcdSyncerHistoryIncomplete in docs/runbooks.md.';
  if (history.problem !== undefined)
    return [unmet(`the history is incomplete: ${history.problem}`, action)];
  if (history.verifying) return [pending("the history's files are still being verified")];
  if (history.windows.length === 0) return [pending('the history has no snapshot yet')];
  return [met('the history has a snapshot, and no damage has been found')];
}

function checkArchive(status: Status, nowMs: number): ReturnType<Check> {
  const { archive } = status;
  if (archive === undefined || archive.state === 'passive') return [];
  const findings = assessArchive(archive, configurationIn(status), nowMs);
  if (findings.length === 0) return [met('the archive is current, and has been proven')];
  return findings.map(({ state, evidence, code, next_step }) =>
    state === 'pending' ? pending(evidence) : { ...unmet(evidence), code, next_step },
  );
}

function checkAuth(status: Status): ReturnType<Check> {
  const { auth_held, replica, zookeeper, watch } = status;
  if (auth_held.length === 0) {
    // Without the root role, a watch replicates no users or roles.
    if (replica || zookeeper || watch?.auth === false) return [];
    if (watch?.auth_failure !== undefined)
      return [unknown(`the primary's users and roles could not be read (${watch.auth_failure})`)];
    return [met('no change to users or roles needs an operator')];
  }
  const action = 'Run `etcd-syncer auth held` to list them and see what each one needs.';
  const changes = auth_held.length === 1 ? 'user or role change has' : 'user and role changes have';
  return [unmet(`${auth_held.length} ${changes} not been applied`, action)];
}

function checkTakeover(status: Status): ReturnType<Check> {
  const { ha } = status;
  if (ha?.writer === undefined) return [unmet('no instance is active')];
  if (ha.blocker !== undefined) return [{ ...unmet(ha.blocker.message), code: ha.blocker.code }];
  const isWarm = ha.passive?.warm === true && ha.passive.lacks_entries !== true;
  const text = `the data of ${ha.writer.name}`;
  return [
    isWarm ? (findRefusal(status) ?? met(`it has ${text}`)) : unmet(`it does not have ${text}`),
  ];
}

function checkOldSource(status: Status, nowMs: number): ReturnType<Check> {
  if (hasReturned(status)) return [];
  const { old_source } = status;
  if (old_source === undefined) return [pending('the old primary has not been checked yet')];
  const evidence = `the old primary ${describeOldSource(old_source)}`;
  const problem = findOldSourceProblem(old_source, nowMs);
  const age_seconds = old_source.seconds;
  if (problem === undefined)
    return [fresh(age_seconds, 2 * STALE_SECONDS, { met: evidence, unknown: evidence })];
  const state = old_source.state === 'writable' ? 'unmet' : 'unknown';
  return [{ ...coded(status, problem.code, evidence), state, age_seconds }];
}

/** A failback overwrites the old source, and so ends the time in which clients move. */
function checkPromotionResult(status: Status): ReturnType<Check> {
  const { promotion, old_source } = status;
  const problem = findRecordProblem(status);
  if (old_source?.state === 'standby') return [problem];
  // Without an action of its own, so that the failback stays the next step.
  const uncorrected =
    old_source?.watchers === 'incomplete' &&
    unmet('watchers may keep a lost write until they are restarted');
  if (promotion === undefined) return [problem, uncorrected];
  // The record itself says whether it is still closed.
  const warnings = promotion.warnings.filter(issue => !isAboutClosedRecord(issue));
  const unexpected = warnings.filter(({ kind }) => !ACCEPTED_COSTS.includes(kind));
  const besidesLoss = promotion.complete === false ? ', apart from the possible loss' : '';
  return [
    problem,
    uncorrected,
    ...unexpected.map(({ code, text }) => ({ ...unmet(`the promotion warned: ${text}`), code })),
    warnings.some(({ kind }) => kind === 'keeps-lost-writes')
      ? met(MAY_KEEP_LOST_WRITES.text)
      : met(`the promotion had no warnings${besidesLoss}`),
  ];
}

export function describeBacklog(status: Status): string {
  if (!isBacklogKnown(status)) return 'the backlog is not known until the standby has a leader';
  const { entries, seconds } = status.lag;
  if (entries === 0) return 'the standby has every entry that has arrived';
  return `${formatEntries(entries)} ${entries === 1 ? 'is' : 'are'} pending, the oldest for ${formatSeconds(seconds)}`;
}

function problemsOf(status: Status, isWanted: (code: string) => boolean): readonly Finding[] {
  return (status.replica?.problems ?? []).flatMap(({ code, text }) =>
    isErrorCode(code) && isWanted(code) ? coded(status, code, text) : [],
  );
}

function fresh(
  seconds: number | undefined,
  limit: number,
  evidence: Record<'met' | 'unknown', string>,
): Finding {
  if (seconds === undefined) return unknown(evidence.unknown);
  const age_seconds = Math.round(10 * seconds) / 10;
  if (seconds <= limit) return { ...met(evidence.met), age_seconds };
  const text = `${evidence.unknown}; the last evidence is ${formatSeconds(seconds)} old`;
  return { ...unknown(text), age_seconds };
}

function met(evidence: string): Finding {
  return { state: 'met', evidence, age_seconds: 0 };
}

function unmet(evidence: string, action?: string): Finding {
  return { state: 'unmet', evidence, age_seconds: 0, action };
}

function unknown(evidence: string): Finding {
  const action = 'If this lasts, see the latest errors in `etcd-syncer status --verbose`.';
  return { state: 'unknown', evidence, action };
}

/** Like `unknown`, for evidence that the service is still collecting. */
function pending(evidence: string): Finding {
  return {
    ...unknown(evidence),
    next_step: { action: 'wait', text: 'Leave etcd-syncer running.' },
  };
}

function coded(status: Status, code: ErrorCode, evidence: string): Finding {
  return { ...unmet(evidence, actionOf(code, configurationIn(status))), code };
}
