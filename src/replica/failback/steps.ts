import { rm } from 'node:fs/promises';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { pause } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { retry } from '../../base/util/retry.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { SavedData } from '../../status/switchover-status.ts';
import type { FencedMember } from '../virtual-members/running-cluster.ts';
import { failbackRefused } from '../core/admission.ts';
import { termBefore } from '../core/claim.ts';
import type { Operation, OperationOutcome } from '../../server/operations/step-runner.ts';
import type { FailbackStep } from '../core/steps.ts';
import type { ReportedOperation } from '../../server/operations/attempt.ts';
import type { OperationHost } from '../operation/host.ts';
import { awaitSeeded } from '../peer/catching-up.ts';
import { openPeerClient, type PeerClient, sourcePeerSettings } from '../peer/peer-client.ts';
import { readGrace } from '../records/promotion-facts.ts';
import type {
  PendingFailback,
  SwitchoverPlan,
  SwitchoverRecord,
} from '../records/switchover-record.ts';
import { allowSeeding } from '../seeding/allow-seeding.ts';
import { guardFailback, guardPromotedData } from './evidence.ts';
import { OldSource } from './old-source.ts';
import { saveFencedSource } from './save.ts';

const POLL_MS = 100;

interface FailbackOptions {
  readonly pending: PendingFailback;
  /** The folder for the old source's data. */
  readonly folder: string;
  /** Aborted when this process must stop working on the failback. */
  readonly halt: AbortSignal;
}

/**
 * Makes the old source the standby of the promoted cluster. Its data is untouched until `seeding`,
 * whose record also reverses the direction.
 */
export class FailbackSteps implements ReportedOperation<FailbackStep> {
  readonly name = 'failback';
  readonly failureCode = 'FAILBACK_FAILED';
  readonly reversibleSteps: Operation<FailbackStep>['reversibleSteps'] = [
    { name: 'adopting', run: signal => this.#adopt(signal) },
    { name: 'fencing', run: signal => this.#fence(signal) },
    { name: 'saving', run: signal => this.#save(signal) },
  ];
  readonly finalSteps: Operation<FailbackStep>['finalSteps'] = [
    { name: 'seeding', run: () => this.#seed() },
  ];
  /** The later steps need a login, and that needs the leader that the adoption restores. */
  readonly afterCrash = 'start-again';

  readonly plan: SwitchoverPlan;
  readonly startedAt: Date;
  waitingFor: () => string | undefined = () => this.#opened?.source.waitingFor();
  /** See `awaitSeeded`. */
  warning: string | undefined;
  absentInstances: readonly string[] = [];
  readonly #host: OperationHost;
  readonly #options: FailbackOptions;
  readonly #logger: Logger;
  #opened: { readonly source: OldSource; readonly peers: PeerClient } | undefined;
  #fenced: FencedMember | undefined;
  #saved: SavedData | undefined;
  #permit: Permit<'failback'> | undefined;
  /** True if the cluster was refused before this process changed it, and must be left alone. */
  #isOvertaken = false;

  constructor(host: OperationHost, options: FailbackOptions) {
    const { plan, startedMs, saved } = options.pending;
    this.#host = host;
    this.#options = options;
    this.#logger = host.store.current.logger;
    this.plan = plan;
    this.startedAt = new Date(startedMs);
    this.#saved = saved;
  }

  get saved(): SavedData | undefined {
    return this.#saved;
  }

  async open(): Promise<void> {
    if (this.#options.pending.step === 'seeding') return;
    await this.#host.dispatch({ kind: 'failback-began' });
    const context = this.#host.store.current;
    const peers = await openPeerClient(sourcePeerSettings(context.config), context.logger);
    this.#opened = { peers, source: new OldSource(context, this.plan, peers.http, peers.tls) };
  }

  async record(step: PendingFailback['step']): Promise<void> {
    const { store } = this.#host;
    const failback = { ...this.#options.pending, step };
    if (store.record.failback?.step !== step) {
      await store.write(
        step === 'seeding'
          ? {
              ...store.reversedBy(this.plan),
              failback: { ...failback, saved: this.#saved },
              grace: await readGrace(store.current),
            }
          : { ...store.record, failback },
      );
    }
    this.#logger.info({ step }, 'failback');
  }

  async discard(): Promise<void> {
    this.#saved = undefined;
    // The cluster may no longer have what an earlier process has saved.
    if (this.#isOvertaken) return;
    await rm(this.#options.folder, { recursive: true, force: true });
  }

  async rollBack(): Promise<void> {
    const { halt } = this.#options;
    const isOwn = !(this.#isOvertaken || wasFenced(this.#host.store.record, this.plan));
    if (isOwn && !(await this.#source.isSeeded(halt))) await this.#source.release(halt);
    await this.close();
  }

  async finish(outcome: OperationOutcome): Promise<void> {
    const { store, sync } = this.#host;
    await store.write({ ...store.record, failback: undefined });
    if (outcome === 'rolled-back') return;
    this.waitingFor = () => 'the other instances to follow in the new direction';
    this.absentInstances = (await sync?.announce(this.#options.halt)) ?? [];
  }

  /** Leaves an adopted cluster without a quorum. */
  async close(): Promise<void> {
    this.#opened?.source[Symbol.dispose]();
    this.#opened?.peers[Symbol.dispose]();
    this.#opened = undefined;
  }

  logCompletion(): void {
    const clients = this.#saved?.watches_continue ? 'writers' : 'clients';
    this.#logger.info(this.#saved, `failback complete; restart the old primary's ${clients}`);
  }

  logInterruption(): void {
    this.#logger.warn('the failback is unfinished, and resumes at the next start');
  }

  get #source(): OldSource {
    return required(this.#opened, 'the connection to the old primary').source;
  }

  /** A resumed failback may be of any age. The guard needs a leader, which only adopting may restore. */
  async #adopt(signal: AbortSignal): Promise<void> {
    await this.#refuseSeeded(signal);
    if (await this.#source.isUntouched())
      await this.#guard(signal).catch((error: unknown) => {
        this.#isOvertaken = toSyncerError(error).code === 'FAILBACK_REFUSED';
        throw error;
      });
    await this.#source.adopt(signal);
    this.#permit = await this.#guard(signal);
  }

  /** An overtaken switchover may have seeded the old source, which this failback then has to repeat. */
  async #refuseSeeded(signal: AbortSignal): Promise<void> {
    if (wasFenced(this.#host.store.record, this.plan)) return;
    this.#isOvertaken = await this.#source.within(
      () => 'a member of the old primary to respond',
      signal,
      until => this.#source.isSeeded(until),
    );
    if (this.#isOvertaken) throw failbackRefused('the old primary has become the standby already');
  }

  async #guard(until: AbortSignal): Promise<Permit<'failback'>> {
    const { plan } = this;
    const { store } = this.#host;
    const knownTerm = store.record.pending ? undefined : termBefore(plan.termLimit);
    const target = { plan, nextConfig: store.after(plan).config, knownTerm };
    return await this.#verify(
      'the old primary and the promoted cluster to show which is the primary',
      until,
      signal => guardFailback(store.current, { ...target, signal }),
    );
  }

  async #verify<P>(
    waitingFor: string,
    until: AbortSignal,
    guard: (signal: AbortSignal) => Promise<P>,
  ): Promise<P> {
    const ask = (signal: AbortSignal): Promise<P> =>
      retry(() => guard(signal), {
        logger: this.#logger,
        signal,
        what: 'read the roles of the clusters',
        maxDelayMs: 500,
      });
    return await this.#source.within(() => waitingFor, until, ask);
  }

  async #fence(signal: AbortSignal): Promise<void> {
    this.#fenced = await this.#source.fence(required(this.#permit, 'the permit'), signal);
  }

  async #save(signal: AbortSignal): Promise<void> {
    const { pending, folder } = this.#options;
    const next = this.#host.store.after(this.plan);
    const saved = await saveFencedSource(next, {
      config: this.#host.store.current.config,
      from: required(this.#fenced, 'the fenced member'),
      sourceId: this.plan.source.clusterId,
      folder,
      commonRevision: pending.commonRevision,
      cluster: this.plan.standby,
      ports: this.#source.clientPorts,
      signal,
    });
    // The promoted cluster may have been erased since the plan.
    const target = { plan: this.plan, nextConfig: next.config };
    const permit = await this.#verify(
      'the promoted cluster to show that it still has its data',
      signal,
      signal =>
        guardPromotedData(this.#host.store.current, { ...target, signal }, pending.commonRevision),
    );
    const { dataDir } = next.config;
    await rm(dataDir.path, { recursive: true, force: true });
    await makeDirectory(dataDir.path);
    await allowSeeding(permit, dataDir, saved.revision);
    this.#saved = saved;
  }

  async #seed(): Promise<undefined> {
    await this.close();
    this.waitingFor = () => "a majority of the old primary's members to install a snapshot";
    await this.#host.dispatch({ kind: 'failback-reversed' });
    // ../seeding/snapshot-supply.ts deletes the file.
    const { standbySaved } = this.#host.store.current.config.dataDir;
    while ((await standbySaved.read()) !== undefined) {
      // A failover from another host has overtaken this failback, so no snapshot will be sent.
      if (this.#host.isPromoted) {
        this.warning = 'the old primary has been promoted since, so it is no standby';
        await standbySaved.remove();
        return;
      }
      await pause(POLL_MS, this.#options.halt);
    }
    this.waitingFor = () => "the old primary's members to load their snapshot";
    this.warning = await awaitSeeded(
      this.#host.store.current,
      this.plan.source,
      this.#options.halt,
    );
  }
}

/** True if the plan reuses the virtual members of a switchover that a failover has overtaken. */
export function wasFenced({ pending }: SwitchoverRecord, { source }: SwitchoverPlan): boolean {
  const earlier = pending?.plan.source.virtual ?? [];
  return source.virtual.some(({ id }) => earlier.some(member => member.id === id));
}
