import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { killOnExit } from '../../kit/at-end.ts';
import { cleanEnvironment } from '../../kit/cluster.ts';

const LOG_TAIL_CHARACTERS = 4_000;

/** A long-running child process whose last log lines are kept for error messages. */
export class Daemon implements AsyncDisposable {
  readonly child: ChildProcessWithoutNullStreams;
  /** Resolves when the process has exited, or could not be started. */
  readonly closed: Promise<void>;
  logTail = '';
  isRunning = true;

  constructor(program: string, args: readonly string[]) {
    this.child = spawn(program, args, { env: cleanEnvironment() });
    killOnExit(this.child);
    const log = (text: unknown): void => {
      this.logTail = `${this.logTail}${text}`.slice(-LOG_TAIL_CHARACTERS);
    };
    this.child.stderr.on('data', log);
    this.child.stdin.on('error', log);
    this.child.on('error', log);
    this.closed = new Promise(resolve => {
      this.child.once('close', () => {
        this.isRunning = false;
        resolve();
      });
    });
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.child.kill(signal);
    await this.closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGKILL');
  }
}
