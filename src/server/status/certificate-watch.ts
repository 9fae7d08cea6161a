import { toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Metrics } from '../../base/metrics.ts';
import {
  type CertificateEnd,
  describeEnd,
  endOfServer,
  endsOfFiles,
  endsSoon,
} from '../../base/tls/certificate-expiry.ts';
import type { TlsFiles } from '../../base/tls/tls-files.ts';
import { peerFilesOf, standbyFilesOf, tlsFilesOf } from '../../config/load.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { HttpConfig } from '../../config/options/http.ts';
import type { SeatConfig } from '../../config/options/learner.ts';
import type { StandbyConfig } from '../../config/options/replica.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { urlOf } from '../../etcd/client/endpoints.ts';
import { httpOptionsOf } from '../admin-client.ts';

/**
 * How often certificate files are read. It is short so that an alert clears soon after a renewal.
 */
const LOOK_MS = 30_000;
const SERVER_MS = 3_600_000;
/** The delay before retrying a server that could not be reached. */
const AGAIN_MS = 60_000;
const WARN_MS = 86_400_000;

/** All options that name certificate files or TLS servers. */
export type CertificateConfig = SourceConfig &
  SeatConfig &
  DestinationConfig &
  StandbyConfig &
  HttpConfig;

interface CertificateWatchOptions {
  readonly config: CertificateConfig;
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
  readonly #servers = new Map<string, { end: CertificateEnd | undefined; againMs: number }>();
  /**
   * The expiry times of the local certificate files, from the last time that all of them were
   * readable.
   */
  #files: readonly CertificateEnd[] = [];
  #timer: NodeJS.Timeout | undefined;
  /** When the next warning is due. The preflight checks give the first one at start-up. */
  #warnMs = Date.now() + WARN_MS;

  constructor(options: CertificateWatchOptions) {
    this.#options = options;
  }

  start(): void {
    void this.look(Date.now());
    this.#timer = setInterval(() => void this.look(Date.now()), LOOK_MS);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Updates the metrics, and logs any warnings that are due. Never rejects. */
  async look(nowMs: number): Promise<void> {
    const { metrics, logger } = this.#options;
    const [ours, theirs] = [await this.#ofFiles(), await this.#ofServers(nowMs)];
    metrics.replace(
      'etcd_syncer_certificate_expiry_timestamp_seconds',
      ours.map(({ at, endMs }) => [{ file: at }, endMs / 1_000]),
    );
    metrics.replace(
      'etcd_syncer_server_certificate_expiry_timestamp_seconds',
      theirs.map(({ at, endMs }) => [{ url: at }, endMs / 1_000]),
    );
    if (nowMs < this.#warnMs) return;
    this.#warnMs = nowMs + WARN_MS;
    for (const end of [...ours, ...theirs].filter(each => endsSoon(each, nowMs))) {
      logger.warn({ code: 'TLS_ENDS_SOON' }, describeEnd(end, nowMs));
    }
  }

  async #ofFiles(): Promise<readonly CertificateEnd[]> {
    try {
      this.#files = await endsOfFiles(filesInUse(this.#options.config));
    } catch (error) {
      this.#say(error);
    }
    return this.#files;
  }

  async #ofServers(nowMs: number): Promise<readonly CertificateEnd[]> {
    const { config, members } = this.#options;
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
        if (last !== undefined && nowMs < last.againMs) return;
        // Set this first, so that a slow server does not get overlapping checks.
        this.#servers.set(url, { end: last?.end, againMs: nowMs + AGAIN_MS });
        try {
          const end = await endOfServer(url, files);
          if (end !== undefined) this.#servers.set(url, { end, againMs: nowMs + SERVER_MS });
        } catch (error) {
          this.#say(error);
        }
      }),
    );
    return [...this.#servers.values()].flatMap(({ end }) => end ?? []);
  }

  /** Logs at debug level only: the code that uses the files reports the same problem as an error. */
  #say(cause: unknown): void {
    const { code, message } = toSyncerError(cause);
    this.#options.logger.debug({ code }, `could not determine when certificates expire: ${message}`);
  }
}

/** A TLS server, and the files that etcd-syncer uses to connect to it. */
export interface SecureServer {
  readonly url: string;
  readonly files: TlsFiles;
}

/** Returns all certificate files that `run` uses. */
export function filesInUse(config: CertificateConfig): readonly TlsFiles[] {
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
  config: SourceConfig & SeatConfig,
  members: readonly string[],
): readonly SecureServer[] {
  const files = tlsFilesOf('source', config);
  return [
    ...config.sourceEndpoints.map(endpoint => ({ url: urlOf(endpoint), files })),
    ...members.map(url => ({ url, files: peerFilesOf(config) })),
  ];
}

export function serversOfStandby(config: SeatConfig & StandbyConfig): readonly SecureServer[] {
  return config.standbyPeers.map(url => ({ url, files: standbyFilesOf(config) }));
}

export function serversOfDestination(config: DestinationConfig): readonly SecureServer[] {
  const files = tlsFilesOf('dest', config);
  return config.destEndpoints.map(endpoint => ({ url: urlOf(endpoint), files }));
}
