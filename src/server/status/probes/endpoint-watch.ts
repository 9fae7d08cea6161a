import { errorText, toSyncerError } from '../../../base/errors/errors.ts';
import { createLogger } from '../../../base/logger.ts';
import { startRepeating } from '../../../base/util/pause.ts';
import { clusterIdAt, describeMismatch } from '../../../config/compare-endpoints.ts';
import type { Context } from '../../../config/context.ts';
import type { Side } from '../../../config/load.ts';
import type { Config } from '../../../config/options.ts';
import { LOGIN_RETRY_MS } from '../../../config/source-client.ts';
import type { Status } from '../status.ts';

const CHECK_MS = 2_000;

/**
 * Checks that each list of endpoints names one cluster. A list is checked again until all of its
 * endpoints have responded with the same cluster ID, since the wrong one may be down at first.
 */
export class EndpointWatch {
  /** The endpoints in a mixed list that are not of the cluster that replication uses. */
  readonly foreign = new Set<string>();
  mismatch: string | undefined;
  readonly #config: () => Promise<Config>;
  readonly #status: () => Status;
  /** Each endpoint's last answer, which is kept while it is down. */
  readonly #ids = new Map<string, bigint>();
  readonly #dueMs = new Map<string, number>();

  /** @param config returns the configuration of the current direction */
  constructor(config: () => Promise<Config>, status: () => Status) {
    this.#config = config;
    this.#status = status;
  }

  start({ environment, logger }: Context): AsyncDisposable {
    // Replication logs the connection errors.
    const silent = createLogger({ level: 'silent', format: 'json' });
    return startRepeating(async signal => {
      try {
        const context = { config: await this.#config(), environment, logger: silent };
        const checks = sidesOf(context.config).map(side => this.#check(side, context, signal));
        this.mismatch = (await Promise.all(checks)).find(Boolean);
      } catch (error) {
        logger.debug({ reason: errorText(error) }, 'could not compare the endpoints');
      }
    }, CHECK_MS);
  }

  async #check(side: Side, context: Context, signal: AbortSignal): Promise<string | undefined> {
    const { config } = context;
    const urls = config[`${side}Endpoints`];
    const isComplete = urls.length < 2 || urls.every(url => this.#ids.has(url));
    const describe = () => describeMismatch(side, config, this.#ids, this.foreign);
    if (!isComplete || describe() !== undefined)
      await Promise.all(urls.map(url => this.#ask(url, side, context, signal)));
    if (describe() === undefined) for (const url of urls) this.foreign.delete(url);
    else this.#markForeign(side, urls);
    return describe();
  }

  async #ask(url: string, side: Side, context: Context, signal: AbortSignal): Promise<void> {
    if (performance.now() < (this.#dueMs.get(url) ?? 0)) return;
    try {
      this.#ids.set(url, await clusterIdAt(url, side, context, signal));
    } catch (error) {
      const { code } = toSyncerError(error);
      // It has cost the server no login, so it is asked again at the next check.
      if (code === 'SOURCE_UNREACHABLE' || code === 'DEST_UNREACHABLE') return;
    }
    this.#dueMs.set(url, performance.now() + LOGIN_RETRY_MS);
  }

  #markForeign(side: Side, urls: readonly string[]): void {
    const { cluster_id } = this.#status()[side === 'source' ? 'source' : 'destination'];
    const identified = urls.filter(url => this.#ids.get(url));
    const own = identified.filter(url => this.#ids.get(url)?.toString(16) === cluster_id);
    if (own.length === 0) return;
    for (const url of identified) {
      if (own.includes(url)) this.foreign.delete(url);
      else this.foreign.add(url);
    }
  }
}

/** A replica's standby is identified by its peer URLs, and a login would be a write to it. */
function sidesOf({ source, mode }: Config): readonly Side[] {
  if (mode === 'replica') return ['source'];
  return source === 'zookeeper' ? ['dest'] : ['source', 'dest'];
}
