import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Status } from '../../../src/server/status/status.ts';
import { monitorForCrash } from '../../kit/crashes.ts';
import { Program } from '../../kit/program.ts';
import { Syncer } from '../../kit/syncer.ts';
import { ROOT } from './member.ts';
import type { InstanceHost } from './network.ts';

/** `run` exits if it has rolled an adoption back, or if the members could not connect to it. */
const FAILED_ADOPTION = /ADOPTION_FAILED|could not connect to .*check the firewall/;

/** One etcd-syncer host: the service, its options, and the commands that an operator runs there. */
export class Instance implements AsyncDisposable {
  readonly name: string;
  readonly syncer: Syncer;
  readonly host: InstanceHost;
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
    host: InstanceHost,
    logins: Readonly<Record<string, string>>,
  ) {
    this.#logins = logins;
    this.name = name;
    this.syncer = syncer;
    this.host = host;
  }

  static async create(
    name: string,
    host: InstanceHost,
    logins: readonly string[],
  ): Promise<Instance> {
    const env = Object.fromEntries(
      logins.flatMap(side => [
        [`ETCD_SYNCER_${side}_USER`, ROOT.name],
        [`ETCD_SYNCER_${side}_PASSWORD`, ROOT.password],
      ]),
    );
    return new Instance(name, await Syncer.create([], { ...host.syncerOptions, env }), host, env);
  }

  get isRunning(): boolean {
    return this.syncer.isRunning;
  }

  /** Whether all URLs of a virtual member lead to one of this instance's ports. */
  advertises(urls: string): boolean {
    return this.host.virtualPorts.some(({ advertise }) =>
      urls.split(',').every(url => advertise.split(',').includes(url)),
    );
  }

  /** From now on, every wait fails if the process exits by itself. */
  start(): void {
    if (this.isRunning) return;
    this.syncer.start([`--initial-advertise-peer-urls=${this.host.learnerUrl}`, ...this.options]);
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
      `--listen-peer-urls=${this.syncer.peerListenUrl}`,
      `--initial-advertise-peer-urls=${this.host.learnerUrl}`,
    ];
    return this.command([...args, ...learner, ...this.options], this.#logins);
  }

  /** For arguments that the service has printed. Only the passwords are not among them. */
  commandAsPrinted(args: readonly string[]): Program {
    return this.#run(args, this.#logins);
  }

  command(args: readonly string[], env: Readonly<Record<string, string>> = {}): Program {
    const { dataDir, httpListen } = this.syncer;
    return this.#run([...args, `--data-dir=${dataDir}`], {
      ...env,
      ETCD_SYNCER_HTTP_LISTEN: httpListen,
    });
  }

  #run(args: readonly string[], env: Readonly<Record<string, string>>): Program {
    const command = new Program(args, env, { launcher: this.syncer.machine.launcher });
    this.#commands.push(command);
    return command;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.syncer[Symbol.asyncDispose]();
  }
}
