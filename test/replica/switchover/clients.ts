import { deepStrictEqual } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, type IOptions } from 'etcd3';
import type { EtcdMember } from '../../kit/cluster.ts';
import { until } from '../../kit/until.ts';

const PREFIX = { key: Buffer.from('w/'), range_end: Buffer.from('w0') };
const LEASE_TTL_SECONDS = 60;
const WRITE_PAUSE_MS = 10;
const KEEP_ALIVE_MS = 200;

/** By default the client repeats a write that timed out, which would hide the failure. */
const SEND_ONCE = { execute: async (send: () => unknown) => await send() };
const NO_RETRIES = { global: SEND_ONCE, host: () => SEND_ONCE } as unknown as NonNullable<
  IOptions['faultHandling']
>;

/** A writer, a watch and a lease holder that stay at one member, and never reopen a stream. */
class StayingClient {
  /** Each acknowledged write, as `key@revision`. */
  readonly acknowledged: string[] = [];
  readonly failedWrites: string[] = [];
  /** Each event of the watch, as `key@revision`. */
  readonly events: string[] = [];
  /** What ended the watch or the lease. */
  readonly interruptions: string[] = [];
  readonly etcd: Etcd3;
  readonly name: string;
  renewals = 0;
  #isWriting = true;
  #writer: Promise<void> | undefined;
  #keepAlive: NodeJS.Timeout | undefined;

  constructor({ name, clientUrl }: EtcdMember) {
    this.name = name;
    this.etcd = new Etcd3({ hosts: clientUrl, faultHandling: NO_RETRIES });
  }

  async start(): Promise<void> {
    const interrupt = (reason: unknown): void => void this.interruptions.push(String(reason));
    const watch = await this.etcd.watchClient.watch();
    watch.on('error', interrupt);
    watch.on('data', ({ events, canceled }) => {
      if (canceled) interrupt('the watch was cancelled');
      this.events.push(...events.map(({ kv }) => `${kv.key}@${kv.mod_revision}`));
    });
    watch.write({ create_request: { ...PREFIX, start_revision: 1 } });

    const { ID } = await this.etcd.leaseClient.leaseGrant({ TTL: LEASE_TTL_SECONDS });
    await this.etcd.put(`lease/${this.name}`).value('x').lease(ID);
    const renewals = await this.etcd.leaseClient.leaseKeepAlive();
    renewals.on('error', interrupt);
    renewals.on('data', ({ TTL }) => {
      if (Number(TTL) > 0) this.renewals += 1;
      else interrupt('the lease has expired');
    });
    this.#keepAlive = setInterval(() => renewals.write({ ID }), KEEP_ALIVE_MS);
    this.#writer = this.#write();
  }

  async stopWriting(): Promise<void> {
    this.#isWriting = false;
    await this.#writer;
  }

  close(): void {
    this.#isWriting = false;
    clearInterval(this.#keepAlive);
    this.etcd.close();
  }

  async #write(): Promise<void> {
    for (let n = 0; this.#isWriting; n += 1) {
      const key = `w/${this.name}/${n}`;
      try {
        const { header } = await this.etcd.put(key).value('x');
        this.acknowledged.push(`${key}@${header.revision}`);
      } catch (error) {
        this.failedWrites.push(`${key}: ${error}`);
      }
      await sleep(WRITE_PAUSE_MS);
    }
  }
}

/** Clients at one member of each cluster. Their writes show whether there is a single history. */
export class ClientsOnBothSides implements Disposable {
  readonly #clients: readonly StayingClient[];

  private constructor(clients: readonly StayingClient[]) {
    this.#clients = clients;
  }

  static async start(members: readonly EtcdMember[]): Promise<ClientsOnBothSides> {
    const clients = new ClientsOnBothSides(members.map(member => new StayingClient(member)));
    try {
      for (const client of clients.#clients) await client.start();
      await clients.untilWriting();
    } catch (error) {
      clients[Symbol.dispose]();
      throw error;
    }
    return clients;
  }

  /** The failed writes and the broken streams, of which a switchover without faults has none. */
  get errors(): readonly string[] {
    return this.#clients.flatMap(client => [...client.failedWrites, ...client.interruptions]);
  }

  async untilWriting(): Promise<void> {
    await this.#untilMore(({ acknowledged }) => acknowledged.length, 'acknowledged writes');
  }

  /** A member ends a keep-alive stream while it has no leader, so this is for runs without faults. */
  async untilRenewing(): Promise<void> {
    await this.#untilMore(({ renewals }) => renewals, 'lease renewals');
  }

  async stopWriting(): Promise<void> {
    await Promise.all(this.#clients.map(client => client.stopWriting()));
  }

  /**
   * Asserts that a member has both leases, and each acknowledged write at its revision. Two clusters
   * that accepted writes independently would have given one revision to two writes.
   */
  async assertKeptAt({ clientUrl, name }: EtcdMember): Promise<readonly string[]> {
    const etcd = new Etcd3({ hosts: clientUrl });
    try {
      const { kvs } = await etcd.kv.range({ ...PREFIX, sort_target: 'Mod', sort_order: 'Ascend' });
      const stored = new Set(kvs.map(({ key, mod_revision }) => `${key}@${mod_revision}`));
      const acknowledged = this.#clients.flatMap(client => client.acknowledged);
      const lost = acknowledged.filter(write => !stored.has(write));
      deepStrictEqual(lost, [], `${name} lacks acknowledged writes: ${lost}`);
      const leased = await etcd.getAll().prefix('lease/').keys();
      deepStrictEqual(leased, this.#clients.map(client => `lease/${client.name}`).sort());
      return [...stored];
    } finally {
      etcd.close();
    }
  }

  /** Stops the writers. Asserts that no write was lost, and that each watch saw each write once. */
  async assertOneHistory(members: readonly EtcdMember[]): Promise<void> {
    await this.stopWriting();
    let writes: readonly string[] = [];
    for (const member of members) writes = await this.assertKeptAt(member);
    for (const { events, name } of this.#clients) {
      await until(() => events.length >= writes.length, `the last event at ${name}`);
      deepStrictEqual(events.slice(0, writes.length), writes);
    }
  }

  [Symbol.dispose](): void {
    for (const client of this.#clients) client.close();
  }

  async #untilMore(count: (client: StayingClient) => number, what: string): Promise<void> {
    const targets = this.#clients.map(client => ({ client, target: count(client) + 3 }));
    for (const { client, target } of targets) {
      await until(() => {
        if (count(client) >= target) return true;
        throw new Error(this.errors.slice(-3).join('; '));
      }, `${what} at ${client.name}`);
    }
  }
}
