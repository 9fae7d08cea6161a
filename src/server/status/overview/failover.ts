import { formatEntries } from '../../../base/util/units.ts';
import { capitalize } from '../fields/assessment.ts';
import { hasOutcome } from '../text/failback-text.ts';
import { hasLostSource } from '../figures.ts';
import type { ClusterOverview, Overview } from './types.ts';
import { askActive, isSwitchingOver, isUndoing, type Situation } from '../situation.ts';
import type { ConditionName, Status } from '../status.ts';

/*
 * Predicts `promote --accept-loss`. "No" means that one of its blockers holds: see `findBlockers` in
 * mirror/promote/verdict.ts, and replica/promote/failover-blocker.ts. Pure.
 */

type Failover = Overview['failover'];

/** The answer has its own words for these, or they do not affect a failover. */
const COVERED: readonly ConditionName[] = ['source', 'lag', 'forwarding', 'takeover'];
const DRY_RUN = '`etcd-syncer promote --accept-loss --dry-run` finds out.';
const FAIL_OVER =
  'If the source is lost, keep clients away from it, and run `etcd-syncer promote --accept-loss`.';

export function assessFailover(
  status: Status,
  situation: Situation,
  standby: ClusterOverview,
): Failover {
  const { phase, ha, source, stall, switchover } = status;
  if (switchover?.failback !== undefined && !hasOutcome(switchover.failback))
    return no('There is no standby until the failback is complete.');
  if (situation === 'promoted') return no('The primary has no standby to fail over to.');
  if (situation === 'superseded') return unknown('Ask the process that replicates now.');
  if (isSwitchingOver(status)) return no('A switchover has to end first.');
  if (phase === 'promoting')
    return no(
      status.promotion?.rehearsal
        ? 'A rehearsal is just starting.'
        : 'A promotion is already in progress.',
    );
  if (isUndoing(status)) return unknown(`A promotion is being undone. ${DRY_RUN}`);
  if (phase === 'standby' && ha?.writer !== undefined) return unknown(askActive(status));
  if (status.adoption !== undefined) return no('The standby is being adopted, and has no data.');
  if (phase === 'standby' || (situation !== 'rehearsing' && source.cluster_id === '0'))
    return unknown(`This instance is not replicating. ${DRY_RUN} ${FAIL_OVER}`);
  const blocker = findBlocker(status, situation, standby);
  if (blocker !== undefined) return no(`${capitalize(blocker)}.`);
  if (situation === 'rehearsing' && !standby.members.some(({ state }) => state === 'up'))
    return unknown(`The standby has not been seen to respond. ${DRY_RUN}`);
  if (stall !== undefined && stall.side !== 'source')
    return unknown(`Replication has stalled. ${DRY_RUN}`);
  return describeOutcome(status, situation);
}

function findBlocker(
  { destination, positions, replica, rehearsal, phase }: Status,
  situation: Situation,
  { members }: ClusterOverview,
): string | undefined {
  if (replica !== undefined) return replica.failover_blocker;
  if (rehearsal?.lacks_base) return 'this instance has no snapshot of the primary yet';
  // Nothing is written to the standby during a rehearsal, so only the polls notice an outage.
  const voters = members.filter(({ role }) => role !== 'learner');
  const down = voters.filter(({ state }) => state === 'down');
  if (down.length > 0 && 2 * down.length >= voters.length)
    return "too few of the standby's members respond";
  if (situation === 'rehearsing') return undefined;
  if (destination.blocked) return 'the standby is not accepting writes';
  if (!destination.consistent || positions.confirmed === 0)
    return phase === 'replicating'
      ? 'a large transaction is only partly applied, which normally takes a moment'
      : 'the standby does not have a complete copy yet';
  return undefined;
}

/** A failover that is not blocked may still take longer, lose writes, or leave clients worse off. */
function describeOutcome(status: Status, situation: Situation): Failover {
  const {
    verdict,
    conditions = [],
    lag,
    source,
    destination,
    positions,
    log_full,
    caught_up_at,
  } = status;
  const since = caught_up_at ? `after ${caught_up_at}` : 'that never arrived';
  const isMissingWrites =
    hasLostSource(status) || log_full === true || source.caught_up_seconds === undefined;
  const isUnmet = (wanted: ConditionName): boolean =>
    conditions.some(({ name, state }) => name === wanted && state !== 'met');
  // In replica mode, a failover elects a leader for a standby that has none.
  const covered = destination.blocked ? [...COVERED, 'destination'] : COVERED;
  const risks = conditions.filter(
    ({ name, state }) =>
      (state === 'unmet' || (state === 'unknown' && name !== 'version')) && !covered.includes(name),
  );
  const delay =
    situation === 'rehearsing'
      ? "It would first discard the rehearsal's writes, and apply the primary's since then."
      : isUnmet('lag') &&
        lag.entries > 0 &&
        positions.confirmed > 0 &&
        `It would first apply the backlog of ${formatEntries(lag.entries)}.`;
  const parts = [
    delay,
    isMissingWrites || isUnmet('source')
      ? `Any writes to the primary ${since} may be lost.`
      : 'Only writes that have not reached etcd-syncer would be lost.',
    ...risks.map(({ evidence }) => `${capitalize(evidence)}.`),
    hasLostSource(status) && FAIL_OVER,
  ];
  const detail = parts.filter(Boolean).join(' ');
  const isGood = verdict?.state === 'good' && risks.length === 0;
  const text =
    risks.length > 0
      ? 'Yes, with risks'
      : isMissingWrites
        ? 'Yes, with possible loss'
        : delay
          ? 'Yes, after catching up'
          : 'Yes';
  return { answer: 'yes', state: isGood ? 'good' : 'warning', text, detail };
}

function no(detail: string): Failover {
  return { answer: 'no', state: 'bad', text: 'No', detail };
}

function unknown(detail: string): Failover {
  return { answer: 'unknown', state: 'unknown', text: 'Unknown', detail };
}
