import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import type { ReleaseReport } from '../../modes/commands.ts';
import { formatId } from '../../transport/peer-http.ts';
import { hasPromotionMark } from '../member-lists/promotion-mark.ts';
import { hasUndoMark } from '../member-lists/undo-mark.ts';
import { isStandbyLog, TERMS_PER_LEADERSHIP } from '../core/terms.ts';
import { configuredStandbyPeers } from '../observe/locate-standby.ts';
import { CONFIRM_MS } from '../observe/standby-members.ts';
import { openPeerClient, sourcePeerSettings, standbyPeerSettings } from '../peer/peer-client.ts';
import { repeatAfterSetbacks, Setback } from './attempts.ts';
import { hearLastTerms } from './channel.ts';
import { isMajority, namesOf, sourceIn, withPlannedMembers } from './members.ts';
import { describeHalfPromoted, promoteCommand } from './refusals.ts';
import { removeVirtualMembers } from './remove-virtual.ts';
import { hasLeader, type Survey, surveyCluster } from './survey.ts';

/*
 * `etcd-syncer release`: the rollback of a switchover, with its plan rebuilt from the member list.
 * The checks here only explain a refusal. The cluster's own raft decides, because the neutral members
 * elect no member that has the claim (../core/adoption.ts).
 */

/** `promoted` if the caller is a failback, whose data directory records a promotion. */
type OtherSite = 'unknown' | 'promoted';

/** A survey waits twice for a member that drops its packets. */
const OTHER_SITE_MS = 3_000;
/** The checks are repeated if the confirmation has taken longer than this. */
const RECHECK_MS = 100;

/**
 * Throws RELEASE_REFUSED.
 *
 * @param confirm called once before any change. It returns false for a dry run.
 * @param otherSite `promoted` if the caller is about to make this cluster that one's standby
 */
export async function releaseSource(
  context: Context,
  confirm: (plan: ReleaseReport) => Promise<boolean>,
  signal: AbortSignal,
  otherSite: OtherSite = 'unknown',
): Promise<ReleaseReport> {
  const { config, logger } = context;
  using peers = await openPeerClient(sourcePeerSettings(config), logger);
  let confirmed: ReleaseReport | undefined;
  let earlier: Survey | undefined;
  let ledSinceMs: number | undefined;
  const attempt = async (): Promise<ReleaseReport> => {
    const survey = await surveyCluster(peers.http, config.sourcePeers, logger, earlier);
    earlier = survey;
    const { real, remaining, listed } = survey;
    if (hasPromotionMark(listed))
      throw refused(`this is ${describeHalfPromoted(survey.ports.clusterId, real, listed)}`);
    if (
      remaining.length > real.length &&
      !(await isFencedPrimary(survey, context, otherSite, signal))
    ) {
      ledSinceMs ??= performance.now();
      const text = 'the cluster has a leader, so an etcd-syncer is working on it';
      if (performance.now() - ledSinceMs < 2 * CONFIRM_MS) throw new Setback(text);
      throw refused(`${text}: see \`etcd-syncer status\` there`);
    }
    const plan = reportOf(
      survey,
      remaining.length > 0 && otherSite === 'unknown'
        ? await checkOtherSite(survey, context, signal)
        : [],
    );
    const checkedMs = performance.now();
    if (confirmed === undefined && !(await confirm(plan))) return plan;
    confirmed ??= plan;
    if (performance.now() - checkedMs > RECHECK_MS) return await attempt();
    const planned = { ...survey, virtual: withPlannedMembers(survey) };
    await removeVirtualMembers(planned, { termLimit: TERMS_PER_LEADERSHIP, logger, signal });
    return { ...confirmed, released: true };
  };
  return await repeatAfterSetbacks(attempt, logger, signal);
}

/** Returns false if the cluster has a leader. Throws unless a majority is without the claim. */
async function isFencedPrimary(
  survey: Survey,
  { logger }: Context,
  otherSite: OtherSite,
  signal: AbortSignal,
): Promise<boolean> {
  if (await hasLeader(survey, signal)) return false;
  const { real, responding, listed } = survey;
  const terms = await hearLastTerms(survey, logger, signal);
  const claimed = terms.filter(isStandbyLog).length;
  if (isMajority(terms.length - claimed, survey)) return true;
  if (terms.length < responding.length) return false;
  if (isMajority(real.length - claimed, survey)) {
    const silent = namesOf(real.filter(member => !responding.includes(member)));
    throw refused(`the switchover's claim may be committed: start ${silent} to find out`);
  }
  const advice =
    otherSite === 'promoted'
      ? 'and this data directory is from before that: stop etcd-syncer, run `etcd-syncer reset`, and start it again'
      : `which may be accepting writes: move the clients there. Only if that cluster is lost and fenced, run ${promoteCommand(real)}`;
  throw refused(
    `this cluster has become the standby of cluster ${formatId(sourceIn(listed))}, ${advice}`,
  );
}

/** Throws if the other cluster is seen to be promoted. Returns a warning if it cannot be seen. */
async function checkOtherSite(
  { ports }: Survey,
  context: Context,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { config, logger } = context;
  const unchecked = (reason: string): readonly string[] => [
    `the other cluster was not checked (${reason}): make sure that it has not been promoted by a failover, and will not be`,
  ];
  if (config.standbyPeers.length + config.destEndpoints.length === 0)
    return unchecked('--standby-peers is not set');
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  let other: Survey;
  const deadline = withTimeout(signal, OTHER_SITE_MS);
  try {
    const urls = await orAborted(configuredStandbyPeers(context), deadline);
    other = await orAborted(surveyCluster(peers.http, urls, logger), deadline);
  } catch (error) {
    signal.throwIfAborted();
    return unchecked(deadline.aborted ? 'it does not respond' : errorText(error));
  }
  if (other.ports.clusterId === ports.clusterId) return unchecked('--standby-peers names this one');
  if (other.remaining.length > other.real.length && !hasPromotionMark(other.listed)) return [];
  throw refused(
    `cluster ${formatId(other.ports.clusterId)} has been promoted, so this one would be a second primary: move the clients there, and run \`etcd-syncer failback\`. If it has been rebuilt without its data instead, stop its members, and repeat this command`,
  );
}

function reportOf(survey: Survey, warnings: readonly string[]): ReleaseReport {
  const { ports, real, remaining, listed } = survey;
  const caveats = [
    hasUndoMark(listed) &&
      `an undo has fenced this standby, which keeps its own writes and is not promoted by a release: to fail over, run \`etcd-syncer promote --accept-loss --standby-only --accept-incomplete --mode=replica --standby-peers=${real.flatMap(({ peerUrls }) => peerUrls)}\``,
    remaining.length > real.length &&
      !hasUndoMark(listed) &&
      !listed.some(({ isLearner }) => isLearner) &&
      'the cluster has no learner, so a failback has probably fenced it, and the other cluster is the primary: release this one only if that is lost',
    remaining.length === 1 &&
      sourceIn(listed) === 0n &&
      `the member at ${namesOf(remaining)} has no name: if it is an etcd member that you have added, start it instead`,
  ];
  return {
    cluster_id: formatId(ports.clusterId),
    members: real.map(member => namesOf([member])),
    virtual_members: remaining.flatMap(({ peerUrls }) => peerUrls),
    released: false,
    warnings: [...caveats.filter(text => text !== false), ...warnings],
  };
}

function refused(reason: string): SyncerError {
  return new SyncerError('RELEASE_REFUSED', reason);
}
