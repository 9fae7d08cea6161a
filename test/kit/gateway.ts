import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import type { Side } from '../../src/base/model/side.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { askEndpoint } from '../../src/clusters/ask-endpoint.ts';
import type { GatewayStatus } from '../../src/gateway/status.ts';
import type { EtcdCluster } from './cluster.ts';
import type { Identity } from './etcd-pki.ts';
import { LOOPBACK, type Machine, type Port } from './machine.ts';
import { type Build, Program } from './program.ts';
import { until } from './until.ts';

/** A request that is disconnected at once may otherwise never settle. */
const FETCH_MS = 10_000;

/** Returns the ID, in hex, of the cluster that a new connection reaches. It needs no login or leader. */
export async function clusterIdAt(endpoint: string, identity?: Identity): Promise<string> {
  const tls = await TlsSource.open(identity ?? {}, pino({ enabled: false }));
  const search = { requiresLeader: false, signal: new AbortController().signal };
  const asking = askEndpoint(endpoint, { tls, side: 'source', ...search });
  return (await asking.finally(() => tls.close())).clusterId.toString(16);
}

/** A restartable `etcd-syncer gateway`. */
export class GatewayProcess implements AsyncDisposable {
  readonly dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-gateway-'));
  /** host:port, for the test's clients. */
  readonly address: string;
  readonly httpUrl: string;
  /** A change applies at the next restart. */
  flags: readonly string[];
  program: Program;
  readonly #launch: (build?: Build) => Program;
  #earlierOutput = '';

  static async start(flags: readonly string[], port?: number): Promise<GatewayProcess> {
    return await GatewayProcess.startOn(
      LOOPBACK,
      flags,
      port ? { own: port, local: port } : undefined,
    );
  }

  static async startOn(
    machine: Machine,
    flags: readonly string[],
    port?: Port,
  ): Promise<GatewayProcess> {
    const clientPort = port ?? (await machine.openPort(23_790));
    return new GatewayProcess(machine, flags, clientPort, await machine.openPort(9381));
  }

  private constructor({ launcher }: Machine, flags: readonly string[], port: Port, http: Port) {
    this.address = `127.0.0.1:${port.local}`;
    this.httpUrl = `http://127.0.0.1:${http.local}`;
    this.flags = flags;
    const args = [
      'gateway',
      `--listen-addr=127.0.0.1:${port.own}`,
      `--metrics-addr=http://127.0.0.1:${http.own}`,
      `--data-dir=${this.dataDir}`,
    ];
    this.#launch = build => new Program([...args, ...this.flags], {}, { launcher, ...build });
    this.program = this.#launch();
  }

  /** The log of all runs. */
  get output(): string {
    return this.#earlierOutput + this.program.stdout + this.program.stderr;
  }

  async restart(build?: Build): Promise<void> {
    await this.program.kill();
    this.#earlierOutput = this.output;
    this.program = this.#launch(build);
  }

  eraseDisk(): void {
    rmSync(this.dataDir, { recursive: true, force: true });
  }

  async get(path: string): Promise<string> {
    const signal = AbortSignal.timeout(FETCH_MS);
    return await (await fetch(this.httpUrl + path, { signal })).text();
  }

  async status(): Promise<GatewayStatus> {
    return JSON.parse(await this.get('/status'));
  }

  async until(condition: (status: GatewayStatus) => boolean): Promise<void> {
    await until(async () => condition(await this.status()), `the gateway: ${condition}`).catch(
      error => {
        throw new Error(`${error.message}\n${this.output}`);
      },
    );
  }

  untilServing(side: Side | undefined): Promise<void> {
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
    this.eraseDisk();
  }
}
