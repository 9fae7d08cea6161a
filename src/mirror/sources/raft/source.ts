import { sourceCluster } from '../../../clusters/cluster.ts';
import {
  identifyRaftSource,
  requireKnownLearner,
} from '../../../learner/membership/source-access.ts';
import { raftPreflight } from '../../../learner/preflight/join-checks.ts';
import type { Source } from '../../source-api/source.ts';
import { RaftDriver } from './driver.ts';
import { RaftOfflineSource } from './offline-source.ts';

/*
 * --source=raft joins an etcd cluster as a learner and reads its raft log. Start with
 * learner-session.ts, which acquires the learner, then read raft-source.ts and source-link.ts.
 * Replica mode uses the same learner.
 */
export const raftSource: Source = {
  identify: identifyRaftSource,
  preflight: raftPreflight,
  isAnswering: context => sourceCluster(context).isReachable(),
  createDriver: (context, options) => new RaftDriver(context, options),
  openOffline: RaftOfflineSource.open,
  verifyHistory: (context, { learnerId }, signal) =>
    requireKnownLearner(context, learnerId, signal),
};
