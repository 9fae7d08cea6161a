import { buildStatus } from '../../../src/server/status/build-status.ts';
import { overviewOf } from '../../../src/server/status/overview/overview.ts';
import type { AssessedStatus, Status } from '../../../src/server/status/status.ts';
import { conditionsOf } from '../../../src/server/status/verdict/conditions.ts';
import { VerdictTracker } from '../../../src/server/status/verdict/verdict.ts';

const EMPTY = buildStatus('replicating', 1, [], undefined, { mode: 'mirror', source: 'raft' });

/** The status of an idle process that follows a single-member source, with a good verdict. */
export const FOLLOWING: Status = {
  ...EMPTY,
  audit: { seconds: 1, changed_keys: 0, examples: [], comparing_all: false },
  keys: { kubernetes: false },
  workspace: { free_bytes: 2 ** 30, seconds: 1 },
  source: {
    ...EMPTY.source,
    connected: true,
    cluster_id: 'c1',
    caught_up_seconds: 0,
    peers: [
      {
        id: '1',
        url: 'http://10.0.0.1:2380',
        version: '3.5.30',
        msgappStream: true,
        messageStream: true,
        servedMessageStream: true,
        secondsSinceHeard: 0,
        lastError: undefined,
      },
    ],
  },
};

/** A replica's section before etcd-syncer leads the standby. */
export const REPLICA: NonNullable<Status['replica']> = {
  ...{ leading: false, term: 1, index: 0, committed: 0, compared: 0, members: [] },
  ...{ forwards_writes: false, initial_cluster: '', problems: [] },
};

/** Adds the parts of the assessment that the status lacks. */
export function assess(status: Status, nowMs = Date.now()): AssessedStatus {
  const assessed = {
    failover: { answer: 'yes' } as const,
    verdict: new VerdictTracker().verdictOf(status, nowMs),
    conditions: conditionsOf(status, nowMs),
    ...status,
  };
  return { overview: overviewOf(assessed, nowMs), ...assessed };
}
