import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { killOnExit } from './at-end.ts';
import { MAIN, programEnvironment } from './main-file.ts';
import { inTurnForDefaultPorts } from './ports.ts';
import type { SyncerOptions } from './syncer.ts';

/** How the program is started. The defaults are this checkout and this Node.js. */
export type Build = Pick<SyncerOptions, 'main' | 'node' | 'launcher'> & {
  readonly turn?: 'shared';
};

/** `init` searches for free ports from the defaults on, and `preflight` tries those that it is given. */
function bindsDefaultPorts([command, ...flags]: readonly string[]): boolean {
  const hasOwn = flags.some(flag => /^--(listen-peer-urls|http-listen|config)=/.test(flag));
  return command === 'init' || (command === 'preflight' && !hasOwn);
}

/**
 * One invocation of the compiled program, with any subcommand. For a restartable `run`, see Syncer.
 */
export class Program {
  readonly #child: ChildProcess;
  readonly #exit: Promise<number | null>;
  stdout = '';
  /** The log and the final message. */
  stderr = '';

  /** @param env added to the test's environment */
  constructor(
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
    build: Build = {},
  ) {
    const { launcher = [], node = process.execPath, main = MAIN } = build;
    const turn = bindsDefaultPorts(args) ? inTurnForDefaultPorts(build.turn) : [];
    const [program = '', ...rest] = [...turn, ...launcher, node, main, ...args];
    const child = spawn(program, rest, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: programEnvironment(env),
    });
    this.#child = child;
    killOnExit(child);
    child.stdout?.on('data', (chunk: Buffer) => {
      this.stdout += chunk.toString('utf8');
    });
    child.stderr?.on('data', (chunk: Buffer) => {
      this.stderr += chunk.toString('utf8');
    });
    this.#exit = once(child, 'close').then(([code]) => code as number | null);
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Closes the reading end of the program's stdout and stderr. */
  closeOutput(): void {
    this.#child.stdout?.destroy();
    this.#child.stderr?.destroy();
  }

  /** Resolves with the exit code once all output has been read; null if killed by a signal. */
  exited(): Promise<number | null> {
    return this.#exit;
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    this.#child.kill(signal);
    return await this.#exit;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exit;
  }
}

/** Runs a command to its end, and returns its standard output. Throws unless it exits with 0. */
export async function outputOf(args: readonly string[]): Promise<string> {
  await using program = new Program(args);
  const code = await program.exited();
  if (code === 0) return program.stdout;
  throw new Error(`${args[0]} exited with ${code}: ${program.stdout}${program.stderr}`);
}
