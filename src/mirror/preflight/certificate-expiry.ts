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

/** Checks the expiry of the certificates that our side shows and trusts. Errors: TLS_FILES. */
export async function lookAtOwnEnds(config: CertificateConfig): Promise<readonly Finding[]> {
  const nowMs = Date.now();
  const ends = await endsOfFiles(filesInUse(config));
  // An expired peer certificate is reported by its own check.
  const others = ends.filter(({ at, endMs }) => at !== config.peerCertFile || endMs > nowMs);
  return judge('our certificates', others, nowMs);
}

/** Checks the expiry of the servers' certificates. Other checks report an unreachable server. Errors: TLS_FILES. */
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
  if (!endsSoon(first, nowMs)) return [ok(check, `${describeEnd(first, nowMs)}, the first to end`)];
  return ends
    .filter(end => endsSoon(end, nowMs))
    .map(end =>
      end.endMs < nowMs
        ? failed(check, 'TLS_EXPIRED', describeEnd(end, nowMs))
        : warning(check, 'TLS_ENDS_SOON', describeEnd(end, nowMs)),
    );
}
