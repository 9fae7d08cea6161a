import { toSyncerError } from '../base/errors/errors.ts';
import { type OnTlsTrouble, TlsSource } from '../base/tls/tls.ts';
import type { EtcdClientOptions } from '../etcd/client/connection.ts';
import { askEachEndpoint } from '../etcd/client/each-endpoint.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';
import type { Context } from './context.ts';
import { loadLogin, tlsFilesOf } from './load.ts';

/*
 * Clients for both sides, made of options and passwords.
 */

/** A client of the source's --source-endpoints, or of some of its members. Errors: those of loadLogin and TlsSource. */
export async function openSourceClient(
  context: Context,
  options: SourceClientOptions = {},
): Promise<EtcdClient> {
  const { config, environment, logger } = context;
  const login = loadLogin('source', config, environment);
  return new EtcdClient({
    endpoints: options.endpoints ?? config.sourceEndpoints,
    tls: await TlsSource.open(tlsFilesOf('source', config), logger, options.onTlsTrouble),
    ...login,
    ...(options.deadlineMs === undefined ? {} : { deadlineMs: options.deadlineMs }),
    usesHttp2: options.usesHttp2 === true,
    clusterId: options.clusterId,
    side: 'source',
  });
}

/** Returns true when a member answers at one of --source-endpoints. Errors: those of openSourceClient. */
export async function isEtcdAnswering(options: Context): Promise<boolean> {
  const { config, logger } = options;
  if (config.sourceEndpoints.length === 0) return false;
  using client = await openSourceClient(options);
  try {
    await askEachEndpoint(client.endpoints, () => client.memberList());
    return true;
  } catch (error) {
    const { code, message } = toSyncerError(error);
    logger.info({ code, reason: message }, 'the source does not answer');
    return false;
  }
}

interface SourceClientOptions extends Pick<EtcdClientOptions, 'usesHttp2' | 'clusterId'> {
  /** --source-endpoints unless given. */
  readonly endpoints?: readonly string[];
  /** For each call; the client's own unless given. */
  readonly deadlineMs?: number;
  readonly onTlsTrouble?: OnTlsTrouble | undefined;
}
