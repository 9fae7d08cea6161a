import { type ChildProcess, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { get as httpGet, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { presentStatus } from '../../src/base/http/previous-release.ts';
import { openSocket } from '../../src/server/admin-client.ts';
import type { AssessedStatus } from '../../src/server/status/status.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { killOnExit } from './at-end.ts';
import { advertisedUrls, LOOPBACK, type Machine } from './machine.ts';
import { mainFile, programEnvironment } from './main-file.ts';
import { pollMs } from './until.ts';

const REQUEST_TIMEOUT_MS = 60_000;

/** The program's entry point, for scripts that run other commands alongside a Syncer. */
export const MAIN = mainFile();

export interface SyncerOptions {
  /** Defaults to loopback. */
  readonly machine?: Machine;
  /** The peer port's scheme; defaults to http. */
  readonly scheme?: 'http' | 'https';
  /** Added to the test's environment. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Defaults to a URL with a free port. HA instances may share one, since only the active instance
   * listens.
   */
  readonly peerUrl?: string;
  /** host:port of the HTTP server; defaults to a free port. */
  readonly httpAddress?: string;
  /** Defaults to a temporary directory. Removed on disposal in either case. */
  readonly dataDir?: string;
  /** A command and arguments that precede the Node.js command line. */
  readonly launcher?: readonly string[];
  /** The Node.js binary; defaults to the one that runs the test. */
  readonly node?: string;
  /** The program's entry point; defaults to this checkout's. */
  readonly main?: string;
}

interface Addresses {
  /** The advertised peer URLs, separated by commas. */
  readonly peerUrl: string;
  readonly peerListenUrl: string;
  /** Where the test reaches the HTTP server. */
  readonly http: string;
  readonly httpListen: string;
}

async function addressesFor(options: SyncerOptions): Promise<Addresses> {
  const { machine = LOOPBACK, scheme = 'http', peerUrl, httpAddress } = options;
  const [peer, http] = [await machine.openPort(2390), await machine.openPort(9380)];
  return {
    peerUrl: peerUrl ?? advertisedUrls(machine, scheme, peer.own).join(),
    peerListenUrl: peerUrl ?? `${scheme}://${machine.listenAddress}:${peer.own}`,
    http: httpAddress ?? `127.0.0.1:${http.local}`,
    httpListen: httpAddress ?? `${machine.listenAddress}:${http.own}`,
  };
}

/**
 * A restartable `etcd-syncer run` process. Its ports and data directory stay the same across
 * restarts.
 */
export class Syncer {
  readonly peerUrl: string;
  readonly peerListenUrl: string;
  readonly httpListen: string;
  /** The flags for the learner's port. */
  readonly peerFlags: readonly string[];
  readonly dataDir: string;
  readonly machine: Machine;
  readonly #http: string;
  readonly #args: readonly string[];
  readonly #options: SyncerOptions;
  readonly #log = new EventEmitter();
  #child: ChildProcess | undefined;
  #exit: Promise<number | null> = Promise.resolve(null);
  /** The log output of all runs. */
  output = '';

  private constructor(
    { peerUrl, peerListenUrl, http, httpListen }: Addresses,
    dataDir: string,
    args: readonly string[],
    options: SyncerOptions,
  ) {
    this.peerUrl = peerUrl;
    this.peerFlags = [
      `--listen-peer-urls=${peerListenUrl}`,
      ...(peerUrl === peerListenUrl ? [] : [`--initial-advertise-peer-urls=${peerUrl}`]),
    ];
    this.machine = options.machine ?? LOOPBACK;
    this.#http = http;
    this.peerListenUrl = peerListenUrl;
    this.httpListen = httpListen;
    this.dataDir = dataDir;
    this.#args = args;
    this.#options = options;
  }

  /** @param args flags other than those for the ports and the data directory */
  static async create(args: readonly string[], options: SyncerOptions = {}): Promise<Syncer> {
    const addresses = await addressesFor(options);
    const dataDir = options.dataDir ?? mkdtempSync(join(tmpdir(), 'etcd-syncer-data-'));
    return new Syncer(addresses, dataDir, args, options);
  }

  /** @param extraArgs flags for this run only, which override flags of the same name */
  start(extraArgs: readonly string[] = []): void {
    const replaced = new Set(extraArgs.map(flagName));
    const { launcher = [], env = {}, node = process.execPath, main = mainFile() } = this.#options;
    const [program = '', ...rest] = [...this.machine.launcher, ...launcher, node];
    const child = spawn(
      program,
      [
        ...rest,
        main,
        'run',
        ...this.peerFlags.filter(flag => !replaced.has(flagName(flag))),
        `--http-listen=${this.httpListen}`,
        `--data-dir=${this.dataDir}`,
        ...this.#args.filter(arg => !replaced.has(flagName(arg))),
        ...extraArgs,
      ],
      { stdio: ['ignore', 'pipe', 'pipe'], env: programEnvironment(env) },
    );
    killOnExit(child);
    this.#child = child;
    const collect = (chunk: Buffer): void => {
      this.output += chunk.toString('utf8');
      this.#log.emit('data');
    };
    child.stdout?.on('data', collect);
    child.stderr?.on('data', collect);
    this.#exit = once(child, 'exit').then(([code]) => code as number | null);
  }

  /** host:port of the health, metrics and status endpoints. */
  get httpAddress(): string {
    return this.#http;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get isRunning(): boolean {
    return (
      this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
    );
  }

  /** Resolves with the exit code; null if killed by a signal. */
  exited(): Promise<number | null> {
    return this.#exit;
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    this.#child?.kill(signal);
    return await this.#exit;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Resolves as soon as the text is logged after this call, without the delay of polling. */
  async untilLogged(text: string, timeoutMs = 60_000): Promise<void> {
    const start = this.output.length;
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      while (!this.output.includes(text, start)) await once(this.#log, 'data', { signal });
    } catch (cause) {
      throw new Error(`${text} was not logged:\n${this.output.slice(-3_000)}`, { cause });
    }
  }

  async get(path: string): Promise<string> {
    return await readText(await this.#request(path));
  }

  /** Returns the HTTP status code for a path. */
  async code(path: string): Promise<number | undefined> {
    const response = await this.#request(path);
    await readText(response);
    return response.statusCode;
  }

  /**
   * Uses a new connection, because a pooled one may belong to a process that has since been killed.
   * `fetch` would cost several times the CPU, and tests poll.
   */
  #request(path: string): Promise<IncomingMessage> {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    return new Promise((resolve, reject) =>
      httpGet(`http://${this.#http}${path}`, { agent: false, signal }, resolve).on('error', reject),
    );
  }

  /** As an operator sees it. The port, which hides the names of keys, is the one that tests cut off. */
  async status(): Promise<AssessedStatus> {
    const text = await this.get('/status');
    using socket =
      text.includes('[hidden]') || text.includes(' hidden name')
        ? await openSocket(new DataDir(this.dataDir))
        : undefined;
    return ((await socket?.call({ path: '/status' })) ??
      presentStatus(JSON.parse(text))) as AssessedStatus;
  }

  /**
   * Waits until /status reports that replication has caught up. Throws if the process exits first.
   */
  async caughtUp(timeoutMs = 60_000): Promise<void> {
    await this.until(
      status => status.phase === 'replicating' && status.lag.entries === 0,
      timeoutMs,
    );
  }

  /**
   * Returns the first status that satisfies the condition. Throws on timeout, or if the process exits first.
   */
  async until(
    condition: (status: AssessedStatus) => boolean,
    timeoutMs = 60_000,
  ): Promise<AssessedStatus> {
    const started = Date.now();
    const deadline = started + timeoutMs;
    let last = 'no status yet';
    while (Date.now() < deadline && !this.#hasExited) {
      const status = await this.status().catch(() => undefined);
      if (status !== undefined && condition(status)) return status;
      if (status !== undefined) last = JSON.stringify(status);
      await sleep(pollMs(started));
    }
    const exitNote = this.#hasExited ? `the process exited (${this.#child?.exitCode}), ` : '';
    throw new Error(
      `the expected status was not reached: ${exitNote}${last}\n${this.output.slice(-3_000)}`,
    );
  }

  get #hasExited(): boolean {
    return this.#child !== undefined && !this.isRunning;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child?.kill('SIGKILL');
    await this.#exit;
    rmSync(this.dataDir, { recursive: true, force: true });
  }
}

function flagName(arg: string): string {
  return arg.split('=', 1)[0] ?? arg;
}
