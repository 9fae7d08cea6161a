import { SyncerError } from '../base/errors/errors.ts';
import type { Config } from '../config/options.ts';
import { stepCommand } from '../config/suggestions.ts';
import { NO_MEMBERS } from './endpoints.ts';
import type { Choice, CommonFacts } from './facts.ts';
import { chooseCheckpointPrefix, describeDestinationPair } from './other-pairs.ts';
import {
  chooseCompaction,
  chooseLimits,
  chooseProcess,
  credentialsOf,
  describeCluster,
  type Plan,
  summarize,
  withGiven,
} from './plan.ts';

/*
 * Decides the configuration for a ZooKeeper source. It does no I/O. ZooKeeper's clients hold no etcd
 * revisions and renew no etcd leases, so neither the standby's revision nor a promotion needs preparing.
 */

/** Throws if the standby cannot take the ensemble's nodes. */
export function planZooKeeper(facts: CommonFacts): Plan {
  refuseWrongStandby(facts);
  const main = [
    describeEnsemble(facts),
    describeCluster('dest', facts, facts.dest, NO_MEMBERS),
    ...chooseCheckpointPrefix(facts),
    ...describeDestinationPair(facts),
  ];
  const choices = [
    ...main,
    ...chooseCompaction(facts),
    ...chooseLimits(facts),
    ...chooseProcess(facts),
  ];
  return {
    ...summarize(main),
    choices: withGiven(choices, facts.given),
    hasLearner: false,
    isTentative: false,
  };
}

/** Returns what the operator does between the first copy and the end of the migration. */
export function migrationSteps(
  { sourceClientEndpoints, compactStandby }: Config,
  out: string,
): string[][] {
  const compaction = [
    'Before other clients write to the standby, start its members with --auto-compaction-retention, and remove compact-standby. etcd-syncer does not compact a cluster that it shares.',
  ];
  return [
    sourceClientEndpoints.length > 0
      ? ['Compare the copy with ZooKeeper:', stepCommand('check', out)]
      : [
          'To compare the copy with `check`, add the client ports to the file as source-client-endpoints.',
        ],
    compactStandby ? compaction : [],
    [
      'Move your services to etcd (docs/2-set-up/zookeeper.md#migrate-a-registry). When all have moved, end replication. The keys of ephemeral nodes then expire:',
      stepCommand('promote', out),
    ],
  ];
}

function refuseWrongStandby({ dest, config }: CommonFacts): void {
  if (dest.isStandby) {
    const text =
      '--dest-endpoints names a standby in replica mode, which can hold no other data: choose another cluster';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if (dest.foreignKeys !== undefined && config.onNonempty === 'refuse') {
    const text = `${dest.foreignKeys}: add --on-nonempty=merge to keep those keys, or --on-nonempty=prune to delete them`;
    throw new SyncerError('DEST_NOT_EMPTY', text);
  }
}

function describeEnsemble(facts: CommonFacts): Choice {
  const { sourceEndpoints, sourceClientEndpoints } = facts.given;
  const how =
    facts.config.ensemble.length > 0
      ? 'an observer. source-endpoints must list every voting server.'
      : "a client. With the quorum ports in source-endpoints, it would also verify ZooKeeper's digests.";
  return {
    reason: `The primary is ZooKeeper, which etcd-syncer follows as ${how}`,
    settings: {
      source: 'zookeeper',
      ...(sourceEndpoints && { sourceEndpoints }),
      ...(sourceClientEndpoints && { sourceClientEndpoints }),
      ...credentialsOf('source', facts),
    },
  };
}
