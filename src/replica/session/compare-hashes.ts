import type { SyncerError } from '../../base/errors/errors.ts';
import type { RunContext } from '../../config/context.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { SourceLink } from '../../learner/node/source-link.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { HashChecker } from '../readiness/hash-checker.ts';
import type { Readiness } from '../readiness/readiness.ts';
import { markStandbyDiverged } from '../records/end-markers.ts';
import type { StandbyNode } from './standby-node.ts';

/** Only `options` is read at once, because the session is still being built. */
interface Session {
  readonly options: {
    readonly learner: LearnerMembership;
    readonly source: SourceAccess;
    readonly cluster: StandbyCluster;
  };
  readonly link: SourceLink;
  readonly node: StandbyNode;
  readonly readiness: Readiness;
  readonly cluster: StandbyCluster;
}

interface Options {
  /** For the standby's peer ports. */
  readonly http: PeerHttp;
  readonly signal: AbortSignal;
  readonly fail: (error: SyncerError) => void;
}

/** Creates the checker that ends a session if the two clusters' data differs. */
export function compareHashes(
  { config, logger }: RunContext,
  session: Session,
  { http, signal, fail }: Options,
): HashChecker {
  const { learner, source, cluster } = session.options;
  const ports = new PeerPorts(http, cluster.clusterId, logger);
  return new HashChecker({
    source: {
      clusterId: learner.clusterId,
      http: source.http,
      members: () => session.link.members,
      leader: () => session.link.learner.leader,
    },
    standby: { clusterId: cluster.clusterId, http, members: () => session.cluster.real },
    isFollowing: member => session.node.leader.isFollowing(member),
    databaseBytes: () => session.readiness.figures.databaseBytes,
    awaitApplied: member => ports.awaitApplied(member),
    intervalSeconds: config.checkInterval,
    compareKeys: members => session.readiness.compareKeys(members),
    logger,
    onDiverged: error => {
      if (!session.node.leader.hasEndedReplication)
        void markStandbyDiverged(config.dataDir, error).then(fail);
    },
    signal,
  });
}
