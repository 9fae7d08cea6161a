import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { makeDirectory, removeFile } from '../../base/util/files.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { type Permit, requestPermit, requirePermit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import { downloadSnapshot, snapshotEvidence } from '../../old-source/save.ts';
import { timestampOf } from '../../storage/data-dir/data-dir.ts';
import { SNAPSHOT_FILE, writeSummary } from '../../storage/saves/summary.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { formatId } from '../../transport/peer-http.ts';
import { type FencedMember, RunningCluster } from '../virtual-members/running-cluster.ts';
import { type Contents, describeContents, findWatcherBlocker } from '../core/adoption-guards.ts';
import { type Operation, StepRunner } from '../../server/operations/step-runner.ts';
import type { AdoptionStep } from '../core/steps.ts';
import { saveV2Keys, V2_KEYS_FILE } from '../failback/v2-keys.ts';
import { countWatchers } from '../peer/client-ports.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { type AdoptionRecord, adoptionFile } from '../records/adoption-record.ts';
import { allowSeeding } from '../seeding/allow-seeding.ts';
import { contentsOf, logInAtDestination } from './destination.ts';
import { readResumedEvidence } from './evidence.ts';
import { type SaveData, saveStandby } from './former-standby.ts';
import { removeOwnLearners } from './own-learners.ts';
import { refuse, waitingFor } from './refusals.ts';
import { findRehearsalData } from './rehearsal-data.ts';
import { type Reservation, reserve } from './reservation.ts';

/** How often a rollback checks that no other process has taken the cluster since. */
const RECHECK_MS = 10_000;

type Steps = Operation<AdoptionStep>;

/**
 * Makes the destination a standby that the next session may seed. None of the steps changes its
 * data, or adds a learner to the source.
 */
export class Adoption implements Steps {
  readonly reversibleSteps: Steps['reversibleSteps'];
  readonly finalSteps: Steps['finalSteps'] = [{ name: 'preparing', run: () => this.#prepare() }];
  readonly afterCrash: Steps['afterCrash'];
  readonly runner: StepRunner<AdoptionStep>;
  /** The folder for the destination's data. */
  readonly #folder: string;
  readonly #sourceRevision: number;
  readonly #context: Context;
  readonly #peers: PeerClient;
  readonly #halt: AbortSignal;
  readonly #cluster: RunningCluster;
  #record: AdoptionRecord;
  #fenced: FencedMember | undefined;
  #reserved: Permit<'reservation'> | undefined;
  #replaceable: Permit<'adopted-data' | 'resumed-adoption'> | undefined;

  /**
   * @param halt aborted when this process must stop working on the adoption
   * @param sourceRevision as of the plan, if this process has made it
   */
  constructor(
    context: Context,
    record: AdoptionRecord,
    peers: PeerClient,
    halt: AbortSignal,
    sourceRevision = Number.POSITIVE_INFINITY,
  ) {
    const { config } = context;
    const { http, tls: peerTls } = peers;
    this.#context = context;
    this.#record = record;
    this.#peers = peers;
    this.#halt = halt;
    this.#cluster = new RunningCluster('the new standby', context, { ...record, http, peerTls });
    const startedAt = new Date(record.startedMs);
    const earlier = config.dataDir.overwrittenFolder(startedAt);
    this.#folder = existsSync(earlier)
      ? earlier
      : join(config.dataDir.saves, timestampOf(startedAt));
    this.#sourceRevision = sourceRevision;
    // The operator has confirmed what a command found then, not what `run` may find much later.
    this.afterCrash = record.kind === 'automatic' ? 'start-again' : 'roll-back';
    this.reversibleSteps = this.#stepsFor(record);
    this.runner = new StepRunner(this, record.step, () => undefined);
  }

  /** The snapshot that an overwrite keeps. */
  get saved(): string | undefined {
    const saves = this.reversibleSteps.some(({ name }) => name === 'saving');
    return saves ? join(this.#folder, SNAPSHOT_FILE) : undefined;
  }

  get waitingFor(): string | undefined {
    return this.#cluster.waitingFor();
  }

  /**
   * Returns false if an earlier process's adoption was rolled back or is outdated, or another one has
   * the cluster. Throws ADOPTION_FAILED after any other rollback.
   */
  async run(): Promise<boolean> {
    using _ = this.#cluster;
    if (await this.#dropIfOutdated()) return false;
    if ((await this.runner.run(this.#halt)) === 'completed') return true;
    const { failure } = this.runner;
    if (failure === undefined || toSyncerError(failure).code === 'ADOPTION_WAITING') return false;
    const text = `the adoption was rolled back, and the cluster has its data: ${errorText(failure)}`;
    throw new SyncerError('ADOPTION_FAILED', text, {}, { cause: failure });
  }

  /** What the directory knows about an earlier cluster at these addresses no longer holds. */
  async open(): Promise<void> {
    const { dataDir } = this.#context.config;
    await makeDirectory(dataDir.path);
    if (this.#record.step !== undefined) return;
    if (this.#record.kind === 'automatic') await removeFile(dataDir.standby);
    await dataDir.standbySaved.remove();
  }

  async record(step: AdoptionStep | 'rolling-back'): Promise<void> {
    const { config, logger } = this.#context;
    await adoptionFile(config.dataDir).write({ ...this.#record, step });
    logger.info({ step, cluster_id: formatId(this.#record.cluster.clusterId) }, 'adoption');
  }

  /** A standby may already be named after the new source, so that `run` would seed it. */
  async discard(): Promise<void> {
    if (this.#record.kind === 'reseed') return;
    await rm(this.#folder, { recursive: true, force: true });
  }

  /** The reservation is decided first, because its proposal could otherwise take effect later. */
  async rollBack(): Promise<void> {
    if (this.#record.kind === 'reseed') return;
    const { config, logger } = this.#context;
    for (;;) {
      const until = withTimeout(this.#halt, RECHECK_MS);
      try {
        this.#cluster.waitingFor = () => 'the members of the new standby';
        if ((await this.#reserve(until)) !== 'lost') await this.#cluster.release(until);
        return;
      } catch (error) {
        if (this.#halt.aborted || !until.aborted) throw error;
        logger.warn(
          `the rollback is waiting for ${this.waitingFor}. If that cluster is gone for good, stop etcd-syncer and delete ${config.dataDir.adoption}`,
        );
      }
    }
  }

  async finish(): Promise<void> {
    await adoptionFile(this.#context.config.dataDir).remove();
  }

  /**
   * The earlier steps check the reservation themselves. Unlike a rollback, this keeps the saved data,
   * which may be the only copy. A silent cluster is left to the guard before the seeding.
   */
  async #dropIfOutdated(): Promise<boolean> {
    const [context, record] = [this.#context, this.#record];
    if (record.step !== 'preparing') return false;
    const evidence = await readResumedEvidence(context, record, this.#peers.http, this.#halt);
    const { permit, objection } = requestPermit(evidence, true);
    this.#replaceable = permit;
    if (objection === undefined) return false;
    context.logger.warn({ reason: objection.reason }, 'dropping an outdated adoption');
    await context.config.dataDir.standbySaved.remove();
    await this.finish();
    return true;
  }

  #stepsFor(record: AdoptionRecord): Steps['reversibleSteps'] {
    const [context, peers, cluster] = [this.#context, this.#peers, this.#cluster];
    if (record.kind === 'reseed')
      return [
        {
          name: 'saving',
          run: signal => saveStandby(context, record, { peers, signal }, this.#save),
        },
      ];
    const onFenced = (work: SaveData) => (signal: AbortSignal) =>
      work(required(this.#fenced, 'the fenced member'), cluster.clientPorts, signal);
    return [
      { name: 'reserving', run: signal => this.#requireReservation(signal) },
      { name: 'adopting', run: signal => this.#adopt(signal) },
      { name: 'fencing', run: signal => this.#fence(signal) },
      record.kind === 'overwrite'
        ? { name: 'saving', run: onFenced(this.#save) }
        : { name: 'checking', run: onFenced(this.#requireEmpty) },
    ];
  }

  #reserve(signal: AbortSignal): Promise<Reservation> {
    const { cluster } = this.#record;
    const ports = new PeerPorts(this.#peers.http, cluster.clusterId, this.#context.logger);
    // The guards have run only for a new plan.
    return reserve(ports, cluster, { mayPropose: this.#record.step === undefined, signal });
  }

  async #requireReservation(signal: AbortSignal): Promise<void> {
    const what = (): string => 'the new standby to add the first virtual member';
    const reservation = await this.#cluster.within(what, signal, until => this.#reserve(until));
    const evidence = { kind: 'reservation', isHeld: reservation === 'held' } as const;
    this.#reserved = requirePermit(evidence, ({ reason }) => waitingFor(reason));
  }

  async #adopt(signal: AbortSignal): Promise<void> {
    const { http, tls: peerTls } = this.#peers;
    const options = { members: this.#record.cluster.real, http, peerTls };
    await this.#cluster.addVirtualMembers(signal);
    await this.#cluster.logIn(() => logInAtDestination(this.#context, options), signal);
  }

  async #fence(signal: AbortSignal): Promise<void> {
    this.#fenced = await this.#cluster.fence(required(this.#reserved, 'the reservation'), signal);
  }

  readonly #requireEmpty: SaveData = async (from, ports, signal) => {
    await using snapshot = await this.#download(from, signal);
    this.#permitSeeding(await contentsOf(snapshot, from.client, ports, signal), false);
    await this.discard();
  };

  readonly #save: SaveData = async (from, ports, signal) => {
    refuse(findWatcherBlocker(await countWatchers(ports)));
    await using snapshot = await this.#download(from, signal);
    await saveV2Keys(join(this.#folder, V2_KEYS_FILE), ports, signal);
    const { revision } = snapshot.meta;
    const common = Math.min(revision, this.#sourceRevision);
    const { clusterId } = this.#record.cluster;
    const rehearsal = await findRehearsalData(this.#context.config, snapshot, clusterId, signal);
    await writeSummary({
      folder: this.#folder,
      kind: 'overwrite',
      ...rehearsal,
      reason: '`adopt --overwrite` has replaced this data',
      cluster_id: formatId(clusterId),
      primary_id: formatId(this.#record.sourceId),
      primary_revision: common,
      evidence: snapshotEvidence(common, this.#sourceRevision),
      common_revision: common,
      revision,
      changes: 0,
    });
    this.#permitSeeding(await contentsOf(snapshot, from.client, ports, signal), true);
  };

  #permitSeeding(found: Contents, isSaved: boolean): void {
    const evidence = { kind: 'adopted-data', contents: describeContents(found), isSaved } as const;
    const { permit, objection } = requestPermit(evidence);
    refuse(
      objection &&
        `${objection.reason}: a client wrote to it during the adoption, or the data directory of an overwrite is lost`,
    );
    this.#replaceable = permit;
  }

  async #download(from: Parameters<SaveData>[0], signal: AbortSignal): Promise<SnapshotFile> {
    await makeDirectory(dirname(this.#folder));
    const named = { ...from, name: from.member.name };
    const policy = transferPolicyOf(this.#context);
    const snapshot = await downloadSnapshot({ from: named, policy, folder: this.#folder, signal });
    this.#record = { ...this.#record, revision: snapshot.meta.revision };
    return snapshot;
  }

  /** A command starts again from nothing, because the local log may be of another history or mode. */
  async #prepare(): Promise<undefined> {
    const { dataDir } = this.#context.config;
    const { kind, sourceId, revision } = this.#record;
    if (kind !== 'automatic') {
      // The session replaces a learner whose log is lost.
      await removeOwnLearners(this.#context, sourceId).catch((error: unknown) =>
        this.#context.logger.warn({ reason: errorText(error) }, 'could not remove the old learner'),
      );
      await dataDir.clear();
    }
    const permit = required(this.#replaceable, 'the permit');
    await allowSeeding(permit, dataDir, required(revision, 'the checked revision'));
  }
}
