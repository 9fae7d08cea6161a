import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { killOnExit } from './at-end.ts';
import { ARCH_ENV } from './binaries-types.ts';
import { monitorForCrash, throwIfCrashed } from './crashes.ts';
import { advertisedUrls, LOOPBACK, type Machine, type Port } from './machine.ts';

const run = promisify(execFile);
/** A member with ten million keys takes more than half a minute to build its index. */
const READY_MS = 120_000;

/** The paths of one etcd release's executables. */
export interface EtcdPrograms {
  readonly version: string;
  readonly etcd: string;
  readonly etcdctl: string;
}

/**
 * Flags for tests, but not benchmarks: cheap password hashes and no fsync. A killed process still
 * loses nothing, because the page cache survives it.
 */
function testOnlyFlags({ version }: EtcdPrograms): string[] {
  if (process.env.VITEST === undefined) return [];
  return ['--bcrypt-cost=4', ...(version.startsWith('3.4.') ? [] : ['--unsafe-no-fsync'])];
}

/** Rejects if nothing listens on the URL's host and port. */
async function expectListening(url: string): Promise<void> {
  const { hostname, port } = new URL(url);
  const socket = connect(Number(port), hostname);
  try {
    await once(socket, 'connect');
  } finally {
    socket.destroy();
  }
}

/** The environment without the ETCD* variables, which would reconfigure the servers. */
export function cleanEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !name.startsWith('ETCD'));
  return { ...Object.fromEntries(kept), ...ARCH_ENV, ETCDCTL_API: '3' };
}

/** A member's machine, and its ports there. */
export interface Placement {
  readonly machine: Machine;
  readonly client: Port;
  readonly peer: Port;
}

export async function placeMember(machine: Machine = LOOPBACK): Promise<Placement> {
  return { machine, client: await machine.openPort(2379), peer: await machine.openPort(2380) };
}

/** For a member whose ports were chosen beforehand. */
export function onLoopback(client: number, peer: number): Placement {
  const port = (own: number): Port => ({ own, local: own });
  return { machine: LOOPBACK, client: port(client), peer: port(peer) };
}

function schemeOf(tlsFlags: readonly string[] | undefined): string {
  return tlsFlags === undefined ? 'http' : 'https';
}

/** One etcd server process. */
export class EtcdMember {
  readonly name: string;
  readonly machine: Machine;
  /** Where the test reaches the member. */
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** What other machines dial. Each has one URL for every advertised path, separated by commas. */
  readonly advertisedClientUrl: string;
  /** May be a proxy in front of `peerUrl`. */
  readonly advertisedPeerUrl: string;
  readonly #listenFlags: readonly string[];
  readonly #args: readonly string[];
  readonly #dir: string;
  #program: string;
  #child: ChildProcess | undefined;
  #stopMonitoring: () => void = () => undefined;

  constructor(
    name: string,
    program: string,
    dir: string,
    { machine, client, peer }: Placement,
    args: readonly string[],
    tls: ClusterTls = {},
    advertisedPeerUrl?: string,
  ) {
    this.name = name;
    this.machine = machine;
    const [clientScheme, peerScheme] = [schemeOf(tls.client), schemeOf(tls.peer)];
    this.clientUrl = `${clientScheme}://127.0.0.1:${client.local}`;
    this.peerUrl = `${peerScheme}://127.0.0.1:${peer.local}`;
    this.advertisedClientUrl = advertisedUrls(machine, clientScheme, client.own).join();
    this.advertisedPeerUrl =
      advertisedPeerUrl ?? advertisedUrls(machine, peerScheme, peer.own).join();
    this.#listenFlags = [
      `--listen-client-urls=${clientScheme}://${machine.listenAddress}:${client.own}`,
      `--listen-peer-urls=${peerScheme}://${machine.listenAddress}:${peer.own}`,
    ];
    this.#dir = dir;
    this.#program = program;
    this.#args = args;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get isRunning(): boolean {
    return (
      this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
    );
  }

  /** `running`, or the exit code or signal with which the process exited. */
  get condition(): string {
    if (this.isRunning) return 'running';
    return `exited with ${this.#child?.signalCode ?? `exit code ${this.#child?.exitCode}`}`;
  }

  /** Sets the etcd binary for the next start, as in a rolling upgrade. */
  setProgram(program: string): void {
    this.#program = program;
  }

  /** @param extraArgs flags for this run only */
  start(extraArgs: readonly string[] = []): void {
    const log = openSync(join(this.#dir, `${this.name}.log`), 'a', 0o600);
    const [program = '', ...rest] = [...this.machine.launcher, this.#program];
    const child = spawn(
      program,
      [
        ...rest,
        `--name=${this.name}`,
        `--data-dir=${join(this.#dir, this.name)}`,
        ...this.#listenFlags,
        `--advertise-client-urls=${this.advertisedClientUrl}`,
        `--initial-advertise-peer-urls=${this.advertisedPeerUrl}`,
        ...this.#args,
        ...extraArgs,
      ],
      { stdio: ['ignore', log, log], env: cleanEnvironment() },
    );
    closeSync(log);
    killOnExit(child);
    this.#child = child;
    this.#stopMonitoring();
    this.#stopMonitoring = monitorForCrash(() =>
      this.isRunning
        ? undefined
        : `etcd ${this.name} has ended (${child.exitCode ?? child.signalCode}):\n${this.logTail()}`,
    );
  }

  /** Stops the process and waits for it to exit. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.#stopMonitoring();
    const child = this.#child;
    if (child === undefined || !this.isRunning) return;
    const exited = once(child, 'exit');
    child.kill(signal);
    child.kill('SIGCONT');
    await exited;
  }

  /** Call before the member is removed from its cluster, which makes it exit. */
  expectExit(): void {
    this.#stopMonitoring();
  }

  /** Freezes or resumes the process. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child?.kill(signal);
  }

  /** The database and WAL in it may be read once the member has stopped. */
  get dataDir(): string {
    return join(this.#dir, this.name);
  }

  /** The log output of all runs. */
  log(): string {
    return readFileSync(join(this.#dir, `${this.name}.log`), 'utf8');
  }

  /** The end of the log output, for error messages. */
  logTail(): string {
    return this.log().slice(-2_000);
  }
}

/** The server's TLS flags for each port that uses TLS. */
export interface ClusterTls {
  readonly client?: readonly string[];
  readonly peer?: readonly string[];
}

export interface ClusterOptions {
  readonly programs: EtcdPrograms;
  readonly size?: number;
  /** Precedes each member's number in its name. Defaults to `m`. */
  readonly namePrefix?: string;
  /** One for each member; overrides `size`. By default, all members run on loopback. */
  readonly machines?: readonly Machine[];
  readonly flags?: readonly string[];
  readonly tls?: ClusterTls;
  /** Flags for every etcdctl call, such as certificates or a user. */
  readonly ctlFlags?: readonly string[];
  /** Maps a member's peer URL to the URL that it advertises. */
  readonly advertisePeer?: (peerUrl: string) => Promise<string>;
  /** Called before the members first start, for example to create their data directories. */
  readonly prepare?: (members: readonly EtcdMember[]) => Promise<void>;
}

/** A cluster of real etcd servers in a temporary directory, which is removed on disposal. */
export class EtcdCluster {
  readonly members: readonly EtcdMember[];
  readonly programs: EtcdPrograms;
  readonly #dir: string;
  /**
   * Flags for every etcdctl call. A test updates them when it changes the credentials that the
   * servers require.
   */
  ctlFlags: readonly string[];

  private constructor(
    programs: EtcdPrograms,
    dir: string,
    members: readonly EtcdMember[],
    ctlFlags: readonly string[],
  ) {
    this.programs = programs;
    this.#dir = dir;
    this.members = members;
    this.ctlFlags = ctlFlags;
  }

  static async start(options: ClusterOptions): Promise<EtcdCluster> {
    const { programs, size = 1, flags = [], tls = {}, ctlFlags = [], namePrefix = 'm' } = options;
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-test-'));
    const { machines = Array.from({ length: size }, () => LOOPBACK) } = options;
    const placements: Placement[] = [];
    for (const machine of machines) placements.push(await placeMember(machine));
    const advertised: string[] = [];
    for (const { machine, peer } of placements) {
      const url = advertisedUrls(machine, schemeOf(tls.peer), peer.own).join();
      advertised.push((await options.advertisePeer?.(url)) ?? url);
    }
    const initial = advertised.flatMap((urls, i) =>
      urls.split(',').map(url => `${namePrefix}${i}=${url}`),
    );
    const args = [
      `--initial-cluster=${initial.join()}`,
      `--initial-cluster-token=${dir}`,
      ...testOnlyFlags(programs),
      ...flags,
      ...(tls.client ?? []),
      ...(tls.peer ?? []),
    ];
    const members = placements.map(
      (placement, i) =>
        new EtcdMember(
          `${namePrefix}${i}`,
          programs.etcd,
          dir,
          placement,
          args,
          tls,
          advertised[i],
        ),
    );
    const cluster = new EtcdCluster(programs, dir, members, ctlFlags);
    try {
      await options.prepare?.(members);
      for (const member of members) member.start();
      await cluster.ready();
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** Starts two clusters in parallel. If one fails to start, the other is stopped. */
  static async startBoth(
    first: ClusterOptions,
    second: ClusterOptions,
  ): Promise<[EtcdCluster, EtcdCluster]> {
    const starts = [EtcdCluster.start(first), EtcdCluster.start(second)] as const;
    try {
      return await Promise.all(starts);
    } catch (error) {
      await Promise.allSettled(starts.map(async start => (await start)[Symbol.asyncDispose]()));
      throw error;
    }
  }

  get endpoints(): string[] {
    return this.members.map(member => member.clientUrl);
  }

  /** Waits until every running member listens and the cluster serves a linearizable read. */
  async ready(): Promise<void> {
    const deadline = Date.now() + READY_MS;
    for (;;) {
      throwIfCrashed();
      try {
        // A client that connects before the port is open waits a full second to retry.
        await Promise.all(this.#runningEndpoints.map(url => expectListening(url)));
        await this.etcdctl(['get', 'ready', '--command-timeout=2s']);
        return;
      } catch (error) {
        if (Date.now() > deadline) {
          throw new Error(
            `${this.programs.version} did not start:\n${this.members[0]?.logTail()}`,
            { cause: error },
          );
        }
        await sleep(20);
      }
    }
  }

  /**
   * Runs this release's etcdctl and returns its output. `endpoints` defaults to all running
   * members.
   */
  async etcdctl(
    args: readonly string[],
    input?: string,
    endpoints: readonly string[] = this.#runningEndpoints,
  ): Promise<string> {
    const promise = run(
      this.programs.etcdctl,
      // The login counts as dialing, for which the default is only 2 s.
      [`--endpoints=${endpoints.join(',')}`, '--dial-timeout=5s', ...this.ctlFlags, ...args],
      { env: cleanEnvironment(), maxBuffer: 64 * 1024 * 1024 },
    );
    if (input !== undefined) promise.child.stdin?.end(input);
    return (await promise).stdout;
  }

  get #runningEndpoints(): string[] {
    return this.members.filter(member => member.isRunning).map(member => member.clientUrl);
  }

  /**
   * Returns the current leader. Waits out elections, and retries members that are slow under load.
   */
  async leader(): Promise<EtcdMember> {
    const deadline = Date.now() + READY_MS;
    let reason: unknown;
    do {
      throwIfCrashed();
      for (const member of this.members) {
        if (!member.isRunning) continue;
        try {
          if (await this.#isLeader(member)) return member;
        } catch (error) {
          reason = error;
        }
      }
    } while (Date.now() < deadline);
    throw new Error('the cluster has no leader', { cause: reason });
  }

  async #isLeader({ clientUrl }: EtcdMember): Promise<boolean> {
    const { stdout } = await run(
      this.programs.etcdctl,
      [`--endpoints=${clientUrl}`, ...this.ctlFlags, 'endpoint', 'status', '-w', 'fields'],
      { env: cleanEnvironment() },
    );
    const id = /"MemberID" : (\d+)/.exec(stdout)?.[1];
    return id !== undefined && id === /"Leader" : (\d+)/.exec(stdout)?.[1];
  }

  /** Adds a learner with this peer URL; returns its ID. */
  async addLearner(peerUrl: string): Promise<bigint> {
    const printed = await this.etcdctl([
      'member',
      'add',
      'etcd-syncer',
      '--learner',
      `--peer-urls=${peerUrl}`,
    ]);
    const id = /Member\s+([0-9a-f]+) added/.exec(printed)?.[1];
    if (id === undefined) throw new Error(`no member ID in etcdctl's output: ${printed}`);
    return BigInt(`0x${id}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map(member => member.stop('SIGKILL')));
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
