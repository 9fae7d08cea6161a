import type { Metrics } from '../base/metrics.ts';
import { SIDES } from '../base/model/side.ts';
import type { CertificateExpiry } from '../base/tls/certificate-expiry.ts';
import type { ForwarderStats } from './forwarding/forwarder.ts';
import type { GatewayStatus } from './status.ts';

export function setMetrics(
  metrics: Metrics,
  status: GatewayStatus,
  stats: ForwarderStats,
  expiries: readonly CertificateExpiry[],
): void {
  metrics.replace(
    'etcd_syncer_certificate_expiry_timestamp_seconds',
    expiries.map(({ location, expiresAtMs }) => [{ file: location }, expiresAtMs / 1_000]),
  );
  const { serving, clusters, problems } = status.gateway;
  metrics.set('etcd_syncer_gateway_ready', Number(serving !== undefined));
  metrics.set('etcd_syncer_gateway_epoch', status.primary_record?.epoch);
  metrics.set(
    'etcd_syncer_gateway_conflict',
    Number(status.primary_record?.conflict !== undefined),
  );
  metrics.set('etcd_syncer_gateway_problems', problems.length);
  for (const cluster of SIDES.filter(side => clusters[side].members.length > 0)) {
    const healthy = clusters[cluster].members.filter(
      member => member.healthy && member.in_use,
    ).length;
    metrics.set('etcd_syncer_gateway_serving', Number(serving === cluster), { cluster });
    metrics.set('etcd_syncer_gateway_healthy_members', healthy, { cluster });
  }
  metrics.set('etcd_syncer_gateway_connections', stats.open);
  metrics.set('etcd_syncer_gateway_waiting_connections', stats.waiting);
  metrics.set('etcd_syncer_gateway_max_connections', stats.limit);
  metrics.setTotal('etcd_syncer_gateway_accepted_total', stats.accepted);
  metrics.setTotal('etcd_syncer_gateway_rejected_total', stats.rejected);
  metrics.setTotal('etcd_syncer_gateway_expired_total', stats.expired);
  metrics.setTotal('etcd_syncer_gateway_connect_failures_total', stats.connectFailures);
  metrics.setTotal('etcd_syncer_gateway_sent_bytes_total', stats.sentBytes);
  metrics.setTotal('etcd_syncer_gateway_received_bytes_total', stats.receivedBytes);
}
