import type { Dice } from '../../oracle/dice.ts';
import type { Result } from '../etcd/client.ts';
import type { Value } from './ledger.ts';
import { APP_PREFIX } from './setup.ts';

export type Change = readonly [key: string, value: Value];

/** Gives out keys and values that have never been used. No value is a part of another. */
export class Names {
  #count = 0;

  key(folder: string): string {
    return `${APP_PREFIX}${folder}/${++this.#count}`;
  }

  value(): string {
    return `<${++this.#count}>`;
  }
}

/** Chooses what the clients write. A key is not chosen again while a write to it may take effect. */
export interface Workload {
  next(): Change;
  ended(keys: readonly string[], outcome: Result<unknown>['outcome']): void;
  /** Adds keys that another writer has had. */
  takeOver(keys: readonly string[]): void;
}

/** Short keys in one folder, and a new value each time. It stays out of a script's way. */
export class PlainWorkload implements Workload {
  readonly #dice: Dice;
  readonly #names: Names;
  readonly #settled: string[] = [];

  constructor(dice: Dice, names: Names) {
    this.#dice = dice;
    this.#names = names;
  }

  next(): Change {
    const dice = this.#dice;
    const at = dice.roll(this.#settled.length + 10);
    const [key] = dice.chance(0.7) ? this.#settled.splice(at, 1) : [];
    const isDelete = key !== undefined && dice.chance(0.3);
    return [key ?? this.#names.key('data'), isDelete ? undefined : this.#names.value()];
  }

  ended(keys: readonly string[], outcome: Result<unknown>['outcome']): void {
    if (outcome === 'acknowledged') this.#settled.push(...keys);
  }

  takeOver(keys: readonly string[]): void {
    this.#settled.unshift(...keys);
  }
}

/** They sort before, among and after the other keys, and some are not text. */
const FOLDERS = ['data', 'data', '!', '~', 'a "b"', '\0\xff', 'long'.repeat(40)];
const PADDINGS = ['', '', '', '\0\xff\n', '.'.repeat(400)];
/** The oldest keys get half of the writes, as flags and counters do. */
const HOT_KEYS = 4;

/** Varied keys, whose values are also written again and set back, as configuration tools do. */
export class VariedWorkload implements Workload {
  readonly #dice: Dice;
  readonly #names: Names;
  /** The values that each key was given, oldest first. */
  readonly #values = new Map<string, Value[]>();
  readonly #unsettled = new Set<string>();

  constructor(dice: Dice, names: Names) {
    this.#dice = dice;
    this.#names = names;
  }

  next(): Change {
    const dice = this.#dice;
    const settled = [...this.#values.keys()].filter(key => !this.#unsettled.has(key));
    const isNew = settled.length === 0 || dice.chance(0.3);
    const key = isNew
      ? this.#newKey(settled)
      : dice.pick(dice.chance(0.5) ? settled.slice(0, HOT_KEYS) : settled);
    const earlier = this.#values.get(key) ?? [];
    const value = this.#valueAfter(earlier);
    this.#values.set(key, [...earlier, value]);
    this.#unsettled.add(key);
    return [key, value];
  }

  ended(keys: readonly string[], outcome: Result<unknown>['outcome']): void {
    if (outcome !== 'unknown') for (const key of keys) this.#unsettled.delete(key);
  }

  takeOver(keys: readonly string[]): void {
    for (const key of keys) this.#values.set(key, []);
  }

  /** Some begin with the whole of another key. */
  #newKey(others: readonly string[]): string {
    const dice = this.#dice;
    const parents = others.filter(key => key.startsWith(`${APP_PREFIX}data/`));
    const isChild = parents.length > 0 && dice.chance(0.2);
    return this.#names.key(
      isChild ? dice.pick(parents).slice(APP_PREFIX.length) : dice.pick(FOLDERS),
    );
  }

  #valueAfter(earlier: readonly Value[]): Value {
    const dice = this.#dice;
    const fresh = this.#names.value() + dice.pick(PADDINGS);
    if (earlier.length === 0) return fresh;
    const last = earlier.at(-1);
    return dice.weighted([
      [8, fresh],
      [4, last ?? fresh],
      [4, earlier.findLast(value => value !== last) ?? fresh],
      [3, undefined],
      [1, ''],
    ]);
  }
}
