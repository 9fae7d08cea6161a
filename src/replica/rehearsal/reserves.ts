import { stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { errorText, systemCode } from '../../base/errors/errors.ts';
import { listenOnUrl } from '../../base/net/listen.ts';
import { startRepeating } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { MIN_BALLAST_BYTES } from '../../storage/data-dir/ballast.ts';

const RETRY_MS = 1_000;

/** Holds what the end of a rehearsal will need on this host: the virtual members' ports, and disk space. */
export class Reserves {
  readonly #context: Context;
  readonly #baseFile: () => string | undefined;
  readonly #servers = new Map<string, Server>();
  #failures: readonly string[] = [];

  /** @param baseFile the source's snapshot. A failover writes another of its size. */
  constructor(context: Context, baseFile: () => string | undefined) {
    this.#context = context;
    this.#baseFile = baseFile;
  }

  /** Why this instance could not lead the standby again. */
  get blocker(): string | undefined {
    if (this.#failures.length === 0) return undefined;
    return `the virtual members cannot listen on ${this.#failures.join(', ')}: stop the program that uses the port`;
  }

  /** Disposing of the result frees the ports. The ballast has to outlast a restart. */
  start(): AsyncDisposable {
    const tasks = [
      startRepeating(() => this.#bind(), RETRY_MS),
      startRepeating(signal => this.#keepBallast(signal), RETRY_MS),
    ];
    return {
      [Symbol.asyncDispose]: async () => {
        await Promise.all(tasks.map(task => task[Symbol.asyncDispose]()));
        for (const server of this.#servers.values())
          await new Promise(resolve => server.close(resolve));
        this.#servers.clear();
      },
    };
  }

  async #bind(): Promise<void> {
    const { config, logger } = this.#context;
    const failures: string[] = [];
    for (const url of config.standbyListenPeerUrls.filter(each => !this.#servers.has(each))) {
      const server = createServer(socket => socket.destroy());
      try {
        await listenOnUrl(server, new URL(url));
        server.on('error', error => logger.debug({ url, error }, 'error on a reserved port'));
        this.#servers.set(url, server);
      } catch (error) {
        failures.push(`${url} (${systemCode(error) ?? errorText(error)})`);
      }
    }
    this.#failures = failures;
  }

  /** /status has its own check of a data directory that cannot be written. */
  async #keepBallast(signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    try {
      const file = this.#baseFile();
      const bytes = file === undefined ? 0 : (await stat(file)).size;
      await config.dataDir.ballast.keep(MIN_BALLAST_BYTES + bytes, signal);
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not reserve disk space');
    }
  }
}
