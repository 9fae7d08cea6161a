import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, type IOptions } from 'etcd3';
import { within } from '../../kit/within.ts';

export const WRITES_PER_SECOND = 200;
export const VALUE_BYTES = 256;
const CLIENTS = 20;
/** Each client's concurrent puts. The rate holds up to a latency of half a second. */
const IN_FLIGHT = 5;
const KEYS = 2_000;
const PUTS_PER_SESSION = 200;
const PUTS_PER_REGISTRATION = 20;
const LEASE_SECONDS = 5;
const CALL_MS = 5_000;
const RETRY_MS = 200;

/**
 * Clients that put keys at a fixed total rate. Each works in sessions of about 20 s, with new
 * connections, a watch and a lease that it renews. Some puts register a new key on a lease
 * of its own, which expires.
 */
export class Clients implements AsyncDisposable {
  puts = 0;
  sessions = 0;
  failures = 0;
  lastFailure = '';
  readonly #options: IOptions;
  readonly #startedMs = performance.now();
  readonly #running: Promise<void>[];
  #scheduled = 0;
  #isStopping = false;

  constructor(options: IOptions) {
    this.#options = {
      ...options,
      // By default, all clients in a process share one connection.
      grpcOptions: { 'grpc.use_local_subchannel_pool': 1 },
      defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + CALL_MS }),
    };
    this.#running = Array.from({ length: CLIENTS }, (_, id) => this.#run(id));
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #run(id: number): Promise<void> {
    // The first sessions differ in length, so that the clients reconnect in turn.
    for (let puts = ((id + 1) * PUTS_PER_SESSION) / CLIENTS; !this.#isStopping;) {
      const client = new Etcd3(this.#options);
      try {
        await this.#session(client, id, puts);
        this.sessions += 1;
        puts = PUTS_PER_SESSION;
      } catch (error) {
        this.#noteFailure(error);
        await sleep(RETRY_MS);
      } finally {
        client.close();
      }
    }
  }

  async #session(client: Etcd3, id: number, puts: number): Promise<void> {
    const watcher = await within(CALL_MS, client.watch().key(`/keys/${id}`).create());
    watcher.on('error', this.#noteFailure);
    const lease = client.lease(LEASE_SECONDS);
    lease.on('lost', this.#noteFailure);
    try {
      await lease.put(`/clients/${id}`).value('alive');
      for (let i = 0; i < puts && !this.#isStopping; i += IN_FLIGHT)
        await Promise.all(Array.from({ length: IN_FLIGHT }, () => this.#put(client)));
      await lease.revoke();
    } finally {
      lease.release();
      await within(CALL_MS, watcher.cancel());
    }
  }

  /** Takes the next slot of the common schedule, so the clients catch up after an election. */
  async #put(client: Etcd3): Promise<void> {
    const slot = this.#scheduled++;
    const waitMs = this.#startedMs + (1_000 * slot) / WRITES_PER_SECOND - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    const value = String(slot).padEnd(VALUE_BYTES, '.');
    if (slot % PUTS_PER_REGISTRATION === 0) {
      const { ID } = await client.leaseClient.leaseGrant({ TTL: LEASE_SECONDS });
      await client.put(`/services/${slot}`).value(value).lease(ID);
    } else {
      await client.put(`/keys/${slot % KEYS}`).value(value);
    }
    this.puts += 1;
  }

  readonly #noteFailure = (error: unknown): void => {
    this.failures += 1;
    this.lastFailure = String(error);
  };
}
