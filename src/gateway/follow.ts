import { errorText } from '../base/errors/errors.ts';
import { Metrics } from '../base/metrics.ts';
import { resolver } from '../base/net/lookup.ts';
import type { Context } from '../config/context.ts';
import { hostsOf } from '../config/hosts.ts';
import { captureGrpcLog } from '../etcd/client/grpc-log.ts';
import { healthRoutes } from '../server/http/health-routes.ts';
import { HttpServer } from '../server/http/server.ts';
import { watchNames } from '../server/status/probes/name-watch.ts';
import type { Forwarder } from './forwarding/forwarder.ts';
import { Gateway } from './gateway.ts';
import { setMetrics } from './metrics.ts';
import { unusable } from './settings.ts';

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
  const metrics = new Metrics('gateway');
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
