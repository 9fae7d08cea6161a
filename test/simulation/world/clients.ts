import { ModelClient, type Result } from '../etcd/client.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import type { ModelMember } from '../etcd/member.ts';
import type { Judge } from './judge.ts';
import { shown } from './ledger.ts';
import { APP_PREFIX } from './setup.ts';
import { type Change, Names, PlainWorkload, VariedWorkload, type Workload } from './workloads.ts';
import type { World } from './world.ts';

const WRITE_MS = 500;
/** Where the auditor restores every state, each write costs a restore at each audit. */
const AUDITED_WRITE_MS = 1_000;
const LEASE_SECONDS = 8;
const COMPACTION_MS = [5_000, 20_000];

/** The applications. They write to the cluster that the operator has given them, and tell the judge. */
export class Clients {
  /** True while the operator keeps them away from both clusters. */
  isFenced = false;
  /** False if the operator cannot stop them for a failover, and does not for `undo --saved`. */
  canBeStopped = true;
  readonly #world: World;
  readonly #judge: Judge;
  readonly #names = new Names();
  #workload: Workload;
  #inFlight = 0;

  constructor(world: World, judge: Judge) {
    this.#world = world;
    this.#judge = judge;
    this.#workload = new PlainWorkload(world.dice, this.#names);
  }

  /** Draws their habits, for a random schedule. */
  vary(): void {
    const { console, dice } = this.#world;
    this.#workload = new VariedWorkload(dice, this.#names);
    this.canBeStopped = dice.chance(0.25);
    if (dice.chance(0.5)) console.every(dice.pick(COMPACTION_MS), () => void this.compact());
  }

  start(): void {
    const { console, dice, setup } = this.#world;
    console.every(setup.archive && !setup.archive.isSampled ? AUDITED_WRITE_MS : WRITE_MS, () => {
      if (!this.isFenced) void (dice.chance(0.04) ? this.#register() : this.write());
    });
  }

  /** Fences the clients, and waits for their requests in flight. */
  async drain(): Promise<void> {
    this.isFenced = true;
    await this.#world.until(() => this.#inFlight === 0, Infinity, 20);
  }

  /** Creates, changes or deletes up to three keys at the primary. Returns true if that was acknowledged. */
  async write(): Promise<boolean> {
    const { dice, primary } = this.#world;
    const workload = this.#workload;
    const changes = Array.from({ length: dice.pick([1, 1, 1, 2, 3]) }, () => workload.next());
    const outcome = await this.#send(primary, changes);
    workload.ended(
      changes.map(([key]) => key),
      outcome,
    );
    return outcome === 'acknowledged';
  }

  /** Discards the primary's whole history. */
  async compact(): Promise<void> {
    const world = this.#world;
    if (this.isFenced) return;
    await this.clientOf(world.primary).compact(world.stateOf(world.primary).store.revision);
  }

  /** Lets the applications write keys that were a copier's. */
  takeOver(keys: readonly string[]): void {
    this.#workload.takeOver(keys);
  }

  /** Gives a new value to a key at the primary that no other write changes. */
  async writeSetting(): Promise<void> {
    await this.#send(this.#world.primary, [[`${APP_PREFIX}setting`, this.#names.value()]]);
  }

  /** Creates a key at the primary that is never written again. Returns it if that was acknowledged. */
  async createSecret(): Promise<string | undefined> {
    const key = this.#names.key('secret');
    const outcome = await this.#send(this.#world.primary, [[key, this.#names.value()]]);
    return outcome === 'acknowledged' ? key : undefined;
  }

  /** A client that is configured with the wrong cluster creates a key. */
  async strayWrite(cluster: ModelCluster): Promise<void> {
    await this.#send(cluster, [[this.#names.key('stray'), this.#names.value()]]);
  }

  async testWrite(cluster: ModelCluster): Promise<void> {
    const key = this.#names.key('test');
    const { outcome } = await this.clientOf(cluster).put({ key, value: this.#names.value() });
    if (outcome === 'acknowledged') this.#judge.tested(key);
  }

  clientOf(cluster: ModelCluster): ModelClient {
    return new ModelClient(this.#memberOf(cluster).clientUrl);
  }

  /** A corrupt member would answer with revisions of its own. */
  #memberOf({ members }: ModelCluster): ModelMember {
    const { dice, corrupt } = this.#world;
    return dice.pick(members.filter(each => !corrupt.has(each)));
  }

  async #send(
    cluster: ModelCluster,
    changes: readonly Change[],
  ): Promise<Result<unknown>['outcome']> {
    const world = this.#world;
    const write = { cluster, changes: new Map(changes), sentMs: world.now };
    const member = this.#memberOf(cluster);
    const client = new ModelClient(member.clientUrl);
    const success = changes.map(([key, value]) =>
      value === undefined ? { deleteRange: { key } } : { put: { key, value } },
    );
    const [{ put, deleteRange } = {}, ...others] = success;
    this.#judge.sent(write);
    this.#inFlight += 1;
    const single = () => (put ? client.put(put) : client.delete(deleteRange ?? {}));
    const result = await (others.length > 0 ? client.txn({ success }) : single());
    this.#inFlight -= 1;
    if (world.corrupt.has(member)) return 'unknown';
    if (result.outcome !== 'acknowledged') return result.outcome;
    const revision = result.response.header?.revision ?? 0;
    const text = changes.map(([key, value]) => `${shown(key)}=${shown(value)}`).join(' ');
    world.log(world.console, `${cluster.name} has ${text} at ${revision}`);
    this.#judge.acknowledged(write, revision);
    return result.outcome;
  }

  /** Keeps a key on a lease for a while, and then lets it expire or revokes it. */
  async #register(): Promise<void> {
    const world = this.#world;
    const client = (): ModelClient => this.clientOf(world.primary);
    const granted = await client().grant(LEASE_SECONDS);
    if (granted.outcome !== 'acknowledged' || this.isFenced) return;
    const lease = granted.response.id;
    await client().put({ key: this.#names.key('leased'), value: this.#names.value(), lease });
    for (let renewals = world.dice.roll(6); renewals > 0; renewals -= 1) {
      await world.sleep((1_000 * LEASE_SECONDS) / 3);
      if (!this.isFenced) await client().keepAlive(lease);
    }
    if (!this.isFenced && world.dice.chance(0.5)) await client().revoke(lease);
  }
}
