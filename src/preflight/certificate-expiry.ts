import type { CheckName } from '../base/errors/check-name.ts';
import { type Finding, failed, ok, unknown, warning } from '../base/errors/finding.ts';
import {
  type CertificateExpiry,
  describeExpiry,
  expiresSoon,
  fetchServerExpiry,
  readFileExpiries,
} from '../base/tls/certificate-expiry.ts';
import type { Config } from '../config/options.ts';
import { filesInUse, type SecureServer } from '../server/status/probes/certificate-watch.ts';

/**
 * Checks the expiry of the certificates that etcd-syncer presents and trusts. Throws TLS_FILES if a
 * file is unusable.
 */
export async function checkLocalCertificates(config: Config): Promise<readonly Finding[]> {
  const nowMs = Date.now();
  const expiries = await readFileExpiries(filesInUse(config));
  // An expired peer certificate is reported by a separate check.
  const others = expiries.filter(
    ({ location, expiresAtMs }) => location !== config.peerCertFile || expiresAtMs > nowMs,
  );
  return expiryFindings('our certificates', others, nowMs);
}

/**
 * Checks the expiry of the servers' certificates. Unreachable servers are left to other checks,
 * unless no certificate was seen. Throws TLS_FILES if a local file is unusable.
 */
export async function checkServerCertificates(
  side: 'source' | 'destination' | 'standby',
  servers: readonly SecureServer[],
): Promise<readonly Finding[]> {
  const expiries = await Promise.all(
    servers.map(({ url, files }) => fetchServerExpiry(url, files)),
  );
  const check = `${side} certificates` as const;
  const seen = expiries.filter(expiry => expiry !== undefined);
  if (seen.length === 0 && servers.some(({ url }) => url.startsWith('https:')))
    return [unknown(check, 'no server presented its certificate')];
  return expiryFindings(check, seen, Date.now());
}

function expiryFindings(
  check: CheckName,
  expiries: readonly CertificateExpiry[],
  nowMs: number,
): readonly Finding[] {
  const [first] = expiries.toSorted((a, b) => a.expiresAtMs - b.expiresAtMs);
  if (first === undefined) return [];
  if (!expiresSoon(first, nowMs))
    return [ok(check, `${describeExpiry(first, nowMs)} (the first to expire)`)];
  return expiries
    .filter(expiry => expiresSoon(expiry, nowMs))
    .map(expiry =>
      expiry.expiresAtMs < nowMs
        ? failed(check, 'TLS_EXPIRED', describeExpiry(expiry, nowMs))
        : warning(check, 'TLS_ENDS_SOON', describeExpiry(expiry, nowMs)),
    );
}
