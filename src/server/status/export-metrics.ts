import type { Metrics } from '../../base/metrics.ts';
import type { Outcome } from '../../base/model/changes.ts';
import { VERSION } from '../../base/version.ts';
import { isConnected, POSITIONS, realFigures } from './figures.ts';
import type { HaStatus } from './ha-status.ts';
import { ROLES } from './ha-status.ts';
import { PHASES } from './phase.ts';
import type { Status } from './status.ts';

const OUTCOMES: readonly Outcome['kind'][] = ['applied', 'refused', 'none', 'ambiguous'];

/** Derives the metrics from the status on every scrape. */
export function exportMetrics(metrics: Metrics, status: () => Status): void {
  metrics.set('etcd_syncer_build_info', 1, { version: VERSION });
  // Start counters at 0: Prometheus sees no increase in a series that first appears with its first
  // event.
  for (const granted of ['true', 'false']) metrics.add('etcd_syncer_votes_total', 0, { granted });
  for (const outcome of OUTCOMES) metrics.add('etcd_syncer_entries_total', 0, { outcome });
  metrics.collect(() => exportStatus(metrics, status()));
}

function exportStatus(metrics: Metrics, now: Status): void {
  for (const phase of PHASES)
    metrics.set('etcd_syncer_phase', now.phase === phase ? 1 : 0, { phase });
  exportFigures(metrics, now);
  for (const step of ['reading', 'loading', 'comparing']) {
    const progress = now.bootstrap?.step === step ? now.bootstrap : undefined;
    metrics.set('etcd_syncer_bootstrap_done', progress?.done ?? 0, { step });
    for (const name of ['etcd_syncer_bootstrap_expected', 'etcd_syncer_bootstrap_total'] as const)
      metrics.set(name, progress?.total ?? 0, { step });
  }
  metrics.set('etcd_syncer_bootstrap_writes', now.bootstrap?.writes ?? 0);
  exportHa(metrics, now.ha);
  if (now.replica !== undefined) exportReplica(metrics, now.replica);
  const {
    alive = 0,
    revoked = 0,
    gone = 0,
    unknown = 0,
    watched = 0,
  } = now.promotion?.leases ?? {};
  const waiting = watched - alive - revoked - gone - unknown;
  const leases = { waiting, alive, revoked, gone, unknown };
  for (const [outcome, count] of Object.entries(leases))
    metrics.set('etcd_syncer_promotion_leases', count, { outcome });
  const { peers, silent_seconds } = now.source;
  metrics.set('etcd_syncer_source_connected', Number(isConnected(now)));
  metrics.set('etcd_syncer_source_silent_seconds', silent_seconds);
  metrics.set('etcd_syncer_peer_streams', peers.filter(peer => peer.msgappStream).length, {
    stream: 'msgapp',
  });
  metrics.set('etcd_syncer_peer_streams', peers.filter(peer => peer.messageStream).length, {
    stream: 'message',
  });
}

/** Sets the gauges that must have no series while their status field is a placeholder. */
function exportFigures(metrics: Metrics, now: Status): void {
  const { positions, destination, lag } = now;
  const real = realFigures(now);
  for (const position of POSITIONS) {
    metrics.set('etcd_syncer_index', real(`positions.${position}`, positions[position]), {
      position,
    });
  }
  metrics.set(
    'etcd_syncer_source_revision',
    real('positions.source_revision', positions.source_revision),
  );
  metrics.set(
    'etcd_syncer_destination_revision',
    real('destination.revision', destination.revision),
  );
  metrics.set('etcd_syncer_lag_entries', real('lag', lag.entries));
  metrics.set('etcd_syncer_lag_bytes', real('lag', lag.bytes));
  metrics.set('etcd_syncer_lag_seconds', real('lag', lag.seconds));
  metrics.set('etcd_syncer_leases', real('destination.leases', destination.leases));
  metrics.set(
    'etcd_syncer_consistent',
    real('destination.consistent', Number(destination.consistent)),
  );
  metrics.set('etcd_syncer_auth_held', real('auth_held', now.auth_held.length));
  metrics.set('etcd_syncer_v2_keys', now.v2_keys === undefined ? 0 : 1);
  metrics.set('etcd_syncer_log_bytes', real('log_bytes', now.log_bytes));
  metrics.set('etcd_syncer_log_full', real('log_bytes', Number(now.log_full === true)));
}

/** @param ha undefined without --ha */
function exportHa(metrics: Metrics, ha: HaStatus | undefined): void {
  for (const role of ROLES)
    metrics.set('etcd_syncer_role', ha && Number(ha.role === role), { role });
  if (ha !== undefined) metrics.total('etcd_syncer_takeovers_total', ha.takeovers);
  metrics.set('etcd_syncer_standby_warm', ha && Number(ha.standby?.warm === true));
  metrics.set('etcd_syncer_standby_lag_entries', ha && (ha.standby?.lag_entries ?? 0));
  metrics.set('etcd_syncer_standbys', ha && (ha.standbys ?? 0));
}

function exportReplica(
  metrics: Metrics,
  { members, index: lastIndex, compared_at, last_direct_write_at }: NonNullable<Status['replica']>,
): void {
  const following = members.filter(({ state }) => state === 'following');
  metrics.set('etcd_syncer_replica_members_absent', members.length - following.length);
  metrics.replace(
    'etcd_syncer_replica_member_state',
    members.map(({ id, state }) => [{ member: id, state }, 1]),
  );
  metrics.replace(
    'etcd_syncer_replica_member_lag_entries',
    following.map(({ id, index }) => [{ member: id }, lastIndex - index]),
  );
  if (last_direct_write_at !== undefined) {
    metrics.set(
      'etcd_syncer_source_direct_write_timestamp_seconds',
      Date.parse(last_direct_write_at) / 1_000,
    );
  }
  if (compared_at === undefined) return;
  metrics.set('etcd_syncer_check_last_success_timestamp_seconds', Date.parse(compared_at) / 1_000);
}
