import { type Finding, failed, ok, warning } from '../../base/errors/finding.ts';
import {
  type CertificateEnd,
  describeEnd,
  endOfServer,
  endsOfFiles,
  endsSoon,
} from '../../base/tls/certificate-expiry.ts';
import type { CertificateConfig } from '../../server/status/certificate-watch.ts';
import { filesInUse, type SecureServer } from '../../server/status/certificate-watch.ts';

/**
 * Checks the expiry of the certificates that etcd-syncer presents and trusts. Throws TLS_FILES if a
 * file is unusable.
 */
export async function lookAtOwnEnds(config: CertificateConfig): Promise<readonly Finding[]> {
  const nowMs = Date.now();
  const ends = await endsOfFiles(filesInUse(config));
  // An expired peer certificate is reported by a separate check.
  const others = ends.filter(({ at, endMs }) => at !== config.peerCertFile || endMs > nowMs);
  return judge('local certificates', others, nowMs);
}

/**
 * Checks the expiry of the servers' certificates. Unreachable servers are left to other checks.
 * Throws TLS_FILES if a local file is unusable.
 */
export async function lookAtServerEnds(
  side: 'source' | 'destination' | 'standby',
  servers: readonly SecureServer[],
): Promise<readonly Finding[]> {
  const ends = await Promise.all(servers.map(({ url, files }) => endOfServer(url, files)));
  return judge(
    `${side} certificates`,
    ends.flatMap(end => end ?? []),
    Date.now(),
  );
}

function judge(check: string, ends: readonly CertificateEnd[], nowMs: number): readonly Finding[] {
  const [first] = ends.toSorted((a, b) => a.endMs - b.endMs);
  if (first === undefined) return [];
  if (!endsSoon(first, nowMs)) return [ok(check, `${describeEnd(first, nowMs)} (the first to expire)`)];
  return ends
    .filter(end => endsSoon(end, nowMs))
    .map(end =>
      end.endMs < nowMs
        ? failed(check, 'TLS_EXPIRED', describeEnd(end, nowMs))
        : warning(check, 'TLS_ENDS_SOON', describeEnd(end, nowMs)),
    );
}
