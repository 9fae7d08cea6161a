import { formatTime } from '../../../base/util/units.ts';
import { explainCompaction } from '../../../promotion/lost-writes.ts';
import {
  describeOptions,
  hasOnlyStandbyFence,
  ONLY_STANDBY_FENCE,
} from '../../../promotion/options.ts';
import { capitalize } from '../../../status/assessment.ts';
import { describeSkip } from '../../../status/skip-status.ts';
import { configurationIn, hasLostSource } from '../figures.ts';
import type { Situation } from '../situation.ts';
import type { ConditionName, Status } from '../status.ts';
import type { Overview } from './types.ts';
import { isInVerdict } from './verdict.ts';

/* Words the answer in `status.failover`, and adds what a failover would cost. It decides nothing. Pure. */

type Failover = Overview['failover'];

/** The answer has its own words for these, or they do not affect a failover. */
const COVERED: readonly ConditionName[] = [
  'source',
  'lag',
  'forwarding',
  'takeover',
  'history',
  'archive',
];
const SEE_VERDICT = 'see the warning below';
const DRY_RUN = '`etcd-syncer promote --accept-loss --dry-run` finds out.';
export const FAIL_OVER =
  'If the primary is lost, keep clients away from it, and run `etcd-syncer promote --accept-loss`.';

export function describeFailover(status: Status, situation: Situation): Failover {
  const { failover } = status;
  if (failover === undefined) return unknown(DRY_RUN);
  if (situation === 'promoted') return no('The new primary needs a standby first.');
  if (failover.answer !== 'yes') {
    const reason = `${capitalize(failover.reason)}.`;
    if (failover.answer === 'no') return no(reason);
    if (situation === 'superseded') return unknown(reason);
    return unknown([reason, DRY_RUN, ...(lacksSource(status) ? [FAIL_OVER] : [])].join(' '));
  }
  if (failover.via === undefined) return describeOutcome(status, situation);
  const { url, ...summary } = failover.via;
  const referral = `This instance would forward it to the one at ${url}, whose status has the details.`;
  const detail = [...(summary.risks ?? []).map(risk => `${capitalize(risk)}.`), referral].join(' ');
  return { answer: 'yes', ...summary, detail };
}

/** Also true if the source has not responded since the start. */
function lacksSource(status: Status): boolean {
  const { phase, ha, source } = status;
  if (status.source_serving) return false;
  if (phase === 'passive') return ha?.writer === undefined;
  return hasLostSource(status) || source.cluster_id === '0';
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
  const since = caught_up_at ? `after ${formatTime(caught_up_at)}` : 'that never arrived';
  const isMissingWrites =
    hasLostSource(status) || log_full === true || source.caught_up_seconds === undefined;
  const isUnmet = (wanted: ConditionName): boolean =>
    conditions.some(({ name, state }) => name === wanted && state !== 'met');
  // In replica mode, a failover elects a leader for a standby that has none.
  const covered = destination.blocked ? [...COVERED, 'destination'] : COVERED;
  const risks = conditions
    .filter(
      ({ name, state }) =>
        (state === 'unmet' || (state === 'unknown' && name !== 'version')) &&
        !covered.includes(name),
    )
    .map(({ evidence }) => evidence)
    .concat(status.rehearsal?.failover_warning ?? [])
    .concat(hasOnlyStandbyFence(status.promotion_options) ? ONLY_STANDBY_FENCE : []);
  const inVerdict = conditions.filter(each => isInVerdict(each, status)).map(each => each.evidence);
  const shown = new Set(risks.map(risk => (inVerdict.includes(risk) ? SEE_VERDICT : risk)));
  const { compacts_for, promotion_options: stored } = status;
  const inEffect = compacts_for ? { ...stored, skip_compaction: false } : stored;
  const options = describeOptions(inEffect);
  const delay =
    situation === 'rehearsing'
      ? "It would first discard the rehearsal's writes, and apply the primary's since then. Stop the test's clients before that."
      : isUnmet('lag') &&
        lag.entries > 0 &&
        positions.confirmed > 0 &&
        'It would first apply the backlog.';
  const parts = [
    delay,
    isMissingWrites || isUnmet('source')
      ? `Any writes to the primary ${since} may be lost.`
      : verdict?.code !== 'STANDBY_DIFFERS' &&
        'Only writes that have not reached etcd-syncer would be lost.',
    ...[...shown].map(risk => `${capitalize(risk)}.`),
    status.revision_skip && describeSkip(status.revision_skip, configurationIn(status), inEffect),
    compacts_for && `It would compact ${explainCompaction(compacts_for)}.`,
    options && `Already set: ${options}.`,
    lacksSource(status) && FAIL_OVER,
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
  return {
    answer: 'yes',
    state: isGood ? 'good' : 'warning',
    text,
    detail,
    ...(risks.length > 0 && { risks }),
  };
}

function no(detail: string): Failover {
  return { answer: 'no', state: 'bad', text: 'No', detail };
}

function unknown(detail: string): Failover {
  return { answer: 'unknown', state: 'unknown', text: 'Unknown', detail };
}
