import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { listTasks, type TaskStatus } from '../../base/tasks.ts';

/* Work on whole snapshots runs in a child process, so that the service keeps its memory and its thread. */

const PROGRAM = fileURLToPath(new URL('./base-process.js', import.meta.url));

/** Adds a base to the timeline in `dir`. A snapshot's `index` defaults to the one stored in it. */
export type HistoryJob = {
  readonly root: string;
  readonly dir: string;
  readonly timeMs: number;
} & (
  | { readonly kind: 'import'; readonly file: string; readonly index?: number }
  | { readonly kind: 'roll'; readonly index: number }
  | { readonly kind: 'inherit' }
);

/** Writes a file for the archive, which appears only once it is complete. */
export type ArchiveJob = { readonly root: string; readonly out: string } & (
  | { readonly kind: 'replay'; readonly dir: string; readonly index: number }
  | { readonly kind: 'seal'; readonly file: string; readonly recipients: readonly string[] }
);

export type BaseJob = HistoryJob | ArchiveJob;

export interface SealedBase {
  /** Of the sealed file. */
  readonly sha256: string;
  readonly bytes: number;
  /** Of the snapshot, with its trailing hash. */
  readonly databaseBytes: number;
}

export type ResultOf<Job extends BaseJob> = Job extends { kind: 'seal' }
  ? SealedBase
  : { readonly revision: number };

export type RunJob = <Job extends BaseJob>(job: Job, signal: AbortSignal) => Promise<ResultOf<Job>>;

type Outcome =
  { readonly result: ResultOf<BaseJob> } | { readonly code: ErrorCode; readonly message: string };

/** The tasks are sent regularly, so they are also a sign of life. */
export type BaseMessage = { readonly tasks: readonly TaskStatus[] } | Outcome;

/** @param onProgress is called every second, unless the process is stalled */
export async function runInChild<Job extends BaseJob>(
  job: Job,
  signal: AbortSignal,
  onProgress?: () => void,
): Promise<ResultOf<Job>> {
  signal.throwIfAborted();
  const child = fork(PROGRAM, [JSON.stringify(job)], {
    execArgv: [],
    env: { ...process.env, NODE_OPTIONS: '' },
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  let outcome: Outcome | undefined;
  let tasks: readonly TaskStatus[] = [];
  const purpose = 'out' in job ? 'archive' : 'history';
  using _ = listTasks(() =>
    tasks.map(task => ({ ...task, step: `${task.step} for the ${purpose}`, background: true })),
  );
  child.on('message', (message: BaseMessage) => {
    if ('tasks' in message) tasks = message.tasks;
    else outcome = message;
    // The timer that sends these keeps running while a disk hangs.
    if (tasks.length === 0 || tasks.some(({ stalled }) => !stalled)) onProgress?.();
  });
  const kill = (): void => void child.kill('SIGKILL');
  signal.addEventListener('abort', kill);
  const [exitCode, exitSignal] = await once(child, 'close').finally(() =>
    signal.removeEventListener('abort', kill),
  );
  if (outcome !== undefined && 'code' in outcome)
    throw new SyncerError(outcome.code, outcome.message);
  if (exitCode !== 0)
    throw new Error(`the process that makes bases ended with ${exitSignal ?? `code ${exitCode}`}`);
  return required(outcome, "a job's result").result as ResultOf<Job>;
}
