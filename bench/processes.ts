import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { killOnExit } from '../test/kit/at-end.ts';
import { monitorForCrash } from '../test/kit/crashes.ts';
import type { Syncer } from '../test/kit/syncer.ts';
import { nowMs } from './measure.ts';

/** How many characters of a process's output are quoted in errors. */
const OUTPUT_TAIL_LENGTH = 2_000;

/** A process under test. If it exits before it is disposed of, the benchmark fails. */
export interface Running extends AsyncDisposable {
  readonly pid: number;
  /** When the process was started, on the `nowMs` clock. */
  readonly startedMs: number;
  /** Set if the process is etcd-syncer. */
  readonly syncer?: Syncer;
}

/** @param args flags that override those that the Syncer was created with */
export function runSyncer(
  syncer: Syncer,
  args: readonly string[] = [],
): Running & { readonly syncer: Syncer } {
  const startedMs = nowMs();
  syncer.start(args);
  const stopMonitoring = monitorForCrash(() =>
    syncer.isRunning
      ? undefined
      : `etcd-syncer has exited:\n${syncer.output.slice(-OUTPUT_TAIL_LENGTH)}`,
  );
  return {
    pid: syncer.pid,
    startedMs,
    syncer,
    async [Symbol.asyncDispose]() {
      stopMonitoring();
      // The CPU profile is only written on a graceful exit.
      await syncer.kill('SIGTERM');
      await syncer[Symbol.asyncDispose]();
    },
  };
}

export async function runTool(
  program: string,
  args: readonly string[],
  stopSignal: NodeJS.Signals = 'SIGKILL',
): Promise<Running> {
  const startedMs = nowMs();
  const env = { PATH: process.env.PATH, ETCDCTL_API: '3' };
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], env });
  killOnExit(child);
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => {
    stderr = (stderr + chunk.toString('utf8')).slice(-OUTPUT_TAIL_LENGTH);
  });
  await once(child, 'spawn');
  const exited = once(child, 'exit');
  const stopMonitoring = monitorForCrash(() =>
    child.exitCode === null && child.signalCode === null
      ? undefined
      : `${program} has exited:\n${stderr}`,
  );
  return {
    pid: child.pid ?? 0,
    startedMs,
    async [Symbol.asyncDispose]() {
      stopMonitoring();
      child.kill(stopSignal);
      await exited;
    },
  };
}
