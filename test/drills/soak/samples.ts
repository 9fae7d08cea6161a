import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LOOPBACK, type Machine } from '../../kit/machine.ts';

const PROBE = new URL('probe.mjs', import.meta.url);

/** One process after a full garbage collection. Sizes are in bytes. */
export interface Sample {
  readonly atMs: number;
  readonly cpuMs: number;
  readonly heap: number;
  /** The contents of buffers, which are outside the heap. */
  readonly buffers: number;
  readonly descriptors: number;
  readonly timers: number;
}

/** The loopback machine, on which the program appends its samples to `file`. */
export function sampledTo(file: string): Machine {
  const options = `--expose-gc --import=${PROBE}`;
  return { ...LOOPBACK, launcher: ['env', `NODE_OPTIONS=${options}`, `SOAK_SAMPLES=${file}`] };
}

export function readSamples(file: string): Sample[] {
  const completeLines = readFileSync(file, 'utf8').split('\n').slice(0, -1);
  return completeLines.map(line => JSON.parse(line));
}

/** The bytes in a data directory. */
export interface DiskUsage {
  log: number;
  /** Without the segments that the log still has. */
  history: number;
  /** The state, and temporary files such as a base that is being made. */
  other: number;
  largestBase: number;
}

export function diskUsage(dataDir: string): DiskUsage {
  const usage = { log: 0, history: 0, other: 0, largestBase: 0 };
  const inodes = new Set<number>();
  // In this order, a segment with a link in both folders counts for the log.
  for (const path of filesIn(dataDir).toSorted()) {
    const file = lstatSync(join(dataDir, path), { throwIfNoEntry: false });
    if (file === undefined || inodes.has(file.ino)) continue;
    inodes.add(file.ino);
    const part = path.startsWith('log/')
      ? 'log'
      : /^timelines\/\d/.test(path)
        ? 'history'
        : 'other';
    usage[part] += file.size;
    if (part === 'history' && path.endsWith('.db'))
      usage.largestBase = Math.max(usage.largestBase, file.size);
  }
  return usage;
}

function filesIn(root: string, folder = ''): string[] {
  try {
    return readdirSync(join(root, folder), { withFileTypes: true }).flatMap(entry => {
      const path = join(folder, entry.name);
      return entry.isDirectory() ? filesIn(root, path) : [path];
    });
  } catch (error) {
    // The program has removed a temporary folder since it was listed.
    if (folder !== '' && (error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
