import { errorText } from '../../base/errors/errors.ts';
import { createLogger, type Logger } from '../../base/logger.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { compareEndpoints } from '../../config/compare-endpoints.ts';
import type { Context } from '../../config/context.ts';
import type { Side } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { LOGIN_RETRY_MS } from '../../config/source-client.ts';

/**
 * Checks that each list of endpoints names one cluster. A list is checked again until all of its
 * endpoints have responded with the same cluster ID, since the wrong one may be down at first.
 */
export class EndpointWatch {
  readonly #config: () => Promise<Config>;
  /** Both are keyed by the list of endpoints. */
  readonly #verified = new Set<string>();
  readonly #mismatches = new Map<string, string>();

  /** @param config returns the configuration of the current direction */
  constructor(config: () => Promise<Config>) {
    this.#config = config;
  }

  get mismatch(): string | undefined {
    return this.#mismatches.values().next().value;
  }

  start({ environment, logger }: Context): AsyncDisposable {
    return startRepeating(signal => this.#check(environment, logger, signal), LOGIN_RETRY_MS);
  }

  async #check(
    environment: Context['environment'],
    logger: Logger,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      const config = await this.#config();
      const lists = new Map(sidesOf(config).map(side => [`${config[`${side}Endpoints`]}`, side]));
      // In replica mode, the endpoints follow the members.
      for (const list of this.#mismatches.keys())
        if (!lists.has(list)) this.#mismatches.delete(list);
      // Replication logs the connection errors.
      const silent = createLogger({ level: 'silent', format: 'json' });
      for (const [list, side] of lists) {
        if (this.#verified.has(list)) continue;
        const context = { config, environment, logger: silent };
        const { mismatch, isComplete } = await compareEndpoints(side, context, signal);
        if (mismatch !== undefined) this.#mismatches.set(list, mismatch);
        else if (isComplete) {
          this.#mismatches.delete(list);
          this.#verified.add(list);
        }
      }
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not compare the endpoints');
    }
  }
}

/** A replica's standby is identified by its peer URLs, and a login would be a write to it. */
function sidesOf({ source, mode }: Config): readonly Side[] {
  if (mode === 'replica') return ['source'];
  return source === 'zookeeper' ? ['dest'] : ['source', 'dest'];
}
