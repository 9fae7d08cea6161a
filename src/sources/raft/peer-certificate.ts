import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { flawWhenDialed } from '../../base/tls/own-certificate.ts';
import type { OnTlsTrouble, TlsSource } from '../../base/tls/tls.ts';
import { certificatesOf, subjectOf } from '../../base/tls/tls-files.ts';
import type { SeatConfig } from '../../config/options/learner.ts';
import { advertiseUrls } from '../../config/own-urls.ts';

/** Why members will not dial us, as far as our certificate tells; undefined = nothing speaks against it, or there is none. */
export function peerCertificateFlaw(config: SeatConfig, tls: TlsSource): SyncerError | undefined {
  const { peerCertFile: file } = config;
  const { cert } = tls.material;
  if (file === undefined || cert === undefined) return undefined;
  const [own] = certificatesOf(cert, file);
  const flaw = own && flawWhenDialed(own, advertiseUrls(config));
  if (flaw === undefined) return undefined;
  const text = `our certificate in ${file} (${subjectOf(own)}) ${flaw}: members that dial our peer port refuse it, and no snapshot can come`;
  return new SyncerError('TLS_PEER_CERTIFICATE', text, { file });
}

/** Reports any flaw of the peer port's certificate, now and each time its files change. */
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
