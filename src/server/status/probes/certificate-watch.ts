import { toSyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Metrics } from '../../../base/metrics.ts';
import {
  type CertificateExpiry,
  describeExpiry,
  expiresSoon,
  fetchServerExpiry,
  readFileExpiries,
} from '../../../base/tls/certificate-expiry.ts';
import type { TlsFiles } from '../../../base/tls/tls-files.ts';
import { peerFilesOf, standbyFilesOf, tlsFilesOf } from '../../../config/load.ts';
import type { Config } from '../../../config/options.ts';
import { urlOf } from '../../../etcd/client/endpoint-url.ts';
import { httpOptionsOf } from '../../admin-client.ts';

/**
 * How often certificate files are read. It is short so that an alert clears soon after a renewal.
 */
const FILE_CHECK_MS = 30_000;
const SERVER_CHECK_MS = 3_600_000;
/** The delay before retrying a server that could not be reached. */
const SERVER_RETRY_MS = 60_000;
const WARN_INTERVAL_MS = 86_400_000;

interface CertificateWatchOptions {
  /** Returns the configuration in effect, which a switchover changes. */
  readonly config: () => Promise<Config>;
  /** The known peer URLs of the source's members. */
  readonly members: () => readonly string[];
  readonly metrics: Metrics;
  readonly logger: Logger;
}

/**
 * Exports the expiry time of each certificate that `run` depends on as a metric, and warns once a
 * day about those that expire soon.
 */
export class CertificateWatch {
  readonly #options: CertificateWatchOptions;
  /** By server URL: the last known expiry, and when to check again. */
  readonly #servers = new Map<
    string,
    { end: CertificateExpiry | undefined; nextCheckMs: number }
  >();
  /**
   * The expiry times of the local certificate files, from the last time that all of them were
   * readable.
   */
  #files: readonly CertificateExpiry[] = [];
  /** When the next warning is due. The preflight checks give the first one at start-up. */
  #nextWarningMs = Date.now() + WARN_INTERVAL_MS;

  constructor(options: CertificateWatchOptions) {
    this.#options = options;
  }

  /** Checks until the signal is aborted. */
  start(signal: AbortSignal): void {
    void this.check(Date.now());
    const timer = setInterval(() => void this.check(Date.now()), FILE_CHECK_MS).unref();
    signal.addEventListener('abort', () => clearInterval(timer));
  }

  /** Updates the metrics, and logs any warnings that are due. Never rejects. */
  async check(nowMs: number): Promise<void> {
    const { metrics, logger } = this.#options;
    const [local, remote] = [await this.#checkFiles(), await this.#checkServers(nowMs)];
    metrics.replace(
      'etcd_syncer_certificate_expiry_timestamp_seconds',
      local.map(({ location, expiresAtMs }) => [{ file: location }, expiresAtMs / 1_000]),
    );
    metrics.replace(
      'etcd_syncer_server_certificate_expiry_timestamp_seconds',
      remote.map(({ location, expiresAtMs }) => [{ url: location }, expiresAtMs / 1_000]),
    );
    if (nowMs < this.#nextWarningMs) return;
    this.#nextWarningMs = nowMs + WARN_INTERVAL_MS;
    for (const end of [...local, ...remote].filter(each => expiresSoon(each, nowMs))) {
      logger.warn({ code: 'TLS_ENDS_SOON' }, describeExpiry(end, nowMs));
    }
  }

  async #checkFiles(): Promise<readonly CertificateExpiry[]> {
    try {
      this.#files = await readFileExpiries(filesInUse(await this.#options.config()));
    } catch (error) {
      this.#logFailure(error);
    }
    return this.#files;
  }

  async #checkServers(nowMs: number): Promise<readonly CertificateExpiry[]> {
    const { members } = this.#options;
    const config = await this.#options.config().catch(error => this.#logFailure(error));
    if (config === undefined) return [];
    const servers = [
      ...serversOfSource(config, members()),
      ...serversOfDestination(config),
      ...serversOfStandby(config),
    ];
    const urls = new Set(servers.map(({ url }) => url));
    for (const url of this.#servers.keys()) if (!urls.has(url)) this.#servers.delete(url);
    await Promise.all(
      servers.map(async ({ url, files }) => {
        const last = this.#servers.get(url);
        if (last !== undefined && nowMs < last.nextCheckMs) return;
        // Set this first, so that a slow server does not get overlapping checks.
        this.#servers.set(url, { end: last?.end, nextCheckMs: nowMs + SERVER_RETRY_MS });
        try {
          const end = await fetchServerExpiry(url, files);
          if (end !== undefined)
            this.#servers.set(url, { end, nextCheckMs: nowMs + SERVER_CHECK_MS });
        } catch (error) {
          this.#logFailure(error);
        }
      }),
    );
    return [...this.#servers.values()].flatMap(({ end }) => end ?? []);
  }

  /** Logs at debug level only: the code that uses the files reports the same problem as an error. */
  #logFailure(cause: unknown): undefined {
    const { code, message } = toSyncerError(cause);
    this.#options.logger.debug(
      { code },
      `could not determine when certificates expire: ${message}`,
    );
  }
}

/** A TLS server, and the files that etcd-syncer uses to connect to it. */
export interface SecureServer {
  readonly url: string;
  readonly files: TlsFiles;
}

/** Returns all certificate files that `run` uses. */
export function filesInUse(config: Config): readonly TlsFiles[] {
  return [
    tlsFilesOf('source', config),
    tlsFilesOf('dest', config),
    peerFilesOf(config),
    standbyFilesOf(config),
    httpOptionsOf(config).tls,
  ];
}

/** @param members peer URLs of the source's members */
export function serversOfSource(
  config: Config,
  members: readonly string[],
): readonly SecureServer[] {
  const files = tlsFilesOf('source', config);
  return [
    ...config.sourceEndpoints.map(endpoint => ({ url: urlOf(endpoint), files })),
    ...members.map(url => ({ url, files: peerFilesOf(config) })),
  ];
}

export function serversOfStandby(config: Config): readonly SecureServer[] {
  return config.standbyPeers.map(url => ({ url, files: standbyFilesOf(config) }));
}

export function serversOfDestination(config: Config): readonly SecureServer[] {
  const files = tlsFilesOf('dest', config);
  return config.destEndpoints.map(endpoint => ({ url: urlOf(endpoint), files }));
}
