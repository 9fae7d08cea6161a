import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { findProgram } from '../../kit/find-program.ts';
import { runCommand } from '../../kit/run-command.ts';
import { canCreateSites, SITES_REQUIREMENT } from '../../kit/sites/supported.ts';
import { until } from '../../kit/until.ts';
import { Daemon } from '../control-plane/daemon.ts';
import { type Observation, ofType } from './observations.ts';

const START_MS = 180_000;

export const HAPROXY = findProgram('HAPROXY_BIN', ['haproxy']);
export const KUBE_APISERVER = findProgram('KUBE_APISERVER_BIN', ['kube-apiserver']);
export const STRACE = findProgram('STRACE_BIN', ['strace']);

export function missingTools(): string[] {
  const found = {
    [SITES_REQUIREMENT]: canCreateSites(),
    haproxy: HAPROXY,
    'kube-apiserver': KUBE_APISERVER,
    strace: STRACE,
  };
  return Object.entries(found).flatMap(([tool, isFound]) => (isFound ? [] : [tool]));
}

/** Compiles clients/ into `dir`, and returns the program's path. */
export async function buildClients(dir: string): Promise<string> {
  const program = join(dir, 'clients');
  await runCommand('go', ['build', '-buildvcs=false', '-o', program], {
    cwd: join(import.meta.dirname, 'clients'),
    env: { ...process.env, GOWORK: 'off' },
  });
  return program;
}

interface Place {
  readonly launcher: readonly string[];
}

export function startOn({ launcher }: Place, command: readonly string[]): Daemon {
  const [program = '', ...args] = [...launcher, ...command];
  return new Daemon(program, args);
}

/** One run of the Go program. */
export class Observer implements AsyncDisposable {
  readonly #process: Daemon;
  readonly #observations: Observation[] = [];

  constructor(place: Place, command: readonly string[]) {
    this.#process = startOn(place, command);
    createInterface({ input: this.#process.child.stdout }).on('line', line => {
      this.#observations.push(JSON.parse(line));
    });
  }

  /** Throws if the program has exited, since its silence would pass for a stall. */
  get observations(): readonly Observation[] {
    if (this.#process.isRunning) return this.#observations;
    throw new Error(`the clients have exited:\n${this.logTail}`);
  }

  /** The errors that the clients met last. */
  get logTail(): string {
    return this.#process.logTail;
  }

  async ready(): Promise<void> {
    const isReady = (): boolean => {
      if (ofType(this.observations, 'ready').length > 0) return true;
      throw new Error(this.logTail);
    };
    await until(isReady, 'the clients to start', START_MS);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process[Symbol.asyncDispose]();
  }
}
