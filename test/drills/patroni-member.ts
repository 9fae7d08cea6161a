import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { killOnExit, runOnExit } from '../kit/at-end.ts';
import { freePort } from '../kit/ports.ts';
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
  readonly #restPort: number;
  readonly #dir: string;
  readonly #unregisterCleanup: () => void;
  #child: ChildProcess | undefined;
  output = '';

  private constructor(programs: PatroniPrograms, name: string, dir: string, ports: number[]) {
    this.#programs = programs;
    this.name = name;
    this.#dir = dir;
    [this.port = 0, this.#restPort = 0] = ports;
    this.#unregisterCleanup = runOnExit(this.#killPostgres);
  }

  static async create(programs: PatroniPrograms, name: string): Promise<PatroniMember> {
    const dir = (await programs.run('mktemp', ['-d', join(programs.dir, `${name}-XXXXXX`)])).trim();
    return new PatroniMember(programs, name, dir, [await freePort(), await freePort()]);
  }

  get config(): string {
    return join(this.#dir, 'patroni.yml');
  }

  /**
   * Writes the configuration for the next start.
   * @param etcd the only etcd URL that Patroni uses; member discovery is off
   */
  configure(etcd: string): void {
    const address = `127.0.0.1:${this.port}`;
    const rest = `127.0.0.1:${this.#restPort}`;
    const trusted = ['all', 'replication'].map(what => `host ${what} all 127.0.0.1/32 trust`);
    const config = {
      scope: SCOPE,
      name: this.name,
      restapi: { listen: rest, connect_address: rest },
      etcd3: { host: new URL(etcd).host, use_proxies: true },
      bootstrap: { dcs: DCS, initdb: [{ encoding: 'UTF8' }] },
      postgresql: {
        listen: address,
        connect_address: address,
        data_dir: join(this.#dir, 'data'),
        bin_dir: this.#programs.postgres,
        pgpass: join(this.#dir, 'pgpass'),
        authentication: { superuser: { username: 'postgres' }, replication: { username: 'copy' } },
        // With mmap, a killed server leaves its shared memory in its own folder rather than in
        // /dev/shm.
        parameters: { unix_socket_directories: this.#dir, dynamic_shared_memory_type: 'mmap' },
        pg_hba: ['local all all trust', ...trusted],
      },
    };
    writeFileSync(this.config, JSON.stringify(config), { mode: 0o644 });
  }

  start(): void {
    const [program, args] = this.#programs.command(this.#programs.patroni('patroni'), [
      this.config,
    ]);
    const child = spawn(program, args, {
      cwd: this.#dir,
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
    const response = await fetch(`http://127.0.0.1:${this.#restPort}/${role}`);
    await response.text();
    return response.ok;
  }

  /** Stops Patroni as systemd does. PostgreSQL stops with it, unless the cluster is paused. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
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
