import { errorText } from '../base/errors/errors.ts';
import { openStream } from '../base/http/client.ts';
import type { Logger } from '../base/logger.ts';
import { TlsSource } from '../base/tls/tls.ts';
import { withTimeout } from '../base/util/pause.ts';
import { tlsFilesOf } from '../config/load.ts';
import type { SourceConfig } from '../config/options/source.ts';
import { urlOf } from '../etcd/client/endpoint-url.ts';

const TIMEOUT_MS = 2_000;

/** Returns the latest time in the Date headers of the source's endpoints; undefined if there is none. */
export async function latestClockMs(
  config: SourceConfig,
  logger: Logger,
): Promise<number | undefined> {
  const tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  const signal = withTimeout(new AbortController().signal, TIMEOUT_MS);
  const timeAt = async (endpoint: string): Promise<number> => {
    const url = urlOf(endpoint);
    try {
      const response = await openStream(url, { path: '/version', tls, signal });
      response.destroy();
      return Date.parse(response.headers.date ?? '');
    } catch (error) {
      logger.debug({ url, reason: errorText(error) }, "could not read a member's clock");
      return Number.NaN;
    }
  };
  const times = await Promise.all(config.sourceEndpoints.map(timeAt)).finally(() => tls.close());
  const known = times.filter(Number.isFinite);
  return known.length > 0 ? Math.max(...known) : undefined;
}
