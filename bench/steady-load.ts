import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { kubernetesWorkload, REGISTRY } from './kubernetes-workload.ts';
import type { Job, Report } from './load-worker.ts';
import { PREFIX } from './raw-client.ts';
import { putsOnly, type Workload } from './workloads.ts';

const WORKER = fileURLToPath(new URL('load-worker.ts', import.meta.url));

export interface SteadyLoad {
  readonly kind: 'puts' | 'kubernetes';
  /** Requests per second. For puts, 0 = as fast as the source acknowledges them. */
  readonly rate: number;
  readonly seconds: number;
}

/** The load's requests, and the prefix of their keys. A Kubernetes load has one compaction. */
export function workloadOf({ kind, rate, seconds }: SteadyLoad): {
  readonly workload: Workload;
  readonly prefix: string;
} {
  return kind === 'puts'
    ? { workload: putsOnly(Number.POSITIVE_INFINITY).workload, prefix: PREFIX }
    : { workload: kubernetesWorkload(Math.ceil(rate * seconds)), prefix: REGISTRY };
}

/** Generates the load in a child process. */
export async function runLoad(job: Job): Promise<Report> {
  const args = ['--import', 'tsx', WORKER, JSON.stringify(job)];
  const options = { maxBuffer: Number.POSITIVE_INFINITY };
  const { stdout } = await promisify(execFile)(process.execPath, args, options);
  return JSON.parse(stdout) as Report;
}
