import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { serverCertificateProblem } from '../../base/tls/own-certificate.ts';
import type { TlsErrorHandler, TlsSource } from '../../base/tls/tls.ts';
import { certificatesOf, subjectOf } from '../../base/tls/tls-files.ts';
import type { LearnerConfig } from '../../config/options/learner.ts';
import { advertiseUrls } from '../../config/own-urls.ts';

/**
 * Returns an error if members that dial the peer port would reject its certificate. Returns
 * undefined if no problem is found or there is no certificate.
 */
export function peerCertificateError(
  config: LearnerConfig,
  tls: TlsSource,
): SyncerError | undefined {
  const { peerCertFile: file } = config;
  const { cert } = tls.material;
  if (file === undefined || cert === undefined) return undefined;
  const [certificate] = certificatesOf(cert, file);
  const problem = certificate && serverCertificateProblem(certificate, advertiseUrls(config));
  if (problem === undefined) return undefined;
  const text = `the peer certificate in ${file} (${subjectOf(certificate)}) ${problem}: members that dial the peer port will reject it, so they cannot send snapshots`;
  return new SyncerError('TLS_PEER_CERTIFICATE', text, { file });
}

/** Reports problems with the peer certificate, now and whenever its files change. */
export function watchPeerCertificate(
  config: LearnerConfig,
  tls: TlsSource,
  logger: Logger,
  onProblem: TlsErrorHandler,
): void {
  const check = (): void => {
    const problem = peerCertificateError(config, tls);
    if (problem === undefined) return;
    logger.error({ code: problem.code, ...problem.details }, problem.message);
    onProblem(problem);
  };
  check();
  tls.onChange(check);
}
