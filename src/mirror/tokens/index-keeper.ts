import { errorText } from '../../base/errors/errors.ts';
import { createLogger } from '../../base/logger.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { RateLimiter } from '../../base/util/rate-limiter.ts';
import { addRaftEntries, MAX_INDEX_GAP, PADDING_RATE } from '../../clusters/clients/tokens.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { PairAccess } from '../../clusters/primary/pair-access.ts';
import type { Context } from '../../config/context.ts';
import type { TokenStatus } from '../../server/restarts/types.ts';
import {
  compareIssuers,
  INDEX_SLACK,
  type Issuer,
  type Issuers,
  issuersFile,
  readIssuer,
  UNKNOWN_ISSUER,
} from './issuers.ts';

const POLL_MS = 2_000;
const BATCH = 100;
/** The indexes are read again after this many entries. */
const ROUND = 20 * PADDING_RATE;

/** `observe` adds no entries. */
export type IndexDuty = 'observe' | 'prepare';

interface KeeperHost {
  /** undefined while the clusters are not to be asked. */
  readonly duty: () => IndexDuty | undefined;
  /** The last index that the learner has received, if there is one. */
  readonly received: () => number | undefined;
}

/** Never exceeds the gap, or two pairs in opposite directions would drive each other's indexes up. */
export function entriesToAdd(duty: IndexDuty | undefined, gap: number): number {
  const isDue = duty === 'prepare' && gap > INDEX_SLACK && gap <= MAX_INDEX_GAP;
  return isDue ? Math.min(gap, ROUND) : 0;
}

/** Keeps the standby's raft index close to the source's, so that a promotion has little left to add. */
export class IndexKeeper {
  readonly #context: Context;
  readonly #host: KeeperHost;
  readonly #limiter = new RateLimiter(PADDING_RATE);
  #access: PairAccess | undefined;
  /** The destination that `#access` and `#issuers` are about. */
  #endpoints = '';
  #issuers: Issuers | undefined;
  #saved = '';

  /** @param context its configuration follows the direction */
  constructor(context: Context, host: KeeperHost) {
    this.#context = context;
    this.#host = host;
  }

  get status(): TokenStatus | undefined {
    const issuers = this.#isCurrent ? this.#issuers : undefined;
    return issuers && compareIssuers(issuers.source, issuers.standby);
  }

  start(): AsyncDisposable {
    const polling = startRepeating(signal => this.#poll(signal).catch(this.#logFailure), POLL_MS);
    return {
      [Symbol.asyncDispose]: async () => {
        await polling[Symbol.asyncDispose]();
        this.#access?.[Symbol.dispose]();
      },
    };
  }

  get #isCurrent(): boolean {
    return this.#endpoints === this.#context.config.destEndpoints.join();
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const sourceId = (await this.#context.config.dataDir.clusterId())?.toString(16);
    if (sourceId === undefined) return;
    const access = (this.#isCurrent && this.#access) || (await this.#open());
    if (this.#issuers?.sourceId !== sourceId) this.#issuers = undefined;
    if (this.#host.duty() === undefined) return;
    const standby = await access.use('destination', readIssuer, signal);
    const source =
      standby.kind === 'none' ? UNKNOWN_ISSUER : await this.#readSource(access, signal);
    this.#issuers = { sourceId, source, standby };
    await this.#save(this.#issuers);
    const duty = this.#host.duty();
    for (let left = entriesToAdd(duty, this.status?.index_gap ?? 0); left > 0; left -= BATCH) {
      const count = Math.min(BATCH, left);
      await this.#limiter.take(count, signal);
      if (!this.#isCurrent || this.#host.duty() !== duty) return;
      await access.use('destination', client => addRaftEntries(client, count), signal);
    }
  }

  async #open(): Promise<PairAccess> {
    const { config, environment } = this.#context;
    this.#access?.[Symbol.dispose]();
    // Replication logs the connection errors.
    const logger = createLogger({ level: 'silent', format: 'json' });
    this.#access = new PairAccess({ config, environment, logger }, async context => {
      const standby = destinationCluster(context);
      const client = await standby.connect({ clusterId: await standby.storedId() });
      return { client, [Symbol.dispose]: () => client.close() };
    });
    this.#issuers = await issuersFile(this.#context).load();
    this.#endpoints = config.destEndpoints.join();
    return this.#access;
  }

  async #readSource(access: PairAccess, signal: AbortSignal): Promise<Issuer> {
    const fresh =
      access.hasSource && (await access.use('source', readIssuer, signal).catch(this.#logFailure));
    if (fresh) return fresh;
    const last = this.#issuers?.source ?? UNKNOWN_ISSUER;
    return { ...last, index: Math.max(last.index ?? 0, this.#host.received() ?? 0) || undefined };
  }

  async #save(issuers: Issuers): Promise<void> {
    const rounded = JSON.stringify(issuers, (name, value) =>
      name === 'index' ? Math.floor(value / INDEX_SLACK) : value,
    );
    if (rounded !== this.#saved) await issuersFile(this.#context).save(issuers);
    this.#saved = rounded;
  }

  readonly #logFailure = (error: unknown): undefined =>
    void this.#context.logger.debug(
      { reason: errorText(error) },
      "could not level the clusters' raft indexes",
    );
}
