import { ModelClient } from '../etcd/client.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import type { ModelMember } from '../etcd/member.ts';
import type { Judge, Write } from './judge.ts';
import { APP_PREFIX } from './setup.ts';
import type { World } from './world.ts';

const WRITE_MS = 500;
const LEASE_SECONDS = 8;

/** The applications. They write to the cluster that the operator has given them, and tell the judge. */
export class Clients {
  /** True while the operator keeps them away from both clusters. */
  isFenced = false;
  readonly #world: World;
  readonly #judge: Judge;
  /** The keys that may be written again, because every write to them was acknowledged. */
  readonly #settled: string[] = [];
  #count = 0;
  #inFlight = 0;

  constructor(world: World, judge: Judge) {
    this.#world = world;
    this.#judge = judge;
  }

  start(): void {
    const { console, dice } = this.#world;
    console.every(WRITE_MS, () => {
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
    const change = (): [string, string | undefined] => {
      const at = dice.roll(this.#settled.length + 10);
      const [key] = dice.chance(0.7) ? this.#settled.splice(at, 1) : [];
      const isDelete = key !== undefined && dice.chance(0.3);
      return [key ?? this.#newKey('data'), isDelete ? undefined : this.#newValue()];
    };
    const changes = new Map(Array.from({ length: dice.pick([1, 1, 1, 2, 3]) }, change));
    const isAcknowledged = await this.#send({ cluster: primary, changes });
    if (isAcknowledged) this.#settled.push(...changes.keys());
    return isAcknowledged;
  }

  /** Lets the applications write keys that were a copier's. */
  takeOver(keys: readonly string[]): void {
    this.#settled.unshift(...keys);
  }

  /** A client that is configured with the wrong cluster creates a key. */
  async strayWrite(cluster: ModelCluster): Promise<void> {
    await this.#send({ cluster, changes: new Map([[this.#newKey('stray'), this.#newValue()]]) });
  }

  async testWrite(cluster: ModelCluster): Promise<void> {
    const key = this.#newKey('test');
    const { outcome } = await this.clientOf(cluster).put({ key, value: this.#newValue() });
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

  async #send(write: Write): Promise<boolean> {
    const member = this.#memberOf(write.cluster);
    const client = new ModelClient(member.clientUrl);
    const success = [...write.changes].map(([key, value]) =>
      value === undefined ? { deleteRange: { key } } : { put: { key, value } },
    );
    const [{ put, deleteRange } = {}, ...others] = success;
    this.#judge.sent(write);
    this.#inFlight += 1;
    const single = () => (put ? client.put(put) : client.delete(deleteRange ?? {}));
    const result = await (others.length > 0 ? client.txn({ success }) : single());
    this.#inFlight -= 1;
    if (result.outcome !== 'acknowledged' || this.#world.corrupt.has(member)) return false;
    const revision = result.response.header?.revision ?? 0;
    const text = [...write.changes].map(([key, value]) => `${key}=${value}`).join(' ');
    this.#world.log(this.#world.console, `${write.cluster.name} has ${text} at ${revision}`);
    this.#judge.acknowledged(write, revision);
    return true;
  }

  /** Keeps a key on a lease for a while, and then lets it expire or revokes it. */
  async #register(): Promise<void> {
    const world = this.#world;
    const client = (): ModelClient => this.clientOf(world.primary);
    const granted = await client().grant(LEASE_SECONDS);
    if (granted.outcome !== 'acknowledged' || this.isFenced) return;
    const lease = granted.response.id;
    await client().put({ key: this.#newKey('leased'), value: this.#newValue(), lease });
    for (let renewals = world.dice.roll(6); renewals > 0; renewals -= 1) {
      await world.sleep((1_000 * LEASE_SECONDS) / 3);
      if (!this.isFenced) await client().keepAlive(lease);
    }
    if (!this.isFenced && world.dice.chance(0.5)) await client().revoke(lease);
  }

  #newKey(folder: string): string {
    return `${APP_PREFIX}${folder}/${++this.#count}`;
  }

  /** No value is a part of another. */
  #newValue(): string {
    return `<${++this.#count}>`;
  }
}
