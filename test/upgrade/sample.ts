import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { killOnExit } from '../kit/at-end.ts';
import { binariesFor } from '../kit/binaries.ts';
import { onLoopback } from '../kit/cluster.ts';
import { MAIN, programEnvironment } from '../kit/main-file.ts';
import { runCommand } from '../kit/run-command.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { Ensemble } from '../mirror/sources/zookeeper/kit/ensemble.ts';
import { SampleServer } from './sample-server.ts';

export const SAMPLES = join(import.meta.dirname, '../../testdata/releases');
/** Every replicated key of a sample begins with this. */
export const DATA = '/app/';
/** The keys that do not change after the first copy. Together they are far larger than all other traffic. */
export const BULK = { prefix: `${DATA}bulk/`, keys: 200, valueBytes: 4_096 };
/** The key that is bound to a lease, or the ephemeral node. */
export const LEASED = `${DATA}leased`;
/** In seconds; below the default of --lease-ttl-floor, so that a promotion has to grant the lease again. */
export const LEASE_TTL = 300;
/** A snapshot, or a comparison of values, transfers at least twice this. */
export const FAR_LESS_THAN_A_COPY = (BULK.keys * BULK.valueBytes) / 2;
/** The configuration that `init` writes, relative to the sample's folder. */
export const INIT_FILE = 'etcd-syncer.yaml';

const ETCD_VERSION = '3.5.30';
const MANIFEST = 'sample.json';
/**
 * Offsets from a sample's first port. In mirror mode, instances share the peer port, where only the
 * active one listens. Each has its own HTTP port, counting up from `http`.
 */
const PORTS = {
  lock: 0,
  source: 1,
  destination: 3,
  virtualMembers: 5,
  peer: 7,
  http: 8,
  switchover: 10,
  secondPeer: 12,
  derived: 13,
};
const PORT_COUNT = 17;

export interface Manifest {
  /**
   * The last three have ports for a switchover, which `replica-ha` divides between two instances.
   * In `replica-adoption`, the destination starts as an ordinary cluster, and only its client URL is
   * configured.
   */
  readonly configuration:
    | 'raft'
    | 'watch'
    | 'zookeeper'
    | 'zookeeper-client'
    | 'replica'
    | 'replica-switchover'
    | 'replica-ha'
    | 'replica-adoption';
  /**
   * Member URLs are stored in both etcd's and etcd-syncer's data, so a sample always runs on the
   * ports that it was recorded on. They are above the range of freePort() and below the system's
   * ephemeral ports.
   */
  readonly firstPort: number;
  /** Extra flags for both `run` and `check`. */
  readonly flags: readonly string[];
}

export type Operation = 'switchover' | 'failback' | 'promote --undo';

interface StoredCheckpoint {
  readonly format: number;
  readonly writer: string;
  readonly doubt?: string;
}

export interface CommandResult {
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A small deployment in one folder: source, destination and etcd-syncer's data. It is saved and restored as an archive. */
export class Sample implements AsyncDisposable {
  readonly dir: string;
  /** Not started with a ZooKeeper source. */
  readonly source: SampleServer;
  readonly destination: SampleServer;
  readonly #manifest: Manifest;
  readonly #program: string;
  readonly #portLock: Server;
  readonly #instances: Syncer[] = [];
  readonly #commands: ChildProcess[] = [];
  #ensemble: Ensemble | undefined;

  private constructor(
    dir: string,
    manifest: Manifest,
    program: string,
    etcd: string,
    lock: Server,
  ) {
    this.dir = dir;
    this.#manifest = manifest;
    this.#program = program;
    this.#portLock = lock;
    const server = (name: 'source' | 'destination', others: readonly string[]): SampleServer => {
      const port = manifest.firstPort + PORTS[name];
      const members = [`${name}=${this.#url(PORTS[name] + 1)}`, ...others];
      const flags = [`--initial-cluster=${members.join(',')}`, '--unsafe-no-fsync'];
      return new SampleServer(name, etcd, dir, onLoopback(port, port + 1), flags);
    };
    const virtualMembers = this.#twoUrls(PORTS.virtualMembers).map((url, i) => `syncer${i}=${url}`);
    this.source = server('source', []);
    const isManualStandby = this.#isReplicaMode && manifest.configuration !== 'replica-adoption';
    this.destination = server('destination', isManualStandby ? virtualMembers : []);
    writeFileSync(join(dir, 'token'), 'a-token-of-the-tests', { mode: 0o600 });
  }

  /**
   * Starts empty servers. `program` is the main file of the etcd-syncer build to run between them.
   */
  static async create(manifest: Manifest, program: string): Promise<Sample> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-sample-'));
    writeFileSync(join(dir, MANIFEST), JSON.stringify(manifest));
    return await Sample.#start(dir, program);
  }

  /** Starts the servers on the data of a saved sample, such as `370c6cc/watch`. */
  static async restore(name: string, program = MAIN): Promise<Sample> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-sample-'));
    await runCommand('tar', ['-xzf', join(SAMPLES, `${name}.tar.gz`), '-C', dir]);
    return await Sample.#start(dir, program);
  }

  static async #start(dir: string, program: string): Promise<Sample> {
    const manifest = JSON.parse(readFileSync(join(dir, MANIFEST), 'utf8')) as Manifest;
    const { etcd } = await binariesFor(ETCD_VERSION);
    const sample = new Sample(dir, manifest, program, etcd, await lockPorts(manifest.firstPort));
    try {
      await sample.#startServers();
    } catch (error) {
      await sample[Symbol.asyncDispose]();
      throw error;
    }
    return sample;
  }

  async #startServers(): Promise<void> {
    if (this.#isReplicaMode) {
      // Either cluster may have virtual members, and then has no leader until etcd-syncer runs.
      await this.destination.startListening();
      await this.source.startListening();
      return;
    }
    await this.destination.startAndWait();
    if (this.#manifest.configuration.startsWith('zookeeper')) await this.#startEnsemble();
    else await this.source.startAndWait();
  }

  async #startEnsemble(): Promise<void> {
    this.#ensemble = await Ensemble.start({ lines: [`maxSessionTimeout=${LEASE_TTL * 1_000}`] });
    const saved = join(this.dir, 'zookeeper');
    if (!existsSync(saved)) return;
    for (const server of this.#ensemble.servers) {
      await server.stop();
      server.restore(saved);
      server.start();
    }
    await this.#ensemble.ready();
  }

  get ensemble(): Ensemble {
    if (this.#ensemble === undefined) throw new Error('the source of this sample is etcd');
    return this.#ensemble;
  }

  /** The flags that name both clusters, for `check` and `probe`. */
  get clusterFlags(): string[] {
    const destination = `--dest-endpoints=${this.destination.clientUrl}`;
    if (this.#ensemble !== undefined) {
      return [...this.#ensemble.flags('client'), '--prefix=/app', destination];
    }
    const kind = this.#manifest.configuration === 'watch' ? ['--source=watch'] : [];
    return [...kind, `--source-endpoints=${this.source.clientUrl}`, destination];
  }

  get checkFlags(): string[] {
    return [...this.clusterFlags, ...this.operatorFlags(), ...this.#manifest.flags];
  }

  /** Keeps a promotion in mirror mode from waiting for the lease's client. */
  get promotionFlags(): string[] {
    return this.#isReplicaMode ? [] : ['--leases-in-background'];
  }

  /** The flags that reach the HTTP port of an instance as an operator. */
  operatorFlags(instance = 0): string[] {
    const listen = `--http-listen=${this.#address(PORTS.http + instance)}`;
    return [listen, `--http-token-file=${join(this.dir, 'token')}`];
  }

  /** All flags of `run`. */
  runFlags(instance = 0): string[] {
    const { configuration, flags } = this.#manifest;
    const hasLearner = configuration === 'raft' || this.#isReplicaMode;
    return [
      ...(this.#isReplicaMode ? this.#replicaFlags(instance) : this.clusterFlags),
      ...(configuration === 'zookeeper' ? [`--source-endpoints=${this.ensemble.quorum}`] : []),
      ...(hasLearner ? ['--join', `--listen-peer-urls=${this.learnerUrl(instance)}`] : []),
      ...this.operatorFlags(instance),
      `--data-dir=${this.dataDir(instance)}`,
      ...flags,
    ];
  }

  #replicaFlags(instance: number): string[] {
    const { configuration, firstPort } = this.#manifest;
    if (configuration === 'replica-adoption') {
      const ports = `${firstPort + PORTS.derived}-${firstPort + PORT_COUNT - 1}`;
      return ['--mode=replica', ...this.clusterFlags, `--virtual-member-ports=${ports}`];
    }
    const isHa = configuration === 'replica-ha';
    const ownUrls = (offset: number): string =>
      isHa ? this.#url(offset + instance) : this.#twoUrls(offset).join();
    return [
      '--mode=replica',
      `--source-endpoints=${this.source.clientUrl}`,
      `--standby-peers=${this.destination.peerUrl}`,
      `--standby-listen-peer-urls=${ownUrls(PORTS.virtualMembers)}`,
      ...(configuration === 'replica'
        ? []
        : [`--switchover-listen-peer-urls=${ownUrls(PORTS.switchover)}`]),
      ...(isHa ? ['--ha', `--instance-name=i${instance}`] : []),
    ];
  }

  learnerUrl(instance = 0): string {
    return this.#url(this.#isReplicaMode && instance === 1 ? PORTS.secondPeer : PORTS.peer);
  }

  dataDir(instance = 0): string {
    return join(this.dir, `syncer-${instance}`);
  }

  /** Starts `run`. `overrides` replace flags of the same name. */
  async run(instance = 0, overrides: readonly string[] = []): Promise<Syncer> {
    // Syncer adds this flag itself, and a repeated list would be appended to.
    const flags = this.runFlags(instance).filter(flag => !flag.startsWith('--listen-peer-urls='));
    const syncer = await Syncer.create(flags, {
      main: this.#program,
      dataDir: this.dataDir(instance),
      peerUrl: this.learnerUrl(instance),
      httpAddress: this.#address(PORTS.http + instance),
    });
    this.#instances.push(syncer);
    syncer.start(overrides);
    return syncer;
  }

  /** The flags that select the configuration that a mirror's failback wrote until 0.6.0. */
  reverseConfigFlags(): string[] {
    const folder = readdirSync(this.dataDir()).find(name => name.startsWith('config-from-'));
    assert(folder !== undefined, 'no failback has written a configuration');
    return this.configFlags(join(this.dataDir(), folder, 'config.yaml'));
  }

  /**
   * The flags that select a recorded configuration. They override only its two paths, which name the
   * temporary folder that the sample was recorded in.
   */
  configFlags(file: string): string[] {
    return [
      `--config=${file}`,
      `--data-dir=${this.dataDir()}`,
      `--http-token-file=${join(this.dir, 'token')}`,
    ];
  }

  /** Runs a command to completion, with no flags besides `args`. Aborting `signal` sends it `kill`. */
  async command(
    args: readonly string[],
    signal?: AbortSignal,
    kill: NodeJS.Signals = 'SIGTERM',
  ): Promise<CommandResult> {
    const child = spawn(process.execPath, [this.#program, ...args], {
      cwd: this.dir,
      env: programEnvironment(),
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    killOnExit(child);
    this.#commands.push(child);
    signal?.addEventListener('abort', () => child.kill(kill));
    const outputs = [text(child.stdout), text(child.stderr)] as const;
    const [stdout, stderr] = await Promise.all([...outputs, once(child, 'close')]);
    return { exitCode: child.exitCode, stdout, stderr };
  }

  /** Runs a command, and returns its output. Throws if it fails. */
  async output(args: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.command(args);
    assert.equal(exitCode, 0, `${args.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Like `output`, for an admin command against an instance. */
  async operate(args: readonly string[], instance = 0): Promise<string> {
    return await this.output([...args, ...this.operatorFlags(instance)]);
  }

  /** Waits for the service that `status` finds with these flags. */
  async untilReplicating(flags: readonly string[]): Promise<void> {
    await until(async () => {
      const { stdout } = await this.command(['status', '--json', ...flags]);
      return JSON.parse(stdout).phase === 'replicating';
    }, 'the phase `replicating`');
  }

  /** Waits until a dry run of the operation finds no blocker. */
  async untilReadyFor(operation: Operation, instance = 0): Promise<void> {
    await until(async () => {
      await this.operate([...operation.split(' '), '--dry-run'], instance);
      return true;
    }, `a ${operation} to be possible`);
  }

  /** Runs the operation to completion, as soon as nothing blocks it. */
  async perform(operation: Operation, instance = 0): Promise<void> {
    await this.untilReadyFor(operation, instance);
    await this.operate([...operation.split(' '), '--yes'], instance);
  }

  /** The format number of the checkpoint at a server. */
  async checkpointFormat(server = this.destination): Promise<number | undefined> {
    return (await this.checkpoint(server))?.format;
  }

  async checkpoint(server = this.destination): Promise<StoredCheckpoint | undefined> {
    const keys = [...(await server.keys('__etcd_syncer__/'))];
    const [, checkpoint] = keys.find(([key]) => /^[^/]+\/[0-9a-f]+$/.test(key)) ?? [];
    return checkpoint && (JSON.parse(checkpoint.value) as StoredCheckpoint);
  }

  /** Stops all servers and writes the archive. Needs GNU tar. */
  async save(archive: string): Promise<void> {
    if (this.#instances.some(({ isRunning }) => isRunning)) {
      throw new Error('stop etcd-syncer before the sample is saved');
    }
    await Promise.all([this.source.stop(), this.destination.stop()]);
    for (const server of this.#ensemble?.servers ?? []) {
      await server.stop();
      server.backUp(join(this.dir, 'zookeeper'));
    }
    for (const entry of readdirSync(this.dir, { recursive: true, withFileTypes: true })) {
      if (entry.isFile()) makeSparse(join(entry.parentPath, entry.name));
    }
    const excluded = [
      './token',
      './source.log',
      './destination.log',
      '*.tmp',
      '*.sock',
      'lock',
      'lock.mdb',
      // A rehearsal reserves disk space with 32 MB of random bytes, which may be deleted at any time.
      'ballast',
    ];
    await runCommand('tar', [
      ...['--sparse', '--sort=name', '--owner=0', '--group=0', '--numeric-owner'],
      ...excluded.map(pattern => `--exclude=${pattern}`),
      ...['--use-compress-program=gzip -9n', '-cf', archive, '-C', this.dir, '.'],
    ]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = this.#commands.filter(child => child.kill('SIGKILL'));
    await Promise.all(running.map(child => once(child, 'exit')));
    await Promise.all(this.#instances.map(syncer => syncer[Symbol.asyncDispose]()));
    await Promise.all([this.source.stop('SIGKILL'), this.destination.stop('SIGKILL')]);
    await this.#ensemble?.[Symbol.asyncDispose]();
    this.#portLock.close();
    rmSync(this.dir, { recursive: true, force: true });
  }

  get #isReplicaMode(): boolean {
    return this.#manifest.configuration.startsWith('replica');
  }

  #twoUrls(offset: number): string[] {
    return [this.#url(offset), this.#url(offset + 1)];
  }

  #address(offset: number): string {
    return `127.0.0.1:${this.#manifest.firstPort + offset}`;
  }

  #url(offset: number): string {
    return `http://${this.#address(offset)}`;
  }
}

/** Waits until a sample's ports are free. Listening on the first one keeps other test runs away from all of them. */
async function lockPorts(first: number): Promise<Server> {
  const lock = createServer().unref();
  const listen = (server: Server, port: number) =>
    once(server.listen(port, '127.0.0.1'), 'listening');
  const areFree = async (): Promise<boolean> => {
    if (!lock.listening) await listen(lock, first + PORTS.lock);
    for (let port = first + 1; port < first + PORT_COUNT; port += 1) {
      const probe = createServer();
      await listen(probe, port);
      await once(probe.close(), 'close');
    }
    return true;
  };
  await until(areFree, `ports ${first} to ${first + PORT_COUNT - 1} to be free`, 180_000);
  return lock;
}

/** Turns the zeros at the end of a file into a hole: etcd and ZooKeeper preallocate 64 MB for a log. */
function makeSparse(path: string): void {
  const bytes = readFileSync(path);
  const used = bytes.findLastIndex(byte => byte !== 0) + 1;
  if (used === bytes.length) return;
  truncateSync(path, used);
  truncateSync(path, bytes.length);
}
