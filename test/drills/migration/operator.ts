import { openShell } from '../../guides/login.ts';
import { clientFlags } from '../../kit/etcd-pki.ts';
import { Guide } from '../../kit/guide.ts';
import type { Shell } from '../../kit/shell.ts';
import type { Host } from '../../kit/sites/host.ts';
import { until } from '../../kit/until.ts';
import { type Cities, GATEWAY_PASSWORD, ROOT_PASSWORD } from '../applications/cities.ts';
import { identityIn } from '../applications/pki.ts';

/** Shorter than `init`'s, because the drill waits for its end. */
export const GRACE_SECONDS = 40;
export const GUIDE: Guide = new Guide('2-set-up/zookeeper.md');
const SIDES = ['source', 'dest'];

/** Types the commands of docs/2-set-up/zookeeper.md, with the flags for TLS and auth. */
export class Operator {
  readonly #resources: AsyncDisposableStack;
  readonly #cities: Cities;
  readonly #variables: string;
  readonly #log: (text: string) => void;
  readonly #shells = new Map<Host, Shell>();

  constructor(
    resources: AsyncDisposableStack,
    cities: Cities,
    zooKeeper: readonly Host[],
    log: (text: string) => void,
  ) {
    this.#resources = resources;
    this.#cities = cities;
    this.#log = log;
    const ports = (port: number): string => zooKeeper.map(at => `${at.address()}:${port}`).join();
    this.#variables = `FIRST=${cities.endpointsAt('a')} SECOND=${cities.endpointsAt('b')} QUORUM=${ports(2888)} CLIENTS=${ports(2181)}`;
  }

  /** Runs a block of the guide on a host, and returns its output. */
  async type(block: string, host: Host, edit = (script: string) => script): Promise<string> {
    const output = await GUIDE.run(block, await this.#shellOn(host), { edit });
    this.#log(`${host.name}: ${block}\n${output}`);
    return output;
  }

  /** `init` chooses replica mode by itself. */
  setUpStandby(host: Host, mode: string): Promise<string> {
    const flags = [
      ...SIDES.flatMap(side => this.#rootFlags(side)),
      `--lease-grace=${GRACE_SECONDS}s`,
      ...(mode === 'mirror' ? ['--mode=mirror'] : []),
    ];
    return this.type('standby', host, withFlags('init', flags));
  }

  setUpCopier(host: Host): Promise<string> {
    return this.type('copier', host, script =>
      withFlags('init', this.#rootFlags('dest'))(script).replace('http://', 'https://'),
    );
  }

  async startGateway(host: Host): Promise<void> {
    const identity = identityIn(this.#cities.pki.application);
    const flags = SIDES.flatMap(side => [
      ...clientFlags(`${side}-`, identity),
      ...this.#login(side, 'gateway', GATEWAY_PASSWORD),
    ]);
    await this.type(
      'gateway',
      host,
      script => `${withFlags('gateway', flags)(script).trimEnd()} >>gateway.log 2>&1 &`,
    );
    await this.untilPrints(
      host,
      'etcd-syncer status --gateway --data-dir=/var/lib/etcd-syncer-gateway',
      /forwards to the primary/,
    );
  }

  /** Kills the gateway and any copier on the host. Their files stay. */
  async crash(host: Host): Promise<void> {
    const shell = await this.#shellOn(host);
    await shell.run('kill -KILL $! $(cat /run/etcd-syncer.pid 2>/dev/null); wait');
  }

  /** Repeats a command that only reads, as an operator would. */
  async untilPrints(host: Host, command: string, text: RegExp): Promise<void> {
    const shell = await this.#shellOn(host);
    const hasPrinted = async (): Promise<boolean> => {
      const { output } = await shell.execute(`sleep 2; ${command}`);
      if (text.test(output)) return true;
      throw new Error(output);
    };
    await until(hasPrinted, `${command} to print ${text}`);
  }

  async untilSucceeds(host: Host, command: string): Promise<void> {
    await this.untilPrints(host, `${command} && echo succeeded`, /^succeeded$/m);
  }

  async logTails(): Promise<string> {
    const tails = [...this.#shells].map(async ([{ name }, shell]) => {
      return `${name}: ${(await shell.execute('tail --verbose --lines=40 *.log')).output}`;
    });
    return (await Promise.all(tails)).join('\n');
  }

  async #shellOn(host: Host): Promise<Shell> {
    const open = this.#shells.get(host);
    if (open !== undefined) return open;
    const shell = await openShell(host.launcher, each => this.#resources.use(each));
    await shell.run(this.#variables);
    this.#shells.set(host, shell);
    return shell;
  }

  #rootFlags(side: string): string[] {
    const pki = `--${side}-pki=${this.#cities.pki.root}`;
    return [pki, '--issue-certificates', ...this.#login(side, 'root', ROOT_PASSWORD)];
  }

  #login(side: string, user: string, password: string): string[] {
    return [
      `--${side}-user=${user}`,
      `--${side}-password-file=${this.#cities.writeFile(password)}`,
    ];
  }
}

function withFlags(command: string, flags: readonly string[]): (script: string) => string {
  return script =>
    script.replace(`etcd-syncer ${command} `, start => `${start}${flags.join(' ')} `);
}
