import { toSyncerError } from '../base/errors/errors.ts';
import type { Context } from '../config/context.ts';
import { Forwarder } from './forwarding/forwarder.ts';
import { addressOf, unusable, validateSettings } from './settings.ts';

/** Runs a gateway with its lock, ports and metrics, until the signal is aborted. */
export async function serveGateway(context: Context, signal: AbortSignal): Promise<void> {
  const { config, logger } = context;
  validateSettings(context);
  // Clients need the gateway even if its disk has become read-only.
  const lock = await config.dataDir.gateway.lock().catch(unlessUnwritable);
  await using _lock = typeof lock === 'string' ? undefined : lock;
  const forwarder = new Forwarder({ maxConnections: config.maxConnections, logger });
  const address = addressOf(config.listenAddr);
  try {
    const port = await forwarder.listen(address).catch(unusable('--listen-addr'));
    logger.info({ host: address.host, port }, 'listening for clients');
    // Connections are held while gRPC and the metrics load. A refused client backs off for seconds.
    const { followPrimary } = await import('./follow.ts');
    await followPrimary(context, forwarder, typeof lock === 'string' ? lock : undefined, signal);
  } finally {
    await forwarder.close();
  }
}

/** Returns the problem for the status. */
function unlessUnwritable(error: unknown): string {
  const { code, message } = toSyncerError(error);
  if (code !== 'DATA_DIR') throw error;
  return `its data directory could not be written at the start (${message}): repair it, and restart the gateway`;
}
