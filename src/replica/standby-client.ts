import { utf8ToByteString } from '../base/model/bytes.ts';
import { TlsSource } from '../base/tls/tls.ts';
import type { Context } from '../config/context.ts';
import { standbyFilesOf } from '../config/load.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readHeader } from '../etcd/client/header.ts';
import { PeerHttp } from '../transport/peer-http.ts';
import { discoverStandby } from './cluster/standby-cluster.ts';
import { withStandbyPeers } from './membership/locate-standby.ts';
import { ClientPorts, tryEachPort } from './peer/client-ports.ts';

export interface DestinationAccess extends Disposable {
  readonly client: EtcdClient;
}

/**
 * Connects to the standby's client API with the source's login, so that `check` and `probe` need only
 * the configuration of `run`.
 */
export async function openStandbyClient(context: Context): Promise<DestinationAccess> {
  const { config, logger } = await withStandbyPeers(context);
  const peerTls = await TlsSource.open(standbyFilesOf(config), logger);
  const http = new PeerHttp(peerTls);
  const opened: Disposable[] = [];
  const close = (): void => {
    for (const part of opened) part[Symbol.dispose]();
    http.close();
    peerTls.close();
  };
  try {
    const { real: members } = await discoverStandby(http, config.standbyPeers, undefined, true);
    const ports = new ClientPorts(context, { members, http, peerTls });
    opened.push(ports);
    const readable = utf8ToByteString(config.checkpointPrefix);
    const client = await tryEachPort((await ports.find()).flat(), async (trial, port) => {
      await readHeader(trial, readable);
      return port.connect();
    });
    opened.unshift(client);
    return { client, [Symbol.dispose]: close };
  } catch (error) {
    close();
    throw error;
  }
}
