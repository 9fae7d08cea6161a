import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { killOnExit, runOnExit } from '../kit/at-end.ts';
import { LOOPBACK, type Machine, type Port } from '../kit/machine.ts';
import type { PatroniPrograms } from './patroni-programs.ts';

export const SCOPE = 'drill';
/** Patroni's defaults, in seconds. */
export const TTL = 30;
const DCS = { ttl: TTL, loop_wait: 10, retry_timeout: 10 };

/** A host with Patroni and its PostgreSQL. */
export class PatroniMember {
  readonly name: string;
  readonly port: number;
  readonly #programs: PatroniPrograms;
  readonly #machine: Machine;
  readonly #restPort: Port;
  readonly #dir: string;
  readonly #unregisterCleanup: () => void;
  #child: ChildProcess | undefined;
  output = '';

  private constructor(
    programs: PatroniPrograms,
    name: string,
    dir: string,
    machine: Machine,
    ports: { readonly sql: Port; readonly rest: Port },
  ) {
    this.#programs = programs;
    this.name = name;
    this.#dir = dir;
    this.#machine = machine;
    this.port = ports.sql.own;
    this.#restPort = ports.rest;
    this.#unregisterCleanup = runOnExit(this.#killPostgres);
  }

  static async create(
    programs: PatroniPrograms,
    name: string,
    machine: Machine = LOOPBACK,
  ): Promise<PatroniMember> {
    const dir = (await programs.run('mktemp', ['-d', join(programs.dir, `${name}-XXXXXX`)])).trim();
    const ports = { sql: await machine.openPort(5432), rest: await machine.openPort(8008) };
    return new PatroniMember(programs, name, dir, machine, ports);
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  get config(): string {
    return join(this.#dir, 'patroni.yml');
  }

  /**
   * Writes the configuration for the next start.
   * @param etcd the only etcd URL that Patroni uses; member discovery is off
   */
  configure(etcd: string): void {
    this.configureWith({ etcd3: { host: new URL(etcd).host, use_proxies: true } });
  }

  /** @param settings top-level sections of patroni.yml, among them `etcd3` */
  configureWith(settings: object): void {
    const addresses = (port: number): object => ({
      listen: `${this.#machine.listenAddress}:${port}`,
      connect_address: `${this.#machine.advertised[0]}:${port}`,
    });
    const trusted = ['all', 'replication'].map(what => `host ${what} all all trust`);
    const config = {
      scope: SCOPE,
      name: this.name,
      restapi: addresses(this.#restPort.own),
      watchdog: { mode: 'off' },
      ...settings,
      bootstrap: { dcs: DCS, initdb: [{ encoding: 'UTF8' }] },
      postgresql: {
        ...addresses(this.port),
        use_pg_rewind: true,
        use_unix_socket: true,
        use_unix_socket_repl: true,
        basebackup: [{ checkpoint: 'fast' }],
        data_dir: join(this.#dir, 'data'),
        bin_dir: this.#programs.postgres,
        pgpass: join(this.#dir, 'pgpass'),
        authentication: { superuser: { username: 'postgres' }, replication: { username: 'copy' } },
        // With mmap, a killed server leaves its shared memory in its own folder rather than in
        // /dev/shm.
        parameters: { unix_socket_directories: this.#dir, dynamic_shared_memory_type: 'mmap' },
        pg_hba: ['local all all trust', 'local replication all trust', ...trusted],
      },
    };
    writeFileSync(this.config, JSON.stringify(config), { mode: 0o644 });
  }

  start(): void {
    const command = this.#programs.command(this.#programs.patroni('patroni'), [this.config]);
    const inFolder = ['env', `--chdir=${this.#dir}`];
    const [program = '', ...args] = [...this.#machine.launcher, ...inFolder, ...command.flat()];
    const child = spawn(program, args, {
      env: this.#programs.environment,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    killOnExit(child);
    const keep = (chunk: Buffer): void => {
      this.output += chunk.toString('utf8');
    };
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    this.#child = child;
  }

  /** Queries the role health check that Patroni offers to load balancers. */
  async is(role: 'primary' | 'replica'): Promise<boolean> {
    const response = await fetch(`http://127.0.0.1:${this.#restPort.local}/${role}`);
    await response.text();
    return response.ok;
  }

  /** Changes the cluster's settings, which this member writes to etcd. */
  async editConfig(changes: object): Promise<void> {
    const request = { method: 'PATCH', body: JSON.stringify(changes) };
    const response = await fetch(`http://127.0.0.1:${this.#restPort.local}/config`, request);
    const text = await response.text();
    if (!response.ok) throw new Error(`Patroni answered ${response.status}: ${text}`);
  }

  /** Stops Patroni as systemd does. PostgreSQL stops with it, unless the cluster is paused. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const child = this.#child;
    if (child === undefined || !this.isRunning) return;
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
  }

  /** Simulates a host failure. */
  async die(): Promise<void> {
    await this.stop('SIGKILL');
    this.#killPostgres();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.die();
    this.#unregisterCleanup();
  }

  /**
   * Kills the postmaster, which outlives Patroni. Its child processes exit by themselves. A killed
   * postmaster leaves its PID file behind and the PID may be reused, so the process's working
   * directory is checked first.
   */
  readonly #killPostgres = (): void => {
    const data = join(this.#dir, 'data');
    const file = join(data, 'postmaster.pid');
    if (!existsSync(file)) return;
    const pid = Number(readFileSync(file, 'utf8').split('\n')[0]);
    const folder = `/proc/${pid}/cwd`;
    if (existsSync(folder) && readlinkSync(folder) === data) process.kill(pid, 'SIGKILL');
  };
}
