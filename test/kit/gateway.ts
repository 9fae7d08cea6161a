import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { PairSide } from '../../src/clusters/primary/decide.ts';
import type { GatewayStatus } from '../../src/gateway/status.ts';
import type { EtcdCluster } from './cluster.ts';
import { freePort } from './ports.ts';
import { type Build, Program } from './program.ts';
import { until } from './until.ts';

/** A restartable `etcd-syncer gateway` on loopback. */
export class GatewayProcess implements AsyncDisposable {
  readonly dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-gateway-'));
  /** host:port, for clients. */
  readonly address: string;
  readonly httpUrl: string;
  program: Program;
  readonly #args: readonly string[];

  static async start(flags: readonly string[], port?: number): Promise<GatewayProcess> {
    return new GatewayProcess(flags, port ?? (await freePort()), await freePort());
  }

  private constructor(flags: readonly string[], port: number, httpPort: number) {
    this.address = `127.0.0.1:${port}`;
    this.httpUrl = `http://127.0.0.1:${httpPort}`;
    const ports = [`--listen-addr=${this.address}`, `--metrics-addr=${this.httpUrl}`];
    this.#args = ['gateway', ...ports, `--data-dir=${this.dataDir}`, ...flags];
    this.program = new Program(this.#args);
  }

  async restart(build: Build = {}): Promise<void> {
    await this.program.kill();
    this.program = new Program(this.#args, {}, build);
  }

  async get(path: string): Promise<string> {
    return await (await fetch(this.httpUrl + path)).text();
  }

  async status(): Promise<GatewayStatus> {
    return JSON.parse(await this.get('/status'));
  }

  async until(condition: (status: GatewayStatus) => boolean): Promise<void> {
    await until(async () => condition(await this.status()), `the gateway: ${condition}`).catch(
      error => {
        throw new Error(`${error.message}\n${this.program.stdout}${this.program.stderr}`);
      },
    );
  }

  untilServing(side: PairSide | undefined): Promise<void> {
    return this.until(
      ({ gateway }) => gateway.serving === side && !gateway.problems.includes('it is starting'),
    );
  }

  untilStatusHas(text: string): Promise<void> {
    return this.until(status => JSON.stringify(status).includes(text));
  }

  /** True if a new client of the gateway gets this cluster's member list. */
  async reaches(cluster: EtcdCluster): Promise<boolean> {
    const members = await cluster.etcdctl(['member', 'list'], undefined, [this.address]);
    return cluster.members.some(({ advertisedClientUrl }) => members.includes(advertisedClientUrl));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.program.kill();
    rmSync(this.dataDir, { recursive: true });
  }
}
