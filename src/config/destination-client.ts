import { type TlsErrorHandler, TlsSource } from '../base/tls/tls.ts';
import type { EtcdClientOptions } from '../etcd/client/connection.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';
import { type Context, usableEndpoints } from './context.ts';
import { loadLogin, tlsFilesOf } from './load.ts';

/** Creates a client for --dest-endpoints, with the configured credentials and TLS files. */
export async function openDestinationClient(
  context: Context,
  { onTlsError, endpoints, ...limits }: DestinationClientOptions = {},
): Promise<EtcdClient> {
  const { config, environment, logger, foreignEndpoints } = context;
  const login = loadLogin('dest', config, environment);
  return new EtcdClient({
    get endpoints() {
      return endpoints ?? usableEndpoints('dest', { config, foreignEndpoints });
    },
    tls: await TlsSource.open(tlsFilesOf('dest', config), logger, onTlsError),
    ...limits,
    ...login,
  });
}

type DestinationClientOptions = Pick<
  EtcdClientOptions,
  'gate' | 'deadlineMs' | 'preopensTxnStream'
> & {
  /** Defaults to --dest-endpoints. */
  readonly endpoints?: readonly string[];
  readonly onTlsError?: TlsErrorHandler;
};
