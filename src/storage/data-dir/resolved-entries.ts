import type { Format, Slot } from './slot.ts';

/** How many readings are kept of entries that we never apply again: a standby may not have applied them yet. */
const KEPT_FOR_STANDBYS = 1_000;

/**
 * The readings chosen for ambiguous entries that may be applied again, here after a crash and by standbys: they must
 * come out as they did for the destination, whatever members answer then. A small file of the data directory.
 */
export class SettledReadings {
  readonly #slot: Slot<SettledEntries>;
  #entries: SettledEntries;
  #byIndex: ReadonlyMap<number, SettledReading>;

  constructor(slot: Slot<SettledEntries>, entries: SettledEntries = NONE) {
    this.#slot = slot;
    this.#entries = entries;
    this.#byIndex = byIndex(entries);
  }

  /** Errors: DATA_DIR. */
  static async open(slot: Slot<SettledEntries>): Promise<SettledReadings> {
    return new SettledReadings(slot, await slot.read());
  }

  /** All kept readings, for standbys. Each change makes a new object. */
  get entries(): SettledEntries {
    return this.#entries;
  }

  /** The reading chosen for an entry; undefined when it was never settled. */
  of(index: number, term: number): string | undefined {
    const settled = this.#byIndex.get(index);
    return settled?.term === term ? settled.reading : undefined;
  }

  /** Adds a reading, durably. Of the readings up to index `durable` only the last ones stay. Errors: DATA_DIR. */
  async keep(settled: SettledReading, durable: number): Promise<void> {
    const { forgotten, readings } = this.#entries;
    const past = readings.filter(({ index }) => index <= durable);
    const dropped = past.slice(0, -KEPT_FOR_STANDBYS);
    await this.replace({
      forgotten: dropped.at(-1)?.index ?? forgotten,
      readings: [...readings.slice(dropped.length), settled],
    });
  }

  /** Replaces all readings by those of the replica that writes. Durable when it resolves. Errors: DATA_DIR. */
  async replace(entries: SettledEntries): Promise<void> {
    await this.#slot.write(entries);
    this.#entries = entries;
    this.#byIndex = byIndex(entries);
  }
}

/** Indexes the readings, because every entry is looked up. */
function byIndex({ readings }: SettledEntries): ReadonlyMap<number, SettledReading> {
  return new Map(readings.map(settled => [settled.index, settled]));
}

/** By which readings ambiguous entries were applied. */
export interface SettledEntries {
  /** The index up to which readings may have been forgotten. */
  readonly forgotten: number;
  /** By index. */
  readonly readings: readonly SettledReading[];
}

interface SettledReading {
  readonly index: number;
  readonly term: number;
  readonly reading: string;
}

const NONE: SettledEntries = { forgotten: 0, readings: [] };

export const SETTLED: Format<SettledEntries> = {
  parse: text => {
    const kept = JSON.parse(text);
    // Older versions kept a plain list of readings.
    return Array.isArray(kept) ? { forgotten: 0, readings: kept } : kept;
  },
  print: entries => `${JSON.stringify(entries)}\n`,
};
