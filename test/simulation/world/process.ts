import { main } from 'etcd-syncer:main';
import { inspect } from 'node:util';
import { currentProcess, type ProcessObject } from '../edge/process.ts';
import { Host } from '../machine/host.ts';
import { runOn } from '../machine/scheduler.ts';
import type { World } from './world.ts';

export interface Outcome {
  /** undefined if the process was killed. */
  readonly exitCode: number | undefined;
  /** The error code with which it has failed. */
  readonly code: string | undefined;
  readonly stdout: string;
  readonly stderr: string;
}

/** One run of the `etcd-syncer` program, from its `main.ts`, with a machine's address and disk. */
export class Process extends Host {
  /** Resolves on the world's console. */
  readonly ended: Promise<Outcome>;
  readonly args: readonly string[];
  readonly #world: World;
  readonly #object: ProcessObject;
  #onEnded: (outcome: Outcome) => void = () => undefined;

  constructor(world: World, machine: Host, args: readonly string[]) {
    super(world.network, `${machine.name} ${args[0]}`, machine.address);
    this.#world = world;
    this.args = args;
    this.machine = machine;
    this.disk = machine.disk;
    this.ended = new Promise(resolve => {
      this.#onEnded = resolve;
    });
    this.#object = runOn(this, currentProcess);
    this.#object.argv.push(...args);
    this.start();
    this.after(0, () => void main().then(() => this.#object.exit()));
  }

  signal(name: 'SIGTERM' | 'SIGINT'): void {
    this.after(0, () => {
      if (!this.#object.emit(name)) this.crash();
    });
  }

  override crash(): void {
    if (!this.isUp) return;
    super.crash();
    const { hosts } = this.network;
    hosts.splice(hosts.indexOf(this), 1);
    const { hasExited, exitCode, stdout, stderr } = this.#object;
    const code = /^See: etcd-syncer explain (\w+)$/m.exec(stderr.text)?.[1];
    const outcome = {
      exitCode: hasExited ? exitCode : undefined,
      code,
      stdout: stdout.text,
      stderr: stderr.text,
    };
    this.#world.console.after(0, () => {
      // The program reports a TypeError this way too.
      if (code === 'INTERNAL') throw new Error(`${this.name} has crashed: ${stderr.text}`);
      this.#onEnded(outcome);
    });
  }

  override onLog(level: string, fields: unknown, text: string): void {
    this.#world.onLog?.(text, fields);
    if (!this.#world.isTraced) return;
    const details = inspect(fields, { breakLength: Infinity, compact: true });
    this.#world.log(this, `| ${level} ${text} ${details}`);
  }

  override onWrite(moment: 'before' | 'after'): void {
    this.#world.emit(`${moment} a durable write`, this);
  }
}
