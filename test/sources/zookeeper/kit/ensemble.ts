import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { endWithUs } from '../../../kit/at-end.ts';
import { watchOver } from '../../../kit/fallen.ts';
import { freePort } from '../../../kit/ports.ts';
import { until } from '../../../kit/until.ts';
import { clientClasses, JAVA, NEWEST_ZOOKEEPER, zooKeeperJars } from './jars.ts';

export type Way = 'observer' | 'client';

export interface EnsembleOptions {
  readonly version?: string;
  /** One member leads, too. */
  readonly size?: number;
  /** Java's system properties, such as `zookeeper.digest.enabled=false`. */
  readonly properties?: readonly string[];
  /** Lines of zoo.cfg. */
  readonly lines?: readonly string[];
  /** Java's, for each server. */
  readonly heap?: string;
  /** Followers take observers as well, at a port of their own. */
  readonly followersServe?: boolean;
  /** Milliseconds; a leader pings every half one. */
  readonly tickTime?: number;
}

/** One ZooKeeper server on loopback. */
export class ZooKeeperServer {
  readonly clientPort: number;
  readonly quorumPort: number;
  readonly electionPort: number;
  /** With `followersServe`. */
  readonly observerPort: number;
  readonly #dir: string;
  readonly #args: readonly string[];
  readonly #configuration: string;
  #child: ChildProcess | undefined;
  #mayEnd: () => void = () => undefined;

  constructor(
    dir: string,
    ports: readonly [client: number, quorum: number, election: number, observer: number],
    args: readonly string[],
    configuration: string,
  ) {
    this.#dir = dir;
    [this.clientPort, this.quorumPort, this.electionPort, this.observerPort] = ports;
    this.#args = args;
    this.#configuration = configuration;
  }

  get isRunning(): boolean {
    const child = this.#child;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** @param properties Java's system properties, for this start only */
  start(properties: readonly string[] = []): void {
    // The server changes the file when its configuration changes.
    writeFileSync(join(this.#dir, 'zoo.cfg'), this.#configuration);
    const log = openSync(join(this.#dir, 'log'), 'a', 0o600);
    const defines = properties.map(property => `-D${property}`);
    const child = spawn(JAVA ?? 'java', [...defines, ...this.#args, join(this.#dir, 'zoo.cfg')], {
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    endWithUs(child);
    this.#child = child;
    this.#mayEnd = watchOver(() =>
      this.isRunning ? undefined : `a ZooKeeper server has ended:\n${this.log().slice(-2_000)}`,
    );
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#mayEnd();
    const child = this.#child;
    if (child === undefined || !this.isRunning) return;
    const gone = once(child, 'exit');
    child.kill(signal);
    child.kill('SIGCONT');
    await gone;
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child?.kill(signal);
  }

  log(): string {
    return readFileSync(join(this.#dir, 'log'), 'utf8');
  }

  /** What it answers to a word of four letters; '' when it does not. */
  async ask(word: string): Promise<string> {
    const socket = connect(this.clientPort, '127.0.0.1');
    socket.end(word);
    return await text(socket).catch(() => '');
  }

  /** `leader`, `follower`, or '' while it serves nobody. */
  async mode(): Promise<string> {
    return /Mode: (\w+)/.exec(await this.ask('srvr'))?.[1] ?? '';
  }

  /** Copies its data, as a backup does; the server has stopped. */
  backUp(to: string): void {
    cpSync(join(this.#dir, 'version-2'), to, { recursive: true });
  }

  /** Deletes its data; the server has stopped. */
  wipe(): void {
    rmSync(join(this.#dir, 'version-2'), { recursive: true });
  }

  restore(from: string): void {
    const data = join(this.#dir, 'version-2');
    rmSync(data, { recursive: true, force: true });
    cpSync(from, data, { recursive: true });
  }
}

/** Real ZooKeeper servers in a temporary folder; gone when disposed. */
export class Ensemble {
  readonly servers: readonly ZooKeeperServer[];
  readonly dir: string;
  readonly jars: string;
  /** The folder with our compiled client. */
  readonly classes: string;

  private constructor(
    dir: string,
    jars: string,
    classes: string,
    servers: readonly ZooKeeperServer[],
  ) {
    this.dir = dir;
    this.jars = jars;
    this.classes = classes;
    this.servers = servers;
  }

  static async start(options: EnsembleOptions = {}): Promise<Ensemble> {
    const { version = NEWEST_ZOOKEEPER, size = 1, properties = [], lines = [] } = options;
    const jars = await zooKeeperJars(version);
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-zookeeper-'));
    const ports: (readonly [number, number, number, number])[] = [];
    for (let i = 0; i < size; i += 1) {
      ports.push([await freePort(), await freePort(), await freePort(), await freePort()]);
    }
    const args = [
      ...[`-Xmx${options.heap ?? '128m'}`, '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'],
      '-Dzookeeper.extendedTypesEnabled=true',
      // A process that is killed loses nothing by it: the page cache stays.
      '-Dzookeeper.forceSync=no',
      ...properties.map(property => `-D${property}`),
      ...['-cp', join(jars, '*'), 'org.apache.zookeeper.server.quorum.QuorumPeerMain'],
    ];
    const servers = ports.map(([client, quorum, election, observer], i) => {
      const own = join(dir, String(i + 1));
      mkdirSync(own);
      writeFileSync(join(own, 'myid'), String(i + 1));
      const configuration = [
        `tickTime=${options.tickTime ?? 2_000}`,
        ...['initLimit=10', 'syncLimit=5', `dataDir=${own}`, `clientPort=${client}`],
        ...['clientPortAddress=127.0.0.1', 'admin.enableServer=false', 'standaloneEnabled=false'],
        ...['4lw.commands.whitelist=*', 'maxClientCnxns=0'],
        ...(options.followersServe === true ? [`observerMasterPort=${observer}`] : []),
        ...lines,
        ...ports.map(([, other, voting], at) => `server.${at + 1}=127.0.0.1:${other}:${voting}`),
      ].join('\n');
      return new ZooKeeperServer(own, [client, quorum, election, observer], args, configuration);
    });
    const ensemble = new Ensemble(dir, jars, await clientClasses(jars), servers);
    for (const server of servers) server.start();
    await ensemble.ready();
    return ensemble;
  }

  /** host:port of every server, for clients. */
  get clients(): string {
    return this.servers.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(',');
  }

  /** host:port of every server, for us. */
  get quorum(): string {
    return this.servers.map(({ quorumPort }) => `127.0.0.1:${quorumPort}`).join(',');
  }

  /** The options with which we follow it. */
  flags(way: Way = 'observer'): string[] {
    const ports =
      way === 'client'
        ? `--source-client-endpoints=${this.clients}`
        : `--source-endpoints=${this.quorum}`;
    return ['--source=zookeeper', ports];
  }

  /** Waits until all that run serve clients. */
  async ready(): Promise<void> {
    await until(async () => {
      const running = this.servers.filter(({ isRunning }) => isRunning);
      const modes = await Promise.all(running.map(server => server.mode()));
      return modes.includes('leader') && !modes.includes('');
    }, 'a ZooKeeper ensemble that serves');
  }

  async leader(): Promise<ZooKeeperServer> {
    let leader: ZooKeeperServer | undefined;
    await until(async () => {
      for (const server of this.servers) {
        if (server.isRunning && (await server.mode()) === 'leader') leader = server;
      }
      return leader !== undefined;
    }, 'a leader');
    return leader as ZooKeeperServer;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.servers.map(server => server.stop()));
    rmSync(this.dir, { recursive: true, force: true });
  }
}
