import { EventEmitter } from 'node:events';
import { basename } from 'node:path';
import { Host } from '../machine/host.ts';
import { currentHost, runOn } from '../machine/scheduler.ts';
import { currentProcess, type ProcessObject } from './process.ts';

/* Replaces node:child_process, for the process that makes a history's bases. */

const PROGRAM = 'base-process.js';

/** Shares its parent's disk, and ends with it. */
class Child extends Host {
  /** What the parent gets from `fork`. */
  readonly handle = Object.assign(new EventEmitter(), { kill: () => this.crash() });
  readonly #parent: Host;
  readonly #object: ProcessObject;

  constructor(parent: Host, args: readonly string[]) {
    super(parent.network, `${parent.name} ${PROGRAM}`, parent.address);
    this.#parent = parent;
    this.machine = parent.machine;
    this.disk = parent.disk;
    this.#object = runOn(this, currentProcess);
    this.#object.argv.push(...args);
    this.#object.send = (message, onSent) => this.#send(message, onSent);
    parent.children.add(this);
    this.start();
    // Some of its modules ask for the host's name when they are loaded.
    this.after(0, () => void import('etcd-syncer:base-process').then(({ main }) => main()));
  }

  override crash(): void {
    if (!this.isUp) return;
    super.crash();
    const { hosts } = this.network;
    hosts.splice(hosts.indexOf(this), 1);
    this.#parent.children.delete(this);
    const { hasExited, exitCode } = this.#object;
    if (hasExited) this.#emit('close', exitCode, null);
    else this.#emit('close', null, 'SIGKILL');
  }

  #send(message: unknown, onSent?: () => void): void {
    // The simulated `process.exit` throws, so the program's `catch` still runs.
    if (this.#object.hasExited) return;
    this.#emit('message', JSON.parse(JSON.stringify(message)));
    if (onSent) this.after(0, onSent);
  }

  #emit(event: string, ...args: unknown[]): void {
    this.#parent.after(0, () => this.handle.emit(event, ...args));
  }
}

export function fork(path: string, args: readonly string[]): Child['handle'] {
  if (basename(path) !== PROGRAM) throw new Error(`${path} is not modelled`);
  return new Child(currentHost(), args).handle;
}
