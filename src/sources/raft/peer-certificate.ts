import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { flawWhenDialed } from '../../base/tls/own-certificate.ts';
import type { OnTlsTrouble, TlsSource } from '../../base/tls/tls.ts';
import { certificatesOf, subjectOf } from '../../base/tls/tls-files.ts';
import type { SeatConfig } from '../../config/options/learner.ts';
import { advertiseUrls } from '../../config/own-urls.ts';

/**
 * Returns an error if members that dial the peer port would reject its certificate. Returns
 * undefined if no problem is found or there is no certificate.
 */
export function peerCertificateFlaw(config: SeatConfig, tls: TlsSource): SyncerError | undefined {
  const { peerCertFile: file } = config;
  const { cert } = tls.material;
  if (file === undefined || cert === undefined) return undefined;
  const [own] = certificatesOf(cert, file);
  const flaw = own && flawWhenDialed(own, advertiseUrls(config));
  if (flaw === undefined) return undefined;
  const text = `the peer certificate in ${file} (${subjectOf(own)}) ${flaw}: members that dial the peer port will reject it, so they cannot send snapshots`;
  return new SyncerError('TLS_PEER_CERTIFICATE', text, { file });
}

/** Reports problems with the peer certificate, now and whenever its files change. */
export function watchPeerCertificate(
  config: SeatConfig,
  tls: TlsSource,
  logger: Logger,
  onTrouble: OnTlsTrouble,
): void {
  const look = (): void => {
    const flaw = peerCertificateFlaw(config, tls);
    if (flaw === undefined) return;
    logger.error({ code: flaw.code, ...flaw.details }, flaw.message);
    onTrouble(flaw);
  };
  look();
  tls.onChange(look);
}
