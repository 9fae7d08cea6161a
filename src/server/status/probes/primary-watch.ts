import { errorText } from '../../../base/errors/errors.ts';
import {
  type Claim,
  type ClusterView,
  decidePrimary,
  type PairView,
  type PrimaryDecision,
  unseen,
  withoutSwitchedSource,
} from '../../../clusters/primary/decide.ts';
import { raiseHighestEpoch, readHighestEpoch } from '../../../clusters/primary/highest-epoch.ts';
import type { OpenDestination, PairAccess } from '../../../clusters/primary/pair-access.ts';
import { PairPoller } from '../../../clusters/primary/pair-poller.ts';
import type { PrimaryRecord, Roles } from '../../../clusters/primary/record.ts';
import {
  findProblem,
  hasLost,
  isOtherPairsPrimary,
  isReturn,
  planRepair,
  type ServiceFacts,
} from '../../../clusters/primary/review.ts';
import type { Context } from '../../../config/context.ts';
import type { Config } from '../../../config/options.ts';
import type { PrimaryStatus } from '../../../contract/status/primary-status.ts';
import type { Mode } from '../../mode.ts';
import type { PairSituation } from '../situation.ts';
import { CopierWatch } from './copier-watch.ts';

const POLL_MS = 3_000;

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
  #remembered: (Claim & { readonly reversals: number }) | undefined;
  /** Nothing else that was read in one stage is used in the next. */
  #stage: string | undefined;
  #status: PrimaryStatus | undefined;

  constructor(context: Context, service: Service) {
    this.#context = context;
    this.#poller = new PairPoller(context, 'check the primary record', service.openDestination);
    this.#service = service;
    this.copiers = new CopierWatch(context);
  }

  statusIn({ stage }: PairSituation): PrimaryStatus | undefined {
    return stage === this.#stage ? this.#status : undefined;
  }

  async start(): Promise<AsyncDisposable> {
    await this.copiers.load();
    return this.#poller.start(async signal => {
      await this.#poll(signal);
      await this.#pollCopiers(signal);
    }, POLL_MS);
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

  async #poll(signal: AbortSignal): Promise<void> {
    const { stage, primary: side, reversals, ...found } = this.#service.situation();
    if (stage !== this.#stage) this.#enter(stage);
    if (side === undefined) return;
    const config = await this.#service.currentConfig();
    const facts = { isReplica: config.mode === 'replica', primary: side, reversals };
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
    const pair = withoutSwitchedSource(
      await this.#read(access, known, { ...facts, highestEpoch }, signal),
    );
    if (this.#service.situation().stage !== this.#stage) return;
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
        return this.#context.logger.info({ epoch }, 'wrote the missing primary record');
      } catch (error) {
        signal.throwIfAborted();
        const problem = `could not write the missing primary record: ${errorText(error)}`;
        return this.#publish(decision, problem);
      }
    }
    const problem = findProblem(pair, decision, { ...facts, highestEpoch }, isLost);
    const mayConfirm = problem !== undefined && !isReturn(pair, highestEpoch);
    this.#publish(decision, problem, mayConfirm ? pair[side].clusterId : undefined);
    await raiseHighestEpoch(this.#context, this.#status?.epoch ?? 0);
    const hasReturned = facts.primary === 'destination' && pair.source.term !== undefined;
    if (hasReturned && record && primary === 'destination' && !knowsOf(pair.source, record))
      await this.copiers.announce(access, config, record, signal);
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
    signal: AbortSignal,
  ): Promise<PairView> {
    const readSource = async (): Promise<ClusterView> => {
      if (!access.hasSource) throw new Error("etcd-syncer has no access to the primary's record");
      return await access.read('source', signal);
    };
    if (facts.primary === 'source' && facts.isReplica) {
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
      if (!facts.isReplica && isOtherPairsPrimary(pair))
        return { ...pair, destination: { ...pair.destination, records: [] } };
      // A lost source would delay the first result.
      if (this.#status === undefined && decidePrimary(pair).primary === 'destination') return pair;
      return {
        ...pair,
        source: (await readSource().catch(this.#poller.logFailure)) ?? known.source,
      };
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

  #publish(decision: PrimaryDecision, problem: string | undefined, toConfirm?: bigint): void {
    const { record, conflict, isOpen: open } = decision;
    if (problem !== undefined && problem !== this.#status?.problem)
      this.#context.logger.warn(problem);
    const named = record && {
      cluster_id: record.primary.toString(16),
      epoch: record.epoch,
      cause: record.cause,
    };
    const to_confirm = toConfirm?.toString(16);
    this.#status =
      (record ?? problem) ? { ...named, open, conflict, problem, to_confirm } : undefined;
  }
}

function knowsOf({ records }: ClusterView, { epoch }: PrimaryRecord): boolean {
  return records.some(record => record.epoch === epoch);
}
