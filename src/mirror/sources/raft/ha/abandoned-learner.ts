import { SyncerError } from '../../../../base/errors/errors.ts';
import type { Member } from '../../../../base/model/changes.ts';
import { pause, withTimeout } from '../../../../base/util/pause.ts';
import { required } from '../../../../base/util/required.ts';
import { retry } from '../../../../base/util/retry.ts';
import { successorOf } from '../../../../base/util/successor-id.ts';
import type { Context } from '../../../../config/context.ts';
import { advertiseUrls } from '../../../../config/own-urls.ts';
import type { MemberMetrics } from '../../../../etcd/client/member-metrics.ts';
import {
  proposeLearner,
  requireReachableMember,
} from '../../../../learner/membership/join-source.ts';
import {
  refuseOtherSource,
  untilMembersAreCurrent,
} from '../../../../learner/membership/learner-member.ts';
import { openSource, type SourceAccess } from '../../../../learner/membership/source-access.ts';
import {
  hasUrl,
  listMembers,
  ownMember,
  removeMember,
} from '../../../../learner/membership/source-members.ts';
import { ReplacedLearners } from '../../../../storage/data-dir/replaced-learners.ts';
import { formatId } from '../../../../transport/peer-http.ts';
import { verifyPeerUrls } from '../../../../transport/verify-peer-urls.ts';
import type { LearnerRecord } from '../../../ha/learner-record.ts';
import type { LearnerReplacement } from '../../../source-api/driver.ts';

/** Long enough for the holder to restart, since a replacement changes the source's members. */
const SILENCE_MS = 10_000;
const POLL_MS = 2_000;
/** After this, an empty slot may mean that replication has ended in the meantime. */
const CHANGE_MS = 60_000;
const PLAIN_URL = /^https?:\/\/([\w.-]+|\[[\da-fA-F:]+\]):\d+$/;

/**
 * Replaces the recorded learner without an election, and returns the new one's ID. The record may be
 * stale, so the source decides: it must list that very learner, and hear nothing from it.
 */
export async function replaceAbandonedLearner(
  context: Context,
  replacement: LearnerReplacement,
): Promise<bigint> {
  const { config, logger } = context;
  const { record, signal } = replacement;
  using access = await openSource(context);
  const { http, peerTls: tls } = access;
  const source = required(access.client, 'a client for the source');
  const options = { source, http, advertiseUrls: advertiseUrls(config), logger, signal };
  requirePlainUrls(options.advertiseUrls);
  const look = () => observe(access, options.advertiseUrls, replacement);
  const first = await look();
  await requireReachableMember(http, first.members);
  await verifyPeerUrls({ ...options, listenUrls: config.listenPeerUrls, tls });
  for (let silentMs = 0; silentMs < SILENCE_MS; silentMs += POLL_MS) {
    await pause(POLL_MS, signal);
    const { learnerId, pages } = await look();
    if (isInUse(learnerId, first.pages, pages)) {
      const text = `learner ${formatId(learnerId)} is still connected to the primary`;
      throw new SyncerError('SEAT_SLOT_TAKEN', text);
    }
  }
  signal.throwIfAborted();
  // Not cancelled from here on, because the source would be left without a learner to replace.
  const changing = { ...options, signal: withTimeout(replacement.stopping, CHANGE_MS) };
  const id = successorOf(record.memberId);
  const change = async (): Promise<void> => {
    if (await removeMember(source, record.memberId))
      await new ReplacedLearners(config.dataDir, logger).add(record.memberId);
    const { members } = await listMembers(source);
    if (!members.some(member => member.id === id)) await proposeLearner(changing, id);
    else if (ownMember(members, options.advertiseUrls)?.id !== id)
      throw new SyncerError('SEAT_SLOT_TAKEN', 'another instance has replaced the learner');
  };
  await retry(change, { ...changing, what: 'replace the learner', maxDelayMs: POLL_MS });
  return id;
}

/**
 * Returns the only member that an unelected instance may take over: the recorded learner, or the
 * successor that it added itself and could not record before a crash.
 */
export function findReplaceable(
  members: readonly Member[],
  record: Pick<LearnerRecord, 'memberId' | 'peerUrls'>,
  ownUrls: readonly string[],
): Member | undefined {
  const learners = members.filter(
    ({ isLearner, clientUrls }) => isLearner && clientUrls.length === 0,
  );
  const find = (id: bigint, urls: readonly string[]): Member | undefined =>
    learners.find(each => each.id === id && each.peerUrls.every(url => hasUrl(urls, url)));
  return find(record.memberId, record.peerUrls) ?? find(successorOf(record.memberId), ownUrls);
}

/** A proposal bypasses the client API's validation, and members panic on a URL that they cannot parse. */
export function requirePlainUrls(urls: readonly string[]): void {
  if (urls.every(url => PLAIN_URL.test(url) && URL.canParse(url))) return;
  throw new SyncerError(
    'CONFIG_INVALID',
    'a peer URL of this instance is not a plain host and port',
  );
}

/**
 * A live learner answers the leader's heartbeats. Without the leader's metrics, any open connection
 * counts, although etcd may keep one to a frozen or unreachable host for a long time.
 */
export function isInUse(
  id: bigint,
  before: readonly MemberMetrics[],
  after: readonly MemberMetrics[],
): boolean {
  const [then, now] = [before, after].map(pages =>
    pages.find(page => page.value('etcd_server_is_leader') === 1),
  );
  return then !== undefined && now !== undefined && then.memberId === now.memberId
    ? now.bytesFrom(id) !== then.bytesFrom(id)
    : after.some(page => page.isConnectedTo(id));
}

/** Throws unless the source lists the learner, and can show whether it is in use. */
async function observe(
  { client, sizes }: SourceAccess,
  ownUrls: readonly string[],
  replacement: LearnerReplacement,
): Promise<{ members: readonly Member[]; learnerId: bigint; pages: readonly MemberMetrics[] }> {
  const source = required(client, 'a client for the source');
  await untilMembersAreCurrent({ ...replacement, source });
  const { clusterId, members } = await listMembers(source);
  refuseOtherSource(replacement, clusterId);
  const learner = findReplaceable(members, replacement.record, ownUrls);
  const name = `learner ${formatId(learner?.id ?? replacement.record.memberId)}`;
  if (learner === undefined)
    throw new SyncerError(
      'SEAT_MISSING',
      `the primary no longer has ${name}, so another instance may have taken over`,
    );
  const pages = await sizes.pages(members);
  if (pages.length > 0) return { members, learnerId: learner.id, pages };
  const text = `no member of the primary serves /metrics, which shows whether ${name} is in use`;
  throw new SyncerError('SEAT_SLOT_TAKEN', text);
}
