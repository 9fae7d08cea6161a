import type { Logger } from '../../../../base/logger.ts';
import { TlsSource } from '../../../../base/tls/tls.ts';
import { loadLogin, tlsFilesOf } from '../../../../config/load.ts';
import type { Config } from '../../../../config/options.ts';
import { ZooKeeperClient } from '../client.ts';
import { addressesOf } from '../open-zookeeper.ts';
import { refuseWrongPorts } from '../wrong-port.ts';

/** Opens sessions with the ensemble at --source-client-endpoints. */
export interface EnsembleAccess extends Disposable {
  readonly connect: () => Promise<ZooKeeperClient>;
}

/** Loads the login and the TLS files. No connection is made until `connect` is called. */
export async function openEnsembleAccess(
  config: Config,
  logger: Logger,
  signal: AbortSignal,
): Promise<EnsembleAccess> {
  const login = loadLogin('source', config, process.env);
  const tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  const addresses = addressesOf(config.sourceClientEndpoints, tls);
  // A second session is only opened after a failure, so it starts at the next server.
  let lastServer: string | undefined;
  return {
    connect: async () => {
      if (lastServer === undefined) await refuseWrongPorts(addresses, 'client', signal);
      const client = await ZooKeeperClient.open({ addresses, login, after: lastServer, signal });
      lastServer = client.server;
      return client;
    },
    [Symbol.dispose]: () => tls.close(),
  };
}
