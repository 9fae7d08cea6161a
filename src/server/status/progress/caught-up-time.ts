import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { startRepeating } from '../../../base/util/pause.ts';
import type { Config } from '../../../config/options.ts';
import type { Status } from '../status.ts';

const READ_MS = 2_000;

/**
 * Tells when this instance last had everything that the source had committed. Without a connection
 * to the source, that is the stored time that a promotion would report.
 */
export class CaughtUpTime {
  readonly #config: () => Promise<Pick<Config, 'dataDir'>>;
  #storedMs: number | undefined;

  /** @param config returns the configuration of the current direction */
  constructor(config: () => Promise<Pick<Config, 'dataDir'>>) {
    this.#config = config;
  }

  of({ source }: Status, nowMs: number): number | undefined {
    if (source.caught_up_seconds !== undefined) return nowMs - 1_000 * source.caught_up_seconds;
    // ZooKeeper's changes wait in memory, so those of an earlier process may be lost.
    return source.kind === 'zookeeper' ? undefined : this.#storedMs;
  }

  start(logger: Logger): AsyncDisposable {
    return startRepeating(() => this.#read(logger), READ_MS);
  }

  async #read(logger: Logger): Promise<void> {
    try {
      const sinceMs = await (await this.#config()).dataDir.lastCaughtUp.sinceMs();
      this.#storedMs = sinceMs === undefined ? undefined : Date.now() - sinceMs;
    } catch (error) {
      this.#storedMs = undefined;
      logger.debug({ reason: errorText(error) }, 'could not read when replication last caught up');
    }
  }
}
