import { formatBytes, formatCount, formatSeconds } from './util/units.ts';

/*
 * The long work that this process is doing now. A component starts a task and counts what it has
 * done. The status, the log and a command's progress bar all read the one list.
 */

/** Quicker work is not listed. */
const LISTED_AFTER_SECONDS = 1;
/**
 * Work has stalled once it has not advanced for this many of its last intervals, within these
 * bounds. On a slow link, one page of keys takes many seconds.
 */
const STALL = { intervals: 3, minMs: 5_000, maxMs: 30_000 };

type Unit = 'bytes' | 'keys' | 'rows' | 'leases' | 'entries' | 'revisions';

/** An element of `tasks` in /status. */
export interface TaskStatus {
  readonly step: string;
  /** The figures below, in words. */
  readonly detail: string;
  readonly seconds: number;
  /** Absent, like `done`, if the work cannot be counted. */
  readonly unit?: Unit;
  readonly done?: number;
  /** An estimate; absent if there is none. */
  readonly total?: number;
  readonly seconds_left?: number;
  readonly stalled?: true;
  /** Routine work that no operator waits for. It is only in the status. */
  readonly background?: true;
}

/** Measures how far some work has got, and how fast. */
export class Meter {
  #startedMs = performance.now();
  #advancedMs = this.#startedMs;
  #intervalMs = 0;
  #first: { readonly done: number; readonly atMs: number } | undefined;
  #done = 0;
  #total: number;

  constructor(total = 0) {
    this.#total = total;
  }

  get done(): number {
    return this.#done;
  }

  /** 0 if unknown. */
  get total(): number {
    return this.#total > 0 ? Math.max(this.#done, this.#total) : 0;
  }

  get seconds(): number {
    return (performance.now() - this.#startedMs) / 1_000;
  }

  /** Per second since the first report, which may follow a wait or include an earlier run's work. */
  get rate(): number {
    const { done = 0, atMs = this.#startedMs } = this.#first ?? {};
    return (1_000 * (this.#done - done)) / Math.max(1, performance.now() - atMs);
  }

  /** False before the first data and after the last, when there is no remaining time anyway. */
  get isStalled(): boolean {
    if (this.#done === 0 || this.#done === this.total) return false;
    const { intervals, minMs, maxMs } = STALL;
    const limitMs = Math.min(maxMs, Math.max(minMs, intervals * this.#intervalMs));
    return performance.now() - this.#advancedMs > limitMs;
  }

  /** A lower count than before means a restart. */
  readonly report = (done: number, total: number = this.#total): void => {
    const atMs = performance.now();
    if (done < this.#done) [this.#startedMs, this.#first] = [atMs, undefined];
    if (done !== this.#done) [this.#intervalMs, this.#advancedMs] = [atMs - this.#advancedMs, atMs];
    this.#first ??= { done, atMs };
    [this.#done, this.#total] = [done, total];
  };

  advance(amount = 1): void {
    this.report(this.#done + amount);
  }
}

/** It is listed until it is disposed of. */
export type Task = Meter & Disposable;

const readers = new Set<() => readonly TaskStatus[]>();

/** Oldest first. */
export function runningTasks(): TaskStatus[] {
  const all = [...readers].flatMap(read => read());
  return all
    .filter(({ seconds }) => seconds >= LISTED_AFTER_SECONDS)
    .sort((a, b) => b.seconds - a.seconds);
}

/** Ignores background tasks, and those without a known end. */
export function isAnyTaskAdvancing(): boolean {
  return runningTasks().some(task => task.seconds_left !== undefined && !task.background);
}

/** Lists work that is measured elsewhere, such as in another process. */
export function listTasks(read: () => readonly TaskStatus[]): Disposable {
  readers.add(read);
  return { [Symbol.dispose]: () => void readers.delete(read) };
}

/** @param step such as "downloading a snapshot". It is public, so it must not name a key. */
export function startTask(step: string, unit?: Unit, total?: number): Task {
  const meter = new Meter(total);
  const listing = listTasks(() => [taskStatus(step, unit, meter)]);
  return Object.assign(meter, listing);
}

/** See `TaskStatus.background`. */
export function startBackgroundTask(step: string, unit?: Unit): Task {
  const meter = new Meter();
  const listing = listTasks(() => [{ ...taskStatus(step, unit, meter), background: true }]);
  return Object.assign(meter, listing);
}

/** For work that cannot be counted, such as one long request. */
export async function withTask<T>(step: string, work: () => Promise<T>): Promise<T> {
  using _ = startTask(step);
  return await work();
}

function taskStatus(step: string, unit: Unit | undefined, meter: Meter): TaskStatus {
  const { done, total, rate, isStalled } = meter;
  const seconds = Math.round(meter.seconds * 1_000) / 1_000;
  const elapsed = `${formatSeconds(seconds)} so far`;
  if (unit === undefined || done + total === 0) return { step, detail: elapsed, seconds };

  const [format, noun] = unit === 'bytes' ? [formatBytes, ''] : [formatCount, ` ${unit}`];
  const amount = `${format(done)}${total > 0 ? ` of ${format(total)}` : ''}${noun}`;
  const counted = { step, seconds, unit, done, ...(total > 0 && { total }) };
  if (isStalled) return { ...counted, detail: `${amount}, stalled`, stalled: true };
  if (rate === 0 || done >= total) return { ...counted, detail: `${amount}, ${elapsed}` };
  const left = Math.ceil((total - done) / rate);
  const detail = `${amount}, ${format(Math.ceil(rate))}/s, ${formatSeconds(left)} left`;
  return { ...counted, detail, seconds_left: left };
}

export function describeTask({ step, detail }: TaskStatus): string {
  return `${step}: ${detail}`;
}
