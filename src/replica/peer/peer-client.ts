import type { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type TlsFiles, TlsSource } from '../../base/tls/tls.ts';
import { peerFilesOf, standbyFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { PeerHttp } from '../../transport/peer-http.ts';

/** A client for one cluster's peer ports, and the certificates that it uses. */
export interface PeerClient extends Disposable {
  readonly http: PeerHttp;
  readonly tls: TlsSource;
}

/** Where one cluster's peer ports are, and the certificates for them. */
export interface PeerSettings extends TlsFiles {
  readonly urls?: () => readonly string[];
}

export function sourcePeerSettings(config: Config): PeerSettings {
  return { ...peerFilesOf(config), urls: () => config.sourcePeers };
}

export function standbyPeerSettings(config: Config): PeerSettings {
  return { ...standbyFilesOf(config), urls: () => config.standbyPeers };
}

/** @param onError called if the files cannot be reloaded */
export async function openPeerClient(
  { urls, ...files }: PeerSettings,
  logger: Logger,
  onError?: (error: SyncerError) => void,
): Promise<PeerClient> {
  const tls = await TlsSource.open(files, logger, onError);
  const http = new PeerHttp(tls, urls);
  const close = (): void => {
    http.close();
    tls.close();
  };
  return { http, tls, [Symbol.dispose]: close };
}
