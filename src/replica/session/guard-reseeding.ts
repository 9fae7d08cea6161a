import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import type { Continuity } from '../../clusters/overwrite/history.ts';
import { continuityOfListed } from '../../clusters/overwrite/listed-learner.ts';
import type { RunContext } from '../../config/context.ts';
import type { TransferPolicy } from '../../download/transfer-policy.ts';
import { isFormerLearnerKnown } from '../../learner/membership/former-learner.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { SourceLink } from '../../learner/node/source-link.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import type { SourceVoters } from '../../storage/data-dir/source-voters.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { SNAPSHOT_FILE } from '../../storage/saves/summary.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { leadershipOf } from '../core/terms.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { HashChecker } from '../readiness/hash-checker.ts';
import { continuesData } from '../seeding/compare-snapshots.ts';
import { ReseedingGuard, type ReseedingReads } from '../seeding/reseeding-guard.ts';
import { StandbySaver, type WithLogin } from '../seeding/standby-saver.ts';
import type { StandbyNode } from './standby-node.ts';

/** Leads these members under another virtual member than the session's. */
export type LeadForLogin = (
  members: readonly Member[],
  sessionLeader: bigint,
  signal: AbortSignal,
) => WithLogin;

/** Only `options` is read at once, because the session is still being built. */
interface Session {
  readonly options: {
    readonly learner: LearnerMembership;
    readonly source: SourceAccess;
    readonly storage: Storage;
    readonly cluster: StandbyCluster;
    readonly leadForLogin: LeadForLogin;
  };
  readonly link: SourceLink;
  readonly sourceVoters: SourceVoters;
  readonly node: StandbyNode;
  readonly hashes: HashChecker;
  readonly cluster: StandbyCluster;
  readonly clientPorts: ClientPortsOptions;
  readonly hasEndedReplication: boolean;
  highestRevision(): Promise<number>;
}

interface Options {
  /** The learner that supplied the log in the data directory, for a standby that lists none. */
  readonly loggedLearner: bigint | undefined;
  readonly policy: TransferPolicy;
  readonly signal: AbortSignal;
}

/** Connects the guard before a reseeding to a session's clusters. */
export function guardReseeding(
  context: RunContext,
  session: Session,
  { loggedLearner, policy, signal }: Options,
): ReseedingGuard {
  const { config, logger, errors } = context;
  const { learner, source, storage, cluster, leadForLogin } = session.options;

  /** The most advanced first. */
  const connected = (): readonly Member[] =>
    session.node.leader.members
      .filter(({ state }) => state !== 'away')
      .sort((a, b) => b.committed - a.committed)
      .flatMap(({ id }) => session.cluster.real.filter(member => member.id === id));

  const listed = async (learnerId: bigint): Promise<Continuity> =>
    continuityOfListed({
      learnerId,
      versions: await config.dataDir.sourceVersions.read().catch(() => undefined),
      formerVoters: await session.sourceVoters.read(),
      members: session.link.members,
    });

  const continuityFrom = async (learnerId: bigint): Promise<Continuity> => {
    if (learnerId === learner.memberId) return await listed(learnerId);
    // A failover must not need the source. This log's learner was looked up when it was replaced.
    const query = { http: source.http, membership: learner, formerId: learnerId, signal };
    if (!(session.hasEndedReplication || (await isFormerLearnerKnown(query))))
      return { kind: 'unknown-learner', learnerId };
    return (await new ReplacedLearners(config.dataDir, logger).has(learnerId))
      ? await listed(learnerId)
      : { kind: 'removed-learner', learnerId };
  };

  const reads: ReseedingReads = {
    learnerOfStandby: async () => {
      const [member] = connected();
      if (member === undefined)
        throw new SyncerError('STANDBY_UNREACHABLE', 'no standby member is connected');
      const ports = new PeerPorts(session.clientPorts.http, cluster.clusterId, logger);
      return learnerIn(await ports.listAt(member)) ?? loggedLearner;
    },
    continuityFrom,
    highestRevision: () => session.highestRevision(),
    savedRevision: () => config.dataDir.standbySaved.read(),
    compareHashes: revision => session.hashes.compareAt(revision),
    compareSave: async (folder, proof) => {
      const { file } = required(storage.snapshots.find(), "the source's snapshot");
      await using sent = await SnapshotFile.open(file, 'known');
      await using saved = await SnapshotFile.open(join(folder, SNAPSHOT_FILE), 'known');
      return await continuesData(sent, saved, proof);
    },
    wasSourceStandby: () => leadershipOf(storage.log.hardState.term) > 0,
  };

  const withLogin: WithLogin = work =>
    session.node.whileSilent(() => leadForLogin(connected(), cluster.virtual[0].id, signal)(work));
  const saver = new StandbySaver(context, {
    clientPorts: () => ({ ...session.clientPorts, members: connected() }),
    withLogin: () => (session.hasEndedReplication ? undefined : withLogin),
    policy,
    signal,
  });
  return new ReseedingGuard({
    sourceId: learner.clusterId,
    standbyId: cluster.clusterId,
    reads,
    saver,
    report: error => errors.report(error),
  });
}
