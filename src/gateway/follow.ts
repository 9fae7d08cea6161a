import { errorText } from '../base/errors/errors.ts';
import { Metrics } from '../base/metrics.ts';
import { SIDES } from '../base/model/side.ts';
import { resolver } from '../base/net/lookup.ts';
import type { CertificateExpiry } from '../base/tls/certificate-expiry.ts';
import type { Context } from '../config/context.ts';
import { hostsOf } from '../config/hosts.ts';
import { ownNameOf } from '../config/names.ts';
import { captureGrpcLog } from '../etcd/client/grpc-log.ts';
import { healthRoutes } from '../server/http/health-routes.ts';
import { HttpServer } from '../server/http/server.ts';
import { watchNames } from '../server/status/probes/name-watch.ts';
import type { Forwarder, ForwarderStats } from './forwarding/forwarder.ts';
import { Gateway } from './gateway.ts';
import { unusable } from './settings.ts';
import type { GatewayStatus } from './status.ts';

/**
 * Points the forwarder at the primary, and serves the status and metrics, until the signal is aborted.
 *
 * @param lockFailure why the caller does not hold the lock of the gateway's folder
 */
export async function followPrimary(
  context: Context,
  forwarder: Forwarder,
  lockFailure: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { config, logger } = context;
  const { metricsAddr } = config;
  captureGrpcLog(logger);
  const folder = config.dataDir.gateway;
  const withoutFile = (error: unknown): undefined => void logger.warn(errorText(error));
  resolver.restoreFrom(() => folder.addresses.read().catch(withoutFile));
  const hosts = (): readonly string[] =>
    hostsOf([...config.sourceEndpoints, ...config.destEndpoints]);
  await using _names = await watchNames({ resolver, file: folder.addresses, hosts, logger });

  await using gateway = await Gateway.open(context, forwarder, lockFailure);
  const metrics = new Metrics('gateway', ownNameOf(config));
  metrics.collect(() => setMetrics(metrics, gateway.status(), forwarder.stats(), gateway.expiries));
  const http = new HttpServer({ listen: metricsAddr ?? '', tls: {}, tokenFile: undefined }, logger);
  http.add(
    ...healthRoutes(metrics, {
      status: () => gateway.status(),
      ready: () => gateway.isReady,
      reason: () => gateway.status().verdict.text,
    }),
  );
  try {
    if (metricsAddr !== undefined) await http.listen().catch(unusable('--metrics-addr'));
    await using _socket = lockFailure
      ? undefined
      : await http.listenOnAdminSocket(folder).catch(withoutFile);
    await gateway.run(signal);
  } finally {
    await forwarder.close();
    await http.close();
    metrics.close();
  }
}

function setMetrics(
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
