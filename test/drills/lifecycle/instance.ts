import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Status } from '../../../src/server/status/status.ts';
import { monitorForCrash } from '../../kit/crashes.ts';
import { freePortRange } from '../../kit/ports.ts';
import { Program } from '../../kit/program.ts';
import { Syncer } from '../../kit/syncer.ts';
import { ROOT } from './member.ts';
import type { Network } from './network.ts';

/** The length of the default --virtual-member-ports. */
const VIRTUAL_PORTS = 12;
/** `run` exits if it has rolled an adoption back, or if the members could not connect to it. */
const FAILED_ADOPTION = /ADOPTION_FAILED|could not connect to .*check the firewall/;

export interface VirtualPort {
  readonly listen: string;
  readonly advertise: string;
}

/** One etcd-syncer host: the service, its options, and the commands that an operator runs there. */
export class Instance implements AsyncDisposable {
  readonly name: string;
  readonly syncer: Syncer;
  readonly learnerUrl: string;
  /** The ports after the learner's. */
  readonly virtualPorts: readonly VirtualPort[];
  /** Set while faults may interrupt an adoption. */
  mayFailAdoption = false;
  /** The options of the next start. */
  options: readonly string[] = [];
  readonly #logins: Readonly<Record<string, string>>;
  readonly #commands: Program[] = [];
  #stopMonitoring: () => void = () => undefined;

  private constructor(
    name: string,
    syncer: Syncer,
    learnerUrl: string,
    virtualPorts: readonly VirtualPort[],
    logins: Readonly<Record<string, string>>,
  ) {
    this.#logins = logins;
    this.name = name;
    this.syncer = syncer;
    this.learnerUrl = learnerUrl;
    this.virtualPorts = virtualPorts;
  }

  static async create(
    name: string,
    network: Network,
    logins: readonly string[],
  ): Promise<Instance> {
    const env = Object.fromEntries(
      logins.flatMap(side => [
        [`ETCD_SYNCER_${side}_USER`, ROOT.name],
        [`ETCD_SYNCER_${side}_PASSWORD`, ROOT.password],
      ]),
    );
    const port = await freePortRange(1 + VIRTUAL_PORTS);
    const syncer = await Syncer.create([], { env, peerUrl: `http://127.0.0.1:${port}` });
    const virtualPorts: VirtualPort[] = [];
    for (let offset = 1; offset <= VIRTUAL_PORTS; offset += 1) {
      const advertise = await network.exposeInstance(port, offset);
      virtualPorts.push({ listen: `http://127.0.0.1:${port + offset}`, advertise });
    }
    return new Instance(name, syncer, await network.exposeInstance(port), virtualPorts, env);
  }

  get isRunning(): boolean {
    return this.syncer.isRunning;
  }

  advertises(url: string): boolean {
    return this.virtualPorts.some(({ advertise }) => advertise === url);
  }

  /** From now on, every wait fails if the process exits by itself. */
  start(): void {
    if (this.isRunning) return;
    this.syncer.start([`--initial-advertise-peer-urls=${this.learnerUrl}`, ...this.options]);
    this.#stopMonitoring();
    this.#stopMonitoring = monitorForCrash(() => {
      if (this.isRunning) return undefined;
      const lastLines = this.syncer.output.trim().split('\n').slice(-3).join('\n');
      if (this.mayFailAdoption && FAILED_ADOPTION.test(lastLines)) return undefined;
      return `${this.name} has exited: ${lastLines}`;
    });
  }

  /** The operator's commands end too. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#stopMonitoring();
    await Promise.all([
      this.syncer.kill(signal),
      ...this.#commands.splice(0).map(command => command.kill()),
    ]);
  }

  async loseDisk(): Promise<void> {
    await this.kill();
    const { dataDir } = this.syncer;
    for (const name of readdirSync(dataDir)) rmSync(join(dataDir, name), { recursive: true });
  }

  /** Returns undefined while the process is stopped or does not listen yet. */
  async status(): Promise<Status | undefined> {
    return this.isRunning ? await this.syncer.status().catch(() => undefined) : undefined;
  }

  /** For a command that connects to the clusters itself, and so needs the service's options. */
  commandWithOptions(args: readonly string[]): Program {
    const learner = [
      `--listen-peer-urls=${this.syncer.peerUrl}`,
      `--initial-advertise-peer-urls=${this.learnerUrl}`,
    ];
    return this.command([...args, ...learner, ...this.options], this.#logins);
  }

  command(args: readonly string[], env: Readonly<Record<string, string>> = {}): Program {
    const { dataDir, httpAddress } = this.syncer;
    const command = new Program([...args, `--data-dir=${dataDir}`], {
      ...env,
      ETCD_SYNCER_HTTP_LISTEN: httpAddress,
    });
    this.#commands.push(command);
    return command;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.syncer[Symbol.asyncDispose]();
  }
}
