import {
  addRaftEntries,
  MAX_INDEX_GAP,
  PADDING_RATE,
  readRaftIndex,
} from '../../client-apps/survey/tokens.ts';
import { RateLimiter } from '../../base/util/rate-limiter.ts';
import { destinationCluster, POLLING } from '../../clusters/cluster.ts';
import type { OpenDestination, PairAccess } from '../../clusters/primary/pair-access.ts';
import { PairPoller } from '../../clusters/primary/pair-poller.ts';
import type { Context } from '../../config/context.ts';
import type { TokenStatus } from '../../promotion/restarts.ts';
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
/** The standby's index is read again after this many entries, since other pairs may raise it too. */
const STRIDE = PADDING_RATE;
/** The source's index is read again after this many. */
const ROUND = 20 * PADDING_RATE;
/** The total for a promoted cluster. An old source that keeps running must not load it without end. */
export const LATE_ENTRIES = 100_000;

/** `observe` adds no entries. `finish` covers the tokens that were issued too late for a promotion. */
export type IndexDuty = 'observe' | 'prepare' | 'finish';

interface KeeperHost {
  /** undefined while the clusters are not to be asked. */
  readonly duty: () => IndexDuty | undefined;
  /** The last index that the learner has received, if there is one. */
  readonly received: () => number | undefined;
}

/** Never exceeds the gap, or two pairs in opposite directions would drive each other's indexes up. */
export function entriesToAdd(duty: IndexDuty | undefined, gap: number, lateEntries = 0): number {
  const isDue =
    duty === 'prepare'
      ? gap > INDEX_SLACK && gap <= MAX_INDEX_GAP
      : duty === 'finish' && lateEntries + gap <= LATE_ENTRIES;
  return isDue ? Math.min(gap, ROUND) : 0;
}

const openStandby: OpenDestination = async context => {
  const standby = destinationCluster(context);
  const client = await standby.connect({ ...POLLING, clusterId: await standby.storedId() });
  return { client, [Symbol.dispose]: () => client.close() };
};

/** Keeps the standby's raft index close to the source's, so that a promotion has little left to add. */
export class IndexKeeper {
  readonly #context: Context;
  readonly #poller: PairPoller;
  readonly #host: KeeperHost;
  readonly #limiter = new RateLimiter(PADDING_RATE);
  /** The destination that `#poller` and `#issuers` are about. */
  #endpoints = '';
  #issuers: Issuers | undefined;
  #saved = '';
  /** Added since the promotion. */
  #lateEntries = 0;

  /** @param context its configuration follows the direction */
  constructor(context: Context, host: KeeperHost) {
    this.#context = context;
    this.#poller = new PairPoller(context, "level the clusters' raft indexes", openStandby);
    this.#host = host;
  }

  get status(): TokenStatus | undefined {
    const issuers = this.#isCurrent ? this.#issuers : undefined;
    return issuers && compareIssuers(issuers.source, issuers.standby);
  }

  start(): AsyncDisposable {
    return this.#poller.start(signal => this.#poll(signal), POLL_MS);
  }

  get #isCurrent(): boolean {
    return this.#endpoints === this.#context.config.destEndpoints.join();
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const sourceId = (await this.#context.config.dataDir.clusterId())?.toString(16);
    if (sourceId === undefined) return;
    const access = await this.#open();
    if (this.#issuers?.sourceId !== sourceId) this.#issuers = undefined;
    if (this.#host.duty() === undefined) return;
    const standby = await access.use('destination', readIssuer, signal);
    const source =
      standby.kind === 'none' ? UNKNOWN_ISSUER : await this.#readSource(access, signal);
    this.#issuers = { sourceId, source, standby };
    await this.#save(this.#issuers);
    await this.#closeGap(access, this.#issuers, signal);
  }

  async #closeGap(access: PairAccess, issuers: Issuers, signal: AbortSignal): Promise<void> {
    const duty = this.#host.duty();
    if (duty === 'prepare') this.#lateEntries = 0;
    let { index = 0 } = issuers.standby;
    const target = index + entriesToAdd(duty, this.status?.index_gap ?? 0, this.#lateEntries);
    for (let added = 0; index < target;) {
      const count = Math.min(BATCH, target - index);
      await this.#limiter.take(count, signal);
      if (!this.#isCurrent || this.#host.duty() !== duty) return;
      if (duty === 'finish') this.#lateEntries += count;
      await access.use('destination', client => addRaftEntries(client, count), signal);
      added += count;
      index += count;
      if (added % STRIDE === 0)
        index = Math.max(index, (await access.use('destination', readRaftIndex, signal)) ?? 0);
      this.#issuers = { ...issuers, standby: { ...issuers.standby, index } };
    }
  }

  async #open(): Promise<PairAccess> {
    const { config } = this.#context;
    if (!this.#isCurrent) {
      this.#poller.disconnect();
      this.#issuers = await issuersFile(this.#context).load();
      this.#endpoints = config.destEndpoints.join();
    }
    return this.#poller.access(config);
  }

  async #readSource(access: PairAccess, signal: AbortSignal): Promise<Issuer> {
    const fresh =
      access.hasSource &&
      (await access.use('source', readIssuer, signal).catch(this.#poller.logFailure));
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
}
