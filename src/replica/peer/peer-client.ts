import type { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type TlsFiles, TlsSource } from '../../base/tls/tls.ts';
import { PeerHttp } from '../../transport/peer-http.ts';

/** A client for one cluster's peer ports, and the certificates that it uses. */
export interface PeerClient extends Disposable {
  readonly http: PeerHttp;
  readonly tls: TlsSource;
}

/** @param onError called if the files cannot be reloaded */
export async function openPeerClient(
  files: TlsFiles,
  logger: Logger,
  onError?: (error: SyncerError) => void,
): Promise<PeerClient> {
  const tls = await TlsSource.open(files, logger, onError);
  const http = new PeerHttp(tls);
  const close = (): void => {
    http.close();
    tls.close();
  };
  return { http, tls, [Symbol.dispose]: close };
}
