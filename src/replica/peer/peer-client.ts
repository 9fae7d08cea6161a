import type { Logger } from '../../base/logger.ts';
import { type TlsFiles, TlsSource } from '../../base/tls/tls.ts';
import { PeerHttp } from '../../transport/peer-http.ts';

/** A client for one cluster's peer ports, and the certificates that it uses. */
export interface PeerClient extends Disposable {
  readonly http: PeerHttp;
  readonly tls: TlsSource;
}

export async function openPeerClient(files: TlsFiles, logger: Logger): Promise<PeerClient> {
  const tls = await TlsSource.open(files, logger);
  const http = new PeerHttp(tls);
  const close = (): void => {
    http.close();
    tls.close();
  };
  return { http, tls, [Symbol.dispose]: close };
}
