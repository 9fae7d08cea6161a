import type { Etcd3 } from 'etcd3';
import { Dice } from '../oracle/dice.ts';

/** Every key's name and value has this text, so that a search finds one that has leaked. */
export const SECRET = 'only-for-the-key-holder';
const KEYS = 25;
const TTL = 3_600;

/** What clients can see of a cluster. Revisions and lease IDs are decimal. */
export interface Visible {
  revision: number;
  keys: Map<
    string,
    { value: string; created: number; modified: number; version: number; lease: string }
  >;
  leases: Set<string>;
  users: Set<string>;
}

/** Makes random writes, and works out from the requests alone what the cluster must hold. */
export class Ledger {
  readonly #client: Etcd3;
  readonly #dice: Dice;
  readonly #state: Visible;
  #count = 0;

  /** @param client of a cluster with no keys, and no user but root */
  constructor(client: Etcd3, seed: number) {
    this.#client = client;
    this.#dice = new Dice(seed);
    this.#state = { revision: 1, keys: new Map(), leases: new Set(), users: new Set(['root']) };
  }

  get state(): Visible {
    return structuredClone(this.#state);
  }

  async write(count: number): Promise<void> {
    const writes = [
      this.put,
      this.put,
      this.put,
      this.#transact,
      this.#delete,
      this.#grant,
      this.#revoke,
    ];
    for (let i = 0; i < count; i += 1) await this.#dice.pick(writes).call(this);
  }

  async put(): Promise<void> {
    const request = this.#newPut(this.#dice.roll(KEYS));
    await this.#client.kv.put(request);
    this.#commit([request], []);
  }

  /** Adds a user, and sometimes removes the oldest. */
  async changeUsers(): Promise<void> {
    const { users } = this.#state;
    const [, oldest] = users;
    this.#count += 1;
    await this.#client.user(`user-${this.#count}`).create(SECRET);
    users.add(`user-${this.#count}`);
    if (oldest === undefined || this.#dice.roll(2) === 0) return;
    await this.#client.user(oldest).delete();
    users.delete(oldest);
  }

  async compact(): Promise<void> {
    await this.#client.kv.compact({ revision: this.#state.revision, physical: true });
  }

  async #transact(): Promise<void> {
    const first = this.#dice.roll(KEYS);
    const [puts, key] = [[this.#newPut(first), this.#newPut(first + 1)], keyAt(first + 2)];
    const success = [
      ...puts.map(request_put => ({ request_put })),
      { request_delete_range: { key } },
    ];
    await this.#client.kv.txn({ success });
    this.#commit(puts, [String(key)]);
  }

  async #delete(): Promise<void> {
    const first = this.#dice.roll(KEYS);
    await this.#client.kv.deleteRange({ key: keyAt(first), range_end: keyAt(first + 3) });
    this.#commit(
      [],
      [0, 1, 2].map(i => String(keyAt(first + i))),
    );
  }

  async #grant(): Promise<void> {
    this.#count += 1;
    await this.#client.leaseClient.leaseGrant({ ID: this.#count, TTL });
    this.#state.leases.add(String(this.#count));
  }

  async #revoke(): Promise<void> {
    const { keys, leases } = this.#state;
    if (leases.size < 3) return;
    const ID = this.#dice.pick([...leases]);
    await this.#client.leaseClient.leaseRevoke({ ID });
    leases.delete(ID);
    this.#commit(
      [],
      [...keys].flatMap(([key, { lease }]) => (lease === ID ? key : [])),
    );
  }

  #newPut(number: number) {
    this.#count += 1;
    const lease = this.#dice.pick(['0', '0', ...this.#state.leases]);
    return { key: keyAt(number), value: Buffer.from(`${SECRET} ${this.#count}`), lease };
  }

  /** A request that changes no key gets no revision. */
  #commit(
    puts: readonly { key: Buffer; value: Buffer; lease: string }[],
    deleted: readonly string[],
  ): void {
    const { keys } = this.#state;
    if (deleted.filter(key => keys.delete(key)).length + puts.length === 0) return;
    this.#state.revision += 1;
    const modified = this.#state.revision;
    for (const { key, value, lease } of puts) {
      const { created = modified, version = 0 } = keys.get(String(key)) ?? {};
      keys.set(String(key), {
        value: String(value),
        created,
        modified,
        version: version + 1,
        lease,
      });
    }
  }
}

function keyAt(number: number): Buffer {
  return Buffer.from(`/${SECRET}/${String(number).padStart(2, '0')}`);
}

export async function readVisible(client: Etcd3): Promise<Visible> {
  const { header, kvs } = await client.kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) });
  const keys = kvs.map(({ key, value, create_revision, mod_revision, version, lease }) => {
    const revisions = { created: Number(create_revision), modified: Number(mod_revision) };
    return [
      String(key),
      { value: String(value), ...revisions, version: Number(version), lease },
    ] as const;
  });
  return {
    revision: Number(header.revision),
    keys: new Map(keys),
    leases: new Set((await client.leaseClient.leaseLeases()).leases.map(({ ID }) => ID)),
    users: new Set((await client.getUsers()).map(({ name }) => name)),
  };
}

export function asJson({ revision, keys, leases, users }: Visible): object {
  return {
    revision,
    keys: Object.fromEntries(keys),
    leases: [...leases].sort(),
    users: [...users].sort(),
  };
}
