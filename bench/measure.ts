import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Figures } from './types.ts';

/** utime and stime ticks per second (USER_HZ, which is 100 on every Linux that Node.js runs on). */
const TICKS_PER_SECOND = 100;

/** Milliseconds on a monotonic clock that all processes on the machine share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** The process has exited, so its /proc entries can no longer be read. */
export class ProcessGone extends Error {}

/** CPU seconds used by all threads of a process. Throws ProcessGone if it has exited. */
export function cpuSeconds(pid: number): number {
  return userAndSystemSeconds(pid, 11);
}

/** CPU seconds used by the children of this process that have exited. */
export function exitedChildrenCpuSeconds(): number {
  return userAndSystemSeconds(process.pid, 13);
}

function userAndSystemSeconds(pid: number, userField: number): number {
  const stat = readProcFile(pid, 'stat');
  // The command name is in parentheses and may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[userField]) + Number(fields[userField + 1])) / TICKS_PER_SECOND;
}

/** Peak resident memory of a process, in bytes. Throws ProcessGone if it has exited. */
export function peakRssBytes(pid: number): number {
  return memoryBytes(pid, 'VmHWM');
}

/** Current resident memory without mapped files, in bytes. Throws ProcessGone. */
export function anonymousBytes(pid: number): number {
  return memoryBytes(pid, 'RssAnon');
}

/** The processes that the main thread has started. Throws ProcessGone. */
export function childrenOf(pid: number): number[] {
  return readProcFile(pid, `task/${pid}/children`).match(/\d+/g)?.map(Number) ?? [];
}

function memoryBytes(pid: number, field: string): number {
  const line = new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(readProcFile(pid, 'status'));
  // A zombie process has no memory statistics.
  if (line === null) throw new ProcessGone(`process ${pid} has no ${field}`);
  return Number(line[1]) * 1024;
}

function readProcFile(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (!['ENOENT', 'ESRCH'].includes(code)) throw error;
    throw new ProcessGone(`process ${pid} has exited`);
  }
}

/** Process IDs by name. Processes that share a name are measured together; an empty list is skipped. */
export type Metered = Readonly<Record<string, number | readonly number[]>>;

/**
 * Measures the CPU time (since construction) and peak memory of named processes. For a group it
 * reports the total CPU time and the largest peak.
 */
export class Meter {
  readonly #pids: ReadonlyMap<string, readonly number[]>;
  readonly #before = new Map<string, number>();

  constructor(metered: Metered) {
    const groups = Object.entries(metered).map(([name, pids]) => [name, [pids].flat()] as const);
    this.#pids = new Map(groups.filter(([, pids]) => pids.length > 0));
    for (const [name, pids] of this.#pids) this.#before.set(name, sumOf(pids.map(cpuSeconds)));
  }

  /** Like `read`, but returns undefined once any of the processes has exited. */
  readIfAlive(): Figures | undefined {
    try {
      return this.read();
    } catch (error) {
      if (error instanceof ProcessGone) return undefined;
      throw error;
    }
  }

  /** Throws ProcessGone if any of the processes has exited. */
  read(): Figures {
    const figures: Record<string, number> = {};
    for (const [name, pids] of this.#pids) {
      figures[`${name}_cpu_s`] = sumOf(pids.map(cpuSeconds)) - (this.#before.get(name) ?? 0);
      figures[`${name}_rss_mb`] = Math.max(...pids.map(peakRssBytes)) / 1024 ** 2;
    }
    return figures;
  }
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}

/** The nearest-rank quantile, with `share` from 0 to 1. NaN if there are no values. */
export function quantile(values: readonly number[], share: number): number {
  if (values.length === 0) return Number.NaN;
  const sorted = values.toSorted((a, b) => a - b);
  const at = Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1);
  return sorted[Math.max(0, at)] ?? Number.NaN;
}

/** NaN if there are no values. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const upper = sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
  const lower = sorted[Math.ceil(sorted.length / 2) - 1] ?? Number.NaN;
  return (lower + upper) / 2;
}

/** The median and 99th percentile of durations, as `NAME_p50_ms` and `NAME_p99_ms`. */
export function percentiles(name: string, durationsMs: readonly number[]): Figures {
  return {
    [`${name}_p50_ms`]: quantile(durationsMs, 0.5),
    [`${name}_p99_ms`]: quantile(durationsMs, 0.99),
  };
}

/** Returns the peak memory and the CPU time of a command. */
export async function sampleUntilExit(
  pid: number,
): Promise<{ anonymous_mb: number; cpu_s: number }> {
  const used = { anonymous_mb: 0, cpu_s: 0 };
  try {
    for (; ; await sleep(20)) {
      used.anonymous_mb = Math.max(used.anonymous_mb, anonymousBytes(pid) / 1024 ** 2);
      used.cpu_s = cpuSeconds(pid);
    }
  } catch (error) {
    if (error instanceof ProcessGone) return used;
    throw error;
  }
}
