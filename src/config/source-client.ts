import { toSyncerError } from '../base/errors/errors.ts';
import { type TlsErrorHandler, TlsSource } from '../base/tls/tls.ts';
import { ResponseCompression } from '../etcd/client/compression.ts';
import type { EtcdClientOptions } from '../etcd/client/connection.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';
import { type Context, usableEndpoints } from './context.ts';
import { loadLogin, otherLoginOf, tlsFilesOf } from './load.ts';

/** The pause after a rejected login, since each attempt costs the source a bcrypt hash. */
export const LOGIN_RETRY_MS = 30_000;

/**
 * Creates a client for --source-endpoints, or for specific members, with the configured credentials
 * and TLS files.
 */
export async function openSourceClient(
  context: Context,
  options: SourceClientOptions = {},
): Promise<EtcdClient> {
  const { config, environment, logger, foreignEndpoints } = context;
  const login = loadLogin('source', config, environment);
  return new EtcdClient({
    // In replica mode, the configured endpoints follow the members.
    get endpoints() {
      return options.endpoints ?? usableEndpoints('source', { config, foreignEndpoints });
    },
    tls: await TlsSource.open(tlsFilesOf('source', config), logger, options.onTlsError),
    ...login,
    otherLogin: otherLoginOf(config, environment),
    ...(options.deadlineMs === undefined ? {} : { deadlineMs: options.deadlineMs }),
    usesHttp2: options.usesHttp2 === true,
    compression: options.usesHttp2
      ? new ResponseCompression(config.compression, logger)
      : undefined,
    clusterId: options.clusterId,
    side: 'source',
  });
}

/** True as soon as a member responds at one of --source-endpoints, which are all asked at once. */
export async function isEtcdReachable(context: Context): Promise<boolean> {
  const { logger } = context;
  const ask = async (endpoint: string): Promise<void> => {
    using client = await openSourceClient(context, { endpoints: [endpoint] });
    await client.memberList();
  };
  try {
    await Promise.any(usableEndpoints('source', context).map(ask));
    return true;
  } catch (failures) {
    for (const error of (failures as AggregateError).errors) {
      const { code, message } = toSyncerError(error);
      logger.info({ code, reason: message }, 'the source does not respond');
    }
    return false;
  }
}

interface SourceClientOptions extends Pick<EtcdClientOptions, 'usesHttp2' | 'clusterId'> {
  /** Defaults to --source-endpoints. */
  readonly endpoints?: readonly string[];
  /** The deadline for each call. Defaults to that of EtcdClient. */
  readonly deadlineMs?: number;
  readonly onTlsError?: TlsErrorHandler | undefined;
}
