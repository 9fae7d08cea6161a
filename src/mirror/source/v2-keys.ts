import { SyncerError } from '../../base/errors/errors.ts';
import { openStream } from '../../base/http/client.ts';
import type { Logger } from '../../base/logger.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { tlsFilesOf } from '../../config/load.ts';
import type { SourceConfig } from '../../config/options/source.ts';

const PATH = '/v2/keys/';
/** Enough of the answer to see the first key, whatever its value; the rest is not read. */
const MAX_BYTES = 4_096;

/**
 * Keys of the v2 API at the source: its members of 3.4 and 3.5 keep them beside the others, with --enable-v2, and they are
 * not replicated. They are reported once as an error, and then shown in the status.
 */
export class V2Keys {
  readonly #report: (error: SyncerError) => void;
  #areThere = false;
  #writes = 0;

  constructor(report: (error: SyncerError) => void) {
    this.#report = report;
  }

  get areThere(): boolean {
    return this.#areThere;
  }

  /** How many entries that change such keys were passed over. */
  get writes(): number {
    return this.#writes;
  }

  /** Notes that an entry which changes v2 keys was passed over. */
  passedOver(): void {
    this.#writes += 1;
    this.found();
  }

  /** Notes that the source has v2 keys. */
  found(): void {
    if (!this.#areThere) this.#report(v2KeysLeftOut());
    this.#areThere = true;
  }
}

export function v2KeysLeftOut(): SyncerError {
  const text = 'the source has keys of the v2 API, which are not replicated';
  return new SyncerError('V2_KEYS_LEFT_OUT', text);
}

/**
 * Asks the source's client URLs for keys of the v2 API. undefined: none of them serves it, or lets us read: keys may be left
 * from before. Errors: CONFIG_FILE, those of TlsSource; the signal's reason.
 */
export async function hasV2Keys(
  config: SourceConfig,
  logger: Logger,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  try {
    for (const endpoint of config.sourceEndpoints) {
      const url = endpoint.includes('://') ? endpoint : `http://${endpoint}`;
      const front = await readFront(url, tls, signal).catch(() => undefined);
      signal.throwIfAborted();
      // A directory without keys has no such field.
      if (front !== undefined) return front.includes('"nodes":[');
    }
    return undefined;
  } finally {
    tls.close();
  }
}

/** Errors: those of openStream. */
async function readFront(url: string, tls: TlsSource, signal: AbortSignal): Promise<string> {
  const response = await openStream(url, { path: PATH, tls, signal });
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    if (text.length > MAX_BYTES) break;
  }
  return text;
}
