import { EnvHttpProxyAgent, fetch, Request } from 'undici';
import { errorText } from '../../src/base/errors/errors.ts';
import { formatBytes, formatSeconds } from '../../src/base/util/units.ts';

/** Short, because a machine whose firewall drops packets waits this long before it falls back. */
const CONNECT_TIMEOUT_MS = 10_000;
/** The longest wait for the next bytes. A slow transfer may take any time in total. */
const IDLE_TIMEOUT_MS = 30_000;

export interface DownloadOptions {
  readonly maxBytes: number;
  /** Called after each chunk. `total` is undefined if the server does not announce it. */
  readonly onProgress?: (received: number, total: number | undefined) => void;
}

/** No response arrived, so other downloads from the same server are likely to fail too. */
export class UnreachableError extends Error {}

/**
 * Downloads a file into memory. Follows redirects, and honors `HTTPS_PROXY`, `HTTP_PROXY` and
 * `NO_PROXY`.
 */
export async function download(url: URL, options: DownloadOptions): Promise<Buffer> {
  const { maxBytes, onProgress } = options;
  const request = requestFor(url);
  const dispatcher = new EnvHttpProxyAgent({
    connectTimeout: CONNECT_TIMEOUT_MS,
    proxyTunnel: true,
  });
  const abort = new AbortController();
  const idle = setTimeout(() => {
    abort.abort(new Error(`no data for ${formatSeconds(IDLE_TIMEOUT_MS / 1_000)}`));
  }, IDLE_TIMEOUT_MS);
  let hasResponded = false;
  try {
    const response = await fetch(request, { dispatcher, signal: abort.signal });
    hasResponded = true;
    if (!response.ok) throw new Error(`HTTP status ${response.status}`);
    const total = Number(response.headers.get('content-length')) || undefined;
    const chunks: Uint8Array[] = [];
    let received = 0;
    for await (const chunk of response.body ?? []) {
      idle.refresh();
      received += chunk.length;
      if (received > maxBytes) throw new Error(`the file exceeds ${formatBytes(maxBytes)}`);
      chunks.push(chunk);
      onProgress?.(received, total);
    }
    return Buffer.concat(chunks);
  } catch (error) {
    const message = `could not download ${request.url}: ${rootCause(error)}`;
    throw hasResponded ? new Error(message) : new UnreachableError(message);
  } finally {
    clearTimeout(idle);
    await dispatcher.destroy();
  }
}

/** Moves the URL's credentials, if any, into a header, so that the request's URL can be printed. */
function requestFor({ origin, pathname, search, username, password }: URL): Request {
  const request = new Request(`${origin}${pathname}${search}`);
  if (username !== '' || password !== '') {
    const credentials = Buffer.from(decodeURIComponent(`${username}:${password}`));
    request.headers.set('authorization', `Basic ${credentials.toString('base64')}`);
  }
  return request;
}

/** The errors of fetch say only "fetch failed" or "terminated", and wrap the actual reason. */
function rootCause(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(rootCause).join(', ');
  return error instanceof Error && error.cause ? rootCause(error.cause) : errorText(error);
}
