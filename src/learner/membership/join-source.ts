import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { encodeAddition } from '../../etcd/wire/conf-change.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { postMessage, proposalTo } from '../../transport/post-message.ts';
import { requestId } from './request-id.ts';
import {
  addLearner,
  listMembers,
  newMemberId,
  notListed,
  ownMember,
  slotTaken,
} from './source-members.ts';

/** How long a proposal may take before it is repeated through the next member. */
const PROPOSAL_MS = 1_000;
const POLL_MS = 50;

interface JoinOptions {
  readonly source: EtcdClient;
  readonly http: PeerHttp;
  readonly advertiseUrls: readonly string[];
  /** True if a standby already depends on the learner. A first one waits for a healthy source. */
  readonly isReplacement?: boolean;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/**
 * Adds the learner and returns its ID. Throws like `addLearner`.
 *
 * While a member is down, etcd's client API removes learners but refuses to add one, although a
 * learner does not count towards the quorum. A replacement is then proposed through raft. By that
 * refusal, etcd has accepted the login and the URLs. The members still enforce the learner limit.
 */
export async function joinSource(options: JoinOptions): Promise<bigint> {
  try {
    return await addLearner(options.source, options.advertiseUrls);
  } catch (error) {
    if (!(options.isReplacement && isEtcdError(error, 'unhealthy cluster'))) throw error;
    options.logger.info('the primary is missing a member; proposing the learner through raft');
    return await proposeLearner(options, newMemberId());
  }
}

/** Throws SOURCE_UNREACHABLE unless some voter answers at the URLs that a learner here would dial. */
export async function requireReachableMember(
  http: PeerHttp,
  members: readonly Member[],
): Promise<void> {
  const voters = members.filter(({ isLearner }) => !isLearner);
  try {
    await Promise.any(voters.map(async voter => await fetchMembers(http, await http.urlOf(voter))));
  } catch (cause) {
    const reasons = cause instanceof AggregateError ? cause.errors.map(errorText) : [];
    const text = `the primary is running, but no member answers at the URLs that the learner would dial: ${reasons.join('; ')}. Set --source-peers to addresses that reach the members from this host`;
    throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause });
  }
}

/** A repeated or late proposal is harmless, because etcd never adds an ID twice. */
export async function proposeLearner(options: JoinOptions, id: bigint): Promise<bigint> {
  const { source, http, advertiseUrls: peerUrls, signal, logger } = options;
  const { clusterId, members } = await listMembers(source);
  const data = encodeAddition(
    { id, name: '', peerUrls, clientUrls: [], isLearner: true },
    requestId(id),
  );
  const entries = [{ type: EntryType.ConfChange, term: 0, index: 0, data }];
  const voters = members.filter(({ isLearner }) => !isLearner);
  const accepted = new Set<Member>();
  const failed = new Set<Member>();
  for (const voter of voters) {
    signal.throwIfAborted();
    // Not awaited, because a member that is down or has no leader may never respond.
    postMessage(http, { clusterId, peerUrls: [] }, voter, proposalTo(voter, entries)).then(
      () => accepted.add(voter),
      (error: unknown) => {
        failed.add(voter);
        logger.info({ reason: errorText(error) }, 'a member did not take the proposal');
      },
    );
    for (let waitedMs = 0; waitedMs < PROPOSAL_MS && !failed.has(voter); waitedMs += POLL_MS) {
      await pause(POLL_MS, signal);
      const listed = ownMember((await listMembers(source)).members, peerUrls);
      if (listed?.id === id) return id;
      // An earlier attempt has added it. The next one will find it.
      if (listed !== undefined) throw notListed();
    }
  }
  // etcd does not report why it rejected a proposal.
  throw accepted.size > voters.length / 2 ? await slotTaken(source, notListed()) : notListed();
}
