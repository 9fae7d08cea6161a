import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import {
  actionOf,
  ERROR_CODES,
  isAboutSource,
  isErrorCode,
  isRetried,
} from '../../../base/errors/error-codes.ts';
import type { Configuration } from '../../../base/model/configuration.ts';
import { describeNextStep } from '../../../base/model/next-step.ts';
import {
  formatBytes,
  formatCount,
  formatEntries,
  formatSeconds,
} from '../../../base/util/units.ts';
import { findExposure } from '../../../status/access-status.ts';
import { type Assessment, capitalize, type Verdict } from '../../../status/assessment.ts';
import { describeNameProblem } from '../../../status/dns-status.ts';
import type { TakeoverBlocker } from '../../../status/ha-status.ts';
import { standbyMemberName } from '../../../status/member-list.ts';
import type { Phase } from '../../../status/phase.ts';
import { describeBytes, describeCount } from '../../../status/phase.ts';
import { isRehearsalOpen } from '../../../status/rehearsal-status.ts';
import { assessArchive } from '../archive.ts';
import { configurationIn, hasLostSource } from '../figures.ts';
import { describeStall } from '../progress/stall.ts';
import type { SnapshotProgress, Status } from '../status.ts';
import { hasOutcome } from '../text/failback-text.ts';
import { activeSwitchover } from '../text/switchover-text.ts';
import { describeBacklog, findingsOf, LAG_WARNING_SECONDS } from './conditions.ts';
import { assessFencedSource, assessOutdated } from './outdated-verdict.ts';
import {
  assessAfterPromotion,
  assessFailback,
  assessPromoted,
  assessPromoting,
  assessRehearsal,
  assessUndo,
} from './promotion-verdict.ts';
import { FAILOVER_HINT, type Fault, sourceFault, sourceFaultInRehearsal } from './source-fault.ts';
import { assessSwitchover } from './switchover-verdict.ts';

/*
 * Derives the verdict, the one-line assessment in `status` and on the status page. `ha.writer`
 * is the active instance, and the phase `seating` means connecting to the source.
 */

const WRITING_PHASES: readonly Phase[] = ['bootstrapping', 'catching-up', 'replicating', 'stalled'];

/** The threshold of the alert EtcdSyncerLagging. */
const LAG_ALERT_SECONDS = 30;
/**
 * The time allowed for connecting to both clusters after replication starts. Until then, a missing
 * connection is not a fault.
 */
const CONNECT_MS = 10_000;
const RECONNECT_MS = 3_000;
const REPLICATION_PHASES: readonly Phase[] = ['catching-up', 'replicating', 'stalled'];
/** An error up to this long before a problem was noticed may be its cause. */
const CAUSE_WINDOW_MS = 15_000;
/** An error that is being retried recurs within this time. */
export const RETRIED_WITHIN_MS = 5_000;

const HOLDS_SNAPSHOT: readonly string[] = [
  'SNAPSHOT_DAMAGED',
  'SNAPSHOT_WRITE',
  'STANDBY_CLIENT_PORT',
  'STANDBY_SOURCE_DIVIDED',
] satisfies ErrorCode[];
/** Attempts to get or send a snapshot back off to a minute. */
const HELD_SNAPSHOT_RETRY_MS = 70_000;

const AWAIT_EXAMINATION = {
  action: 'wait',
  text: 'Leave etcd-syncer running: it is checking the clusters. Then run `etcd-syncer status` again.',
} as const;

type FaultSite = NonNullable<Verdict['side']>;

/**
 * Turns status samples into a verdict: what is wrong, since when, and what to do. Call `verdictOf`
 * about once a second.
 */
export class VerdictTracker {
  #kind = '';
  #sinceMs = 0;
  /** Until this time, the `catching-up` phase may still be establishing connections. */
  #connectingUntilMs: number | undefined;
  #rehearsingSinceMs: number | undefined;

  verdictOf(status: Status, nowMs: number): Verdict {
    const isConnecting = this.#isConnecting(status.phase, nowMs);
    const assessed = applyConditions(assess(status, isConnecting, nowMs), status, nowMs);
    const { kind, seconds = 0, hint, ...assessment } = withExposure(assessed, status);
    const { side, code } = assessment;
    if (kind !== this.#kind) {
      this.#kind = kind;
      this.#sinceMs = nowMs - seconds * 1_000;
    }
    if (assessment.state === 'good') return withNextStep(assessment);
    const needsCause = side !== undefined && code === undefined;
    const causeAt = (site: FaultSite) => findCause(status, site, this.#sinceMs - CAUSE_WINDOW_MS);
    // The standby is checked before a learner is added.
    const error = needsCause
      ? (causeAt(side) ?? (kind === 'seating' ? causeAt('destination') : undefined))
      : undefined;
    const detail = needsCause ? withUnresolvedName(assessment.detail, status) : assessment.detail;
    const since = new Date(this.#sinceMs).toISOString();
    const verdict = withNextStep({ ...assessment, ...error, detail, since });
    return hint === undefined ? verdict : { ...verdict, action: `${verdict.action} ${hint}` };
  }

  #isConnecting(phase: Phase, nowMs: number): boolean {
    // In replica mode, the learner restarts when a rehearsal begins.
    this.#rehearsingSinceMs =
      phase === 'rehearsing' ? (this.#rehearsingSinceMs ?? nowMs) : undefined;
    if (this.#rehearsingSinceMs !== undefined)
      return nowMs - this.#rehearsingSinceMs < RECONNECT_MS;
    if (this.#connectingUntilMs === undefined || !REPLICATION_PHASES.includes(phase)) {
      this.#connectingUntilMs = nowMs + CONNECT_MS;
    }
    if (phase === 'replicating') this.#connectingUntilMs = nowMs;
    return phase === 'catching-up' && nowMs < this.#connectingUntilMs;
  }
}

/** For a verdict whose command rests on a state of the clusters that has yet to be confirmed. */
export function withoutCommand(verdict: Verdict): Verdict {
  if (verdict.next_step?.action !== 'run') return verdict;
  return withNextStep({ ...verdict, next_step: AWAIT_EXAMINATION });
}

const NEEDS = { source: 'primary', destination: 'standby', here: 'repair' } as const;

/** Gives every verdict that is not good a next step, and renders the advice from that step. */
export function withNextStep(verdict: Verdict): Verdict {
  const { state, side = 'here', action: text, code } = verdict;
  if (state === 'good' && verdict.next_step === undefined && text === undefined) return verdict;
  const isOutage = !isErrorCode(code) || isRetried(code);
  const needs = isOutage ? NEEDS[side] : 'repair';
  const next_step =
    verdict.next_step ??
    (text === undefined ? { action: 'wait' } : { action: 'supply', needs, text });
  const action = describeNextStep(next_step);
  return { ...verdict, next_step, ...(action && { action }) };
}

/** Mentions a name without any address, which would otherwise look like a member that is down. */
function withUnresolvedName(detail: string, { dns }: Status): string {
  const unresolved = dns?.find(({ addresses }) => addresses.length === 0);
  if (unresolved === undefined) return detail;
  return `${detail} ${capitalize(describeNameProblem(unresolved))}.`.trim();
}

/**
 * Returns the code and advice of the newest error on that side since `fromMs`. An MTU black hole
 * outranks the timeouts that it keeps causing.
 */
function findCause(
  status: Status,
  side: FaultSite,
  fromMs: number,
): Pick<Verdict, 'code' | 'action' | 'next_step'> | undefined {
  const errors = status.last_errors.filter(
    ({ at, code }) => Date.parse(at) >= fromMs && canAffect(code, side),
  );
  const error = errors.find(({ code }) => code === 'MTU_BLACK_HOLE') ?? errors.at(-1);
  if (error === undefined) return undefined;
  const { code, next_step } = error;
  if (next_step !== undefined) return { code, next_step };
  // Its advice is for a primary that may be down.
  if (code === 'SOURCE_UNREACHABLE' && status.source_serving) return { code };
  return isErrorCode(code) ? { code, action: actionOf(code, configurationIn(status)) } : { code };
}

/**
 * Returns true if an error could explain a problem on that side. Connection errors, such as a bad
 * certificate, can occur on any side.
 */
function canAffect(code: string, side: FaultSite): boolean {
  if (!isErrorCode(code)) return side === 'here';
  const { about } = ERROR_CODES[code];
  if (about === 'connection') return true;
  if (about === 'history') return false;
  if (isAboutSource(code)) return side === 'source';
  return side === (about === 'destination' ? 'destination' : 'here');
}

function assess(status: Status, isConnecting: boolean, nowMs: number): Assessment {
  const { phase, lag } = status;
  if (status.outdated !== undefined) return assessOutdated(status.outdated);
  if (status.source_fenced_at !== undefined) return assessFencedSource(status.source_fenced_at);
  if (phase === 'bootstrapping') return assessBootstrap(status.bootstrap);
  if (phase === 'stopped') return assessStopped(status);
  const notStandby =
    assessUndo(status, nowMs) ?? assessAdoption(status, nowMs) ?? assessIndependent(status, nowMs);
  if (notStandby !== undefined) return notStandby;
  if (phase === 'passive' && isRehearsalOpen(status) && status.ha?.passive?.warm)
    return assessRehearsal(status, undefined, nowMs);
  if (phase === 'passive') return assessAfterPromotion(status, nowMs) ?? assessPassive(status);
  // A mirror's failback ends with ordinary replication, which reports its own progress and faults.
  const failback =
    status.failback?.step === 'saving' ? status.failback : status.switchover?.failback;
  if (failback !== undefined && !hasOutcome(failback)) return assessFailback(failback);
  if (phase === 'promoted') return assessAfterPromotion(status, nowMs) ?? assessPromoted(status);
  if (phase === 'promoting') return assessPromoting(status);
  if (phase === 'rehearsing')
    return assessRehearsal(
      status,
      isConnecting && !status.log_full ? undefined : rehearsalFault(status, nowMs),
      nowMs,
    );
  const switchover = activeSwitchover(status.switchover);
  if (switchover !== undefined) return assessSwitchover(switchover);
  const fault = REPLICATION_PHASES.includes(phase) && !isConnecting ? findFault(status) : undefined;
  if (fault !== undefined) return { ...fault, state: 'bad', detail: describeMissing(status) };
  const cut = phase === 'seating' && status.source_serving && sourceFault(status);
  if (cut) return { ...cut, state: 'bad', detail: '' };
  const held = assessHeldSnapshot(status, nowMs);
  if (held !== undefined) return held;
  if (phase === 'catching-up' && status.bootstrap !== undefined)
    return { ...assessBootstrap(status.bootstrap), side: 'source' };
  if (phase === 'catching-up' && status.replica?.members.some(needsSnapshot)) {
    const sending = status.replica.members.find(({ snapshot }) => snapshot !== undefined);
    const detail = sending?.snapshot
      ? `Member ${standbyMemberName(status.member_lists, sending.id)}: ${describeSnapshot(sending.snapshot)}.`
      : '';
    return { kind: 'database', state: 'warning', text: SEEDING, detail, side: 'destination' };
  }
  if (phase !== 'replicating' && phase !== 'stalled') {
    const text =
      PHASE_TEXT[phase === 'catching-up' && !status.source.connected ? 'seating' : phase];
    return { kind: phase, state: 'warning', text, detail: '', side: 'source' };
  }
  if (lag.seconds > LAG_WARNING_SECONDS) {
    return {
      kind: 'lag',
      seconds: lag.seconds,
      side: 'destination',
      state: lag.seconds > LAG_ALERT_SECONDS ? 'bad' : 'warning',
      text: lagHeadline(status),
      detail: `${formatEntries(lag.entries)} pending, ${formatBytes(lag.bytes)}.`,
      action: 'If the lag is shrinking, wait. Otherwise see EtcdSyncerLagging in docs/runbooks.md.',
    };
  }
  return assessReplicating(status);
}

export function lagHeadline({ lag }: Status): string {
  return `The standby is ${formatSeconds(lag.seconds)} behind the primary`;
}

/** Says why a catch-up does not begin: the standby's data cannot be saved, or the snapshot is damaged or disputed. */
function assessHeldSnapshot(status: Status, nowMs: number): Assessment | undefined {
  const { phase, bootstrap, replica, last_errors } = status;
  const isMoving = bootstrap !== undefined || replica?.members.some(({ snapshot }) => snapshot);
  if (phase !== 'catching-up' || isMoving) return undefined;
  const error = last_errors.findLast(({ code }) => HOLDS_SNAPSHOT.includes(code));
  if (error === undefined || !isErrorCode(error.code)) return undefined;
  if (nowMs - Date.parse(error.at) > HELD_SNAPSHOT_RETRY_MS) return undefined;
  return {
    kind: error.code,
    state: 'bad',
    text: 'The standby cannot catch up',
    detail: capitalize(`${error.message}.`),
    code: error.code,
    action: actionOf(error.code, configurationIn(status)),
  };
}

function assessAdoption(status: Status, nowMs: number): Assessment | undefined {
  const { phase, adoption, last_errors } = status;
  const assessment = { kind: 'adoption', state: 'warning' } as const;
  if (adoption !== undefined) {
    const detail = adoption.waiting_for ? `Waiting for ${adoption.waiting_for}.` : '';
    return { ...assessment, text: `Adopting the standby (${adoption.step})`, detail };
  }
  const { code, message, at = '', next_step } = last_errors.at(-1) ?? {};
  const isStarting = phase === 'starting' || phase === 'seating';
  if (!isStarting || !(nowMs - Date.parse(at) < CAUSE_WINDOW_MS)) return undefined;
  if (next_step !== undefined && next_step.action !== 'wait') {
    const [text, detail] = ['Replication cannot start', capitalize(`${message}.`)];
    return { kind: 'cannot start', state: 'bad', text, detail, ...(code && { code }), next_step };
  }
  if (code !== 'ADOPTION_WAITING' && code !== 'STANDBY_UNREACHABLE' && code !== 'DEST_UNREACHABLE')
    return undefined;
  const [text, detail] = ['The standby is not ready', capitalize(`${message}.`)];
  return {
    ...assessment,
    side: 'destination',
    text,
    detail,
    code,
    action: actionOf(code, configurationIn(status)),
  };
}

/** A second writable cluster outranks the faults that it causes, such as the missing quorum. */
function assessIndependent(
  { replica, last_errors }: Status,
  nowMs: number,
): Assessment | undefined {
  const code = 'STANDBY_INDEPENDENT';
  // Without a session, the search for the standby keeps failing with this error.
  const error = last_errors.findLast(
    each => each.code === code && nowMs - Date.parse(each.at) < RETRIED_WITHIN_MS,
  );
  const text = replica ? replica.problems.find(each => each.code === code)?.text : error?.message;
  if (text === undefined) return undefined;
  return {
    kind: code,
    state: 'bad',
    side: 'destination',
    text: capitalize(text),
    detail: replica?.initial_cluster ? `It needs --initial-cluster=${replica.initial_cluster}` : '',
    code,
    action: actionOf(code, 'replica'),
  };
}

/** Finds the most specific reason why changes are not reaching the destination. */
function findFault(status: Status): Fault | undefined {
  const { stall, destination, log_full: isFull = false } = status;
  const configuration = configurationIn(status);
  // When the queue is full, etcd-syncer disconnects from ZooKeeper on purpose, so the source is not
  // at fault.
  const atSource = isFull && configuration === 'zookeeper' ? undefined : sourceFault(status);
  if (atSource !== undefined) return atSource;
  if (isFull) {
    const cause = destination.blocked ? blockedFault(status).text : 'The standby is behind';
    return logFullFault(cause, configuration);
  }
  // In replica mode, etcd-syncer does not lead the standby before it has the source's data.
  const awaitsSnapshot = status.replica?.leading === false && status.bootstrap !== undefined;
  if (destination.blocked && !awaitsSnapshot) return blockedFault(status);
  if (stall === undefined) return differenceFault(status);
  const action = ERROR_CODES.REPLICATION_STALLED.action;
  return { kind: 'stalled', ...stall, text: describeStall(stall), action };
}

/** The destination is not written to, so only the failover's checks notice an outage. */
function rehearsalFault(status: Status, nowMs: number): Fault | undefined {
  if (!status.log_full) return sourceFaultInRehearsal(status, nowMs) ?? failoverFault(status);
  return logFullFault('A rehearsal holds replication back', configurationIn(status));
}

function failoverFault({ failover, rehearsal }: Status): Fault | undefined {
  if (failover?.answer !== 'no' || rehearsal?.lacks_base) return undefined;
  const { reason, code } = failover;
  return {
    kind: 'no failover',
    side: code === 'DATA_DIR' ? 'here' : 'destination',
    text: `A real failover would not work: ${reason}`,
    ...(code && { code }),
    action:
      'Correct that, and confirm with `etcd-syncer promote --accept-loss --dry-run` and any option that the failover needs.',
  };
}

function differenceFault({ replica }: Status): Fault | undefined {
  const code = 'STANDBY_DIFFERS';
  const text = replica?.problems.find(problem => problem.code === code)?.text;
  if (text === undefined) return undefined;
  return {
    kind: code,
    side: 'destination',
    text: capitalize(text),
    code,
    action: actionOf(code, 'replica'),
  };
}

function logFullFault(cause: string, configuration: Configuration): Fault {
  const buffersInMemory = configuration === 'zookeeper';
  const code = buffersInMemory ? 'ZOOKEEPER_LEFT' : 'LOG_FULL';
  return {
    kind: 'log full',
    side: 'destination',
    text: `${cause}, and the ${buffersInMemory ? 'in-memory queue' : 'local log'} is full: no new entries are accepted from the primary`,
    code,
    action: actionOf(code, configuration),
  };
}

function blockedFault(status: Status): Fault {
  const { replica, member_lists, last_errors, replicated_at = '' } = status;
  const fault = { kind: 'blocked', side: 'destination' } as const;
  if (replica === undefined) {
    return {
      ...fault,
      text: 'The standby is not accepting writes',
      action: `Check the standby: \`etcdctl --endpoints=DESTINATION endpoint status --cluster\`. Replication resumes automatically.`,
    };
  }
  const members = replica.members.filter(({ non_voting }) => !non_voting);
  const away = members.filter(({ state }) => state === 'away');
  const names = away.map(({ id }) => standbyMemberName(member_lists, id));
  const code = 'SNAPSHOT_REFUSED';
  const refusal = last_errors.findLast(each => each.code === code && each.at > replicated_at);
  // etcd-syncer does not stand for election before it has the primary's data.
  if (refusal !== undefined && !replica.leading && 2 * away.length < members.length) {
    const text = `The standby has no leader, because etcd-syncer ${refusal.message}`;
    return { ...fault, side: 'here', text, code, action: actionOf(code, 'replica') };
  }
  return 2 * away.length >= members.length
    ? {
        ...fault,
        text: 'The standby has no quorum: too few members are connected',
        action: `Start etcd on ${names.join(', ')}, or check that the standby can reach etcd-syncer's peer ports. Replication resumes automatically.`,
      }
    : {
        ...fault,
        text: 'The standby has not elected etcd-syncer as its leader',
        action:
          'Wait for the election. If it does not finish, check that no other etcd-syncer is leading this standby.',
      };
}

/** Assesses replication that is keeping up. Whether that is good depends on the conditions. */
function assessReplicating(status: Status): Assessment {
  const { destination, v2_keys } = status;
  const detail = [
    ...(v2_keys === undefined ? [] : ['Keys of the v2 API are not replicated.']),
    ...(destination.merged === true ? [MERGED] : []),
  ].join(' ');
  const text = 'The standby is keeping up with the primary';
  return { kind: 'fine', state: 'good', text, detail, despite: 'Replicating' };
}

/** The one way to a good verdict. It also adds every unmet condition to a warning that allows it. */
function applyConditions(assessment: Assessment, status: Status, nowMs: number): Assessment {
  const { despite, ...rest } = assessment;
  if (despite === undefined && rest.state !== 'good') return rest;
  const unmet = findingsOf(status, nowMs).filter(({ state }) => state !== 'met');
  const [ofArchive] = status.archive
    ? assessArchive(status.archive, configurationIn(status), nowMs)
    : [];
  // The other conditions are only warnings.
  const bad = unmet.find(
    ({ evidence }) => ofArchive?.state === 'bad' && evidence === ofArchive.evidence,
  );
  const [first, ...others] = bad ? [bad, ...unmet.filter(each => each !== bad)] : unmet;
  if (first === undefined) return rest;
  const more = others.map(({ evidence }) => `${capitalize(evidence)}.`);
  const detail = [rest.detail, ...more].join(' ').trim();
  if (rest.state !== 'good') return { ...rest, detail };
  const { name, evidence, code, action = rest.action } = first;
  const next_step = first.next_step ?? (first.action ? undefined : rest.next_step);
  return {
    kind: `${name} ${code ?? action}`,
    state: bad ? 'bad' : 'warning',
    text: `${despite ?? rest.text}, but ${evidence}`,
    detail,
    ...(action && { action }),
    ...(next_step && { next_step }),
    ...(code && { code }),
  };
}

export function describeSnapshot({
  sent_bytes,
  total_bytes,
  seconds_left,
}: SnapshotProgress): string {
  const left = seconds_left === undefined ? 'stalled' : `${formatSeconds(seconds_left)} left`;
  return `${formatBytes(sent_bytes)} of ${formatBytes(total_bytes)} sent, ${left}`;
}

function needsSnapshot({ state }: { readonly state: string }): boolean {
  return state === 'behind' || state === 'installing';
}

/** A process that still serves its status in this phase renews leases, or waits for disk space. */
function assessStopped({ last_errors }: Status): Assessment {
  const sidesOf = ({ code }: { readonly code: string }): FaultSite[] => {
    const stops = isErrorCode(code) && ERROR_CODES[code].effect === 'stops';
    const sides: FaultSite[] = stops ? ['here', 'source', 'destination'] : ['here', 'source'];
    return sides.filter(side => canAffect(code, side));
  };
  const [side = 'source'] = last_errors.map(sidesOf).findLast(sides => sides.length > 0) ?? [];
  return { kind: 'stopped', side, state: 'bad', text: 'Replication has stopped', detail: '' };
}

const SEEDING = "Sending a snapshot of the primary to the standby's members";

const MERGED =
  'Keys that only the standby has are kept (--on-nonempty=merge), including any whose deletion at the primary etcd-syncer missed.';

const PHASE_TEXT = {
  starting: 'Starting',
  seating: 'Connecting to the primary',
  'catching-up': 'Catching up with the primary',
  draining: 'Stopping: waiting for writes in flight',
} as const;

function assessBootstrap(progress: Status['bootstrap']): Assessment {
  const text = 'Copying a snapshot of the primary to the standby';
  const assessment = { kind: 'snapshot', state: 'warning', text } as const;
  if (progress === undefined) return { ...assessment, detail: '' };
  const { step, writes } = progress;
  if (step === 'saving') return { ...assessment, detail: `Received ${describeBytes(progress)}.` };
  const counts = `${capitalize(step)} ${describeCount(progress)}`;
  if (step === 'reading') return { ...assessment, detail: `${counts}.` };
  return { ...assessment, detail: `${counts}, ${formatCount(writes)} writes so far.` };
}

function adviseOn(
  { side, code }: TakeoverBlocker,
  status: Status,
): Pick<Assessment, 'side' | 'code' | 'action'> {
  return {
    side,
    code,
    ...(isErrorCode(code) && { action: actionOf(code, configurationIn(status)) }),
  };
}

function assessPassive(status: Status): Assessment {
  const { ha } = status;
  const blocker = ha?.blocker;
  const writer = ha?.writer;
  if (writer === undefined) {
    const reason = blocker && `This instance cannot take over: ${blocker.message}.`;
    return {
      kind: 'no active instance',
      side: 'destination',
      state: 'bad',
      text: 'No instance is active: nothing is being replicated',
      detail: ha?.halted ?? reason ?? 'This instance is trying to take over.',
      ...(blocker && adviseOn(blocker, status)),
      ...(blocker?.code === 'SOURCE_UNREACHABLE' && { hint: FAILOVER_HINT }),
    };
  }
  const detail = `${writer.name} is active: ${writer.url}.`;
  const lacksEntries = ha?.passive?.warm === true && ha.passive.lacks_entries === true;
  // The standby's outage is what makes it lack them, and the active instance reports that.
  if (blocker !== undefined && !(lacksEntries && blocker.code === 'STANDBY_UNREACHABLE')) {
    return {
      kind: 'cannot take over',
      state: 'warning',
      text: `This instance is passive and cannot take over: ${blocker.message}`,
      detail,
      ...adviseOn(blocker, status),
    };
  }
  if (lacksEntries) {
    return {
      kind: 'lacks entries',
      side: 'destination',
      state: 'warning',
      text: 'This instance is passive, and may lack entries that the standby needs for a failover',
      detail,
      action: 'Keep the active instance running until a majority of the standby has caught up.',
    };
  }
  return ha?.passive?.warm === true
    ? {
        kind: 'stands by',
        state: 'good',
        text: 'This instance is passive and ready to take over',
        detail: `${detail} This instance takes over if that one stops.`,
      }
    : {
        kind: 'cold',
        side: 'here',
        state: 'warning',
        text: 'This instance is passive and not yet following the active one',
        detail,
      };
}

/**
 * A standby that is more open than its primary is bad. Another fault comes first, unless it is the
 * stall that waiting keys cause.
 */
function withExposure(assessment: Assessment, { phase, auth_held }: Status): Assessment {
  const exposure = WRITING_PHASES.includes(phase) ? findExposure(auth_held) : undefined;
  if (exposure === undefined) return assessment;
  const { keysWait, problem, remedy } = exposure;
  const isCaused = keysWait && assessment.side === 'destination';
  if (assessment.state === 'bad' && !isCaused) return assessment;
  return {
    kind: problem,
    state: 'bad',
    side: 'destination',
    code: 'AUTH_HELD',
    text: keysWait ? `Keys wait, because ${problem}` : capitalize(problem),
    detail: '',
    action: `${capitalize(remedy)}.`,
  };
}

/** In an outage, an empty backlog would read as "nothing is lost". */
function describeMissing(status: Status): string {
  return status.lag.entries === 0 && (hasLostSource(status) || status.log_full)
    ? "The standby may lack the primary's last writes."
    : `${capitalize(describeBacklog(status))}.`;
}
