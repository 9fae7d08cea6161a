import type { Metrics } from '../../base/metrics.ts';
import type { Outcome } from '../../base/model/changes.ts';
import { COMMIT, VERSION } from '../../base/version.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { HaStatus } from '../../status/ha-status.ts';
import { ROLES } from '../../status/ha-status.ts';
import { OLD_SOURCE_STATES, type OldSourceStatus } from '../../status/old-source-status.ts';
import { PHASES } from '../../status/phase.ts';
import type { SwitchoverStatus } from '../../status/switchover-status.ts';
import { exportArchive } from './archive.ts';
import type { ArchivedSource, ArchiveServiceStatus } from './archive-service.ts';
import { configurationIn, hasLag, POSITIONS } from './figures.ts';
import type { Overview } from './overview/types.ts';
import type { Status } from './status.ts';
import { hasOutcome } from './text/failback-text.ts';
import { activeSwitchover, SWITCHOVER_STEPS } from './text/switchover-text.ts';

const OUTCOMES: readonly Outcome['kind'][] = ['applied', 'refused', 'none', 'ambiguous'];

/** Derives the metrics from the status on every scrape. */
export function exportMetrics(metrics: Metrics, status: () => Status): void {
  // Start counters at 0: Prometheus sees no increase in a series that first appears with its first
  // event.
  for (const outcome of OUTCOMES) metrics.add('etcd_syncer_entries_total', 0, { outcome });
  exportServiceMetrics(metrics, status, current => exportStatus(metrics, current));
}

/** The part of that which a service without a standby has too. */
export function exportServiceMetrics<S extends Status | ArchiveServiceStatus>(
  metrics: Metrics,
  status: () => S,
  exportRest: (current: S) => void,
): void {
  metrics.set('etcd_syncer_build_info', 1, { version: VERSION, commit: COMMIT });
  for (const granted of ['true', 'false']) metrics.add('etcd_syncer_votes_total', 0, { granted });
  metrics.collect(() => {
    const current = status();
    for (const phase of PHASES)
      metrics.set('etcd_syncer_phase', current.phase === phase ? 1 : 0, { phase });
    exportSource(metrics, current.source);
    exportHistory(metrics, current.history);
    exportRest(current);
  });
}

function exportStatus(metrics: Metrics, current: Status): void {
  metrics.replace(
    'etcd_syncer_condition',
    (current.conditions ?? []).map(({ name, state }) => [{ condition: name, state }, 1]),
  );
  if (current.overview !== undefined) exportOverview(metrics, current.overview);
  exportFigures(metrics, current);
  for (const step of ['saving', 'reading', 'loading', 'comparing']) {
    const progress = current.bootstrap?.step === step ? current.bootstrap : undefined;
    metrics.set('etcd_syncer_bootstrap_done', progress?.done ?? 0, { step });
    metrics.set('etcd_syncer_bootstrap_expected', progress?.total ?? 0, { step });
  }
  metrics.set('etcd_syncer_bootstrap_writes', current.bootstrap?.writes ?? 0);
  exportHa(metrics, current.ha);
  exportArchive(metrics, current.archive, configurationIn(current));
  exportOldSource(metrics, current.old_source);
  const { started_at, failover_seconds } = current.rehearsal ?? {};
  metrics.set('etcd_syncer_rehearsal_timestamp_seconds', unixSeconds(started_at));
  metrics.set('etcd_syncer_rehearsal_failover_seconds', failover_seconds);
  metrics.set(
    'etcd_syncer_zookeeper_digest_differs',
    Number(current.zookeeper?.digest_differs === true),
  );
  if (modeFacts(current).leadsStandby) exportReplica(metrics, current.replica);
  if (current.switchover !== undefined) exportSwitchover(metrics, current.switchover);
  const {
    alive = 0,
    revoked = 0,
    gone = 0,
    unknown = 0,
    watched = 0,
  } = current.promotion?.leases ?? {};
  const waiting = watched - alive - revoked - gone - unknown;
  const leases = { waiting, alive, revoked, gone, unknown };
  for (const [outcome, count] of Object.entries(leases))
    metrics.set('etcd_syncer_promotion_leases', count, { outcome });
}

function exportOverview(metrics: Metrics, overview: Overview): void {
  const { cluster } = overview.primary;
  metrics.replace(
    'etcd_syncer_primary_info',
    cluster ? [[{ primary: overview[cluster].name }, 1]] : [],
  );
  const asOf = unixSeconds(overview.standby_data.as_of);
  metrics.set('etcd_syncer_standby_age_seconds', asOf && Math.max(0, Date.now() / 1_000 - asOf));
  metrics.replace('etcd_syncer_can_fail_over', [[{ answer: overview.failover.answer }, 1]]);
}

function exportSource(
  metrics: Metrics,
  { connected, silent_seconds, peers = [] }: Omit<ArchivedSource, 'kind'>,
): void {
  metrics.set('etcd_syncer_source_connected', Number(connected));
  metrics.set('etcd_syncer_source_silent_seconds', silent_seconds);
  metrics.set('etcd_syncer_peer_streams', peers.filter(peer => peer.msgappStream).length, {
    stream: 'msgapp',
  });
  metrics.set('etcd_syncer_peer_streams', peers.filter(peer => peer.messageStream).length, {
    stream: 'message',
  });
}

/** A gauge has no series while its value is unknown, since a 0 would be misleading. */
function exportFigures(metrics: Metrics, current: Status): void {
  const { source, positions, destination, replica, log_bytes } = current;
  const ifOpen = (value: number | undefined): number | undefined =>
    source.cluster_id === '0' ? undefined : value;
  for (const position of POSITIONS)
    metrics.set('etcd_syncer_index', ifOpen(positions[position]), { position });
  metrics.set('etcd_syncer_source_revision', positions.source_revision || undefined);
  metrics.set('etcd_syncer_destination_revision', destination.revision || undefined);
  const lag = hasLag(current) ? current.lag : undefined;
  metrics.set('etcd_syncer_lag_entries', lag?.entries);
  metrics.set('etcd_syncer_lag_bytes', lag?.bytes);
  metrics.set('etcd_syncer_lag_seconds', lag?.seconds);
  metrics.set('etcd_syncer_leases', destination.leases);
  const isUnverified =
    replica?.compared === 0 && destination.revision === 0 && destination.consistent;
  metrics.set(
    'etcd_syncer_consistent',
    isUnverified ? undefined : ifOpen(Number(destination.consistent)),
  );
  metrics.set('etcd_syncer_auth_held', ifOpen(current.auth_held.length));
  metrics.set('etcd_syncer_v2_keys', current.v2_keys === undefined ? 0 : 1);
  metrics.set('etcd_syncer_log_bytes', log_bytes);
  metrics.set('etcd_syncer_log_full', ifOpen(Number(current.log_full === true)));
}

/** @param ha undefined without --ha */
function exportHa(metrics: Metrics, ha: HaStatus | undefined): void {
  for (const role of ROLES)
    metrics.set('etcd_syncer_role', ha && Number(ha.role === role), { role });
  if (ha !== undefined) metrics.setTotal('etcd_syncer_takeovers_total', ha.takeovers);
  metrics.set('etcd_syncer_passive_warm', ha && Number(ha.passive?.warm === true));
  metrics.set('etcd_syncer_passive_lag_entries', ha && (ha.passive?.lag_entries ?? 0));
  metrics.set('etcd_syncer_passive_instances', ha && (ha.passive_instances ?? 0));
}

function exportHistory(metrics: Metrics, history: Status['history']): void {
  const windows = history?.windows ?? [];
  for (const [edge, time] of Object.entries({ start: windows[0]?.from, end: windows.at(-1)?.to })) {
    metrics.set('etcd_syncer_history_timestamp_seconds', unixSeconds(time), { edge });
  }
  metrics.set(
    'etcd_syncer_history_windows',
    history?.windows.filter(each => !each.continues).length,
  );
  metrics.set('etcd_syncer_history_bytes', history?.bytes);
  metrics.set('etcd_syncer_history_problem', history && Number(history.problem !== undefined));
}

function exportOldSource(metrics: Metrics, status: OldSourceStatus | undefined): void {
  const { saved, last_client_write_at: writtenAt } = status ?? {};
  for (const state of Object.keys(OLD_SOURCE_STATES))
    metrics.set('etcd_syncer_old_source_state', status && Number(status.state === state), {
      state,
    });
  metrics.set('etcd_syncer_old_source_write_timestamp_seconds', unixSeconds(writtenAt));
  metrics.set('etcd_syncer_old_source_saved_changes', saved?.changes);
  metrics.set(
    'etcd_syncer_old_source_unsaved_revisions',
    saved?.gaps.reduce((sum, { from, to }) => sum + to - from + 1, 0),
  );
}

function exportSwitchover(metrics: Metrics, status: SwitchoverStatus): void {
  const { failback } = status;
  const active =
    failback === undefined || hasOutcome(failback) ? activeSwitchover(status) : failback;
  metrics.setTotal('etcd_syncer_switchovers_total', status.count);
  metrics.set('etcd_syncer_switchover_reversed', Number(status.reversed));
  // The alert takes a long `promoting` to mean that clients cannot write.
  const current = activeSwitchover(status)?.writes_resumed ? 'reversing' : active?.step;
  for (const step of [...Object.keys(SWITCHOVER_STEPS), 'reversing', 'saving', 'seeding'])
    metrics.set('etcd_syncer_switchover_step', Number(current === step), { step });
  metrics.set('etcd_syncer_switchover_step_seconds', active?.step_seconds ?? 0);
}

/** @param status undefined while this instance does not lead the standby */
function exportReplica(metrics: Metrics, status: Status['replica']): void {
  const { members = [], index: lastIndex = 0, compared_at, last_direct_write_at } = status ?? {};
  const following = members.filter(({ state }) => state === 'following');
  metrics.set('etcd_syncer_replica_problems', status?.problems.length);
  metrics.set('etcd_syncer_replica_members_absent', status && members.length - following.length);
  metrics.replace(
    'etcd_syncer_replica_member_state',
    members.map(({ id, state }) => [{ member: id, state }, 1]),
  );
  metrics.replace(
    'etcd_syncer_replica_member_lag_entries',
    following.map(({ id, index }) => [{ member: id }, lastIndex - index]),
  );
  metrics.set(
    'etcd_syncer_source_direct_write_timestamp_seconds',
    unixSeconds(last_direct_write_at),
  );
  // A check stays the last one, and without a series its alert would count from the process's start.
  if (compared_at !== undefined)
    metrics.set('etcd_syncer_check_last_success_timestamp_seconds', unixSeconds(compared_at));
}

function unixSeconds(time: string | undefined): number | undefined {
  return time === undefined ? undefined : Date.parse(time) / 1_000;
}
