import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

export interface ShellOptions {
  /** Precedes `bash`, for example to enter a host's namespaces. */
  readonly launcher?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
}

export interface CommandResult {
  /** Standard output and standard error, in the order in which they were written. */
  readonly output: string;
  readonly exitCode: number;
}

const END_OF_COMMAND = '--- exit code ';

/** A bash session without a terminal. Variables and background jobs last until it is disposed of. */
export class Shell implements AsyncDisposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  readonly #exited: Promise<unknown>;

  constructor({ launcher = [], env, cwd }: ShellOptions = {}) {
    const [program = '', ...args] = [...launcher, 'bash', '--norc', '-o', 'pipefail'];
    // The shell leads a process group, so that its jobs can be killed with it.
    this.#child = spawn(program, args, { env, detached: true });
    this.#child.stderr.on('data', text => process.stderr.write(text));
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
    this.#exited = once(this.#child, 'exit');
    this.#child.stdin.write("exec 2>&1; trap 'kill -KILL 0' EXIT\n");
    // The directory may exist only in the launcher's mount namespace.
    if (cwd !== undefined) this.#child.stdin.write(`cd ${quote(cwd)} || exit\n`);
  }

  /** Runs one command at a time. */
  async execute(command: string): Promise<CommandResult> {
    this.#child.stdin.write(`eval ${quote(command)} </dev/null; echo "${END_OF_COMMAND}$?"\n`);
    let output = '';
    for (let line = await this.#lines.next(); !line.done; line = await this.#lines.next()) {
      const [text, exitCode] = line.value.split(END_OF_COMMAND);
      if (exitCode !== undefined) return { output: output + text, exitCode: Number(exitCode) };
      output += `${text}\n`;
    }
    throw new Error(`the shell has exited during: ${command}\n${output}`);
  }

  /** Returns the output of a command that must succeed. */
  async run(command: string): Promise<string> {
    const { output, exitCode } = await this.execute(command);
    if (exitCode !== 0) throw new Error(`${command}: exit code ${exitCode}\n${output}`);
    return output;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { pid, exitCode, signalCode } = this.#child;
    if (pid !== undefined && exitCode === null && signalCode === null)
      process.kill(-pid, 'SIGKILL');
    await this.#exited;
  }
}

function quote(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
