import type { ModelCluster } from '../etcd/cluster.ts';
import { Disk } from '../machine/disk.ts';
import { Host } from '../machine/host.ts';
import { type Outcome, Process } from './process.ts';
import { DATA_DIR } from './setup.ts';
import type { World } from './world.ts';

const CONFIG_FILE = '/config.yaml';
/** Shorter than in the systemd unit, which saves simulated time. */
const RESTART_MS = 3_000;
const STOP_MS = 30_000;
/** Longer than any command waits without progress. */
const COMMAND_MS = 120_000;
const EXIT_USAGE = 2;

export type Options = Record<string, unknown>;

/** A machine on which etcd-syncer is installed as a service, which restarts when it fails. */
export class Service extends Host {
  /** The contents of the configuration file. A change takes effect at the next start. */
  readonly options: Options;
  /** The cluster at whose site it is, if any. */
  readonly site: ModelCluster | undefined;
  /** The service's process, and the operator's commands. */
  readonly processes = new Set<Process>();
  running: Process | undefined;
  /** How the service's process has ended, until it is started again. */
  lastExit: Outcome | undefined;
  readonly #world: World;
  readonly #command: string;
  #startedWith = '';
  /** How many callers keep the service stopped, and how many the machine powered off. */
  readonly #holds = { stopped: 0, off: 0 };

  constructor(
    world: World,
    name: string,
    site: Service['site'],
    options: Options,
    command = 'run',
  ) {
    super(world.network, name);
    this.#world = world;
    this.#command = command;
    this.site = site;
    this.options = { 'data-dir': DATA_DIR, ...options };
  }

  /** True if the configuration file has changed since the service was started. */
  get hasNewOptions(): boolean {
    return this.#startedWith !== JSON.stringify(this.options);
  }

  /** Boots the machine. */
  override start(): void {
    super.start();
    this.#launch();
  }

  /** Like a power failure. */
  override crash(): void {
    super.crash();
    for (const process of this.processes) process.crash();
    this.disk.losePower();
  }

  /** Cuts the power for a time, or until a promise resolves. Outages may overlap. */
  async outage(until: number | Promise<unknown>): Promise<void> {
    this.#holds.off += 1;
    if (this.isUp) this.crash();
    await (typeof until === 'number' ? this.#world.sleep(until) : until);
    this.#holds.off -= 1;
    if (this.#holds.off === 0) this.start();
  }

  /** Gives the machine, which must be down, another disk. */
  replaceDisk(disk = new Disk()): void {
    this.disk = disk;
  }

  async whileStopped<T>(work: () => Promise<T>): Promise<T> {
    this.#holds.stopped += 1;
    await this.#stop();
    try {
      return await work();
    } finally {
      this.#holds.stopped -= 1;
      this.#launch();
    }
  }

  restart(): Promise<void> {
    return this.whileStopped(async () => undefined);
  }

  /** Runs a command on this machine. The operator interrupts one that does not end. */
  async run(args: readonly string[]): Promise<Outcome> {
    if (!this.isUp) return { exitCode: undefined, code: undefined, stdout: '', stderr: '' };
    const namesService = args.some(arg => /^--(config|data-dir)=/.test(arg));
    const process = this.#spawn(namesService ? args : [...args, `--config=${CONFIG_FILE}`]);
    process.after(COMMAND_MS, () => process.crash());
    this.#world.emit('command started', process);
    return await process.ended;
  }

  #spawn(args: readonly string[]): Process {
    // JSON is YAML.
    this.disk.put(CONFIG_FILE, JSON.stringify(this.options));
    const process = new Process(this.#world, this, args);
    this.processes.add(process);
    void process.ended.then(() => this.processes.delete(process));
    return process;
  }

  #launch(): void {
    if (!this.isUp || this.#holds.stopped > 0 || this.running?.isUp) return;
    const process = this.#spawn([this.#command, `--config=${CONFIG_FILE}`]);
    this.running = process;
    this.#startedWith = JSON.stringify(this.options);
    this.lastExit = undefined;
    this.#world.note('service started', this);
    void process.ended.then(outcome => {
      const { exitCode, code, stderr } = outcome;
      if (this.running === process) this.lastExit = outcome;
      const how = exitCode === undefined ? 'was killed' : `exited with ${code ?? exitCode}`;
      this.#world.note(`service ${how}`, this, stderr);
      if (exitCode !== EXIT_USAGE) this.after(RESTART_MS, () => this.#launch());
    });
  }

  async #stop(): Promise<void> {
    const { running } = this;
    if (!running?.isUp) return;
    running.signal('SIGTERM');
    this.#world.console.after(STOP_MS, () => running.crash());
    await running.ended;
  }
}
