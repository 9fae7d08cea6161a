import { APPLIES, type Configuration } from './model/configuration.ts';

/** Kinds as Prometheus has them. A metric has a text for people, and the labels in which its series differ. */
const [gauge, counter, histogram] = [of('gauge'), of('counter'), of('histogram')];

function of<Kind extends string>(kind: Kind) {
  return (help: string, ...labels: readonly string[]) => ({ kind, help, labels });
}

type Scoped<Rows> = {
  readonly [Name in keyof Rows]: Rows[Name] & { readonly appliesTo: readonly Configuration[] };
};

function appliesTo<Rows extends Record<string, object>>(
  configurations: readonly Configuration[],
  rows: Rows,
): Scoped<Rows> {
  const scoped = Object.entries(rows).map(([name, row]) => [
    name,
    { ...row, appliesTo: configurations },
  ]);
  return Object.fromEntries(scoped) as Scoped<Rows>;
}

/** Every metric, once, grouped by the configurations that export it. Dashboards, alerts and docs/metrics.md are checked against this table. */
export const METRICS = {
  ...appliesTo(APPLIES.always, {
    etcd_syncer_build_info: gauge('Always 1; the version is a label.', 'version'),
    etcd_syncer_phase: gauge(
      '1 for the phase that the replicator is in. `stalled` = the source is ahead, and the destination makes no progress.',
      'phase',
    ),
    etcd_syncer_index: gauge(
      'Raft index, revision (watch) or zxid (ZooKeeper) by position: received, committed, durable, resolved, confirmed, checkpoint. ZooKeeper has no `durable`, replica mode no `resolved` and `checkpoint`.',
      'position',
    ),
    etcd_syncer_destination_revision: gauge(
      "The destination's revision after the last batch. Clients that keep revisions over a cut-over want it far above the source's: see `etcd-syncer explain DEST_REVISION_LOW`.",
    ),
    etcd_syncer_lag_entries: gauge('Committed entries that are not confirmed.'),
    etcd_syncer_lag_bytes: gauge('What those entries take in the local log, roughly.'),
    etcd_syncer_lag_seconds: gauge(
      'Age of the oldest committed entry that is not confirmed; 0 when all are, also on an idle source.',
    ),
    etcd_syncer_last_confirmed_timestamp_seconds: gauge(
      'When the destination last confirmed anything, as Unix time. Alert on its age together with the lag.',
    ),
    etcd_syncer_leases: gauge(
      'Leases kept alive at the destination; in replica mode, the leases of the standby.',
    ),
    etcd_syncer_check_interval_seconds: gauge(
      'The --check-interval while this replica makes checks; 0 = it makes none.',
    ),
    etcd_syncer_check_last_success_timestamp_seconds: gauge(
      'When the last check of --check-interval went through, whatever it found, as Unix time.',
    ),
    etcd_syncer_log_bytes: gauge('Size of the local log; with ZooKeeper, of the queue in memory.'),
    etcd_syncer_log_full: gauge(
      '1 while no new changes are accepted, because that log or queue has reached its size limit.',
    ),
    etcd_syncer_source_connected: gauge(
      '1 while there is a connection to the source on which changes can arrive.',
    ),
    etcd_syncer_source_silent_seconds: gauge(
      "Since the source's leader was heard, which sends something all the time; 0 without a seat.",
    ),
    etcd_syncer_peer_streams: gauge(
      'Raft streams to members that are up. With a watch or ZooKeeper it equals etcd_syncer_source_connected, for older alert rules.',
      'stream',
    ),
    etcd_syncer_peer_received_bytes_total: counter('Bytes received from the source.'),
    etcd_syncer_errors_total: counter('Errors by code of the catalogue.', 'code'),
    etcd_syncer_certificate_expiry_timestamp_seconds: gauge(
      'When the certificate in a file of ours ends, as Unix time; of several CAs the last one.',
      'file',
    ),
    etcd_syncer_server_certificate_expiry_timestamp_seconds: gauge(
      'When the certificate ends that an etcd server shows us, as Unix time; looked at once an hour.',
      'url',
    ),
    etcd_syncer_event_loop_stall_seconds: gauge(
      'Longest stall of the event loop since the last scrape. Beyond 5 s members take us for dead.',
    ),
    etcd_syncer_event_loop_stall_p999_seconds: gauge(
      'Of 1,000 turns of the event loop since the last scrape, sampled every 10 ms, 999 stalled for less.',
    ),
  }),
  ...appliesTo(APPLIES.mirror, {
    etcd_syncer_entries_total: counter(
      'Entries by what they did at the source: applied, refused, none, ambiguous; left-out = a write of the v2 API.',
      'outcome',
    ),
    etcd_syncer_batches_total: counter('Transactions that the destination confirmed.'),
    etcd_syncer_batch_operations_total: counter('Puts and deletes in those transactions.'),
    etcd_syncer_batch_bytes_total: counter('Request bytes of those transactions.'),
    etcd_syncer_batch_seconds: histogram(
      'From sending a batch to its confirmation, leases included.',
    ),
    etcd_syncer_guard_failures_total: counter(
      'Transactions that found the checkpoint moved: a lost answer, or another writer.',
    ),
    etcd_syncer_destination_retries_total: counter('Requests to the destination made again.'),
    etcd_syncer_split_entries_total: counter('Source transactions sent in parts.'),
    etcd_syncer_consistent: gauge('0 while an entry in parts is only partly at the destination.'),
    etcd_syncer_bootstrap_done: gauge(
      'Rows read or keys compared of the snapshot that is being brought to the destination; 0 outside.',
      'step',
    ),
    etcd_syncer_bootstrap_expected: gauge('Of how many; 0 when that is not known yet.', 'step'),
    etcd_syncer_bootstrap_total: gauge('Former name of etcd_syncer_bootstrap_expected.', 'step'),
    etcd_syncer_bootstrap_writes: gauge('Puts and deletes that the comparison has sent so far.'),
    etcd_syncer_lease_keepalives_total: counter('Keepalives sent.'),
    etcd_syncer_leases_lost_total: counter(
      'Leases that the destination lost and that were granted again.',
    ),
    etcd_syncer_check_differences: gauge(
      'What differed between source and destination in that check, by kind.',
      'kind',
    ),
    etcd_syncer_check_keys: gauge('Keys that it compared.'),
    etcd_syncer_check_coverage_ratio: gauge(
      'Share of them whose values it compared: see --check-sample.',
    ),
    etcd_syncer_check_failures_total: counter(
      'Checks that could not be brought to their end, or could not tell whether anything differs.',
    ),
    etcd_syncer_role: gauge(
      '1 for what the replica is with --ha: writer, standby, or candidate while nobody writes.',
      'role',
    ),
    etcd_syncer_takeovers_total: counter('How often this process began to write, with --ha.'),
    etcd_syncer_standby_warm: gauge(
      '1 while this standby follows the writer and has its state: a takeover goes on from here.',
    ),
    etcd_syncer_standby_lag_entries: gauge(
      'Committed entries that the writer has and this standby has not.',
    ),
    etcd_syncer_standbys: gauge(
      'Standbys that follow this replica; 0 where each follows the source for itself.',
    ),
    etcd_syncer_promotion_leases: gauge(
      'Leases with a raised TTL after a promotion, by what became of them: waiting, alive, revoked, gone, unknown.',
      'outcome',
    ),
    etcd_syncer_overlay_bytes: gauge('Memory held by changes that are not confirmed, roughly.'),
  }),
  ...appliesTo(APPLIES.etcdSource, {
    etcd_syncer_source_revision: gauge(
      "The source's revision after the last resolved entry; in replica mode, the last polled revision that the standby has reached.",
    ),
    etcd_syncer_log_fsync_seconds: histogram('Duration of fsync of the local log.'),
    etcd_syncer_log_dropped_appends_total: counter(
      'Appends not taken because the log had reached --log-max-size, or its disk hung. With a watch: how often it was paused for a full log.',
    ),
  }),
  ...appliesTo(APPLIES.etcdMirror, {
    etcd_syncer_auth_held: gauge('Changes of users and roles that were not carried over.'),
  }),
  ...appliesTo(APPLIES.learner, {
    etcd_syncer_peer_received_messages_total: counter('Raft messages read from members.'),
    etcd_syncer_peer_sent_messages_total: counter('Raft messages sent to members.'),
    etcd_syncer_peer_dropped_messages_total: counter(
      'Raft messages that no member could be given.',
    ),
    etcd_syncer_peer_lost_streams_total: counter('Streams that broke.'),
    etcd_syncer_peer_refused_requests_total: counter(
      'Requests at the peer port that were refused.',
    ),
    etcd_syncer_votes_total: counter(
      'Vote requests answered: a learner is rarely asked.',
      'granted',
    ),
  }),
  ...appliesTo(['raft'], {
    etcd_syncer_v2_keys: gauge('1 = the source has keys of the v2 API, which are not replicated.'),
  }),
  ...appliesTo(['watch'], {
    etcd_syncer_source_comparisons_total: counter(
      'How often all keys of the source were compared, since events of it were missing.',
    ),
  }),
  ...appliesTo(['zookeeper'], {
    etcd_syncer_zookeeper_proven_total: counter(
      'Transactions after which our copy of the tree had the digest that the leader sent with them.',
    ),
    etcd_syncer_zookeeper_unproven_total: counter(
      'Transactions that came without a digest, as up to 3.5.',
    ),
    etcd_syncer_zookeeper_digest_mismatches_total: counter(
      "Transactions after which the leader's digest differed from that of our copy. While it rises, the copy is not proven.",
    ),
    etcd_syncer_zookeeper_snapshots_total: counter(
      'Snapshots that the ensemble has sent us. One at each start is usual.',
    ),
  }),
  ...appliesTo(['replica'], {
    etcd_syncer_source_direct_write_timestamp_seconds: gauge(
      "When a client last wrote to the source's own endpoints, as Unix time; 0 = not since etcd-syncer caught up.",
    ),
    etcd_syncer_replica_members_absent: gauge(
      'Real members of the standby that are away, or wait for a database.',
    ),
    etcd_syncer_replica_member_state: gauge(
      '1 for the state of each real member of the standby: following, probing, greeting, behind, installing, away.',
      'member',
      'state',
    ),
    etcd_syncer_replica_member_lag_entries: gauge(
      "Entries of the standby's log that a member has not acknowledged; absent unless it is following.",
      'member',
    ),
    etcd_syncer_replica_entries_total: counter(
      'Entries of the source that a majority of the standby has confirmed, without those in snapshots.',
    ),
    etcd_syncer_replica_sent_bytes_total: counter(
      'Bytes of entries sent to the standby, summed over its members.',
    ),
  }),
};

export type MetricName = keyof typeof METRICS;
