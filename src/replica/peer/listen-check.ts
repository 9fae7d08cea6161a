import { Connections } from '../../base/http/connections.ts';
import type { Logger } from '../../base/logger.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { ALL_PEERS } from '../../transport/allowed-peers.ts';
import { PeerServer } from '../../transport/server.ts';

/** Checks that peer ports can be bound. Throws LISTEN_FAILED or TLS_FILES. */
export async function checkListenUrls(
  urls: readonly string[],
  tls: TlsSource,
  logger: Logger,
): Promise<void> {
  await using server = new PeerServer(
    {
      tls,
      logger,
      connections: new Connections(1),
      allowed: ALL_PEERS,
      onUntrustedPeer: () => undefined,
    },
    request => request.socket.destroy(),
  );
  await server.listen(urls);
}
