import { errorText, SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { type Finding, failed, ok, skipped, unknown, warning } from '../base/errors/finding.ts';
import { openStream } from '../base/http/client.ts';
import type { Logger } from '../base/logger.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import type { SourceConfig } from '../config/options/source.ts';
import { checkNewest, checkPatchLevel, isSupported } from '../etcd/client/supported-releases.ts';
import { readV2Keys, v2KeysSkippedError } from './v2-keys.ts';

const MAX_BYTES = 4_096;
/**
 * Tolerated clock skew. The Date header has a resolution of one second, and the response spends
 * some time in transit.
 */
const SKEW_SECONDS = 3;

type ClusterName = 'source' | 'destination' | 'standby';

interface VersionResponse {
  readonly url: string;
  readonly version: string;
  /** The member's clock minus the local clock. Undefined if the response has no Date header. */
  readonly skewSeconds: number | undefined;
}

/**
 * Checks the reachability, version and clock of a cluster's members, by requesting /version from
 * each URL.
 */
export async function checkMembers(
  side: ClusterName,
  urls: readonly string[],
  tls: TlsSource,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const results = await Promise.all(
    urls.map(url => fetchVersion(url, tls, signal).catch((error: unknown) => toSyncerError(error))),
  );
  const responses = results.flatMap(result => (result instanceof SyncerError ? [] : [result]));
  const failures = results.flatMap((result, i) =>
    result instanceof SyncerError ? [{ url: urls[i], failure: result }] : [],
  );
  return [
    ...failures.map(({ url, failure }) =>
      unreachableFinding(side, url, failure, responses.length > 0),
    ),
    ...(responses.length === 0
      ? []
      : [versionFinding(side, responses), clockFinding(side, responses)]),
    ...(side === 'source' ? checkUpgradePath(responses.map(({ version }) => version)) : []),
  ];
}

async function fetchVersion(
  url: string,
  tls: TlsSource,
  signal: AbortSignal,
): Promise<VersionResponse> {
  const beforeMs = Date.now();
  const response = await openStream(url, { path: '/version', tls, signal });
  const middleMs = (beforeMs + Date.now()) / 2;
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    if (text.length > MAX_BYTES) break;
  }
  const date = Date.parse(response.headers.date ?? '');
  return {
    url,
    version: versionOf(text, url),
    // The Date header is truncated to seconds, which loses half a second on average.
    skewSeconds: Number.isNaN(date) ? undefined : (date + 500 - middleMs) / 1_000,
  };
}

function versionOf(text: string, url: string): string {
  try {
    const { etcdserver } = JSON.parse(text) as Record<string, unknown>;
    if (typeof etcdserver === 'string') return etcdserver;
  } catch (error) {
    throw new SyncerError('PEER_UNREACHABLE', `${url}/version: ${errorText(error)}`);
  }
  throw new SyncerError('PEER_UNREACHABLE', `${url}/version did not return an etcd version`);
}

function unreachableFinding(
  side: ClusterName,
  url: string | undefined,
  { code, message }: SyncerError,
  othersRespond: boolean,
): Finding {
  const check = `${side} members` as const;
  const reportedCode =
    code === 'STATUS_UNREACHABLE' || code === 'HTTP_REQUEST' ? 'PEER_UNREACHABLE' : code;
  const text = message.includes(String(url)) ? message : `${url}: ${message}`;
  return othersRespond ? warning(check, reportedCode, text) : failed(check, reportedCode, text);
}

function versionFinding(side: ClusterName, responses: readonly VersionResponse[]): Finding {
  const found = [...new Set(responses.map(({ version }) => version))].toSorted();
  const text = `${responses.length} reachable, version ${found.join(' and ')}`;
  const unsupported = found.filter(version => !isSupported(version));
  if (unsupported.length > 0) return failed(`${side} members`, 'SOURCE_UNSUPPORTED_VERSION', text);
  const tooNew = checkNewest(found);
  return tooNew
    ? warning(`${side} members`, tooNew.code, tooNew.message)
    : ok(`${side} members`, text);
}

/** Warns if an upgrade of the source would fail while the learner is a member. */
function checkUpgradePath(found: readonly string[]): readonly Finding[] {
  const problem = checkPatchLevel(found);
  return problem === undefined ? [] : [warning('source upgrade', problem.code, problem.message)];
}

function clockFinding(side: ClusterName, responses: readonly VersionResponse[]): Finding {
  const known = responses.flatMap(({ url, skewSeconds }) =>
    skewSeconds === undefined ? [] : [{ url, skewSeconds }],
  );
  const worst = known.toSorted((a, b) => Math.abs(b.skewSeconds) - Math.abs(a.skewSeconds))[0];
  const check = `${side} clocks` as const;
  if (worst === undefined) return skipped(check, 'no member reports its time');
  const skew = Math.abs(worst.skewSeconds);
  if (skew <= SKEW_SECONDS) return ok(check, 'in sync with this host (measured to the second)');
  const direction = worst.skewSeconds > 0 ? 'ahead of' : 'behind';
  return warning(
    check,
    'CLOCK_SKEW',
    `${worst.url} is ${Math.round(skew)} s ${direction} this host`,
  );
}

/** Warns if the source has keys in the v2 API, which are not replicated. */
export async function checkV2Keys(
  config: SourceConfig,
  logger: Logger,
  signal: AbortSignal,
): Promise<Finding> {
  const check = 'source v2 API';
  const answer = await readV2Keys(config, logger, signal);
  if (answer === 'not served') return ok(check, answer);
  if (answer === 'timeout') return unknown(check, 'the request for its keys timed out');
  if (answer === 'closed') return skipped(check, 'no source endpoint permits that HTTP request');
  const { code, message } = v2KeysSkippedError();
  return answer === 'keys' ? warning(check, code, message) : ok(check, 'served, but has no keys');
}
