import type { AtomicFile, FileFormat } from './atomic-file.ts';

/**
 * Number of readings kept for entries that this instance will never replay. A passive instance may
 * still need them.
 */
const KEPT_FOR_PASSIVE_INSTANCES = 1_000;

/**
 * Members of the source may apply the same entry differently, for example during an upgrade.
 * Each possible result is a "reading", and etcd-syncer has to choose one.
 *
 * This class stores those choices in a small file in the data directory. A replay after a crash, or
 * on a passive instance, must produce the result that the destination got, whatever the members
 * would answer by then.
 */
export class ChosenReadings {
  readonly #file: AtomicFile<ResolvedEntries>;
  #entries: ResolvedEntries;
  #byIndex: ReadonlyMap<number, ChosenReading>;

  constructor(file: AtomicFile<ResolvedEntries>, entries: ResolvedEntries = NONE) {
    this.#file = file;
    this.#entries = entries;
    this.#byIndex = byIndex(entries);
  }

  static async open(file: AtomicFile<ResolvedEntries>): Promise<ChosenReadings> {
    return new ChosenReadings(file, await file.read());
  }

  /** All stored readings, for passive instances. Each change creates a new object. */
  get entries(): ResolvedEntries {
    return this.#entries;
  }

  /** Returns the reading chosen for an entry, or undefined if none was chosen. */
  get(index: number, term: number): string | undefined {
    const chosen = this.#byIndex.get(index);
    return chosen?.term === term ? chosen.reading : undefined;
  }

  /**
   * Adds a reading durably. This instance never replays the entries up to index `durable`, so only
   * the most recent of their readings are kept.
   */
  async add(chosen: ChosenReading, durable: number): Promise<void> {
    const { forgotten, readings } = this.#entries;
    const past = readings.filter(({ index }) => index <= durable);
    const dropped = past.slice(0, -KEPT_FOR_PASSIVE_INSTANCES);
    await this.replace({
      forgotten: Math.max(dropped.at(-1)?.index ?? 0, forgotten),
      readings: [...readings.slice(dropped.length), chosen],
    });
  }

  /**
   * Makes passive instances copy the state, instead of computing the entries up to `index`
   * themselves.
   */
  async forgetUpTo(index: number): Promise<void> {
    await this.replace({ ...this.#entries, forgotten: index });
  }

  /** Durably replaces all readings, for example with those of the active instance. */
  async replace(entries: ResolvedEntries): Promise<void> {
    await this.#file.write(entries);
    this.#entries = entries;
    this.#byIndex = byIndex(entries);
  }
}

/** Indexes the readings, because every entry is looked up. */
function byIndex({ readings }: ResolvedEntries): ReadonlyMap<number, ChosenReading> {
  return new Map(readings.map(chosen => [chosen.index, chosen]));
}

/** The readings that ambiguous entries were applied with. Stored and sent as JSON. */
export interface ResolvedEntries {
  /**
   * Results up to this index cannot be computed again: their readings are gone, or they were
   * repaired.
   */
  readonly forgotten: number;
  /** Sorted by index. */
  readonly readings: readonly ChosenReading[];
}

interface ChosenReading {
  readonly index: number;
  readonly term: number;
  readonly reading: string;
}

const NONE: ResolvedEntries = { forgotten: 0, readings: [] };

export const CHOSEN_READINGS_FORMAT: FileFormat<ResolvedEntries> = {
  parse: text => {
    const stored = JSON.parse(text);
    // The older format is a plain list of readings.
    return Array.isArray(stored) ? { forgotten: 0, readings: stored } : stored;
  },
  print: entries => `${JSON.stringify(entries)}\n`,
};
