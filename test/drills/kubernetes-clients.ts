import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { killOnExit } from '../kit/at-end.ts';
import { runCommand } from '../kit/run-command.ts';
import { until } from '../kit/until.ts';

const SOURCE = join(dirname(fileURLToPath(import.meta.url)), 'kubernetes');

/**
 * The report that the Go program in test/drills/kubernetes prints several times a second. The
 * fields are documented there.
 */
export interface KubernetesReport {
  readonly written: number;
  readonly failed: number;
  readonly conflicts: number;
  readonly lost: number;
  readonly oldRefused: number;
  readonly oldAccepted: number;
  readonly error: string;
  readonly oldInCache: number;
  readonly oldInList: number;
  readonly terms: number;
  readonly doubles: number;
}

export function missingKubernetesTools(): string[] {
  return spawnSync('go', ['version']).status === 0 ? [] : ['Go'];
}

/** The compiled Go program. Disposing of it deletes the binary. */
export class KubernetesProgram {
  readonly path: string;
  readonly #dir: string;

  private constructor(dir: string) {
    this.#dir = dir;
    this.path = join(dir, 'kubernetes');
  }

  static async build(): Promise<KubernetesProgram> {
    const program = new KubernetesProgram(mkdtempSync(join(tmpdir(), 'etcd-syncer-kubernetes-')));
    try {
      const env = { ...process.env, GOWORK: 'off' };
      await runCommand('go', ['build', '-o', program.path, '.'], { cwd: SOURCE, env });
      return program;
    } catch (error) {
      program[Symbol.dispose]();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

/** Runs an API server's storage layer and its clients against one etcd. */
export class KubernetesClients {
  readonly #child: ChildProcess;
  readonly #reports: { readonly atMs: number; readonly report: KubernetesReport }[] = [];
  #log = '';

  /** @param etcd a client URL */
  constructor(program: KubernetesProgram, etcd: string) {
    const child = spawn(program.path, [`--etcd=${etcd}`], { stdio: ['pipe', 'pipe', 'pipe'] });
    killOnExit(child);
    createInterface({ input: child.stdout }).on('line', line => {
      this.#reports.push({
        atMs: performance.now(),
        report: JSON.parse(line) as KubernetesReport,
      });
    });
    child.stderr.on('data', (chunk: Buffer) => {
      this.#log = (this.#log + chunk.toString('utf8')).slice(-4_000);
    });
    this.#child = child;
  }

  get now(): KubernetesReport {
    const last = this.#reports.at(-1);
    if (last === undefined)
      throw new Error(`the Kubernetes clients have not reported yet: ${this.#log}`);
    return last.report;
  }

  /**
   * Waits for a report that meets `condition`, and returns the seconds from `sinceMs` to that
   * report.
   */
  async secondsUntil(
    condition: (report: KubernetesReport) => boolean,
    sinceMs: number,
    what: string,
  ): Promise<number> {
    const find = () =>
      this.#reports.find(({ atMs, report }) => atMs > sinceMs && condition(report));
    await until(() => find() !== undefined, what).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${JSON.stringify(this.#reports.at(-1))}\n${this.#log}`);
    });
    return ((find()?.atMs ?? Number.NaN) - sinceMs) / 1_000;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exited;
  }
}
