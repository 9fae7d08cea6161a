import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { endWithUs } from '../../../kit/at-end.ts';
import { runCommand } from '../../../kit/run-command.ts';
import { until } from '../../../kit/until.ts';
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
  /** ephemeralOwner, hexadecimal; '0' = nobody's. */
  readonly owner: string;
}

/** All nodes as a client reads them one by one. */
export async function readNodes(ensemble: Ensemble): Promise<Map<string, ClientNode>> {
  const lines = await runCommand(JAVA ?? 'java', argsOf(ensemble, ['tree', ensemble.clients]));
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

/** Gives a stopped server an ephemeral node whose session has ended, as ZOOKEEPER-2355 leaves one. */
export async function addStaleNode(
  ensemble: Ensemble,
  server: number,
  path: string,
): Promise<void> {
  const dir = join(ensemble.dir, String(server + 1));
  await runCommand(JAVA ?? 'java', argsOf(ensemble, ['stale', dir, path]));
}

/** Sessions of ZooKeeper's own client that do what they are told, one after the other. */
export class Shell implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #lines: AsyncIterator<string>;

  constructor(ensemble: Ensemble) {
    const child = spawn(JAVA ?? 'java', argsOf(ensemble, ['shell', ensemble.clients]), {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    endWithUs(child);
    this.#child = child;
    this.#ended = once(child, 'close');
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  /** See Client.java for the words; returns what they made. */
  async run(line: string): Promise<string> {
    this.#child.stdin?.write(`${line}\n`);
    const { value = 'failed: it has ended' } = await this.#lines.next();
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
  /** Operations a second, at most; 0 = as many as it can. */
  readonly rate?: number;
}

/** Writes as wildly as it can until it is told to end. */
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
    endWithUs(this.#child);
    this.#child.stdout?.on('data', (chunk: Buffer) => {
      const text = chunk.toString('utf8');
      this.#output += text;
      this.#writes += text.split('\n').length - 1;
    });
    this.#ended = once(this.#child, 'close');
  }

  /** Waits until so many more writes were acknowledged. */
  async wrote(count: number): Promise<void> {
    const enough = this.#writes + count;
    await until(() => {
      if (this.#child.exitCode !== null) throw new Error('the load has ended');
      return this.#writes >= enough;
    }, `${count} writes`);
  }

  /** Ends it, and returns what it says of each write that was acknowledged. */
  async end(): Promise<readonly string[]> {
    this.#child.stdin?.end();
    const [code] = (await this.#ended) as [number | null];
    if (code !== 0) throw new Error(`the load ended with ${code}:\n${this.#output.slice(-1_000)}`);
    return this.#output.split('\n').filter(line => line !== '');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}

/** Writes so much and ends. */
export async function write(
  ensemble: Ensemble,
  count: number,
  options?: ChurnOptions,
): Promise<void> {
  await using churn = new Churn(ensemble, options);
  await churn.wrote(count);
  await churn.end();
}
