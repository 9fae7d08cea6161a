import { type ByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import { LARGE_BYTES, type PathProbe } from '../../../base/net/black-hole.ts';
import { TlsSource } from '../../../base/tls/tls.ts';
import type { Context } from '../../../config/context.ts';
import { tlsFilesOf } from '../../../config/load.ts';
import { ZooKeeperClient } from './client.ts';
import { addressesOf } from './open-zookeeper.ts';
import { endpointOf } from './wrong-port.ts';

/** The response to a sync repeats its path, which need not exist. */
const ECHO_PATH: ByteString = utf8ToByteString(`/${'x'.repeat(LARGE_BYTES)}`);
const NO_LOGIN = { user: undefined, password: undefined };

/**
 * Returns a probe for each client port. A quorum port cannot be probed, because the only large
 * response that it gives on request is a snapshot.
 */
export async function zookeeperProbes({ config, logger }: Context): Promise<readonly PathProbe[]> {
  const tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  // The probes are used at once, so the files need not be reloaded.
  tls.close();
  return addressesOf(config.sourceClientEndpoints, tls).map(address => ({
    name: endpointOf(address),
    host: address.host,
    port: address.port,
    smallRequest: 'srvr',
    echoLarge: async signal => {
      const client = await ZooKeeperClient.open({ addresses: [address], login: NO_LOGIN, signal });
      await client.sync(ECHO_PATH).finally(() => client.close());
    },
  }));
}
