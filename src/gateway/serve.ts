import { errorText, SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { Metrics } from '../base/metrics.ts';
import { resolver } from '../base/net/lookup.ts';
import type { Context } from '../config/context.ts';
import { hostsOf } from '../config/hosts.ts';
import { healthRoutes } from '../server/http/health-routes.ts';
import { HttpServer } from '../server/http/server.ts';
import { watchNames } from '../server/status/probes/name-watch.ts';
import { Forwarder } from './forwarding/forwarder.ts';
import { Gateway } from './gateway.ts';
import { setMetrics } from './metrics.ts';
import { addressOf, validateSettings } from './settings.ts';

/** Runs a gateway with its lock, ports and metrics, until the signal is aborted. */
export async function serveGateway(context: Context, signal: AbortSignal): Promise<void> {
  const { config, logger } = context;
  const { listenAddr, metricsAddr, maxConnections } = config;
  validateSettings(context);
  const folder = config.dataDir.gateway;
  // Clients need the gateway even if its disk has become read-only.
  const lock = await folder.lock().catch(unlessUnwritable);
  await using _lock = typeof lock === 'string' ? undefined : lock;
  const lockFailure = typeof lock === 'string' ? lock : undefined;
  const withoutFile = (error: unknown): undefined => void logger.warn(errorText(error));
  resolver.restoreFrom(() => folder.addresses.read().catch(withoutFile));
  const hosts = (): readonly string[] =>
    hostsOf([...config.sourceEndpoints, ...config.destEndpoints]);
  await using _names = await watchNames({ resolver, file: folder.addresses, hosts, logger });

  const forwarder = new Forwarder({ maxConnections, logger });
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
    const port = await forwarder.listen(addressOf(listenAddr)).catch(unusable('--listen-addr'));
    if (metricsAddr !== undefined) await http.listen().catch(unusable('--metrics-addr'));
    await using _socket = lockFailure
      ? undefined
      : await http.listenOnAdminSocket(folder).catch(withoutFile);
    logger.info({ host: addressOf(listenAddr).host, port }, 'listening for clients');
    await gateway.run(signal);
  } finally {
    await forwarder.close();
    await http.close();
    metrics.close();
  }
}

/** Returns the problem for the status. */
function unlessUnwritable(error: unknown): string {
  const { code, message } = toSyncerError(error);
  if (code !== 'DATA_DIR') throw error;
  return `its data directory could not be written at the start (${message}): repair it, and restart the gateway`;
}

function unusable(flag: string): (cause: unknown) => never {
  return cause => {
    const text = `could not listen on ${flag}: ${errorText(cause)}`;
    throw new SyncerError('HTTP_LISTEN', text, {}, { cause });
  };
}
