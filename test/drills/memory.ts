import { readFileSync } from 'node:fs';

const SAMPLE_MS = 250;

/** Resident memory of a process, in bytes. */
export interface Resident {
  readonly total: number;
  /**
   * Excludes file-backed pages, such as the state store's, which the kernel can reclaim at any
   * time.
   */
  readonly anonymous: number;
  /** File-backed pages. The executable accounts for about 43 MiB of them. */
  readonly file: number;
}

/**
 * Samples a process's resident memory from /proc until stopped. It follows the process across
 * restarts.
 */
export class MemorySampler {
  readonly samples: Resident[] = [];
  readonly #timer: NodeJS.Timeout;

  /** @param pid returns the current process ID, or 0 while no process is running */
  constructor(pid: () => number) {
    this.#timer = setInterval(() => {
      const now = residentOf(pid());
      if (now !== undefined) this.samples.push(now);
    }, SAMPLE_MS);
  }

  get max(): Resident {
    return {
      total: Math.max(...this.samples.map(({ total }) => total)),
      anonymous: Math.max(...this.samples.map(({ anonymous }) => anonymous)),
      file: Math.max(...this.samples.map(({ file }) => file)),
    };
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

function residentOf(pid: number): Resident | undefined {
  let status: string;
  try {
    status = readFileSync(`/proc/${pid}/status`, 'utf8');
  } catch (error) {
    // The process is being restarted.
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined;
    throw error;
  }
  const field = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(status)?.[1] ?? 0) * 1024;
  // The kernel's high-water mark, which includes peaks between samples.
  const total = field('VmHWM');
  // A zombie process reports no memory.
  return total === 0 ? undefined : { total, anonymous: field('RssAnon'), file: field('RssFile') };
}

export function mib(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
}
