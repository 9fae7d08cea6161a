import { toSyncerError } from '../../../src/base/errors/errors.ts';
import { call } from '../../../src/base/http/client.ts';
import type { SuggestedCommand } from '../../kit/suggested-commands.ts';
import { ADMIN_TOKEN } from '../edge/unused.ts';
import { DATA_DIR, type Instance, recordOn } from './instance.ts';
import { isHalfPromoted, writesOf } from './invariants.ts';
import { insist, STANDBY_ONLY } from './recovery.ts';
import type { Cluster, World } from './world.ts';

const REQUEST_TIMEOUT_MS = 20_000;
const RETRY_MS = 500;
/** Longer than the longest backoff in etcd-syncer. */
export const RECOVERY_MS = 75_000;

/** Does what an operator would, through the instances' HTTP ports. */
export class Operator {
  /** True if `converge` takes a promotion back, instead of failing back. */
  undoesPromotions = false;
  /** True if failovers and rehearsals use --skip-compaction. */
  skipsCompaction = false;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get instances(): readonly Instance[] {
    return this.#world.instances.filter(({ isAbsent }) => !isAbsent);
  }

  /** The active instance or, if there is none, any. */
  get active(): Instance {
    const { instances } = this;
    const { dice } = this.#world;
    const active = instances.filter(
      ({ status }) => status && (status.ha?.role ?? 'writer') === 'writer',
    );
    return dice.pick(active.length > 0 ? active : instances);
  }

  /** True while a data directory records an unfinished operation, or a rehearsal. */
  get isBusy(): boolean {
    const records = this.instances.map(({ disk }) => recordOn(disk));
    return records.some(({ pending, failback, undo }) => pending ?? failback ?? undo?.promotion);
  }

  /** Each request returns true if it was accepted. */
  switchOver(instance = this.active): Promise<boolean> {
    return this.#post(instance, 'switchover', { from: this.#sourceOf(instance).id.toString(16) });
  }

  abort(instance: Instance): Promise<boolean> {
    this.#world.note('abort', instance);
    const operation = recordOn(instance.disk).failback === undefined ? 'switchover' : 'failback';
    return this.#post(instance, `${operation}/abort`, {});
  }

  failOver(instance = this.active): Promise<boolean> {
    this.#world.invariants.promotionRequested(instance, this.#sourceOf(instance));
    return this.#post(instance, 'promote', this.#failover);
  }

  rehearse(instance = this.active): Promise<boolean> {
    this.#world.invariants.rehearsalRequested();
    return this.#post(instance, 'promote', { ...this.#failover, rehearsal: true });
  }

  /** Stops the standby's watching clients first, if they must stop. */
  undo(instance: Instance): Promise<boolean> {
    const standby = this.#world.otherThan(this.#sourceOf(instance));
    standby.hasWatches &&= this.skipsCompaction;
    return this.#post(instance, 'promote/undo', { overwrite: standby.id.toString(16) });
  }

  failBack(instance: Instance): Promise<boolean> {
    const overwrite = this.#sourceOf(instance).id.toString(16);
    return this.#post(instance, 'failback', { overwrite });
  }

  obey(instance: Instance, command: SuggestedCommand): Promise<boolean> {
    this.#world.note(`suggested: ${command}`, instance);
    if (command === 'failback') return this.failBack(instance);
    return command === 'promote --undo' ? this.undo(instance) : this.failOver(instance);
  }

  /** Waits until one cluster follows the other, and fails back if the standby has been promoted. */
  async converge(): Promise<void> {
    const problem = await this.tryToConverge(RECOVERY_MS);
    if (problem !== undefined) throw new Error(`no convergence: ${problem}`);
  }

  /** Like `converge`, but returns what is still wrong after the timeout. */
  async tryToConverge(timeoutMs: number): Promise<string | undefined> {
    const world = this.#world;
    const isHealthy = (): boolean => this.#findProblem() === undefined;
    for (const deadlineMs = world.now + timeoutMs; world.now < deadlineMs;) {
      await this.finishWithoutSnapshot();
      await this.#finishHalfPromotion();
      await this.#failBackIfPromoted();
      await this.#confirmCleanup();
      if (!((await world.until(isHealthy, RETRY_MS)) && (await this.#probe()) && isHealthy()))
        continue;
      world.invariants.converged();
      this.undoesPromotions = false;
      world.note('converged');
      return undefined;
    }
    return this.#findProblem() ?? 'writes do not reach every member';
  }

  /** After a takeover, restarted members have no quorum to serve the failover's snapshot again. */
  async finishWithoutSnapshot(): Promise<void> {
    const world = this.#world;
    const stalled = this.instances.find(lacksResetSnapshot);
    if (stalled === undefined) return;
    const standby = world.otherThan(this.#sourceOf(stalled));
    if (standby.members.every(({ requests }) => requests.hasPublished)) return;
    world.note('stopped for lack of the snapshot', stalled);
    const enabled = this.instances.filter(({ isDisabled }) => !isDisabled);
    for (const instance of enabled) {
      instance.isDisabled = true;
      if (instance.isUp) instance.crash();
    }
    await insist(world, STANDBY_ONLY, standby);
    for (const instance of enabled) {
      instance.isDisabled = false;
      instance.start();
    }
  }

  async #finishHalfPromotion(): Promise<void> {
    const world = this.#world;
    for (const instance of world.instances.filter(({ exitError }) => isHalfPromoted(exitError))) {
      instance.exitError = undefined;
      if (this.isBusy) await insist(world, STANDBY_ONLY, world.otherThan(this.#sourceOf(instance)));
    }
  }

  async #confirmCleanup(): Promise<void> {
    for (const instance of this.instances)
      if (instance.status?.replica?.write_hold)
        await this.#post(instance, 'promote/undo/confirm', {});
  }

  async #failBackIfPromoted(): Promise<void> {
    const { instances } = this;
    const { dice } = this.#world;
    if (instances.some(({ disk }) => recordOn(disk).failback)) return;
    const promoted = instances.filter(({ status }) => status?.phase === 'promoted');
    const isOpen = instances.some(({ disk }) => recordOn(disk).undo?.promotion);
    if (isOpen) await this.undo(this.active);
    else if (promoted.length === 0) return;
    else if (this.undoesPromotions) await this.undo(dice.pick(promoted));
    else await this.failBack(dice.pick(promoted));
  }

  /** Returns true if a write at each cluster reaches every member. */
  async #probe(): Promise<boolean> {
    const world = this.#world;
    const keys = world.clusters.map(({ members }) => world.write(world.dice.pick(members)));
    const hasArrived = (key: string): boolean =>
      world.members.every(({ state }) => writesOf(state).some(write => write.key === key));
    return await world.until(() => keys.every(hasArrived), RETRY_MS);
  }

  #findProblem(): string | undefined {
    const { members, invariants } = this.#world;
    for (const { name, isUp, cluster, membership } of members) {
      const isSource = cluster === invariants.primary;
      const { length: real } = cluster.members;
      const { voters, learners } = membership;
      if (!isUp) return `${name} is down`;
      if (voters.join() !== cluster.members[0]?.membership.voters.join())
        return `${name} lists other voters than its peers`;
      // A standby that was resized may have spare virtual members.
      const spare = voters.length - (isSource ? real : 2 * real + 1);
      const hasVoters = spare === 0 || (spare > 0 && !isSource && this.#world.isResized);
      if (!hasVoters || learners.length !== Number(isSource))
        return `${name} lists ${voters.length} voters and ${learners.length} learners`;
    }
    if (this.isBusy) return 'an operation is unfinished';
    for (const instance of this.instances) {
      if (!instance.isReady) return `${instance.name} is not ready`;
      const { verdict, promotion, switchover } = instance.status ?? {};
      // After it has cleared its record, a failback still waits for the other instances.
      if (switchover?.failback?.waiting_for) return `${instance.name} is finishing a failback`;
      if (verdict?.state === 'bad') return `${instance.name} reports: ${verdict.text}`;
      if (promotion && promotion.step !== 'refused') return `${instance.name} has a promotion`;
    }
    return undefined;
  }

  get #failover(): object {
    return { accept_loss: true, ...(this.skipsCompaction && { skip_compaction: true }) };
  }

  /** The cluster that an instance takes for the source. */
  #sourceOf({ disk }: Instance): Cluster {
    return this.#world.clusters[recordOn(disk).count % 2 === 0 ? 0 : 1];
  }

  async #post(instance: Instance, route: string, body: object): Promise<boolean> {
    return (await this.request(instance, route, body)) === undefined;
  }

  /** Returns the reason if the request was refused, or got no response. */
  async request(instance: Instance, route: string, body: object): Promise<string | undefined> {
    const options = {
      path: `/v1/${route}`,
      body,
      token: ADMIN_TOKEN,
      timeoutMs: REQUEST_TIMEOUT_MS,
    };
    const response = call(instance.url, { method: 'POST', ...options });
    const error = await response.then(() => undefined, toSyncerError);
    if (error?.code === 'INTERNAL') throw error;
    this.#world.note(`${route} ${error ? 'refused' : 'accepted'}`, instance, error?.message);
    return error?.message;
  }
}

function lacksResetSnapshot({ status, disk }: Instance): boolean {
  const error = status?.promotion?.error?.message ?? '';
  const hasFile = disk.entries.has(`${DATA_DIR}/standby-snapshot.db`);
  return !hasFile && /could not install the snapshot.*--standby-only/.test(error);
}
