import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { killOnExit } from '../../kit/at-end.ts';
import type { Identity } from '../../kit/etcd-pki.ts';
import { runCommand } from '../../kit/run-command.ts';

const MODULE = join(dirname(fileURLToPath(import.meta.url)), 'clients');

export type Counts = Readonly<Record<string, number>>;

/** See clients/validation.go. */
export interface Verdict {
  readonly assumptions: string;
  readonly linearization: string;
  readonly watch: string;
  readonly serializable: string;
  readonly seconds: number;
}

export interface Validation {
  readonly answered: Counts;
  readonly unacknowledged: number;
  readonly primaryRecords: number;
  readonly watches: number;
  readonly events: number;
  readonly violations: readonly string[];
  readonly history: Verdict;
  readonly staleRead: Verdict;
  readonly missingEvent: Verdict;
  readonly wrongOldRead: Verdict;
}

type Endpoints = { readonly endpoints: readonly string[] };
type BothSides = Endpoints & { readonly source: readonly string[] };
type Lock = { readonly lock: string };

/** The arguments and the result of each command of clients/main.go. */
interface Commands {
  'use-tls': [Identity, null];
  age: [Endpoints & { readonly raftIndex: number }, number];
  connect: [Endpoints & { readonly group: string; readonly heldLocks: readonly string[] }, null];
  progress: [object, { readonly successes: Counts; readonly failures: Counts }];
  'hold-lock': [Endpoints & Lock, null];
  'move-lock': [Endpoints & Lock, null];
  'release-lock': [Lock, boolean];
  'connect-stale-reader': [BothSides, null];
  'read-stale': [object, number];
  'try-token': [BothSides, readonly string[]];
  'measure-pauses': [Endpoints, null];
  'longest-pause': [object, number];
  'stop-measuring': [object, null];
  stop: [Endpoints, number];
  validate: [{ readonly dataDirs: readonly string[] }, Validation];
}

export function missingClientTools(): string[] {
  return spawnSync('go', ['version']).status === 0 ? [] : ['Go'];
}

/** The Go program in clients/, which runs one command at a time. */
export class Clients {
  readonly #dir: string;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  readonly #replies: AsyncIterator<string>;
  #log = '';

  private constructor(dir: string) {
    this.#dir = dir;
    this.#child = spawn(join(dir, 'clients'));
    killOnExit(this.#child);
    this.#closed = once(this.#child, 'close');
    this.#replies = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    const log = (text: unknown): void => {
      this.#log = (this.#log + String(text)).slice(-8_000);
    };
    this.#child.stderr.on('data', log);
    this.#child.stdin.on('error', log);
  }

  static async start(): Promise<Clients> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-robustness-'));
    try {
      const env = { ...process.env, GOWORK: 'off' };
      await runCommand('go', ['build', '-o', join(dir, 'clients'), '.'], { cwd: MODULE, env });
    } catch (error) {
      rmSync(dir, { recursive: true, force: true });
      throw error;
    }
    return new Clients(dir);
  }

  /** The end of the program's standard error. */
  get log(): string {
    return this.#log;
  }

  async send<Name extends keyof Commands>(
    name: Name,
    args: Commands[Name][0],
  ): Promise<Commands[Name][1]> {
    this.#child.stdin.write(`${JSON.stringify({ name, ...args })}\n`);
    const line = await this.#replies.next();
    if (line.done === true) {
      await this.#closed;
      throw new Error(`the clients exited during ${name}:\n${this.#log}`);
    }
    const reply = JSON.parse(line.value) as { result: Commands[Name][1]; error?: string };
    if (reply.error !== undefined) throw new Error(`${name} failed: ${reply.error}`);
    return reply.result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
