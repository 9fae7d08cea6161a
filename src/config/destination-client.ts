import type { Logger } from '../base/logger.ts';
import { type OnTlsTrouble, TlsSource } from '../base/tls/tls.ts';
import type { EtcdClientOptions } from '../etcd/client/connection.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';
import { loadLogin, tlsFilesOf } from './load.ts';
import type { DestinationConfig } from './options/destination.ts';

/** Errors: those of loadLogin and TlsSource. */
export async function openDestinationClient(
  config: DestinationConfig,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
  { onTlsTrouble, ...limits }: DestinationClientOptions = {},
): Promise<EtcdClient> {
  const login = loadLogin('dest', config, environment);
  return new EtcdClient({
    endpoints: config.destEndpoints,
    tls: await TlsSource.open(tlsFilesOf('dest', config), logger, onTlsTrouble),
    ...limits,
    ...login,
  });
}

type DestinationClientOptions = Pick<EtcdClientOptions, 'gate' | 'deadlineMs' | 'opensAhead'> & {
  readonly onTlsTrouble?: OnTlsTrouble;
};
