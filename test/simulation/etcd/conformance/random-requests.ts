import type { Fields } from '../../../oracle/client.ts';
import { Dice } from '../../../oracle/dice.ts';
import { KvGenerator } from '../../../oracle/generate-kv.ts';
import { resolve } from '../../../oracle/operations.ts';
import { type Session, Watch } from './session.ts';

const MAX_WATCHES = 3;
const key = Buffer.from('k');
/** Go's sort keeps equal items in order only up to 12 of them. This range has fewer keys. */
const SMALL_RANGE = { key, range_end: Buffer.from('l') };

const puts = (count: number, prefix = 'p'): Fields[] =>
  Array.from({ length: count }, (_, i) => ({ request_put: { key: Buffer.from(`${prefix}${i}`) } }));

const INVALID: readonly (readonly [method: string, request: Fields])[] = [
  ['KV/Range', {}],
  ['KV/Range', { key, sort_order: 7 }],
  ['KV/Put', {}],
  ['KV/Put', { key, value: key, ignore_value: true }],
  ['KV/Put', { key, lease: '1', ignore_lease: true }],
  ['KV/DeleteRange', {}],
  ['KV/Txn', { compare: [{}] }],
  ['KV/Txn', { success: [{}] }],
  ['KV/Txn', { failure: puts(129) }],
  ['KV/Txn', { failure: [...puts(100), { request_txn: { success: puts(28, 'q') } }] }],
];

/** Sends seeded requests, one at a time. No lease expires meanwhile. */
export class RandomRequests {
  readonly #session: Session;
  readonly #dice: Dice;
  readonly #kv: KvGenerator;
  readonly #watches: Watch[] = [];
  readonly #written = new Map<string, number>();
  /** The revisions of single puts and deletes: see KvGenerator.compaction. */
  readonly #compactable: number[] = [];
  #compacted = 0;

  constructor(session: Session, seed: number) {
    this.#session = session;
    this.#dice = new Dice(seed);
    this.#kv = new KvGenerator(this.#dice, '3.6');
  }

  async run(count: number): Promise<void> {
    const [dice, kv] = [this.#dice, this.#kv];
    const steps: readonly (readonly [weight: number, step: () => Promise<unknown>])[] = [
      [20, () => this.#write('KV/Put', kv.put())],
      [5, () => this.#write('KV/DeleteRange', kv.deleteRange())],
      [25, () => this.#call('KV/Txn', kv.txn())],
      [15, () => this.#call('KV/Range', this.#range())],
      [3, () => this.#compact()],
      [6, () => this.#hash()],
      [6, () => this.#grant()],
      [2, () => this.#call('Lease/LeaseRevoke', { ID: kv.lease() })],
      [2, () => this.#call('Lease/LeaseKeepAlive', { ID: kv.lease() })],
      [2, () => this.#session.call('Lease/LeaseTimeToLive', { ID: kv.lease(), keys: true }, lease)],
      [1, () => this.#session.call('Lease/LeaseLeases', {}, leaseIds)],
      [3, () => this.#watch()],
      [2, () => this.#call(...dice.pick(INVALID))],
    ];
    for (let i = 0; i < count; i += 1) await dice.weighted(steps)();
    for (const watch of this.#watches.splice(0)) await watch.cancel();
  }

  #call(method: string, request: Fields): Promise<Fields> {
    return this.#session.call(method, this.#resolve(request));
  }

  #resolve(request: Fields): Fields {
    const { revision } = this.#session;
    const known = { revision, compacted: this.#compacted, written: this.#written };
    return resolve(request, { ...known, puts: this.#compactable }) as Fields;
  }

  async #write(method: string, request: Fields): Promise<void> {
    const before = this.#session.revision;
    await this.#call(method, request);
    const { revision } = this.#session;
    if (revision === before) return;
    this.#compactable.push(revision);
    this.#written.set((request.key as Buffer).toString('latin1'), revision);
  }

  #range(): Fields {
    const dice = this.#dice;
    const bound = (): string => (dice.chance(0.1) ? this.#recentRevision() : '0');
    return {
      ...this.#kv.range(),
      ...(dice.chance(0.3) && { ...SMALL_RANGE, sort_target: dice.roll(5) }),
      sort_order: dice.pick([0, 0, 1, 2]),
      serializable: dice.chance(0.2),
      keys_only: dice.chance(0.2),
      count_only: dice.chance(0.1),
      min_mod_revision: bound(),
      max_mod_revision: bound(),
      min_create_revision: bound(),
      max_create_revision: bound(),
    };
  }

  /** May be compacted, or just in the future. */
  #recentRevision(): string {
    return String(Math.max(1, this.#session.revision + 2 - this.#dice.roll(30)));
  }

  /** etcd reads an event's previous value when it sends the event, so watches catch up first. */
  async #compact(): Promise<void> {
    for (const watch of this.#watches) await watch.catchUp();
    const request = this.#resolve({ ...this.#kv.compaction(), physical: true });
    const response = await this.#session.call('KV/Compact', request);
    if (!('code' in response)) this.#compacted = Number(request.revision);
  }

  #hash(): Promise<Fields> {
    const revision = this.#dice.pick(['0', String(this.#compacted), this.#recentRevision()]);
    return this.#call('Maintenance/HashKV', { revision });
  }

  #grant(): Promise<Fields> {
    const TTL = this.#dice.pick(['600', '600', '9000000000', '9000000001']);
    return this.#call('Lease/LeaseGrant', { ID: this.#kv.lease(), TTL });
  }

  async #watch(): Promise<void> {
    const dice = this.#dice;
    if (this.#watches.length === MAX_WATCHES) await this.#watches.shift()?.cancel();
    const watch = new Watch(this.#session, {
      ...(dice.chance(0.5) ? this.#kv.fromKey() : this.#kv.boundedRange()),
      start_revision: dice.pick(['0', String(this.#compacted), this.#recentRevision()]),
      prev_kv: dice.chance(0.6),
      filters: dice.pick([[], [], [], [0], [1]]),
    });
    this.#watches.push(watch);
    await watch.catchUp();
  }
}

/** The remaining time depends on the clock, and the order of the keys on a Go map. */
export function lease({ TTL, keys, ...rest }: Fields): unknown {
  return { ...rest, TTL: Math.sign(Number(TTL)), keys: (keys as Buffer[]).sort(Buffer.compare) };
}

export function leaseIds({ leases }: Fields): unknown {
  return (leases as Fields[]).map(({ ID }) => ID).sort();
}
