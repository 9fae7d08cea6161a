import { createInterface } from 'node:readline';
import type { Machine } from '../../kit/machine.ts';
import { Daemon } from '../control-plane/daemon.ts';

/** A command on a machine, which can be killed and started again. */
export class Service implements AsyncDisposable {
  readonly #command: readonly string[];
  #daemon: Daemon | undefined;
  #lastLines: string[] = [];

  constructor(machine: Machine, command: readonly string[]) {
    this.#command = [...machine.launcher, ...command];
  }

  get logTail(): string {
    return [this.#daemon?.logTail, ...this.#lastLines].join('\n');
  }

  get isRunning(): boolean {
    return this.#daemon?.isRunning ?? false;
  }

  async start(): Promise<void> {
    const [program = '', ...args] = this.#command;
    this.#daemon = new Daemon(program, args);
    createInterface(this.#daemon.child.stdout).on('line', line => this.onLine(line));
  }

  async kill(): Promise<void> {
    await this.#daemon?.stop('SIGKILL');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  send(line: string): void {
    this.#daemon?.child.stdin.write(`${line}\n`);
  }

  protected onLine(line: string): void {
    this.#lastLines = [...this.#lastLines.slice(-2), line];
  }
}
