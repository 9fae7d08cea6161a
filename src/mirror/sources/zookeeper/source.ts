import { type ByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import { LARGE_BYTES, type PathProbe } from '../../../base/net/black-hole.ts';
import { TlsSource } from '../../../base/tls/tls.ts';
import type { Context } from '../../../config/context.ts';
import { tlsFilesOf } from '../../../config/load.ts';
import { IndependentDriver } from '../../independent/independent-driver.ts';
import type { Source } from '../../source-api/source.ts';
import { checkWithEnsemble } from './check/ensemble-check.ts';
import { ZooKeeperClient } from './client.ts';
import { isEnsembleAnswering, zookeeperPreflight } from './ensemble-checks.ts';
import { openOfflineEnsemble } from './offline-source.ts';
import { addressesOf, identifyEnsemble, openZooKeeper } from './open-zookeeper.ts';
import { verifyEnsembleHistory } from './verify-history.ts';
import { endpointOf } from './wrong-port.ts';

/* --source=zookeeper: follows an ensemble as an observer, or as a client. Read zookeeper-source.ts first. */
export const zookeeperSource: Source = {
  identify: identifyEnsemble,
  preflight: zookeeperPreflight,
  isAnswering: isEnsembleAnswering,
  createDriver: context => new IndependentDriver(context, openZooKeeper),
  openOffline: openOfflineEnsemble,
  verifyHistory: verifyEnsembleHistory,
  check: checkWithEnsemble,
  pathProbes: zookeeperProbes,
};

/** The response to a sync repeats its path, which need not exist. */
const ECHO_PATH: ByteString = utf8ToByteString(`/${'x'.repeat(LARGE_BYTES)}`);
const NO_LOGIN = { user: undefined, password: undefined };

/**
 * Returns a probe for each client port. A quorum port cannot be probed, because the only large
 * response that it gives on request is a snapshot.
 */
async function zookeeperProbes({ config, logger }: Context): Promise<readonly PathProbe[]> {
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
