/** Series in promtool's notation: "0+60x120" grows by 60 a minute, and "0x120" is constant. */
export type Series = Readonly<Record<string, string>>;

/** The series that make an alert fire, as overrides of `HEALTHY`. */
export interface AlertCase {
  readonly alert: string;
  readonly change: Series;
  /** Hours after which the alert must be firing. Defaults to 2. */
  readonly hours?: number;
}

const LABELS = 'job="etcd-syncer",instance="a"';

/** Names a series of the single test instance. */
export function series(metric: string, labels = ''): string {
  return `${metric}{${LABELS}${labels === '' ? '' : `,${labels}`}}`;
}

function gatewaySeries(name: string, labels = 'instance="g"'): string {
  return `etcd_syncer_gateway_${name}{job="etcd-syncer-gateway",${labels}}`;
}

const GATEWAY_UP = 'up{job="etcd-syncer-gateway",instance="g"}';
const GATEWAY_START = 'process_start_time_seconds{job="etcd-syncer-gateway",instance="g"}';
const GATEWAY_EXPIRY =
  'etcd_syncer_certificate_expiry_timestamp_seconds{job="etcd-syncer-gateway",instance="g",file="g.crt"}';

/** Start times of a process that restarts every `minutes`. */
function restartsEvery(minutes: number): string {
  return Array.from({ length: 180 }, (_, minute) => minute - (minute % minutes)).join(' ');
}

/** Three hours of healthy operation. The clock starts at 0. */
export const HEALTHY: Series = {
  [GATEWAY_UP]: '1x180',
  [GATEWAY_START]: '1x180',
  [GATEWAY_EXPIRY]: '17280000x180',
  [gatewaySeries('ready')]: '1x180',
  [gatewaySeries('problems')]: '0x180',
  [gatewaySeries('connections')]: '800x180',
  [gatewaySeries('max_connections')]: '1000x180',
  [gatewaySeries('rejected_total')]: '7x180',
  [gatewaySeries('serving', 'instance="g",cluster="source"')]: '1x180',
  [gatewaySeries('serving', 'instance="g",cluster="destination"')]: '0x180',
  [gatewaySeries('serving', 'instance="h",cluster="source"')]: '1x180',
  [series('up')]: '1x180',
  [series('process_start_time_seconds')]: '1x180',
  [series('etcd_syncer_source_connected')]: '1x180',
  [series('etcd_syncer_source_silent_seconds')]: '0.1x180',
  [series('etcd_syncer_history_problem')]: '0x180',
  [series('etcd_syncer_lag_seconds')]: '0.01x180',
  [series('etcd_syncer_lag_entries')]: '0x180',
  [series('etcd_syncer_last_confirmed_timestamp_seconds')]: '0+60x180',
  [series('etcd_syncer_phase', 'phase="replicating"')]: '1x180',
  [series('etcd_syncer_phase', 'phase="bootstrapping"')]: '0x180',
  [series('etcd_syncer_role', 'role="writer"')]: '1x180',
  [series('etcd_syncer_role', 'role="passive"')]: '0x180',
  [series('etcd_syncer_passive_warm')]: '0x180',
  [series('etcd_syncer_passive_instances')]: '1x180',
  [series('etcd_syncer_takeovers_total')]: '1x180',
  [series('etcd_syncer_destination_retries_total')]: '5x180',
  [series('etcd_syncer_consistent')]: '1x180',
  [series('etcd_syncer_log_dropped_appends_total')]: '0x180',
  [series('etcd_syncer_log_bytes')]: '67108864x180',
  [series('etcd_syncer_log_fsync_seconds_bucket', 'le="0.1"')]: '0+100x180',
  [series('etcd_syncer_log_fsync_seconds_bucket', 'le="1"')]: '0+100x180',
  [series('etcd_syncer_log_fsync_seconds_bucket', 'le="+Inf"')]: '0+100x180',
  [series('etcd_syncer_event_loop_stall_seconds')]: '0.02x180',
  [series('etcd_syncer_errors_total', 'code="DEST_UNREACHABLE"')]: '1x180',
  // Expires in 200 days.
  [series('etcd_syncer_certificate_expiry_timestamp_seconds', 'file="a.crt"')]: '17280000x180',
  [series('etcd_syncer_server_certificate_expiry_timestamp_seconds', 'url="https://a"')]:
    '17280000x180',
  [series('etcd_syncer_auth_held')]: '0x180',
  [series('etcd_syncer_entries_total', 'outcome="applied"')]: '0+600x180',
  [series('etcd_syncer_leases_lost_total')]: '0x180',
  // One comparison, after a single outage.
  [series('etcd_syncer_source_comparisons_total')]: '0x90 1x90',
  [series('etcd_syncer_zookeeper_snapshots_total')]: '1x180',
  [series('etcd_syncer_replica_members_absent')]: '0x180',
  [series('etcd_syncer_votes_total', 'granted="false"')]: '0x180',
  [series('etcd_syncer_check_differences', 'kind="value"')]: '0x180',
  [series('etcd_syncer_check_failures_total')]: '0x180',
  [series('etcd_syncer_condition', 'condition="filter",state="met"')]: '1x180',
  [series('etcd_syncer_check_interval_seconds')]: '600x180',
  [series('etcd_syncer_check_last_success_timestamp_seconds')]: '0+60x180',
};

const PROMOTED: Series = {
  [series('etcd_syncer_phase', 'phase="replicating"')]: '0x180',
  [series('etcd_syncer_phase', 'phase="promoted"')]: '1x180',
  [series('etcd_syncer_source_connected')]: '0x180',
  [series('etcd_syncer_source_silent_seconds')]: '0+60x180',
};

/** Nothing is confirmed or checked. At two hours, the rehearsal's timestamp is `minutes` old. */
export function rehearsingFor(minutes: number): Series {
  return {
    [series('etcd_syncer_phase', 'phase="replicating"')]: '0x180',
    [series('etcd_syncer_phase', 'phase="rehearsing"')]: '1x180',
    [series('etcd_syncer_rehearsal_timestamp_seconds')]: `${(120 - minutes) * 60}x180`,
    [series('etcd_syncer_lag_seconds')]: '0+60x180',
    [series('etcd_syncer_lag_entries')]: '0+600x180',
    [series('etcd_syncer_last_confirmed_timestamp_seconds')]: '0x180',
    [series('etcd_syncer_check_last_success_timestamp_seconds')]: '0x180',
  };
}

const OLD_SOURCE_WRITABLE = series('etcd_syncer_old_source_state', 'state="writable"');
const OLD_SOURCE_WRITTEN: Series = {
  ...PROMOTED,
  [series('etcd_syncer_old_source_write_timestamp_seconds')]: '0+60x180',
};

/** Situations that look like trouble but must not fire any alert. */
export const QUIET: Readonly<Record<string, Series>> = {
  'no gateway is used': { [GATEWAY_UP]: '_x180', [GATEWAY_START]: '_x180' },
  'a gateway is replaced': {
    [GATEWAY_UP]: '1x5 stale',
    'up{job="etcd-syncer-gateway",instance="h"}': '_x5 1x180',
    'process_start_time_seconds{job="etcd-syncer-gateway",instance="h"}': '_x5 300x180',
  },
  'a standby in replica mode is receiving its first snapshot': {
    [series('etcd_syncer_lag_entries')]: '9x180',
    [series('etcd_syncer_last_confirmed_timestamp_seconds')]: '0x180',
    [series('etcd_syncer_replica_member_state', 'member="a",state="installing"')]: '1x180',
  },
  'a large log is within half of a raised limit': {
    [series('etcd_syncer_log_bytes')]: '5000000000x180',
    [series('etcd_syncer_log_max_bytes')]: '20000000000x180',
  },
  'replication is healthy': {},
  'the instance is still running after promotion': PROMOTED,
  'a rehearsal has lasted less than an hour': rehearsingFor(59),
  'a rehearsal has ended': {
    [series('etcd_syncer_phase', 'phase="rehearsing"')]: '0x180',
    [series('etcd_syncer_rehearsal_timestamp_seconds')]: '0x180',
  },
  'the promotion had a warning': {
    ...PROMOTED,
    [series('etcd_syncer_condition', 'condition="promotion",state="unmet"')]: '1x180',
  },
  'the old source was fenced just after a write': {
    ...OLD_SOURCE_WRITTEN,
    [OLD_SOURCE_WRITABLE]: '0x180',
  },
  'periodic checks are disabled': {
    [series('etcd_syncer_check_interval_seconds')]: '0x180',
    [series('etcd_syncer_check_last_success_timestamp_seconds')]: '0x180',
  },
  'an instance cannot find the active one because the destination is down': {
    [series('etcd_syncer_role', 'role="candidate"')]: '1x180',
    [series('etcd_syncer_source_connected')]: '0x180',
  },
  'a passive instance found differences while it was active': {
    [series('etcd_syncer_role', 'role="passive"')]: '1x180',
    [series('etcd_syncer_passive_warm')]: '1x180',
    [series('etcd_syncer_check_differences', 'kind="value"')]: '2x180',
  },
};

/** One case for each alert. */
export const ALERT_CASES: readonly AlertCase[] = [
  {
    // Another instance is still up.
    alert: 'EtcdSyncerDown',
    change: { 'up{job="etcd-syncer",instance="b"}': '0x180' },
  },
  {
    alert: 'EtcdSyncerRestarting',
    // Every five minutes, like a pod in CrashLoopBackOff.
    change: { [series('process_start_time_seconds')]: restartsEvery(5) },
  },
  {
    alert: 'EtcdSyncerNoSourceStream',
    change: { [series('etcd_syncer_source_connected')]: '0x180' },
  },
  {
    // Two followers are reachable, but the leader is not.
    alert: 'EtcdSyncerSourceSilent',
    change: {
      [series('etcd_syncer_source_connected')]: '1x180',
      [series('etcd_syncer_source_silent_seconds')]: '0+60x180',
    },
  },
  { alert: 'EtcdSyncerLagging', change: { [series('etcd_syncer_lag_seconds')]: '31x180' } },
  {
    alert: 'EtcdSyncerStalled',
    change: {
      [series('etcd_syncer_lag_entries')]: '7x180',
      [series('etcd_syncer_last_confirmed_timestamp_seconds')]: '1x180',
    },
  },
  {
    alert: 'EtcdSyncerNotReplicating',
    change: { [series('etcd_syncer_phase', 'phase="replicating"')]: '0x180' },
  },
  { alert: 'EtcdSyncerPromoted', change: PROMOTED, hours: 25 },
  { alert: 'EtcdSyncerOldSourceWritable', change: { ...PROMOTED, [OLD_SOURCE_WRITABLE]: '1x180' } },
  { alert: 'EtcdSyncerOldSourceWritten', change: OLD_SOURCE_WRITTEN },
  {
    alert: 'EtcdSyncerNoWriter',
    change: { [series('etcd_syncer_role', 'role="writer"')]: '0x180' },
  },
  {
    alert: 'EtcdSyncerNoPassiveInstance',
    change: { [series('etcd_syncer_passive_instances')]: '0x180' },
  },
  {
    alert: 'EtcdSyncerPassiveCold',
    change: { [series('etcd_syncer_role', 'role="passive"')]: '1x180' },
  },
  {
    alert: 'EtcdSyncerTakeovers',
    change: { [series('etcd_syncer_takeovers_total')]: '0+1x180' },
  },
  {
    alert: 'EtcdSyncerDestinationRetries',
    change: { [series('etcd_syncer_destination_retries_total')]: '0+1x180' },
  },
  { alert: 'EtcdSyncerInconsistent', change: { [series('etcd_syncer_consistent')]: '0x180' } },
  {
    alert: 'EtcdSyncerLogFull',
    change: { [series('etcd_syncer_log_dropped_appends_total')]: '0+5x180' },
  },
  {
    alert: 'EtcdSyncerLogGrowing',
    change: { [series('etcd_syncer_log_bytes')]: '5000000000x180' },
  },
  {
    alert: 'EtcdSyncerSlowDisk',
    change: { [series('etcd_syncer_log_fsync_seconds_bucket', 'le="0.1"')]: '0+10x180' },
  },
  {
    alert: 'EtcdSyncerEventLoopStall',
    change: { [series('etcd_syncer_event_loop_stall_seconds')]: '3x180' },
  },
  {
    // The first error with this code, so the counter starts at 1.
    alert: 'EtcdSyncerSeatTrouble',
    change: { [series('etcd_syncer_errors_total', 'code="SEAT_STOLEN"')]: '_x115 1x60' },
  },
  {
    alert: 'EtcdSyncerCertificates',
    change: { [series('etcd_syncer_errors_total', 'code="TLS_EXPIRED"')]: '1+1x180' },
  },
  {
    alert: 'EtcdSyncerCertificateEnds',
    change: {
      [series('etcd_syncer_server_certificate_expiry_timestamp_seconds', 'url="https://a"')]:
        '2500000x180',
    },
    hours: 7,
  },
  { alert: 'EtcdSyncerNotCarriedOver', change: { [series('etcd_syncer_auth_held')]: '1x180' } },
  {
    alert: 'EtcdSyncerAmbiguousEntry',
    change: { [series('etcd_syncer_entries_total', 'outcome="ambiguous"')]: '_x100 1x80' },
  },
  {
    alert: 'EtcdSyncerLeasesLost',
    // Counted before the first scrape after a long outage.
    change: { [series('etcd_syncer_leases_lost_total')]: '_x110 3x70' },
  },
  {
    alert: 'EtcdSyncerEventsLost',
    // Every ten minutes.
    change: { [series('etcd_syncer_source_comparisons_total')]: '0+0.1x180' },
  },
  {
    alert: 'EtcdSyncerZooKeeperUnverified',
    change: { [series('etcd_syncer_zookeeper_digest_differs')]: '1x180' },
  },
  {
    alert: 'EtcdSyncerZooKeeperSnapshots',
    change: { [series('etcd_syncer_zookeeper_snapshots_total')]: '0+0.1x180' },
  },
  {
    alert: 'EtcdSyncerStandbyUnfit',
    change: { [series('etcd_syncer_replica_problems')]: '1x180' },
  },
  {
    alert: 'EtcdSyncerMemberAbsent',
    change: { [series('etcd_syncer_replica_members_absent')]: '1x180' },
  },
  {
    alert: 'EtcdSyncerSwitchoverStuck',
    change: {
      [series('etcd_syncer_switchover_step', 'step="claiming"')]: '1x180',
      [series('etcd_syncer_switchover_step_seconds')]: '0+60x180',
    },
  },
  {
    alert: 'EtcdSyncerAskedForVotes',
    // The vote was requested before the first scrape.
    change: { [series('etcd_syncer_votes_total', 'granted="true"')]: '_x110 1x70' },
  },
  {
    alert: 'EtcdSyncerDifferences',
    change: { [series('etcd_syncer_check_differences', 'kind="value"')]: '2x180' },
  },
  {
    alert: 'EtcdSyncerConditionUnmet',
    // A change of state ten minutes before the evaluation must not restart the alert's timer.
    change: {
      [series('etcd_syncer_condition', 'condition="keys",state="unknown"')]: '1x109 stale',
      [series('etcd_syncer_condition', 'condition="keys",state="unmet"')]: '_x110 1x70',
    },
  },
  {
    alert: 'EtcdSyncerChecksFail',
    change: {
      // No check has succeeded since the process started.
      [series('etcd_syncer_check_last_success_timestamp_seconds')]: '0x180',
    },
  },
  {
    alert: 'EtcdSyncerHistoryIncomplete',
    change: { [series('etcd_syncer_history_problem')]: '1x180' },
  },
  {
    alert: 'EtcdSyncerArchiveStale',
    change: { [series('etcd_syncer_archive_problem', 'subject="shipping"')]: '1x180' },
  },
  {
    alert: 'EtcdSyncerArchiveUnproven',
    // Damage that the service has repaired is reported for one hour.
    change: { [series('etcd_syncer_archive_problem', 'subject="proof"')]: '0 1x59 0x119' },
    hours: 1,
  },
  {
    alert: 'EtcdSyncerGatewayDown',
    change: { [gatewaySeries('ready')]: '0x180', [gatewaySeries('problems')]: '1x180' },
  },
  {
    alert: 'EtcdSyncerGatewaysDisagree',
    change: { [gatewaySeries('serving', 'instance="i",cluster="destination"')]: '1x180' },
  },
  { alert: 'EtcdSyncerGatewayDown', change: { [GATEWAY_UP]: '1x5 stale' } },
  { alert: 'EtcdSyncerCertificateEnds', change: { [GATEWAY_EXPIRY]: '2500000x180' }, hours: 7 },
  { alert: 'EtcdSyncerGatewayFull', change: { [gatewaySeries('connections')]: '950x180' } },
  { alert: 'EtcdSyncerGatewayProblem', change: { [gatewaySeries('problems')]: '1x180' } },
];
