import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { hasTimedOut, openStream } from '../base/http/client.ts';
import type { Logger } from '../base/logger.ts';
import { TlsSource } from '../base/tls/tls.ts';
import { tlsFilesOf } from '../config/load.ts';
import type { SourceConfig } from '../config/options/source.ts';

export const V2_KEYS_PATH = '/v2/keys/';
/** Enough of the response to see the first key, whatever its value. The rest is not read. */
const MAX_BYTES = 4_096;

/**
 * Tracks whether the source has keys in the v2 API. With --enable-v2, etcd 3.4 and 3.5 keep them in
 * a separate store, which is not replicated. They are reported once as an error, and then shown in
 * the status.
 */
export class V2Keys {
  readonly #report: (error: SyncerError) => void;
  #exist = false;
  #writes = 0;

  constructor(report: (error: SyncerError) => void) {
    this.#report = report;
  }

  get exist(): boolean {
    return this.#exist;
  }

  /** Number of skipped entries that changed v2 keys. */
  get writes(): number {
    return this.#writes;
  }

  /** Records that an entry which changes v2 keys was skipped. */
  recordSkipped(): void {
    this.#writes += 1;
    this.recordFound();
  }

  /** Records that the source has v2 keys. */
  recordFound(): void {
    if (!this.#exist) this.#report(v2KeysSkippedError());
    this.#exist = true;
  }
}

export function v2KeysSkippedError(): SyncerError {
  const text = 'the primary has keys in the v2 API, which are not replicated';
  return new SyncerError('V2_KEYS_LEFT_OUT', text);
}

/**
 * Queries the source's client URLs for v2 keys. Returns undefined if none of them serves the v2 API
 * or permits the read. The source may then still have v2 keys from earlier.
 */
export async function hasV2Keys(
  config: SourceConfig,
  logger: Logger,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const answer = await readV2Keys(config, logger, signal);
  return answer === 'keys' || answer === 'empty' ? answer === 'keys' : undefined;
}

/** From the most telling to the least. `closed`: the port needs a login, serves only gRPC, or is down. */
const V2_ANSWERS = ['keys', 'empty', 'not served', 'timeout', 'closed'] as const;
type V2Answer = (typeof V2_ANSWERS)[number];

/** Like `hasV2Keys`, but tells why the keys could not be listed. */
export async function readV2Keys(
  config: SourceConfig,
  logger: Logger,
  signal: AbortSignal,
): Promise<V2Answer> {
  const tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  const failures: V2Answer[] = [];
  try {
    for (const endpoint of config.sourceEndpoints) {
      const url = endpoint.includes('://') ? endpoint : `http://${endpoint}`;
      try {
        const response = await openStream(url, { path: V2_KEYS_PATH, tls, signal });
        return (await listsV2Keys(response)) ? 'keys' : 'empty';
      } catch (error) {
        signal.throwIfAborted();
        failures.push(classifyFailure(error));
      }
    }
    return V2_ANSWERS.find(answer => failures.includes(answer)) ?? 'closed';
  } finally {
    tls.close();
  }
}

function classifyFailure(error: unknown): V2Answer {
  if (hasTimedOut(error)) return 'timeout';
  return toSyncerError(error).details.status === 404 ? 'not served' : 'closed';
}

/** Reads the first bytes of the v2 root directory listing, and returns true if it has keys. */
export async function listsV2Keys(response: AsyncIterable<Buffer>): Promise<boolean> {
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    if (text.length > MAX_BYTES) break;
  }
  // An empty directory has no such field.
  return text.includes('"nodes":[');
}
