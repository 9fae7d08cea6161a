import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { killOnExit } from '../../../../kit/at-end.ts';
import { runCommand } from '../../../../kit/run-command.ts';
import { until } from '../../../../kit/until.ts';
import type { Ensemble } from './ensemble.ts';
import { JAVA } from './jars.ts';

function argsOf({ jars, classes }: Ensemble, args: readonly string[]): string[] {
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=off';
  return [
    '-Xmx256m',
    '-XX:+UseSerialGC',
    '-XX:TieredStopAtLevel=1',
    quiet,
    '-cp',
    [join(jars, '*'), classes].join(delimiter),
    'Client',
    ...args,
  ];
}

export interface ClientNode {
  readonly data: Buffer;
  /** The ephemeralOwner in hexadecimal, or '0' for none. */
  readonly owner: string;
}

/** Reads all nodes one by one with the Java client. */
export async function readNodes(
  ensemble: Ensemble,
  servers = ensemble.clients,
): Promise<Map<string, ClientNode>> {
  const lines = await runCommand(JAVA ?? 'java', argsOf(ensemble, ['tree', servers]));
  return new Map(
    lines
      .split('\n')
      .filter(line => line !== '')
      .map(line => {
        const [path = '', data = '', owner = ''] = line.split(' ');
        return [path, { data: Buffer.from(data, 'base64'), owner }];
      }),
  );
}

/**
 * Adds an ephemeral node of an expired session to a stopped server, as ZOOKEEPER-2355 would leave
 * it.
 */
export async function addStaleNode(
  ensemble: Ensemble,
  server: number,
  path: string,
): Promise<void> {
  const dir = join(ensemble.dir, String(server + 1));
  await runCommand(JAVA ?? 'java', argsOf(ensemble, ['stale', dir, path]));
}

/** Runs commands one at a time in sessions of ZooKeeper's Java client. */
export class Shell implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #lines: AsyncIterator<string>;

  constructor(ensemble: Ensemble) {
    const child = spawn(JAVA ?? 'java', argsOf(ensemble, ['shell', ensemble.clients]), {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    killOnExit(child);
    this.#child = child;
    this.#ended = once(child, 'close');
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  /** Runs a command and returns its result. Client.java lists the commands. */
  async run(line: string): Promise<string> {
    this.#child.stdin?.write(`${line}\n`);
    const { value = 'failed: the client has exited' } = await this.#lines.next();
    if (!value.startsWith('ok')) throw new Error(`${line}: ${value}`);
    return value.slice(3);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}

export interface ChurnOptions {
  readonly seed?: number;
  readonly prefix?: string;
  /** Maximum operations per second, or 0 for no limit. */
  readonly rate?: number;
}

/** Generates random writes until it is stopped. */
export class Churn implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  #output = '';
  #writes = 0;

  constructor(ensemble: Ensemble, { seed = 1, prefix = '/dubbo', rate = 0 }: ChurnOptions = {}) {
    const args = ['churn', ensemble.clients, prefix, String(seed), String(rate)];
    this.#child = spawn(JAVA ?? 'java', argsOf(ensemble, args), {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    killOnExit(this.#child);
    this.#child.stdout?.on('data', (chunk: Buffer) => {
      const text = chunk.toString('utf8');
      this.#output += text;
      this.#writes += text.split('\n').length - 1;
    });
    this.#ended = once(this.#child, 'close');
  }

  /** Waits until `count` more writes are acknowledged. */
  async waitForWrites(count: number): Promise<void> {
    const target = this.#writes + count;
    await until(() => {
      if (this.#child.exitCode !== null) throw new Error('the load generator has exited');
      return this.#writes >= target;
    }, `${count} writes`);
  }

  /** Stops the load and returns one output line per acknowledged write. */
  async end(): Promise<readonly string[]> {
    this.#child.stdin?.end();
    const [code] = (await this.#ended) as [number | null];
    if (code !== 0)
      throw new Error(
        `the load generator exited with code ${code}:\n${this.#output.slice(-1_000)}`,
      );
    return this.#output.split('\n').filter(line => line !== '');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}

/** Makes at least `count` random writes. */
export async function write(
  ensemble: Ensemble,
  count: number,
  options?: ChurnOptions,
): Promise<void> {
  await using churn = new Churn(ensemble, options);
  await churn.waitForWrites(count);
  await churn.end();
}
