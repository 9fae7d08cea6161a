import { APPLIES, type Configuration } from './model/configuration.ts';

/**
 * Row constructors for the Prometheus metric types. Each takes the help text, followed by the label
 * names.
 */
const [gauge, counter, histogram] = [
  metricOfKind('gauge'),
  metricOfKind('counter'),
  metricOfKind('histogram'),
];

function metricOfKind<Kind extends string>(kind: Kind) {
  return (help: string, ...labels: readonly string[]) => ({ kind, help, labels });
}

/** A service in one configuration, or a gateway. */
export type MetricScope = Configuration | 'gateway';

type Scoped<Rows> = {
  readonly [Name in keyof Rows]: Rows[Name] & { readonly appliesTo: readonly MetricScope[] };
};

function appliesTo<Rows extends Record<string, object>>(
  configurations: readonly MetricScope[],
  rows: Rows,
): Scoped<Rows> {
  const scoped = Object.entries(rows).map(([name, row]) => [
    name,
    { ...row, appliesTo: configurations },
  ]);
  return Object.fromEntries(scoped) as Scoped<Rows>;
}

/**
 * All metrics, grouped by the configurations (combinations of --source and --mode) that export
 * them. Dashboards, alerts and docs/reference/generated/metrics.md are checked against this table.
 */
export const METRICS = {
  ...appliesTo(APPLIES.always, {
    etcd_syncer_build_info: gauge('Always 1; the labels identify the build.', 'version', 'commit'),
    etcd_syncer_phase: gauge(
      '1 for the current phase. `stalled` means that the source is ahead and the destination makes no progress.',
      'phase',
    ),
    etcd_syncer_primary_info: gauge(
      'Always 1; the label names the primary as `status` does. Absent while that is unknown or changing.',
      'primary',
    ),
    etcd_syncer_source_connected: gauge(
      '1 while there is a connection to the source on which changes can arrive.',
    ),
    etcd_syncer_source_silent_seconds: gauge(
      'Time since the last message from the source, which responds regularly even when idle. Applies to every kind of source; 0 while this instance is not following one.',
    ),
    etcd_syncer_errors_total: counter('Errors, by error code.', 'code'),
    etcd_syncer_server_certificate_expiry_timestamp_seconds: gauge(
      "Unix time at which an etcd server's certificate expires. Checked once an hour.",
      'url',
    ),
    etcd_syncer_event_loop_stall_seconds: gauge(
      'Longest event loop stall since the last scrape. After 5 s, members consider etcd-syncer dead.',
    ),
    etcd_syncer_event_loop_stall_p999_seconds: gauge(
      '99.9th percentile of the event loop delay since the last scrape, sampled every 100 ms.',
    ),
  }),
  ...appliesTo([...APPLIES.pair, 'archive'], {
    etcd_syncer_log_bytes: gauge('Size of the local log; with ZooKeeper, of the queue in memory.'),
    etcd_syncer_peer_received_bytes_total: counter('Bytes received from the source.'),
  }),
  ...appliesTo(APPLIES.pair, {
    etcd_syncer_index: gauge(
      'Raft index, revision (watch) or zxid (ZooKeeper) by position: received, committed, durable, resolved, confirmed, checkpoint. ZooKeeper has no `durable`, replica mode no `resolved` and `checkpoint`.',
      'position',
    ),
    etcd_syncer_destination_revision: gauge(
      "The destination's revision after the last batch. It should be far above the source's if clients remember revisions across a promotion: see `etcd-syncer explain DEST_REVISION_LOW`.",
    ),
    etcd_syncer_lag_entries: gauge(
      'Entries that the source has committed and the destination has not yet confirmed.',
    ),
    etcd_syncer_lag_bytes: gauge(
      'Approximate size in the local log of the committed entries that are not yet confirmed.',
    ),
    etcd_syncer_lag_seconds: gauge(
      'Age of the oldest committed entry that is not yet confirmed; 0 if there is none, as with an idle source.',
    ),
    etcd_syncer_standby_age_seconds: gauge(
      "Time since the standby was last known to have all of the primary's writes. Unlike the lag, it grows while the primary is unreachable.",
    ),
    etcd_syncer_can_fail_over: gauge(
      '1 for the answer (yes, no or unknown) to whether `promote --accept-loss` would work now.',
      'answer',
    ),
    etcd_syncer_last_confirmed_timestamp_seconds: gauge(
      'Unix time of the last confirmation from the destination. Alert on its age only in combination with the lag.',
    ),
    etcd_syncer_consistent: gauge(
      "0 while a split transaction is only partly written to the destination or, in replica mode, while the standby's data is known to differ from the source's; otherwise 1.",
    ),
    etcd_syncer_leases: gauge(
      'Leases kept alive at the destination; in replica mode, the leases of the standby.',
    ),
    etcd_syncer_check_interval_seconds: gauge(
      'The value of --check-interval while this instance runs scheduled checks; otherwise 0.',
    ),
    etcd_syncer_check_last_success_timestamp_seconds: gauge(
      'Unix time at which the last scheduled check completed, whether or not it found differences.',
    ),
    etcd_syncer_log_full: gauge(
      '1 while new changes are not accepted because the local log or queue has reached its size limit.',
    ),
    etcd_syncer_role: gauge(
      "1 for this instance's role with --ha: writer (active), passive, or candidate while no instance is active.",
      'role',
    ),
    etcd_syncer_takeovers_total: counter('Times that this instance became active, with --ha.'),
    etcd_syncer_passive_warm: gauge(
      '1 while this passive instance follows the active one and has its state, so that it can take over without a snapshot.',
    ),
    etcd_syncer_passive_lag_entries: gauge(
      'Committed entries that the active instance has and this passive instance lacks.',
    ),
    etcd_syncer_passive_instances: gauge(
      'Passive instances that follow this instance; 0 if each instance follows the source directly.',
    ),
    etcd_syncer_condition: gauge(
      '1 for the state (met, unmet or unknown) of each condition that a good verdict now requires.',
      'condition',
      'state',
    ),
    etcd_syncer_old_source_state: gauge(
      "After a promotion, 1 for the old source's state: unreachable, fenced, writable, standby, replaced or unknown.",
      'state',
    ),
    etcd_syncer_promotion_leases: gauge(
      'Leases that are followed after a promotion, by outcome: waiting, alive, revoked, gone, unknown.',
      'outcome',
    ),
  }),
  ...appliesTo([...APPLIES.always, 'gateway'], {
    etcd_syncer_certificate_expiry_timestamp_seconds: gauge(
      'Unix time at which the certificate in a configured file expires. For a file with several CAs, the latest expiry.',
      'file',
    ),
  }),
  ...appliesTo(APPLIES.mirror, {
    etcd_syncer_entries_total: counter(
      'Entries by their outcome at the source: applied, refused, none, ambiguous, or left-out (a v2 API write).',
      'outcome',
    ),
    etcd_syncer_batches_total: counter('Transactions that the destination confirmed.'),
    etcd_syncer_batch_operations_total: counter(
      'Puts and deletes in the transactions that the destination confirmed.',
    ),
    etcd_syncer_batch_bytes_total: counter(
      'Request bytes of the transactions that the destination confirmed.',
    ),
    etcd_syncer_batch_seconds: histogram(
      'Time from sending a batch until the destination confirms it, including lease requests.',
    ),
    etcd_syncer_guard_failures_total: counter(
      'Transactions that found an unexpected checkpoint, because of a lost response or another writer.',
    ),
    etcd_syncer_destination_retries_total: counter('Retried requests to the destination.'),
    etcd_syncer_split_entries_total: counter(
      'Source transactions that were split into several destination transactions.',
    ),
    etcd_syncer_bootstrap_done: gauge(
      'Bytes received (step `saving`), rows read or keys compared so far while a snapshot is copied; otherwise 0.',
      'step',
    ),
    etcd_syncer_bootstrap_expected: gauge(
      'The total that etcd_syncer_bootstrap_done will reach; 0 if not yet known.',
      'step',
    ),
    etcd_syncer_bootstrap_writes: gauge(
      'Puts and deletes sent so far to bring the destination in line with the snapshot.',
    ),
    etcd_syncer_lease_keepalives_total: counter('Lease keepalives sent to the destination.'),
    etcd_syncer_leases_lost_total: counter(
      'Leases that the destination lost and that were granted again.',
    ),
    etcd_syncer_check_differences: gauge(
      'Differences that the last scheduled check found, by kind.',
      'kind',
    ),
    etcd_syncer_check_keys: gauge('Keys that the last scheduled check compared.'),
    etcd_syncer_check_coverage_ratio: gauge(
      'Fraction of keys whose values the last scheduled check compared: see --check-sample.',
    ),
    etcd_syncer_check_failures_total: counter(
      'Scheduled checks that failed to complete or were inconclusive.',
    ),
    etcd_syncer_overlay_bytes: gauge(
      'Approximate memory used by changes that the destination has not yet confirmed.',
    ),
  }),
  ...appliesTo([...APPLIES.etcdPair, 'archive'], {
    etcd_syncer_log_max_bytes: gauge('The value of --log-max-size.'),
    etcd_syncer_log_fsync_seconds: histogram('Duration of fsync of the local log.'),
    etcd_syncer_log_dropped_appends_total: counter(
      'Appends dropped because the log had reached --log-max-size or the disk was unresponsive. With a watch, the times it was paused for a full log.',
    ),
  }),
  ...appliesTo(APPLIES.etcdPair, {
    etcd_syncer_source_revision: gauge(
      "The source's revision after the last resolved entry; in replica mode, the last polled revision that the standby has reached.",
    ),
    etcd_syncer_rehearsal_timestamp_seconds: gauge(
      'When the last rehearsal of a failover began; absent if there has been none.',
    ),
    etcd_syncer_rehearsal_failover_seconds: gauge(
      'How long clients would have waited in the last rehearsal.',
    ),
    etcd_syncer_old_source_write_timestamp_seconds: gauge(
      "When a client's write to the old source was last seen after a promotion. Lease expiry does not count.",
    ),
    etcd_syncer_old_source_saved_changes: gauge(
      'Changes that only the old source has, and that are saved in the data directory; absent until it responds.',
    ),
    etcd_syncer_old_source_unsaved_revisions: gauge(
      'Revisions of the old source whose changes could not be saved; absent until it responds.',
    ),
  }),
  ...appliesTo(APPLIES.etcdSource, {
    etcd_syncer_history_timestamp_seconds: gauge(
      'With --history-retention: the earliest (`start`) and latest (`end`) time that can be restored.',
      'edge',
    ),
    etcd_syncer_history_windows: gauge(
      'With --history-retention: the number of periods that can be restored. There are gaps between them.',
    ),
    etcd_syncer_history_bytes: gauge(
      'With --history-retention: disk space that the history uses in addition to the log.',
    ),
    etcd_syncer_history_problem: gauge(
      'With --history-retention: 1 if the history is failing or damaged, or was shortened for lack of space.',
    ),
    etcd_syncer_archive_loss_seconds: gauge(
      'With --archive: how many seconds of writes a restore would lose now; absent while nothing can be restored.',
    ),
    etcd_syncer_archive_start_timestamp_seconds: gauge(
      'With --archive: the earliest time that can be restored.',
    ),
    etcd_syncer_archive_proven_timestamp_seconds: gauge(
      'With --archive: when the latest proof passed.',
    ),
    etcd_syncer_archive_problem: gauge(
      'With --archive: 1 if it is stale (`shipping`), has no recent proof (`proof`), or its private key has not been tried (`key`).',
      'subject',
    ),
  }),
  ...appliesTo(APPLIES.etcdMirror, {
    etcd_syncer_auth_held: gauge(
      'Changes to users and roles that are held instead of being applied at the destination.',
    ),
  }),
  ...appliesTo(APPLIES.learner, {
    etcd_syncer_peer_streams: gauge('Open raft streams to members of the source.', 'stream'),
    etcd_syncer_peer_received_messages_total: counter('Raft messages received from members.'),
    etcd_syncer_peer_sent_messages_total: counter('Raft messages sent to members.'),
    etcd_syncer_peer_dropped_messages_total: counter(
      'Raft messages that could not be delivered to a member.',
    ),
    etcd_syncer_peer_lost_streams_total: counter('Raft streams that were disconnected.'),
    etcd_syncer_peer_refused_requests_total: counter('Requests that the peer port rejected.'),
    etcd_syncer_votes_total: counter(
      'Vote requests answered. A learner rarely receives one.',
      'granted',
    ),
  }),
  ...appliesTo(['raft'], {
    etcd_syncer_v2_keys: gauge('1 if the source has v2 API keys, which are not replicated.'),
  }),
  ...appliesTo(['watch'], {
    etcd_syncer_source_comparisons_total: counter(
      'Times that all keys were compared with the source because the watch had missed events.',
    ),
  }),
  ...appliesTo(['zookeeper'], {
    etcd_syncer_zookeeper_proven_total: counter(
      "Transactions after which the local copy of the tree matched the leader's digest.",
    ),
    etcd_syncer_zookeeper_unproven_total: counter(
      'Transactions that arrived without a digest, as they do up to ZooKeeper 3.5.',
    ),
    etcd_syncer_zookeeper_digest_mismatches_total: counter(
      "Transactions after which the local copy of the tree did not match the leader's digest. While this rises, the copy is unverified.",
    ),
    etcd_syncer_zookeeper_digest_differs: gauge(
      "1 while the local copy of the tree does not match the leader's digest.",
    ),
    etcd_syncer_zookeeper_snapshots_total: counter(
      'Snapshots received from the ensemble. One per start is normal.',
    ),
  }),
  ...appliesTo(['replica'], {
    etcd_syncer_source_direct_write_timestamp_seconds: gauge(
      "Unix time of the last client write to the source's own endpoints; 0 if there was none since etcd-syncer caught up.",
    ),
    etcd_syncer_replica_problems: gauge(
      'Problems that a failover now would suffer from. `etcd-syncer status` lists them.',
    ),
    etcd_syncer_replica_members_absent: gauge(
      'Real members of the standby that are disconnected or waiting for a snapshot.',
    ),
    etcd_syncer_replica_member_state: gauge(
      '1 for the state of each real member of the standby: following, probing, greeting (connected, no response yet), behind (needs a snapshot), installing, away (disconnected).',
      'member',
      'state',
    ),
    etcd_syncer_replica_member_lag_entries: gauge(
      "Entries of the standby's log that a member has not acknowledged; absent unless it is following.",
      'member',
    ),
    etcd_syncer_switchovers_total: counter(
      'Completed switchovers. The count is stored, so it survives a restart.',
    ),
    etcd_syncer_switchover_reversed: gauge(
      '1 if the cluster that is configured as the standby is now the source.',
    ),
    etcd_syncer_switchover_step: gauge(
      '1 for the current step of a switchover or failback in progress: adopting, fencing, claiming, promoting, reversing (once writes have resumed), saving, seeding, rolling-back.',
      'step',
    ),
    etcd_syncer_switchover_step_seconds: gauge(
      'How long a switchover or failback has been in its current step; 0 if none is in progress.',
    ),
    etcd_syncer_replica_entries_total: counter(
      'Source entries that a majority of the standby has confirmed, excluding those delivered in snapshots.',
    ),
    etcd_syncer_replica_sent_bytes_total: counter(
      'Bytes of entries sent to the standby, summed over its members.',
    ),
  }),
  ...appliesTo(['gateway'], {
    etcd_syncer_gateway_ready: gauge(
      '1 while the gateway has a member to forward new connections to.',
    ),
    etcd_syncer_gateway_serving: gauge(
      '1 for the cluster that gets new connections: source or destination, as configured.',
      'cluster',
    ),
    etcd_syncer_gateway_epoch: gauge(
      'Highest epoch of the primary record; absent without a record, and in a conflict.',
    ),
    etcd_syncer_gateway_conflict: gauge('1 while the primary records are in conflict.'),
    etcd_syncer_gateway_problems: gauge("Problems that the gateway's status lists."),
    etcd_syncer_gateway_healthy_members: gauge(
      'Members that respond, have a leader and belong to the cluster.',
      'cluster',
    ),
    etcd_syncer_gateway_connections: gauge('Open client connections, including those that wait.'),
    etcd_syncer_gateway_waiting_connections: gauge('Client connections that wait for a member.'),
    etcd_syncer_gateway_max_connections: gauge(
      '--max-connections, or less if the limit on open files is too low.',
    ),
    etcd_syncer_gateway_accepted_total: counter('Client connections that were accepted.'),
    etcd_syncer_gateway_rejected_total: counter('Client connections beyond the limit.'),
    etcd_syncer_gateway_expired_total: counter(
      'Client connections that timed out while waiting for a member.',
    ),
    etcd_syncer_gateway_connect_failures_total: counter(
      'Failed attempts to connect a client to a member.',
    ),
    etcd_syncer_gateway_sent_bytes_total: counter('Bytes forwarded from clients to members.'),
    etcd_syncer_gateway_received_bytes_total: counter('Bytes forwarded from members to clients.'),
  }),
};

export type MetricName = keyof typeof METRICS;
