import { isHistoryLost } from '../../../base/errors/error-codes.ts';
import type { PairConfiguration } from '../../../base/model/configuration.ts';
import type { Side } from '../../../base/model/side.ts';
import { formatEntries, formatSeconds, formatTime } from '../../../base/util/units.ts';
import { modeFacts } from '../../../config/mode-facts.ts';
import { describeCopier } from '../../../promotion/copier-status.ts';
import { outcomeOf } from '../../../promotion/outcome.ts';
import { findOldSourceProblem } from '../../../status/old-source-status.ts';
import {
  configurationIn,
  fallbackPaths,
  hasLostSource,
  isBacklogKnown,
  isLagKnown,
} from '../figures.ts';
import { askActive, hasReturned, isUndoing, type Situation, situationOf } from '../situation.ts';
import { type AssessedStatus, isReversedIn, type Status } from '../status.ts';
import { LAG_WARNING_SECONDS } from '../verdict/conditions.ts';
import { describeClusters, leadsStandby } from './clusters.ts';
import { describeFailover } from './failover.ts';
import type { ClusterOverview, LinkOverview, Overview } from './types.ts';
import { describeConditions, describeVerdict, isOutageInVerdict } from './verdict.ts';

/*
 * Answers three questions from a status: which cluster is the primary, as of when the standby has
 * its data, and whether a failover would work. Without evidence, an answer is "unknown". Pure.
 */

/** The source's position is polled, so even the time of a standby without lag is seconds old. */
const FRESH_SECONDS = 2 * LAG_WARNING_SECONDS;

const READS: Readonly<Record<PairConfiguration, string>> = {
  raft: 'mirror mode: reads as a raft learner',
  watch: 'mirror mode: reads through a watch',
  zookeeper: 'mirror mode: reads from ZooKeeper',
  replica: 'replica mode: reads as a raft learner',
};

/**
 * @param reportedAt the last `replicated_at` of the instance that this one has followed
 */
export function overviewOf(
  status: Omit<AssessedStatus, 'overview'>,
  nowMs: number,
  reportedAt?: string,
): Overview {
  const situation = situationOf(status);
  const clusters = describeClusters(status, situation);
  return {
    primary: findPrimary(status, situation, clusters, nowMs),
    standby_data: describeData(status, situation, nowMs, reportedAt),
    failover: describeFailover(status, situation),
    ...clusters,
    link: describeLink(status, situation),
    activity: describeActivity(status),
    verdict: describeVerdict(status),
    conditions: describeConditions(status),
    ...(status.copiers && { copiers: describeCopiers(status) }),
  };
}

function describeActivity(status: Status): string {
  const { phase, destination, log_full } = status;
  if (phase === 'passive') return 'passive';
  if (phase === 'seating') return 'connecting';
  if (phase !== 'replicating' && phase !== 'catching-up') return phase;
  // A full queue disconnects from ZooKeeper, through no fault of the source.
  if (hasLostSource(status) && !log_full) return 'waiting for the primary';
  return destination.blocked || log_full ? 'waiting for the standby' : phase;
}

function findPrimary(
  status: Status,
  situation: Situation,
  clusters: Readonly<Record<Side, ClusterOverview>>,
  nowMs: number,
): Overview['primary'] {
  const [source, destination] = [clusters.source.name, clusters.destination.name];
  if (hasReturned(status)) {
    const detail = `Clients should write there, although ${destination} was promoted.`;
    return { cluster: 'source', state: 'warning', text: source, detail };
  }
  switch (situation) {
    case 'unconnected': {
      const { failover } = status;
      const detail =
        failover?.answer === 'no' && failover.code === 'DEST_PROMOTED'
          ? `${destination} was promoted, and this instance has yet to find the current direction.`
          : `This instance replicates from ${source}, but has not confirmed that role since it started.`;
      return { state: 'unknown', text: 'Unknown', detail };
    }
    case 'superseded': {
      const detail = `${destination} was promoted, but another process has managed the pair since.`;
      return { state: 'unknown', text: 'Unknown', detail };
    }
    case 'changing': {
      const [from, to] = isUndoing(status) ? [destination, source] : [source, destination];
      return { state: 'warning', text: 'Changing', detail: `From ${from} to ${to}.` };
    }
    case 'promoted':
      return {
        cluster: 'destination',
        text: destination,
        ...describePromoted(status, source, nowMs),
        ...(lacksQuorum(clusters.destination) && { state: 'bad' }),
      };
    default:
      return { cluster: 'source', text: source, ...describeSource(status, situation, clusters) };
  }
}

function describeSource(
  status: Status,
  situation: Situation,
  { source, destination }: Readonly<Record<Side, ClusterOverview>>,
): Pick<Overview['primary'], 'state' | 'detail'> {
  const { phase, source_serving } = status;
  const isLost =
    phase === 'passive' || phase === 'stopped'
      ? // Without a connection of its own, only the polls of the members notice an outage.
        lacksQuorum(source) || (phase === 'stopped' && hasLostSource(status) && !source_serving)
      : hasLostSource(status) && source_serving === undefined;
  const isAlone = lacksQuorum(destination);
  if (!isLost && isHistoryLost(status.verdict?.code ?? ''))
    return { state: 'warning', detail: 'It may have lost writes that the standby has.' };
  const detail = sentences(
    isLost && !isOutageInVerdict(status) && 'It is not responding.',
    isAlone
      ? 'That is its last known role. The standby is not responding, so a failover would not be seen here.'
      : isLost
        ? 'No failover has taken place.'
        : 'Clients should write there.',
    situation === 'rehearsing' && 'A rehearsal does not change that.',
    isReversedIn(status) && 'The roles are reversed: it was originally the standby.',
  );
  return { state: isLost ? 'bad' : isAlone ? 'warning' : 'good', detail };
}

function lacksQuorum({ members }: ClusterOverview): boolean {
  const voters = members.filter(({ url, role }) => url !== undefined && role !== 'learner');
  return (
    voters.length > 0 && 2 * voters.filter(({ state }) => state === 'down').length >= voters.length
  );
}

function describePromoted(
  { promotion, old_source }: Status,
  oldPrimary: string,
  nowMs: number,
): Pick<Overview['primary'], 'state' | 'detail'> {
  const problem = old_source && findOldSourceProblem(old_source, nowMs);
  const outcome = outcomeOf(promotion);
  const at = outcome.kind === 'promotion' ? ` at ${formatTime(outcome.promotedAt)}` : '';
  const detail = `Promoted${at}, in place of ${oldPrimary}.`;
  return { state: problem?.state ?? (old_source ? 'good' : 'warning'), detail };
}

function describeData(
  status: Status,
  situation: Situation,
  nowMs: number,
  reportedAt: string | undefined,
): Overview['standby_data'] {
  const { replicated_at: as_of, lag, destination, replica } = status;
  const unknown = (detail: string) => ({ state: 'unknown', text: 'Unknown', detail }) as const;
  const secondsSince = (time: string): number => Math.max(0, (nowMs - Date.parse(time)) / 1_000);
  if (situation === 'superseded') return unknown('This process no longer follows the pair.');
  if (situation === 'passive' || (situation === 'changing' && status.ha?.promoting))
    return unknown(askActive(status));
  if (situation === 'promoted') {
    const detail = hasReturned(status) ? '' : describeInherited(status);
    return { state: 'warning', text: 'There is no standby', detail };
  }
  if (status.failover?.answer === 'no' && status.failover.code === 'STANDBY_INDEPENDENT')
    return {
      state: 'bad',
      text: 'Missing',
      detail: "Its members were started without the primary's data.",
    };
  if (status.phase === 'bootstrapping' && (as_of === undefined || !destination.consistent))
    return { state: 'warning', text: 'Incomplete', detail: 'A snapshot is being copied to it.' };
  if (replica !== undefined && !destination.consistent)
    return { state: 'bad', text: 'Differs from the primary', detail: '' };
  const paused =
    situation === 'rehearsing' &&
    "Updates are paused. It also has the rehearsal's own writes, which will be discarded.";
  if (as_of === undefined) {
    if (paused) return { state: 'warning', text: "As of the rehearsal's start", detail: paused };
    if (reportedAt !== undefined) {
      const detail = 'That is the last report of the instance that was active.';
      return {
        as_of: reportedAt,
        age_seconds: secondsSince(reportedAt),
        state: 'warning',
        text: `As of ${formatTime(reportedAt)}`,
        detail,
      };
    }
    const { caught_up_at } = status;
    const reason = 'It has not been seen to catch up since this process started.';
    const before =
      caught_up_at &&
      `etcd-syncer last had all of the primary's writes at ${formatTime(caught_up_at)}.`;
    return unknown(sentences(reason, before));
  }
  const seconds = secondsSince(as_of);
  const answer = {
    as_of,
    age_seconds: seconds,
    state: 'warning',
    text: `As of ${formatTime(as_of)}`,
  } as const;
  if (paused) return { ...answer, detail: paused };
  // `as_of` trails the lag by up to one poll. To give both durations would show a contradiction,
  // so the age is given only where the lag does not account for it.
  const pending =
    lag.entries > 0 && isBacklogKnown(status) && `${formatEntries(lag.entries)} to apply`;
  const explainedSeconds = lag.seconds + FRESH_SECONDS + (status.source.heartbeat_seconds ?? 0);
  if (hasLostSource(status) || seconds > explainedSeconds) {
    const backlog = pending && `It has ${pending}; the lag counts only from their arrival.`;
    const detail = sentences(`That is ${formatSeconds(seconds)} ago.`, backlog);
    return { ...answer, detail };
  }
  if (status.phase === 'seating') return { ...answer, detail: 'Replication is reconnecting.' };
  if (!destination.blocked && lag.seconds <= LAG_WARNING_SECONDS) {
    const keepsUp =
      pending && `It is up to date, apart from the last ${formatSeconds(lag.seconds)}.`;
    return {
      ...answer,
      age_seconds: lag.seconds,
      state: 'good',
      detail: keepsUp || 'It is up to date.',
    };
  }
  // The verdict or the condition `lag` has the figures.
  const detail = pending ? 'It has yet to apply newer writes.' : 'It cannot receive newer writes.';
  return { ...answer, ...(pending && { age_seconds: lag.seconds }), detail };
}

/** Says what a promoted cluster has of the old primary's data. */
function describeInherited({ mode, promotion, replicated_at, caught_up_at }: Status): string {
  const outcome = outcomeOf(promotion);
  const promoted = outcome.kind === 'promotion' ? outcome : undefined;
  if (promoted?.isLossless)
    return "The new primary has all of the old one's writes until the promotion.";
  // A failover without the source applies what earlier processes, or a rehearsal, had received.
  // If another process ran it, a mirror's positions show whether it had all that this one has.
  const hasAppliedAll =
    promotion?.source_answers === false &&
    (!promotion.promoted_before ||
      (modeFacts({ mode }).hasCheckpoint &&
        (promotion.committed ?? 0) <= (promotion.confirmed ?? 0)));
  // Until it is removed, the learner may catch up with a source that has returned.
  const isEarlier = Date.parse(caught_up_at ?? '') <= Date.parse(promoted?.promotedAt ?? '');
  const until = hasAppliedAll && isEarlier ? caught_up_at : replicated_at;
  if (until !== undefined)
    return `The new primary has the old one's writes until ${formatTime(until)}, and may lack later ones.`;
  return promoted?.isLossless === false
    ? "The new primary may lack the old one's last writes."
    : '';
}

function describeLink(status: Status, situation: Situation): LinkOverview {
  const fallback = fallbackPaths(status).length > 0 ? '; on a FALLBACK path' : '';
  const [state, text] = describeFlow(status, situation);
  return {
    state,
    text,
    lag_seconds: isLagKnown(status) ? status.lag.seconds : undefined,
    path: `${READS[configurationIn(status)]}, ${describeWrites(status, situation)}${fallback}`,
  };
}

function describeWrites(status: Status, situation: Situation): string {
  if (situation === 'rehearsing') return 'and holds the changes back';
  if (!modeFacts(status).leadsStandby) return 'writes as a client';
  return leadsStandby(status) ? "writes as the standby's leader" : 'writes through raft';
}

function describeFlow(status: Status, situation: Situation): [LinkOverview['state'], string] {
  const { phase, destination, lag, ha } = status;
  if (situation === 'promoted' || situation === 'superseded') return ['ended', 'Not replicating'];
  if (situation === 'changing') return ['paused', 'Changing roles'];
  if (situation === 'rehearsing') return ['paused', 'Paused for a rehearsal'];
  if (situation === 'passive') return ['unknown', `Replicated by ${ha?.writer?.name}`];
  if (phase === 'stopped') return ['broken', 'Stopped'];
  if (status.source.cluster_id === '0') return ['unknown', 'Not connected'];
  if (hasLostSource(status)) return ['broken', 'Interrupted'];
  if (phase === 'bootstrapping') return ['lagging', 'Copying a snapshot'];
  if (destination.blocked || phase === 'stalled') return ['broken', 'Nothing is being written'];
  if (lag.seconds > LAG_WARNING_SECONDS) return ['lagging', 'Lagging'];
  if (phase === 'catching-up') return ['lagging', 'Catching up'];
  return ['flowing', 'Replicating'];
}

function sentences(...parts: readonly (string | false | undefined)[]): string {
  return parts.filter(Boolean).join(' ');
}

function describeCopiers(status: Status): readonly string[] {
  const occasions = { promoted: 'promotion', rehearsing: 'rehearsal' } as const;
  const situation = situationOf(status);
  const occasion =
    situation === 'promoted' || situation === 'rehearsing' ? occasions[situation] : 'standby';
  return (status.copiers ?? []).map(copier => describeCopier(copier, occasion));
}
