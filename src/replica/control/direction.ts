import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { IdentifiedSource } from '../../base/model/source-identity.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { required } from '../../base/util/required.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import { identifyRaftSource, openSource } from '../../learner/membership/source-access.ts';
import { openLearnerStorage } from '../../learner/storage.ts';
import { findClusterId, PromotedHint } from '../../server/find-cluster-id.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { ModeStatus } from '../../server/status/build-status.ts';
import { closeStorage, runThenClose } from '../../storage/data-dir/storage.ts';
import { isReserved } from '../member-lists/adoption-members.ts';
import type { InstanceInfo } from '../member-lists/instance-info.ts';
import { isOwn } from '../member-lists/own-members.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import {
  firstRole,
  isIdle,
  isOffline,
  isSwitching,
  type LeadingRole,
  needsPassiveInstances,
  type Outcome,
  type Purpose,
  type Role,
  type State,
} from '../core/role.ts';
import type { DirectionStart, OpenSession } from '../operation/host.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { StandbyConnection } from '../peer/standby-connection.ts';
import { describeFailoverBlocker } from '../promote/failover-blocker.ts';
import { type AdoptionRecord, adoptionFile } from '../records/adoption-record.ts';
import { readEndMarkers } from '../records/end-markers.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import { eraseImportedRehearsal } from '../rehearsal/ended-promotion.ts';
import { Protection } from '../rehearsal/protection.ts';
import { OPEN_GATE } from '../session/commit-gate.ts';
import type { ReplicaSessionOptions } from '../session/session.ts';
import { replicaStatus } from '../session/status.ts';
import { whileLeading } from '../adopt/former-standby.ts';
import { Adoption } from '../adopt/steps.ts';
import { findAdoption, resumed } from './find-adoption.ts';
import { findFencedSource, isDestinationPrimary } from './find-reversal.ts';
import { dropLostPromotion, findStandby, markPromotionAfterDivergence } from './find-standby.ts';
import { HaInstance } from './ha-instance.ts';
import type { DirectionParts, Instance, SessionStart } from './instance.ts';
import { Promoter, type PromoterHost } from './promoter.ts';
import type { RecordWatcher } from './record-watcher.ts';
import { SingleInstance } from './single-instance.ts';
import { unlessDiverged } from './unless-diverged.ts';

interface DirectionOptions extends Pick<DirectionParts, 'state' | 'dispatch'> {
  readonly purpose: Purpose;
  readonly start: DirectionStart;
  readonly instances: InstanceList;
  readonly records: Pick<RecordWatcher, 'locateStandby' | 'recoverDirection' | 'sync' | 'store'>;
  readonly promoterHost: PromoterHost;
}

/**
 * One direction of replication: its storage, its clients, and what it reports. The controller sets
 * its role and its session.
 */
export class Direction {
  readonly context: ModeContext;
  readonly purpose: Purpose;
  readonly promoter: Promoter;
  role: Role;
  /** The latest session, until the process leaves the leading roles. */
  opened: OpenSession | undefined;
  /** True while that session can run a promotion or a switchover. */
  isConnected = false;
  /** Present during the `rehearsing` role. */
  readonly protection: Protection | undefined;
  readonly #options: DirectionOptions;
  #source: SourceAccess | undefined;
  #standbyPeers: PeerClient | undefined;
  #parts: DirectionParts | undefined;
  #instance: Instance | undefined;
  #adoption: Adoption | undefined;
  /** True while a data directory that has never led the standby waits for its first session. */
  #needsSource = false;
  /** Present while the source's ID is unknown. */
  #hint: PromotedHint | undefined;

  constructor(context: ModeContext, options: DirectionOptions) {
    this.context = context;
    this.purpose = options.purpose;
    this.promoter = new Promoter(context, {
      ...options.promoterHost,
      needsSource: () => this.#needsSource,
      refusal: () => this.#hint?.refusal,
    });
    this.role = firstRole(options.purpose);
    this.#options = options;
    this.#source = options.start.source;
    const { store } = options.records;
    const undo = options.purpose === 'rehearse' ? store.record.undo : undefined;
    this.protection =
      undo?.promotion &&
      new Protection(
        context,
        undo.promotion,
        undo.owner,
        () => store.record.undo,
        options.instances,
      );
  }

  /** Available after the `starting` role, like `instance`. */
  get parts(): DirectionParts {
    return required(this.#parts, "the direction's storage");
  }

  get instance(): Instance {
    return required(this.#instance, "the direction's instance");
  }

  /** undefined unless this direction takes part in takeovers. */
  get ha(): HaInstance | undefined {
    return !isIdle(this.role) && this.#instance instanceof HaInstance ? this.#instance : undefined;
  }

  get needsSource(): boolean {
    return this.#needsSource;
  }

  get sessionState(): State['session'] {
    if (this.opened === undefined) return 'none';
    if (this.opened.session.hasEndedReplication) return 'ended';
    return this.isConnected ? 'connected' : 'connecting';
  }

  /** True from the end of replication until the session has seen the virtual members removed. */
  get isPromotionPending(): boolean {
    const { session } = this.opened ?? {};
    return (
      session?.hasEndedReplication === true &&
      !(session.removed.aborted || this.context.signal.aborted)
    );
  }

  get isReady(): boolean {
    if (this.protection !== undefined)
      return this.protection.hasBase && this.protection.reserves.blocker === undefined;
    const { phase, destination, ha } = this.status();
    if (ha?.passive?.warm === true) return true;
    const isReplicating = (this.context.promotions.current?.phase ?? phase) === 'replicating';
    return (
      isReplicating && destination?.blocked === false && this.opened?.session.isSourceLost === false
    );
  }

  status(): ModeStatus {
    if (this.protection !== undefined) return this.protection.status;
    if (this.role === 'paused') return { phase: 'stopped' };
    if (this.role === 'entering-rehearsal') return { phase: 'starting' };
    const ha = this.ha && { ha: this.ha.status };
    if (this.opened !== undefined) {
      const { session, promotable } = this.opened;
      return { ...replicaStatus(session, describeFailoverBlocker(promotable.facts())), ...ha };
    }
    // If another instance's switchover has promoted the standby, the next direction is about to start.
    const isEnding = isSwitching(this.#options.state()) || this.context.signal.aborted;
    if (this.role === 'promoted' && !isEnding) return { phase: 'promoted' };
    if (this.#adoption !== undefined) {
      const { runner, waitingFor } = this.#adoption;
      return { phase: 'starting', adoption: { step: runner.step, waiting_for: waitingFor } };
    }
    // `seating` is the released name for joining the source.
    return { phase: this.role === 'passive' ? 'passive' : 'seating', ...ha };
  }

  /** Performs the `starting` role. */
  async open(): Promise<Outcome> {
    const { dataDir } = this.context.config;
    // An instance that was only told of this direction has no folder for it yet.
    await makeDirectory(dataDir.path);
    // An overwrite that is past its point of no return deletes the markers.
    const interrupted = this.purpose === 'replicate' && (await adoptionFile(dataDir).read());
    if (interrupted) return await this.#planAdoption(resumed(interrupted, this.context.config));
    if (this.purpose === 'replicate') {
      await markPromotionAfterDivergence(this.context, () => this.#openStandbyPeers());
      const markers = await readEndMarkers(dataDir);
      if (markers !== undefined) return { kind: 'end-marker', ...markers };
    }
    try {
      return await unlessDiverged(this.#options.state(), dataDir, () => this.#findClusters());
    } catch (error) {
      // The standby was replaced after it had been found to need no adoption.
      if (toSyncerError(error).code !== 'STANDBY_INDEPENDENT') throw error;
      this.#noteError(toSyncerError(error));
      return { kind: 'members-changed' };
    }
  }

  /** Performs the `adopting` role. */
  async adopt(): Promise<Outcome> {
    await this.#adoption?.run();
    this.#adoption = undefined;
    return { kind: 'adoption-ended' };
  }

  /** Performs the `rehearsing` role. */
  async rehearse(): Promise<Outcome> {
    await required(this.protection, "the rehearsal's record").run();
    return { kind: 'base-replaced' };
  }

  async close(): Promise<void> {
    using _source = this.#source;
    using _peers = this.#standbyPeers;
    if (this.#parts === undefined) return;
    const { storage } = this.#parts;
    await runThenClose(
      async () => await this.#instance?.close(),
      () => closeStorage(storage),
      this.context.logger,
    );
  }

  /** Combines what the instance has prepared with what the role needs. */
  sessionOptions(role: LeadingRole, { ha, ...start }: SessionStart): ReplicaSessionOptions {
    const { source, storage, standbyPeers } = this.parts;
    this.#needsSource = false;
    const handover = role === 'claiming' ? this.#options.start.handover : undefined;
    return {
      ...start,
      source,
      storage,
      standbyTls: standbyPeers.tls,
      connection:
        handover?.connection ??
        ha?.takeover?.connection ??
        this.#connect(start.cluster, ha?.describeInstance),
      gate: ha?.feed ?? OPEN_GATE,
      leadForLogin: (members, usedId, signal) => work =>
        whileLeading(this.context, { members, usedId, peers: standbyPeers, signal }, best =>
          work(best.client),
        ),
      isOffline: isOffline(role),
      beforeSource: handover && (session => handover.lead(session, ha?.describeInstance)),
      election: {
        claim: handover?.claim,
        holdsTakeover: () => ha?.takeover?.isHeld === true,
        confirmYield: ha?.confirmYield,
      },
      onRecord: handover?.onRecord,
      undo: () => this.#options.records.store.record.undo,
    };
  }

  async #planAdoption(record: AdoptionRecord): Promise<Outcome> {
    const { context } = this;
    this.#adoption = new Adoption(context, record, await this.#openStandbyPeers(), context.signal);
    return { kind: 'adoption-due' };
  }

  async #openStandbyPeers(): Promise<PeerClient> {
    const { config, logger } = this.context;
    this.#standbyPeers ??= await openPeerClient(
      standbyPeerSettings(config),
      logger,
      this.#noteError,
    );
    return this.#standbyPeers;
  }

  readonly #noteError = (error: SyncerError): void => void this.context.errors.record(error);

  async #findSourceId(): Promise<bigint> {
    const { context } = this;
    const { signal } = context;
    this.#hint = new PromotedHint(context, () => orAborted(isDestinationPrimary(context), signal));
    const identify = async (): Promise<IdentifiedSource> => {
      await this.#options.records.recoverDirection(signal);
      try {
        return await identifyRaftSource(context);
      } catch (error) {
        const fenced = this.#hint?.refusal && (await orAborted(findFencedSource(context), signal));
        if (!fenced) throw error;
        return { clusterId: fenced.clusterId, memberIds: fenced.members.map(({ id }) => id) };
      }
    };
    const sourceId = await findClusterId(context, identify, this.#hint, signal);
    this.#hint = undefined;
    return sourceId;
  }

  async #findClusters(): Promise<Outcome> {
    const { context, purpose, promoter } = this;
    const { config, signal } = context;
    const { start, instances, records, state, dispatch } = this.#options;
    const { planned, logStart } = start;
    const askInstances = async (): Promise<void> => await records.sync?.ask();
    this.#source ??= await openSource(context, this.#noteError);
    const peers = await this.#openStandbyPeers();
    const { tls } = peers;

    // A switchover's promotion is completed in any case, because its source is fenced for good.
    if (purpose === 'replicate') await dropLostPromotion(context, peers.http, signal);
    const summary = await readRecordSummary(config.dataDir.standby);
    // Under --ha, the record may still arrive from another instance.
    this.#needsSource = summary === undefined && !config.ha;
    const sourceId = planned?.learner.clusterId ?? (await this.#findSourceId());
    const hasEndedReplication = summary?.endReason !== undefined;
    const mayAdopt = config.managesStandby && purpose === 'replicate';
    const find = (): Promise<StandbyCluster> =>
      findStandby(context, { tls, sourceId, hasEndedReplication, mayAdopt, signal });
    const known = planned?.cluster ?? (mayAdopt ? undefined : await find());
    if (known === undefined || (purpose === 'replicate' && isReserved(known))) {
      const locate = (): Promise<void> => records.locateStandby();
      const recoverDirection = (): Promise<void> => records.recoverDirection(signal);
      const isOtherFailingBack = (): boolean => records.sync?.isOtherFailingBack === true;
      const found = { source: this.#source, sourceId, peers, instances, locate, askInstances };
      const adoption = await findAdoption(context, {
        ...found,
        recoverDirection,
        isOtherFailingBack,
      });
      if (adoption !== undefined) return await this.#planAdoption(adoption);
    }
    const cluster = known ?? (await find());
    if (await eraseImportedRehearsal(config.dataDir)) return { kind: 'members-changed' };
    const storage = await openLearnerStorage(context, sourceId);
    this.#parts = {
      source: this.#source,
      sourceId,
      storage,
      standbyPeers: peers,
      askInstances,
      cluster,
      // A failback leaves out the instances that do not respond.
      mayEnrol: config.managesStandby || records.store.record.count > 0,
      start,
      promoter,
      state,
      dispatch,
      opened: () => this.opened,
    };
    if (logStart !== undefined && storage.log.lastIndex === 0) await storage.log.reset(logStart);

    const identity = await config.dataDir.identity.read();
    this.#instance =
      config.ha && needsPassiveInstances(purpose)
        ? new HaInstance(context, this.#parts, instances)
        : new SingleInstance(context, this.#parts, summary, identity);
    const canFinishPromotion = hasEndedReplication && identity !== undefined;
    return { kind: 'found', purpose, canFinishPromotion };
  }

  #connect(
    cluster: StandbyCluster,
    describeInstance: (() => InstanceInfo) | undefined,
  ): StandbyConnection {
    const { config } = this.context;
    const { http, tls } = this.parts.standbyPeers;
    return new StandbyConnection(this.context, {
      cluster,
      describeInstance,
      isLeaderElsewhere: config.ha && !isOwn(cluster.virtual[0], standbyAdvertiseUrls(config)),
      listenUrls: config.standbyListenPeerUrls,
      http,
      tls,
    });
  }
}
