import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { runCommand } from '../../kit/run-command.ts';
import { until } from '../../kit/until.ts';
import { Daemon } from './daemon.ts';

const MODULE = join(dirname(fileURLToPath(import.meta.url)), 'client');
const WRITES_MS = 120_000;

export type ConfigMaps = Readonly<
  Record<string, { readonly resourceVersion: string; readonly value: string }>
>;

/** The fields are described in client/informer.go and client/writer.go. */
export interface ClientReport {
  readonly informer: {
    readonly objects: ConfigMaps;
    readonly requests: readonly ('list' | 'watch')[];
  };
  readonly writer: {
    readonly acknowledged: number;
    readonly expected: Readonly<Record<string, string>>;
    readonly missing: readonly string[];
    readonly errors: readonly string[];
    readonly slowestMs: number;
  };
}

/** Compiles the Go program into `dir`, and returns its path. */
export async function buildClient(dir: string): Promise<string> {
  const path = join(dir, 'client');
  const env = { ...process.env, GOWORK: 'off' };
  await runCommand('go', ['build', '-o', path, '.'], { cwd: MODULE, env });
  return path;
}

/** The Go program: a client-go informer on ConfigMaps, and a writer that is paused at first. */
export class InformerClient implements AsyncDisposable {
  readonly #process: Daemon;
  readonly #lines: AsyncIterator<string>;

  constructor(program: string, kubeconfig: string, namespace: string) {
    this.#process = new Daemon(program, [`--kubeconfig=${kubeconfig}`, `--namespace=${namespace}`]);
    this.#lines = createInterface({ input: this.#process.child.stdout })[Symbol.asyncIterator]();
  }

  report(): Promise<ClientReport> {
    return this.#command('report');
  }

  /** Starts the writer if it is paused, and waits for `count` more acknowledged writes. The writer keeps running. */
  async write(count: number): Promise<ClientReport> {
    const target = (await this.#command('write')).writer.acknowledged + count;
    const isDone = async (): Promise<boolean> => {
      const { acknowledged, errors } = (await this.report()).writer;
      if (acknowledged >= target) return true;
      throw new Error(`${target - acknowledged} are left; last error: ${errors.at(-1)}`);
    };
    await until(isDone, `${count} writes`, WRITES_MS);
    return await this.report();
  }

  /** Resolves when no write is in flight. */
  async pause(): Promise<ClientReport> {
    // The writer retries without a limit, so a write that never succeeds would block the drill.
    const timer = setTimeout(() => this.#process.child.kill('SIGKILL'), WRITES_MS);
    try {
      return await this.#command('pause');
    } finally {
      clearTimeout(timer);
    }
  }

  async #command(name: 'write' | 'pause' | 'report'): Promise<ClientReport> {
    this.#process.child.stdin.write(`${name}\n`);
    const { done, value } = await this.#lines.next();
    if (done) throw new Error(`the client did not answer "${name}":\n${this.#process.logTail}`);
    return JSON.parse(value) as ClientReport;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process[Symbol.asyncDispose]();
  }
}
