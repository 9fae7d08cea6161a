import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { MAIN } from '../../kit/main-file.ts';
import type { Pair } from '../../kit/pair.ts';

const SAMPLE_MS = 20;

/** The fields of the `check --json` output that tests use. */
export interface JsonReport {
  readonly result: string;
  readonly pairs: readonly { readonly source_revision: string; destination_revision: string }[];
  readonly compared: Readonly<Record<string, number>>;
  readonly foreign: Readonly<
    Record<'keys' | 'leases', number> & Record<'users' | 'roles', string[]>
  >;
  readonly differences: number;
  readonly by_kind: Readonly<Record<string, number>>;
  readonly first: readonly Readonly<
    Record<'kind' | 'subject' | 'source' | 'destination', string>
  >[];
  readonly unknown_keys: number;
  readonly unsettled: number;
  readonly first_unsettled: JsonReport['first'];
  readonly seconds: number;
  readonly repair?: {
    readonly found: number;
    readonly planned: Readonly<Record<string, number>>;
    readonly first: readonly { readonly action: string; readonly subject: string }[];
    readonly done?: Readonly<Record<string, number>>;
  };
}

export interface CheckRun {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  readonly peakRssMiB: number;
}

/**
 * Runs the compiled `check` command until it exits.
 *
 * @param nodeFlags flags for Node.js itself
 * @param onStart receives the child process
 */
export async function runCheck(
  args: readonly string[],
  nodeFlags: readonly string[] = [],
  onStart: (child: ChildProcess) => void = () => undefined,
): Promise<CheckRun> {
  const child = spawn(process.execPath, [...nodeFlags, MAIN, 'check', ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  onStart(child);
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString('utf8');
  });
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString('utf8');
  });
  let peakKib = 0;
  const timer = setInterval(() => {
    peakKib = Math.max(peakKib, highWaterKib(child.pid ?? 0));
  }, SAMPLE_MS);
  const [code] = (await once(child, 'close')) as [number | null];
  clearInterval(timer);
  return { code, stdout, stderr, peakRssMiB: peakKib / 1024 };
}

type Sides = Pick<Pair, 'source' | 'destination' | 'syncer'>;

/** Compares the clusters of a pair. Throws if the report cannot be parsed. */
export async function checkPair(
  pair: Sides,
  args: readonly string[] = [],
  nodeFlags: readonly string[] = [],
): Promise<CheckRun & { readonly report: JsonReport }> {
  const run = await runCheck([...endpointsOf(pair), '--json', ...args], nodeFlags);
  try {
    return { ...run, report: JSON.parse(run.stdout) as JsonReport };
  } catch (cause) {
    throw new Error(`no report, exit code ${run.code}:\n${run.stderr}`, { cause });
  }
}

export function endpointsOf({ source, destination, syncer }: Sides): string[] {
  return [
    `--source-endpoints=${source.endpoints.join(',')}`,
    `--dest-endpoints=${destination.endpoints.join(',')}`,
    `--http-listen=${syncer.httpAddress}`,
  ];
}

/** Returns the peak RSS of a process, or 0 once it has exited. */
function highWaterKib(pid: number): number {
  try {
    return Number(/VmHWM:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0);
  } catch {
    return 0;
  }
}
