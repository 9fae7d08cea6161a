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
import { killOnExit } from '../../../../kit/at-end.ts';
import { monitorForCrash } from '../../../../kit/crashes.ts';
import { LOOPBACK, type Machine, type Port } from '../../../../kit/machine.ts';
import { until } from '../../../../kit/until.ts';
import { clientClasses, JAVA, NEWEST_ZOOKEEPER, zooKeeperJars } from './jars.ts';

export type FollowAs = 'observer' | 'client';

export interface EnsembleOptions {
  readonly version?: string;
  /** Number of servers. Even a single server runs as a leader, not standalone. */
  readonly size?: number;
  /** One for each server; overrides `size`. By default, all servers run on loopback. */
  readonly machines?: readonly Machine[];
  /** Java system properties, such as `zookeeper.digest.enabled=false`. */
  readonly properties?: readonly string[];
  /** Extra lines for zoo.cfg. */
  readonly lines?: readonly string[];
  /** Maximum Java heap of each server. */
  readonly heap?: string;
  /** Whether followers also accept observers, on a separate port. */
  readonly followersServe?: boolean;
  /** In milliseconds. The leader pings every half tick. */
  readonly tickTime?: number;
}

/** A server's machine, and its ports there. */
interface Placement extends Readonly<Record<'client' | 'quorum' | 'election' | 'observer', Port>> {
  readonly machine: Machine;
}

async function placeServer(machine: Machine): Promise<Placement> {
  return {
    machine,
    client: await machine.openPort(2181),
    quorum: await machine.openPort(2888),
    election: await machine.openPort(3888),
    observer: await machine.openPort(2191),
  };
}

/** One ZooKeeper server process. Its port numbers are those at which the test reaches it. */
export class ZooKeeperServer {
  readonly placement: Placement;
  readonly clientPort: number;
  readonly quorumPort: number;
  readonly electionPort: number;
  /** Open only with `followersServe`. */
  readonly observerPort: number;
  readonly #dir: string;
  readonly #args: readonly string[];
  readonly #configuration: string;
  #child: ChildProcess | undefined;
  #allowExit: () => void = () => undefined;

  constructor(dir: string, placement: Placement, args: readonly string[], configuration: string) {
    this.#dir = dir;
    this.placement = placement;
    this.clientPort = placement.client.local;
    this.quorumPort = placement.quorum.local;
    this.electionPort = placement.election.local;
    this.observerPort = placement.observer.local;
    this.#args = args;
    this.#configuration = configuration;
  }

  get isRunning(): boolean {
    const child = this.#child;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** @param properties Java system properties, for this start only */
  start(properties: readonly string[] = []): void {
    // Restore the file, because the server rewrites it on reconfiguration.
    writeFileSync(join(this.#dir, 'zoo.cfg'), this.#configuration);
    const log = openSync(join(this.#dir, 'log'), 'a', 0o600);
    const defines = properties.map(property => `-D${property}`);
    const [program = '', ...rest] = [...this.placement.machine.launcher, JAVA ?? 'java'];
    const child = spawn(program, [...rest, ...defines, ...this.#args, join(this.#dir, 'zoo.cfg')], {
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    killOnExit(child);
    this.#child = child;
    this.#allowExit = monitorForCrash(() =>
      this.isRunning
        ? undefined
        : `a ZooKeeper server exited unexpectedly:\n${this.log().slice(-2_000)}`,
    );
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#allowExit();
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

  /** Sends a four-letter command. Returns '' if the server does not respond. */
  async ask(word: string): Promise<string> {
    const socket = connect(this.clientPort, '127.0.0.1');
    socket.end(word);
    return await text(socket).catch(() => '');
  }

  /** `leader`, `follower`, or '' while the server is not serving clients. */
  async mode(): Promise<string> {
    return /Mode: (\w+)/.exec(await this.ask('srvr'))?.[1] ?? '';
  }

  /** Backs up the data. The server must be stopped. */
  backUp(to: string): void {
    cpSync(join(this.#dir, 'version-2'), to, { recursive: true });
  }

  /** Deletes the data. The server must be stopped. */
  wipe(): void {
    rmSync(join(this.#dir, 'version-2'), { recursive: true });
  }

  restore(from: string): void {
    const data = join(this.#dir, 'version-2');
    rmSync(data, { recursive: true, force: true });
    cpSync(from, data, { recursive: true });
  }
}

/** Real ZooKeeper servers in a temporary directory, which is removed on disposal. */
export class Ensemble {
  readonly servers: readonly ZooKeeperServer[];
  readonly dir: string;
  readonly jars: string;
  /** The directory of the compiled Java test client. */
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
    const { machines = Array.from({ length: size }, () => LOOPBACK) } = options;
    const placements: Placement[] = [];
    for (const machine of machines) placements.push(await placeServer(machine));
    const args = [
      ...[`-Xmx${options.heap ?? '128m'}`, '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'],
      '-Dzookeeper.extendedTypesEnabled=true',
      // A process that is killed loses nothing by it: the page cache stays.
      '-Dzookeeper.forceSync=no',
      ...properties.map(property => `-D${property}`),
      ...['-cp', join(jars, '*'), 'org.apache.zookeeper.server.quorum.QuorumPeerMain'],
    ];
    const servers = placements.map((placement, i) => {
      const { machine, client, observer } = placement;
      const serverDir = join(dir, String(i + 1));
      mkdirSync(serverDir);
      writeFileSync(join(serverDir, 'myid'), String(i + 1));
      const configuration = [
        `tickTime=${options.tickTime ?? 2_000}`,
        ...['initLimit=10', 'syncLimit=5', `dataDir=${serverDir}`, `clientPort=${client.own}`],
        ...[
          `clientPortAddress=${machine.listenAddress}`,
          'admin.enableServer=false',
          'standaloneEnabled=false',
        ],
        ...['4lw.commands.whitelist=*', 'maxClientCnxns=0'],
        ...(options.followersServe === true ? [`observerMasterPort=${observer.own}`] : []),
        ...(machine === LOOPBACK ? [] : ['quorumListenOnAllIPs=true']),
        ...lines,
        ...placements.map(
          ({ machine, quorum, election }, at) =>
            `server.${at + 1}=${machine.advertised[0]}:${quorum.own}:${election.own}`,
        ),
      ].join('\n');
      return new ZooKeeperServer(serverDir, placement, args, configuration);
    });
    const ensemble = new Ensemble(dir, jars, await clientClasses(jars), servers);
    for (const server of servers) server.start();
    await ensemble.ready();
    return ensemble;
  }

  /** The client host:port of every server. */
  get clients(): string {
    return this.servers.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(',');
  }

  /** The quorum host:port of every server, where observers connect. */
  get quorum(): string {
    return this.servers.map(({ quorumPort }) => `127.0.0.1:${quorumPort}`).join(',');
  }

  /** The etcd-syncer flags for following this ensemble. */
  flags(way: FollowAs = 'observer'): string[] {
    const addresses = (port: 'client' | 'quorum'): string =>
      this.servers
        .map(({ placement }) => `${placement.machine.advertised[0]}:${placement[port].own}`)
        .join();
    const ports =
      way === 'client'
        ? `--source-client-endpoints=${addresses('client')}`
        : `--source-endpoints=${addresses('quorum')}`;
    return ['--source=zookeeper', ports];
  }

  /** Waits until every running server serves clients. */
  async ready(): Promise<void> {
    await until(async () => {
      const running = this.servers.filter(({ isRunning }) => isRunning);
      const modes = await Promise.all(running.map(server => server.mode()));
      return modes.includes('leader') && !modes.includes('');
    }, 'the ZooKeeper ensemble to serve clients');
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
