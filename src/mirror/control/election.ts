import { errorText, type SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { repeat } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { filterHash } from '../../checkpoint/checkpoint.ts';
import { isActive, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { blockerAt, type HaStatus } from '../../status/ha-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { ClusterIds } from '../../server/same-clusters.ts';
import { readDivergence } from '../../storage/data-dir/divergence.ts';
import type { DestinationFailoverMonitor } from '../copier/destination-failover.ts';
import { findSourceId } from '../failback/former-source.ts';
import { LeaseHold } from '../guards/lease-hold.ts';
import { readCheckpointEarly } from '../guards/read-checkpoint.ts';
import { refuseReversed } from '../guards/refuse-reversed.ts';
import { Contender, type ElectionEvent, instanceNameOf } from '../ha/contender.ts';
import { type Leader, leaderKey, readLeader } from '../ha/leader-key.ts';
import { refuseOtherService } from './other-service.ts';
import type { Promoter } from '../promote/promoter.ts';
import { LearnerRescue } from '../rehearsal/learner-rescue.ts';
import { RehearsalPeers } from '../rehearsal/peers.ts';
import type { RehearsalTracker } from '../rehearsal/tracker.ts';
import type { ActivePeriod, HaElection, SourceDriver } from '../source-api/driver.ts';
import type { Source } from '../source-api/source.ts';

/** Minimum deadline for the requests that maintain the leadership. */
const MIN_DEADLINE_MS = 500;
const SEARCH_MS = 1_000;

interface ElectionOptions {
  readonly source: Pick<Source, 'identify'>;
  readonly driver: SourceDriver;
  readonly rehearsal: RehearsalTracker;
  readonly failoverMonitor: DestinationFailoverMonitor;
  readonly promoter: Pick<Promoter, 'isPromoteCommand' | 'waiting' | 'withConnectTimeout'>;
}

/** An instance's part in the election under --ha, across its periods and directions. */
export class Election {
  /** Undefined outside the election. */
  contender: Contender<unknown> | undefined;
  /** Undefined unless this instance is the active one. */
  period: ActivePeriod<unknown> | undefined;
  readonly #context: ModeContext;
  readonly #options: ElectionOptions;
  #client: EtcdClient | undefined;
  /** The active instance, as found by one that cannot identify the source yet. */
  #found: Leader | undefined;
  #rescue: LearnerRescue | undefined;
  #left: AbortController | undefined;

  constructor(context: ModeContext, options: ElectionOptions) {
    this.#context = context;
    this.#options = options;
  }

  get status(): HaStatus | undefined {
    if (this.#found === undefined) {
      const status = this.contender?.status;
      const blocker = blockerAt('destination', this.#rescue?.blocker);
      return status && { ...status, ...(blocker && { blocker }) };
    }
    const { name, url } = this.#found;
    const replica = instanceNameOf(this.#context.config);
    return { role: 'passive', replica, writer: { name, url }, takeovers: 0 };
  }

  get clusters(): ClusterIds | undefined {
    const found = this.#found && { source: undefined, destination: this.#found.destination };
    const own = this.contender?.clusters;
    const destination = own?.destination ?? this.#options.rehearsal.current?.standbyId;
    return own ? { ...own, destination } : found;
  }

  async enter(): Promise<void> {
    const { config, errors } = this.#context;
    const client = await destinationCluster(this.#context).connect({
      deadlineMs: Math.max(MIN_DEADLINE_MS, (config.haLeaseTtl * 1_000) / 3),
      onTlsError: error => errors.record(error),
    });
    this.#client = client;
    const clusterId = (await config.dataDir.clusterId()) ?? (await this.#identify(client));
    const { rehearsal, failoverMonitor } = this.#options;
    if (rehearsal.current === undefined)
      await readCheckpointEarly(this.#context, clusterId, async early => {
        await failoverMonitor.follow(early, clusterId);
        await refuseOtherService(this.#context, early, clusterId);
      });
    // Check for a replication loop first, because the election writes keys to the destination.
    if (this.#options.promoter.waiting === 'none')
      await refuseReversed(this.#context, rehearsal.current?.standbyId);
    const fallback = new RehearsalPeers(this.#context, rehearsal, clusterId);
    this.contender = await this.#createContender({ clusterId, client, fallback });
    this.#startRescue(this.contender);
  }

  /** Stays passive until this instance is elected. */
  async win(notify: (event: ElectionEvent) => void): Promise<void> {
    const instance = required(this.contender, 'a contender');
    const period = await instance.elect(notify);
    const client = required(this.#client, "the election's client");
    this.period = { ...period, clusterId: instance.clusters.source, client, instance };
  }

  async isDeposedBy(error: SyncerError): Promise<boolean> {
    return (await this.contender?.isDeposedBy(error)) === true;
  }

  async resign(): Promise<void> {
    const { period } = this;
    this.period = undefined;
    await period?.resign();
  }

  leave(): void {
    this.#left?.abort();
    this.#rescue = undefined;
    this.contender = undefined;
    this.#client?.close();
    this.#client = undefined;
  }

  #startRescue(contender: Contender<unknown>): void {
    const { driver, rehearsal, promoter } = this.#options;
    if (driver.replaceLearner === undefined || promoter.isPromoteCommand) return;
    this.#left = new AbortController();
    this.#rescue = new LearnerRescue(this.#context, {
      tracker: rehearsal,
      self: contender.self,
      // A failover is about to remove the learner.
      isStranded: () => contender.isStranded && promoter.waiting === 'none',
      replace: driver.replaceLearner,
    });
    void this.#rescue.run(this.#left.signal);
  }

  /** Meanwhile it looks for the active instance, to which it can forward a failover. */
  async #identify(client: EtcdClient): Promise<bigint> {
    const { source, promoter } = this.#options;
    const identified = new AbortController();
    const search = async (): Promise<void> => {
      const found = await this.#findActive(client);
      if (!identified.signal.aborted) this.#found = found;
    };
    void repeat(search, SEARCH_MS, identified.signal);
    try {
      return await promoter.withConnectTimeout(this.#context.signal, signal =>
        findSourceId(this.#context, source.identify, signal),
      );
    } finally {
      identified.abort();
      this.#found = undefined;
    }
  }

  /** Two pairs cannot write the same keys, so the filter tells which checkpoint is this pair's. */
  async #findActive(client: EtcdClient): Promise<Leader | undefined> {
    const { config, logger } = this.#context;
    try {
      const filter = filterHash(keyFilterOf(config));
      const { checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
      const [own, other] = checkpoints.filter(
        each => each.policy.filter === filter && isActive(each),
      );
      if (own === undefined || other !== undefined) return undefined;
      const prefix = utf8ToByteString(config.checkpointPrefix);
      return await readLeader(client, leaderKey(prefix, own.clusterId));
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not look for the active instance');
      return undefined;
    }
  }

  async #createContender(election: HaElection): Promise<Contender<unknown>> {
    const { config, environment, logger, errors, signal } = this.#context;
    const { driver, promoter } = this.#options;
    const passive = driver.passive(election);
    const isPromotionWaiting = (): boolean => promoter.waiting !== 'none';
    return new Contender({
      ...passive,
      ...election,
      config,
      instanceId: await config.dataDir.instanceId(),
      logger,
      errors,
      signal,
      openFollower: async () => {
        // If this instance would refuse to write, report that now rather than at takeover.
        const diverged = await readDivergence(config.dataDir);
        if (diverged !== undefined) errors.report(diverged);
        return await passive.openFollower();
      },
      finishesPromotion: () => config.afterPromote || isPromotionWaiting(),
      isPromotionWaiting,
      // No instance replicates meanwhile, so the destination's leased keys would expire.
      whileHalted: async ({ state }, until) => {
        const options = { config, environment, logger, clusterId: election.clusterId };
        await new LeaseHold(options, state.confirmedReader).keepUntil(until);
      },
    });
  }
}
