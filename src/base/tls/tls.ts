import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorText, isAbort, SyncerError, toSyncerError } from '../errors/errors.ts';
import type { Logger } from '../logger.ts';
import { unwrittenFiles } from '../util/dry-run.ts';
import {
  findExpiredCertificates,
  loadTlsFiles,
  type TlsFiles,
  type TlsMaterial,
} from './tls-files.ts';
import { describeOwnCertificate, probeTls, targetOf } from './tls-probe.ts';

export type { TlsFiles, TlsMaterial } from './tls-files.ts';

const POLL_MS = 5_000;
/** How long to wait for files that are being replaced one by one to match each other again. */
const ROTATION_WAIT_MS = 1_000;
/** The minimum interval between probes of one failing server. */
const PROBE_INTERVAL_MS = 5_000;
const MAX_PROBED = 64;
/** Errors that mean the server was not reached at all, so TLS cannot be the cause. */
const NOT_REACHED =
  /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|EADDRNOTAVAIL|DNS look-up/;

/** A command opens the same files for many connections, but should log each expiry once. */
const loggedExpiries = new WeakMap<Logger, Set<string>>();

/**
 * Called on every poll while the files are unusable, and for each configured certificate that has
 * expired or is not valid yet.
 */
export type TlsErrorHandler = (error: SyncerError) => void;

/**
 * Provides TLS material from files, and reloads it when they change. If the new files are unusable,
 * the error is logged once and the last valid material stays in use.
 */
export class TlsSource {
  readonly #files: TlsFiles;
  readonly #logger: Logger;
  readonly #onError: TlsErrorHandler | undefined;
  readonly #onChange: (() => void)[] = [];
  readonly #probed = new Map<string, { atMs: number; finding: Promise<SyncerError | undefined> }>();
  #material: TlsMaterial;
  #stamp: string;
  #lastLoggedError = '';
  #timer: NodeJS.Timeout | undefined;

  private constructor(
    files: TlsFiles,
    logger: Logger,
    onError: TlsErrorHandler | undefined,
    material: TlsMaterial,
    stamp: string,
  ) {
    this.#files = files;
    this.#logger = logger;
    this.#onError = onError;
    this.#material = material;
    this.#stamp = stamp;
  }

  /** Loads the files, and polls them for changes until `close`. Throws TLS_FILES. */
  static async open(
    files: TlsFiles,
    logger: Logger,
    onError?: TlsErrorHandler,
  ): Promise<TlsSource> {
    const stamp = await stampOf(files);
    const source = new TlsSource(files, logger, onError, await loadWithRetry(files), stamp);
    source.#reportExpired();
    if (files.ca !== undefined || files.cert !== undefined) {
      source.#timer = setInterval(() => void source.refresh(), POLL_MS);
      source.#timer.unref();
    }
    return source;
  }

  get material(): TlsMaterial {
    return this.#material;
  }

  /** Describes the certificate that etcd-syncer presents, including any usage restriction. */
  get certificateDescription(): string {
    return describeOwnCertificate(this.#files, this.#material);
  }

  onChange(handler: () => void): void {
    this.#onChange.push(handler);
  }

  offChange(handler: () => void): void {
    const at = this.#onChange.indexOf(handler);
    if (at >= 0) this.#onChange.splice(at, 1);
  }

  /** Reloads the files now if they have changed. */
  async refresh(): Promise<void> {
    try {
      const stamp = await stampOf(this.#files);
      if (stamp === this.#stamp) return;
      this.#material = await loadTlsFiles(this.#files);
      this.#stamp = stamp;
      this.#lastLoggedError = '';
      this.#probed.clear();
      const { ca, cert } = this.#files;
      this.#logger.info({ ca, cert }, 'reloaded certificate files');
      this.#reportExpired();
      for (const handler of this.#onChange) handler();
    } catch (cause) {
      const error = toSyncerError(cause);
      // Reported on every poll, so that the error counter shows that the problem persists.
      this.#onError?.(error);
      if (error.message === this.#lastLoggedError) return;
      this.#lastLoggedError = error.message;
      this.#logger.error(
        { code: error.code, error },
        'the new certificate files cannot be used, keeping the previous ones',
      );
    }
  }

  /**
   * Diagnoses a failed connection to `url` (http(s)://host:port). If TLS is the cause, returns
   * TLS_UNTRUSTED, TLS_EXPIRED, TLS_NAME, TLS_REFUSED or TLS_MISMATCH with the certificates'
   * subjects; otherwise undefined. Probes each server at most once every few seconds.
   */
  async explain(url: string, failure: unknown): Promise<SyncerError | undefined> {
    if (isAbort(failure) || NOT_REACHED.test(reasonOf(failure))) return undefined;
    const { host } = new URL(url);
    const nowMs = performance.now();
    const cached = this.#probed.get(host);
    if (cached !== undefined && nowMs - cached.atMs < PROBE_INTERVAL_MS)
      return await cached.finding;
    if (this.#probed.size >= MAX_PROBED) this.#probed.clear();
    const finding = probeTls(targetOf(url), this.#files, this.#material);
    this.#probed.set(host, { atMs: nowMs, finding });
    return await finding;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #reportExpired(): void {
    for (const expired of findExpiredCertificates(this.#files, this.#material, Date.now())) {
      const { file, subject, from, until } = expired;
      const text = `the certificate in ${file} (${subject}) is only valid from ${from} until ${until}`;
      this.#onError?.(new SyncerError('TLS_EXPIRED', text));
      const logged = loggedExpiries.get(this.#logger) ?? new Set();
      if (!logged.has(text)) this.#logger.error({ code: 'TLS_EXPIRED', ...expired }, text);
      loggedExpiries.set(this.#logger, logged.add(text));
    }
  }
}

/** Joins the system codes and messages of an error and of any errors that it aggregates. */
function reasonOf(failure: unknown): string {
  if (!(failure instanceof Error)) return String(failure);
  const code = 'code' in failure ? String(failure.code) : '';
  const parts = failure instanceof AggregateError ? failure.errors.map(reasonOf) : [];
  return [code, failure.message, ...parts].join(' ');
}

/**
 * Returns a value that changes whenever a file does, including when a symbolic link is repointed,
 * as with Kubernetes secrets.
 */
async function stampOf(files: TlsFiles): Promise<string> {
  const stamps: string[] = [];
  for (const path of [files.ca, files.cert, files.key]) {
    if (path === undefined || unwrittenFiles()?.has(path)) continue;
    try {
      const { mtimeMs, ino, size } = await stat(path);
      stamps.push(`${mtimeMs}:${ino}:${size}`);
    } catch (error) {
      throw new SyncerError('TLS_FILES', `${path}: ${errorText(error)}`, {}, { cause: error });
    }
  }
  return stamps.join(' ');
}

/**
 * Loads the files, and retries once in case they are being replaced one by one. A rotation must not
 * make startup fail.
 */
async function loadWithRetry(files: TlsFiles): Promise<TlsMaterial> {
  try {
    return await loadTlsFiles(files);
  } catch {
    // If the files really are unusable, the second attempt throws the reason.
    await sleep(ROTATION_WAIT_MS);
    return await loadTlsFiles(files);
  }
}
