import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder } from '../binaries.ts';
import { withBuildLock } from '../build-lock.ts';
import { monitorForCrash } from '../crashes.ts';
import { runCommand } from '../run-command.ts';

const SOURCES = fileURLToPath(new URL('helper', import.meta.url));

/** Returns the path of the program in helper/, which is built once for each version of its source. */
export async function helperProgram(): Promise<string> {
  const hash = createHash('sha256');
  for (const name of readdirSync(SOURCES).sort()) hash.update(readFileSync(join(SOURCES, name)));
  const program = join(dirname(cacheFolder()), 'sites', hash.digest('hex').slice(0, 16));
  if (existsSync(program)) return program;
  mkdirSync(dirname(program), { recursive: true });
  return await withBuildLock(`${program}.lock`, async () => {
    if (existsSync(program)) return program;
    await runCommand('go', ['build', '-buildvcs=false', '-o', `${program}.new`], {
      cwd: SOURCES,
      env: { ...process.env, CGO_ENABLED: '0' },
    });
    renameSync(`${program}.new`, program);
    return program;
  });
}

/** One running job of that program. It reads a pipe from this process, so it cannot outlive it. */
export class Job implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  #stopMonitoring: () => void = () => undefined;

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.#closed = once(child, 'close');
  }

  /** Resolves once the job is ready. */
  static async start([program = '', ...args]: readonly string[]): Promise<Job> {
    const child = spawn(program, args);
    const job = new Job(child);
    let stderr = '';
    child.stderr.on('data', (chunk: Buffer) => {
      stderr += chunk.toString('utf8');
    });
    const failure = (): string | undefined =>
      child.exitCode === null && child.signalCode === null
        ? undefined
        : `${program} ${args.join(' ')} has exited: ${stderr}`;
    await Promise.race([once(child.stdout, 'data'), job.#closed]);
    if (failure() !== undefined) throw new Error(failure());
    job.#stopMonitoring = monitorForCrash(failure);
    return job;
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopMonitoring();
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}
