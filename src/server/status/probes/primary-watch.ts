import { errorText } from '../../../base/errors/errors.ts';
import { Condition } from '../../../base/util/condition.ts';
import {
  type ClusterView,
  decidePrimary,
  type NamedPrimary,
  type PairView,
  type PrimaryDecision,
  unseen,
  withoutSwitchedSource,
} from '../../../clusters/primary/decide.ts';
import { raiseHighestEpoch, readHighestEpoch } from '../../../clusters/primary/highest-epoch.ts';
import type { OpenDestination, PairAccess } from '../../../clusters/primary/pair-access.ts';
import { PairPoller } from '../../../clusters/primary/pair-poller.ts';
import { type PrimaryRecord, RETURNED, type Roles } from '../../../clusters/primary/record.ts';
import {
  findProblem,
  hasLost,
  isOtherPairsPrimary,
  isReturn,
  planRepair,
  type ServiceFacts,
} from '../../../clusters/primary/review.ts';
import type { Context } from '../../../config/context.ts';
import { modeFacts } from '../../../config/mode-facts.ts';
import type { Config } from '../../../config/options.ts';
import type { PrimaryStatus } from '../../../status/primary-status.ts';
import type { Mode } from '../../mode.ts';
import type { PairSituation } from '../situation.ts';
import { CopierWatch } from './copier-watch.ts';

const POLL_MS = 3_000;
/** The least time between two polls, since anyone may request one through /status. */
const GAP_MS = 250;

interface Service {
  readonly situation: () => PairSituation;
  readonly currentConfig: () => Promise<Config>;
  readonly openDestination: OpenDestination | undefined;
  readonly readPromotion?: Mode['readPromotion'];
}

/** Reads the primary record for /status, and writes one that an earlier release has left unwritten. */
export class PrimaryWatch {
  readonly copiers: CopierWatch;
  readonly #context: Context;
  readonly #poller: PairPoller;
  readonly #service: Service;
  /** The last winner. Its side has a meaning only in the direction in which it was read. */
  #remembered: (NamedPrimary & { readonly reversals: number }) | undefined;
  /** Nothing else that was read in one stage is used in the next. */
  #stage: string | undefined;
  #status: PrimaryStatus | undefined;
  /** The situation in which the last complete poll began. A failed poll counts too. */
  #examined: PairSituation | undefined;
  /** Counts the calls of `refresh`, and those that a poll has served. */
  readonly #refreshes = { requested: 0, served: 0 };
  readonly #changed = new Condition();

  constructor(context: Context, service: Service) {
    this.#context = context;
    this.#poller = new PairPoller(context, 'check the primary record', service.openDestination);
    this.#service = service;
    this.copiers = new CopierWatch(context);
  }

  statusIn({ stage }: PairSituation): PrimaryStatus | undefined {
    return stage === this.#stage ? this.#status : undefined;
  }

  /** Returns the winner, if it is the cluster that the service takes for the primary, or that the operator has returned to. */
  namedIn(situation: PairSituation): NamedPrimary | undefined {
    const { cluster_id, problem } = this.statusIn(situation) ?? {};
    const fits = this.#remembered?.primary === situation.primary || problem === RETURNED;
    return cluster_id !== undefined && fits ? this.#remembered : undefined;
  }

  /** After a promotion, false until the records have been read with the old primary in its present state. */
  hasExamined({ primary, stage, oldSource }: PairSituation): boolean {
    if (primary !== 'destination') return true;
    return this.#examined?.stage === stage && this.#examined.oldSource === oldSource;
  }

  /** Waits for a complete poll that begins after this call, or for the timeout. */
  async refresh(timeoutMs: number): Promise<void> {
    const request = ++this.#refreshes.requested;
    this.#changed.notify();
    await this.#changed.until(() => this.#refreshes.served >= request, { timeoutMs });
  }

  async start(): Promise<AsyncDisposable> {
    await this.copiers.load();
    return this.#poller.start(async signal => {
      const [situation, { requested }] = [this.#service.situation(), this.#refreshes];
      const outcome = await this.#poll(signal).catch(this.#poller.logFailure);
      if (outcome !== 'incomplete') {
        this.#examined = situation;
        this.#refreshes.served = requested;
        this.#changed.notify();
      }
      if (outcome !== undefined) await this.#pollCopiers(signal).catch(this.#poller.logFailure);
      const isDue = () => this.#isRequested || !this.hasExamined(this.#service.situation());
      await this.#changed.until(isDue, { signal, timeoutMs: POLL_MS - GAP_MS });
    }, GAP_MS);
  }

  get #isRequested(): boolean {
    return this.#refreshes.requested > this.#refreshes.served;
  }

  /** A passive instance needs them too, for a failover after a takeover. */
  async #pollCopiers(signal: AbortSignal): Promise<void> {
    const { situation, stage, clusterIds, ...found } = this.#service.situation();
    const primary = situation === 'passive' ? 'source' : found.primary;
    if (primary === undefined || stage !== this.#stage) return;
    const config = await this.#service.currentConfig();
    const ids = [await config.dataDir.clusterId(), clusterIds.destination];
    const pair = ids.filter(id => id !== undefined);
    await this.copiers.update(this.#poller.access(config), primary, pair, signal);
  }

  async #poll(signal: AbortSignal): Promise<'complete' | 'incomplete'> {
    const { stage, primary: side, reversals, ...found } = this.#service.situation();
    if (stage !== this.#stage) this.#enter(stage);
    if (side === undefined) return 'complete';
    const config = await this.#service.currentConfig();
    const facts = { ...modeFacts(config), primary: side, reversals };
    const access = this.#poller.access(config);
    const source = (await config.dataDir.clusterId()) ?? found.clusterIds.source;
    const clusterIds = { ...found.clusterIds, source };
    const known = {
      source: unseen(clusterIds.source),
      destination: unseen(clusterIds.destination),
    };
    const highestEpoch = await readHighestEpoch(this.#context);
    const promotion =
      facts.primary === 'destination'
        ? await this.#service.readPromotion?.(config.dataDir)
        : undefined;
    // A lost source would delay the first result.
    const isFirst = side === 'destination' && this.#status === undefined;
    const pair = withoutSwitchedSource(
      await this.#read(access, known, { ...facts, highestEpoch }, isFirst, signal),
    );
    if (this.#service.situation().stage !== this.#stage) return 'incomplete';
    if (this.#remembered?.reversals !== facts.reversals) this.#remembered = undefined;
    const before = this.#remembered;
    const decision = decidePrimary(pair, before);
    const { primary, record } = decision;
    if (primary && record) this.#remembered = { primary, record, reversals: facts.reversals };
    const wasRead = before !== undefined && pair[before.primary] !== known[before.primary];
    const isLost = wasRead && hasLost(pair, before);
    // A cluster that has lost the record may have lost data too, so the operator has to confirm it.
    const repair = isLost
      ? undefined
      : planRepair(pair, { ...facts, clusterIds, highestEpoch, promotion });
    if (repair !== undefined) {
      try {
        const { epoch } = await access.write(repair.at, repair.record, signal);
        this.#context.logger.info({ epoch }, 'wrote the missing primary record');
        return 'incomplete';
      } catch (error) {
        signal.throwIfAborted();
        const problem = `could not write the missing primary record: ${errorText(error)}`;
        this.#publish(decision, problem);
        return 'complete';
      }
    }
    const problem = findProblem(pair, decision, { ...facts, highestEpoch }, isLost);
    const mayConfirm = problem !== undefined && !isReturn(pair, highestEpoch);
    this.#publish(decision, problem, mayConfirm ? pair[side].clusterId : undefined);
    await raiseHighestEpoch(this.#context, this.#status?.epoch ?? 0);
    const hasReturned = facts.primary === 'destination' && pair.source.term !== undefined;
    if (hasReturned && record && primary === 'destination' && !knowsOf(pair.source, record))
      await this.copiers.announce(access, config, record, signal);
    return isFirst && this.#status !== undefined ? 'incomplete' : 'complete';
  }

  #enter(stage: string): void {
    this.#poller.disconnect();
    this.#status = undefined;
    this.#stage = stage;
  }

  /** Rejects if the cluster that should have the record does not respond. */
  async #read(
    access: PairAccess,
    known: PairView,
    facts: ServiceFacts,
    isFirst: boolean,
    signal: AbortSignal,
  ): Promise<PairView> {
    const readSource = async (): Promise<ClusterView> => {
      if (!access.hasSource) throw new Error("etcd-syncer has no access to the primary's record");
      return await access.read('source', signal);
    };
    if (facts.primary === 'source' && facts.copiesAllKeys) {
      // The standby is a copy, and a login there would be forwarded to the source.
      return { ...known, source: await readSource() };
    }
    let pair: PairView;
    try {
      pair = { ...known, destination: await access.read('destination', signal) };
    } catch (error) {
      if (facts.primary === 'source') throw error;
      // The loss of the promoted cluster is a reason to return to the old primary.
      pair = { ...known, source: await readSource() };
      if (isReturn(pair, facts.highestEpoch)) return pair;
      throw error;
    }
    if (facts.primary === 'destination') {
      if (facts.hasCheckpoint && isOtherPairsPrimary(pair)) {
        this.#remembered = undefined;
        return { ...pair, destination: { ...pair.destination, records: [] } };
      }
      if (isFirst && decidePrimary(pair).primary === 'destination') return pair;
      return { ...pair, source: (await this.#readOldSource(readSource, signal)) ?? known.source };
    }
    if (facts.reversals > 0) return { ...pair, source: await readSource() };
    // A mirror that was never promoted has no reason to ask its source. Other records are those of
    // the destination's own pair.
    const { records, unreadable } = pair.destination;
    const isOwn = ({ primary, standby }: Roles): boolean =>
      [primary, standby].includes(known.source.clusterId ?? primary);
    if (![...records, ...unreadable].some(isOwn))
      return { ...pair, destination: { ...pair.destination, records: [] } };
    return { ...pair, source: (await readSource().catch(this.#poller.logFailure)) ?? known.source };
  }

  /** A refresh does not wait for the timeout of a cluster that is known to be unreachable. */
  async #readOldSource(
    read: () => Promise<ClusterView>,
    signal: AbortSignal,
  ): Promise<ClusterView | undefined> {
    const isSkipped = () =>
      this.#isRequested && this.#service.situation().oldSource === 'unreachable';
    if (isSkipped()) return undefined;
    let hasEnded = false;
    let view: ClusterView | undefined;
    void read()
      .catch(this.#poller.logFailure)
      .then(result => {
        [view, hasEnded] = [result, true];
        this.#changed.notify();
      });
    await this.#changed.until(() => hasEnded || isSkipped(), { signal });
    return view;
  }

  #publish(decision: PrimaryDecision, problem: string | undefined, toConfirm?: bigint): void {
    const { record, conflict, isOpen: open } = decision;
    if (problem !== undefined && problem !== this.#status?.problem)
      this.#context.logger.warn(problem);
    const named = record && {
      cluster_id: record.primary.toString(16),
      epoch: record.epoch,
      cause: record.cause,
      closed_for: record.closedFor,
    };
    const to_confirm = toConfirm?.toString(16);
    this.#status =
      (record ?? problem) ? { ...named, open, conflict, problem, to_confirm } : undefined;
  }
}

function knowsOf({ records }: ClusterView, { epoch }: PrimaryRecord): boolean {
  return records.some(record => record.epoch === epoch);
}
