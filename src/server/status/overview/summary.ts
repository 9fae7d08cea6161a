import { describeNextStep } from '../../../base/model/next-step.ts';
import type { RestartKind } from '../../../promotion/restarts.ts';
import { capitalize, type Verdict } from '../../../status/assessment.ts';
import { describeArchive } from '../archive.ts';
import { configurationIn } from '../figures.ts';
import { situationOf } from '../situation.ts';
import type { AssessedStatus, Status } from '../status.ts';
import { START_NEW_PRIMARY } from '../verdict/promotion-verdict.ts';
import { FAIL_OVER } from './failover.ts';
import type { Answer, ClusterOverview, ConditionOverview, Overview, Summary } from './types.ts';
import { describeBackground } from './verdict.ts';

/* Decides what the default output of `status`, and the top of the page, say. Pure. */

/** The other kinds describe clients that any cluster might have. */
const FOUND_CLIENTS: readonly RestartKind[] = [
  'certificates',
  'locks',
  'registrations',
  'discovery',
];

const UP_OR_DOWN = ['It is not responding.', 'Clients should write there.'];

const CONFIRM_OUTAGE = 'Check whether clients still reach the primary.';
const MAY_RESUME = 'If it returns, replication resumes by itself.';
const PROMOTE = 'so that no client can reach it, and then run `etcd-syncer promote --accept-loss`.';
const START_PRIMARY =
  "Start the primary's members, or restore the connection to them. If the primary is lost, correct what prevents a failover.";
const WAIT = "Wait, and check the status again. If it does not change, read etcd-syncer's log.";

export function summaryOf(status: AssessedStatus): Summary {
  const { overview, verdict, restarts = [] } = status;
  const { primary, standby_data, failover } = overview;
  const down = findDownPrimary(status, overview);
  // An outage leaves most conditions without evidence.
  const isOutage = down !== undefined || verdict.state === 'bad';
  const sentenceOf = ({ evidence }: ConditionOverview): string => `${capitalize(evidence)}.`;
  const conditions = overview.conditions
    .filter(({ state }) => state === 'unmet' || (state === 'unknown' && !isOutage))
    .map(({ in_verdict, ...condition }): ConditionOverview => {
      // The sentences of the verdict's detail move to the list.
      const isStated = in_verdict && !verdict.detail.includes(sentenceOf(condition));
      return { ...condition, ...(isStated && { in_verdict }) };
    });
  const listed = conditions.map(sentenceOf);
  const action = nextStep(status, overview, verdict, down);
  return {
    primary: down
      ? {
          state: 'bad',
          text: `DOWN or unreachable: ${down.name}`,
          detail: omit(primary, UP_OR_DOWN),
        }
      : primary,
    standby_data,
    failover: { ...failover, detail: omit(failover, [...listed, FAIL_OVER]) },
    archive: status.archive && describeArchive(status.archive, configurationIn(status), Date.now()),
    verdict: { ...verdict, detail: omit(verdict, listed), ...(action && { action }) },
    background: down ? undefined : describeBackground(status),
    conditions,
    restarts: restarts.filter(({ kind }) => FOUND_CLIENTS.includes(kind)),
  };
}

function findDownPrimary(status: Status, overview: Overview): ClusterOverview | undefined {
  const { primary, source, destination } = overview;
  if (primary.cluster === 'destination') return isDown(destination) ? destination : undefined;
  // A full queue disconnects from ZooKeeper, through no fault of the source.
  if (status.source_serving || (status.log_full && configurationIn(status) === 'zookeeper'))
    return undefined;
  if (primary.cluster === 'source')
    return primary.state === 'bad' || isDown(source) ? source : undefined;
  const { failover, verdict } = status;
  const wasPromoted = failover?.answer === 'no' && failover.code === 'DEST_PROMOTED';
  if (situationOf(status) !== 'unconnected' || wasPromoted) return undefined;
  const isSilent =
    verdict?.code === 'SOURCE_UNREACHABLE' && source.members.every(({ state }) => state !== 'up');
  return isSilent ? source : undefined;
}

export function isDown({ members }: ClusterOverview): boolean {
  return members.length > 0 && members.every(({ state }) => state === 'down');
}

function nextStep(
  status: Status,
  { destination, failover }: Overview,
  { state, code, action, next_step }: Verdict,
  down: ClusterOverview | undefined,
): string | undefined {
  if (down === destination)
    return action?.startsWith(START_NEW_PRIMARY)
      ? action
      : [START_NEW_PRIMARY, action].filter(Boolean).join(' ');
  // A connection is also missing for a moment after every start.
  const isConnecting = state === 'warning' && code === undefined && status.phase !== 'passive';
  if (down === undefined || isConnecting) return action ?? (state === 'good' ? undefined : WAIT);
  const isPlainOutage =
    next_step?.action === 'supply' &&
    next_step.needs === 'primary' &&
    (code === undefined || code === 'SOURCE_UNREACHABLE');
  // Unlike `action`, the step itself lacks the hint at a dry run.
  const advice = isPlainOutage ? undefined : next_step && describeNextStep(next_step);
  if (failover.answer === 'no') return advice ?? START_PRIMARY;
  if (situationOf(status) === 'rehearsing')
    return `${advice ?? CONFIRM_OUTAGE} If the primary is lost, stop the test's clients, fence the primary ${PROMOTE} That ends the rehearsal.`;
  return `${advice ?? `${CONFIRM_OUTAGE} ${MAY_RESUME}`} If the primary is lost, fence it ${PROMOTE}`;
}

/** Removes sentences that the summary has elsewhere. A command in one may have gained flags. */
function omit({ detail }: Pick<Answer, 'detail'>, sentences: readonly string[]): string {
  return sentences.reduce((text, sentence) => {
    const escaped = sentence.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&');
    const pattern = escaped.replaceAll(/`([^`]*)`/g, '`$1[^`]*`');
    return text.replace(new RegExp(` ?${pattern}`), '').trim();
  }, detail);
}
