import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { type ProgressSampler, whileAdvancing } from '../../base/util/while-advancing.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import { APPLIED_METRIC, COMMITTED_METRIC, REVISION_METRIC } from '../../etcd/client/catch-up.ts';
import { readUnlessBusy } from '../peer/applied-metrics.ts';
import { catchUpProgress } from '../peer/catching-up.ts';
import type { ClientPort, ClientPortsOptions } from '../peer/client-ports.ts';
import { Adopter, type AdopterOptions } from './adopter.ts';
import type { MemberClient, MemberClients } from './member-clients.ts';

/** Timeout for each wait while no member is catching up. After a restart, the first one includes an election. */
export const TIMEOUT_MS = 30_000;
/** A member that has started without a leader tries every 7 s to begin serving clients. */
const START_TIMEOUT_MS = 10_000;
const POLL_MS = 100;

/** A member of the fenced cluster, which has applied every entry that it knows to be committed. */
export interface FencedMember extends MemberClient {
  readonly revision: number;
  readonly applied: number;
}

/**
 * Adopts and fences a cluster in which etcd-syncer has no learner that knows the log. It only silences
 * the neutral members (core/adoption.ts), and waits until the leader has stepped down for lack of a
 * quorum.
 */
export class RunningCluster implements Disposable {
  /** What the current step is waiting for, for an operator. */
  waitingFor: () => string | undefined = () => undefined;
  readonly adopter: Adopter;
  readonly #name: string;
  readonly #logger: Logger;
  readonly #progress: ProgressSampler;
  #clients: MemberClients | undefined;

  /** @param name what messages call the cluster */
  constructor(
    name: string,
    context: Context,
    options: Omit<AdopterOptions & ClientPortsOptions, 'logger' | 'members'>,
  ) {
    this.adopter = new Adopter({ ...options, logger: context.logger });
    this.#name = name;
    this.#logger = context.logger;
    this.#progress = catchUpProgress(context, { ...options, members: options.cluster.real });
  }

  /** One for each member, after `logIn`. */
  get clients(): readonly MemberClient[] {
    return this.#clients?.all ?? [];
  }

  get clientPorts(): readonly ClientPort[] {
    return this.clients.map(({ port }) => port);
  }

  async addVirtualMembers(signal: AbortSignal): Promise<void> {
    await this.within(
      () => `${this.#name} to add the virtual members: ${this.adopter.summary}`,
      signal,
      until => this.adopter.adopt(until).then(() => this.adopter.makeAdoptionDurable(until)),
    );
  }

  /** Call this before `fence`, because a login needs a leader. */
  async logIn(open: () => Promise<MemberClients>, signal: AbortSignal): Promise<void> {
    this.waitingFor = () => `a login at each member of ${this.#name}`;
    this.#clients = await logInOnceStarted(open, this.#logger, signal);
  }

  /** Returns the member that has applied the most, and therefore has every acknowledged write. */
  async fence(
    _: Permit<'reservation' | 'undo' | 'failback'>,
    signal: AbortSignal,
  ): Promise<FencedMember> {
    this.adopter.isSilent = true;
    const fenced = await this.within(
      () => `every member of ${this.#name} to lose its leader`,
      signal,
      until => this.#untilLeaderless(until),
    );
    // The leader may have committed a removal that an interrupted rollback had left in the log.
    await this.within(
      () => `${this.#name} to list the virtual members: ${this.adopter.summary}`,
      signal,
      until => this.adopter.adopt(until),
    );
    this.waitingFor = () => undefined;
    return fenced.reduce((a, b) =>
      (b.revision - a.revision || b.applied - a.applied) > 0 ? b : a,
    );
  }

  /** Lifts the fence, and resolves once the members have a leader. */
  async unfence(signal: AbortSignal): Promise<void> {
    this.adopter.isSilent = false;
    await this.within(
      () => `${this.#name} to elect a leader`,
      signal,
      until => this.adopter.makeAdoptionDurable(until),
    );
  }

  /** Lifts the fence and removes the virtual members. Waits for as long as it takes. */
  async release(signal: AbortSignal): Promise<void> {
    this.waitingFor = () => `${this.#name} to remove the virtual members: ${this.adopter.summary}`;
    this.adopter.isSilent = false;
    await this.adopter.release(signal);
  }

  /** Runs one wait of a step with a timeout. */
  async within<T>(
    waitingFor: () => string,
    signal: AbortSignal,
    work: (until: AbortSignal) => Promise<T>,
  ): Promise<T> {
    this.waitingFor = waitingFor;
    const stalled = (): Error =>
      new SyncerError('STANDBY_UNREACHABLE', `timed out waiting for ${waitingFor()}`);
    const progress = this.#progress;
    return await whileAdvancing({ progress, stallMs: TIMEOUT_MS, stalled, signal }, work);
  }

  /** Leaves an adopted cluster without a quorum. */
  [Symbol.dispose](): void {
    this.adopter.stop();
    this.#clients?.[Symbol.dispose]();
  }

  /** Requires two equal readings, because the members cannot be read at the same instant. */
  async #untilLeaderless(signal: AbortSignal): Promise<readonly FencedMember[]> {
    const { clients } = this;
    for (let previous = ''; ; await pause(POLL_MS, signal)) {
      const readings = await Promise.all(clients.map(readIfFenced));
      const fenced = readings.filter(reading => reading !== undefined);
      const current = fenced.map(({ applied, revision }) => `${applied} ${revision}`).join();
      if (fenced.length === clients.length && current === previous) return fenced;
      previous = current;
    }
  }
}

/** Repeats `open` for as long as members may need to start serving under their new leader. */
export async function logInOnceStarted(
  open: () => Promise<MemberClients>,
  logger: Logger,
  signal: AbortSignal,
): Promise<MemberClients> {
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  return await retry(open, {
    logger,
    signal,
    what: 'log in at each member',
    maxDelayMs: 500,
    isPermanent: () => performance.now() >= deadlineMs,
  });
}

async function readIfFenced(member: MemberClient): Promise<FencedMember | undefined> {
  const metrics = await readUnlessBusy(member.port);
  if (metrics === undefined) return undefined;
  const read = (name: string): number => {
    const value = metrics.value(name);
    if (value !== undefined) return value;
    throw new SyncerError(
      'STANDBY_UNREACHABLE',
      `/metrics of ${member.member.name} has no ${name}`,
    );
  };
  const applied = read(APPLIED_METRIC);
  const isApplying = applied < read(COMMITTED_METRIC);
  if (isApplying || read('etcd_server_has_leader') !== 0) return undefined;
  return { ...member, applied, revision: read(REVISION_METRIC) };
}
