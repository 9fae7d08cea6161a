import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { clientFlags } from '../../kit/etcd-pki.ts';
import { MAIN, NO_LOCAL_SERVICES } from '../../kit/main-file.ts';
import { Program } from '../../kit/program.ts';
import type { SiteName } from '../../kit/sites/addresses.ts';
import type { Host } from '../../kit/sites/host.ts';
import { until } from '../../kit/until.ts';
import { type Cities, GATEWAY_PASSWORD, GATEWAY_PORT, ROOT_PASSWORD } from './cities.ts';
import { identityIn } from './pki.ts';
import { Service } from './service.ts';

const REPLICATING_MS = 300_000;
const POLL_MS = 1_000;
const SIDES = ['source', 'dest'];

const CONFIRMATION =
  /^Promoted\. First.*`etcd-syncer (promote --confirm-primary=\w+ --cluster-id=\w+)/m;

interface Status {
  readonly phase: string;
  readonly restarts?: readonly { readonly kind: string }[];
}

/** etcd-syncer's processes, and its commands on a host at the second site. */
export class Operator implements AsyncDisposable {
  readonly gateways: Readonly<Record<SiteName, Service>>;
  readonly #cities: Cities;
  readonly #host: Host;
  readonly #config: string;
  readonly #service: Service;
  readonly #log: (text: string) => void;

  constructor(cities: Cities, host: Host, log: (text: string) => void) {
    this.#cities = cities;
    this.#host = host;
    this.#log = log;
    this.#config = join(cities.dir, 'config.yaml');
    // The systemd unit sets --after-promote too.
    this.#service = serviceOn(host, ['run', `--config=${this.#config}`, '--after-promote']);
    this.gateways = { a: this.#gatewayAt('a'), b: this.#gatewayAt('b') };
    cities.resolveGatewayAt(host);
  }

  get mode(): string {
    return modeIn(this.#config);
  }

  get logTails(): string {
    return [this.#service, this.gateways.a, this.gateways.b].map(each => each.logTail).join('\n');
  }

  async setUp(acceptsMode: boolean): Promise<void> {
    if (acceptsMode) await this.#init(this.#config, []);
    else {
      const declined = join(this.#cities.dir, 'declined.yaml');
      await this.#init(declined, []);
      await this.#init(this.#config, [
        `--mode=${modeIn(declined) === 'mirror' ? 'replica' : 'mirror'}`,
      ]);
    }
    await this.#service.start();
    await this.untilReplicating();
    await this.type('status');
  }

  /** Runs a command, which must succeed, and then the confirmation that it asks for, if any. */
  async type(command: string): Promise<void> {
    const output = await this.#run([...command.split(' '), `--config=${this.#config}`]);
    this.#log(`$ etcd-syncer ${command}\n${output}`);
    const [, confirmation] = CONFIRMATION.exec(output) ?? [];
    if (confirmation !== undefined) await this.type(confirmation);
  }

  /** Waits, as with `status --watch`, and returns the kinds of restart that `status` then predicts. */
  async untilReplicating(): Promise<string[]> {
    const { local } = await this.#host.openPort(9380);
    let status: Status | undefined;
    const isReplicating = async (): Promise<boolean> => {
      await sleep(POLL_MS);
      status = (await (await fetch(`http://127.0.0.1:${local}/status`)).json()) as Status;
      return status.phase === 'replicating' && status.restarts !== undefined;
    };
    await until(isReplicating, 'replication', REPLICATING_MS);
    return status?.restarts?.map(({ kind }) => kind) ?? [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#service, this.gateways.a, this.gateways.b].map(each => each.kill()));
  }

  async #init(file: string, flags: readonly string[]): Promise<void> {
    const { dir, pki } = this.#cities;
    const output = await this.#run([
      'init',
      `--out=${file}`,
      `--data-dir=${join(dir, 'data')}`,
      ...this.#clusterFlags('root', ROOT_PASSWORD),
      ...SIDES.map(side => `--${side}-pki=${pki.root}`),
      '--issue-certificates',
      ...flags,
    ]);
    this.#log(`$ etcd-syncer init ${flags.join(' ')}\n${output}`);
  }

  #gatewayAt(site: SiteName): Service {
    const { dir, hosts, pki } = this.#cities;
    return serviceOn(hosts[site], [
      'gateway',
      `--listen-addr=${hosts[site].address()}:${GATEWAY_PORT}`,
      `--data-dir=${join(dir, `gateway-${site}`)}`,
      ...this.#clusterFlags('gateway', GATEWAY_PASSWORD),
      ...SIDES.flatMap(side => clientFlags(`${side}-`, identityIn(pki.application))),
    ]);
  }

  #clusterFlags(user: string, password: string): string[] {
    const cities = this.#cities;
    const login = (side: string): string[] => [
      `--${side}-user=${user}`,
      `--${side}-password-file=${cities.writeFile(password)}`,
    ];
    return [
      `--source-endpoints=${cities.endpointsAt('a')}`,
      `--dest-endpoints=${cities.endpointsAt('b')}`,
      ...(cities.conditions.hasAuth ? SIDES.flatMap(login) : []),
    ];
  }

  async #run(args: readonly string[]): Promise<string> {
    await using program = new Program(args, {}, { launcher: this.#host.launcher });
    const code = await program.exited();
    if (code === 0) return program.stdout;
    throw new Error(`${args.join(' ')} exited with ${code}: ${program.stdout}${program.stderr}`);
  }
}

function serviceOn(host: Host, args: readonly string[]): Service {
  const variables = Object.entries(NO_LOCAL_SERVICES).map(entry => entry.join('='));
  return new Service(host, ['env', ...variables, process.execPath, MAIN, ...args]);
}

function modeIn(file: string): string {
  return parse(readFileSync(file, 'utf8')).mode;
}
