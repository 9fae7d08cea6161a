import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { required } from '../../src/base/util/required.ts';
import type { Status } from '../../src/server/status/status.ts';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { monitorForCrash } from '../../test/kit/crashes.ts';
import { freePortRange } from '../../test/kit/ports.ts';
import { type Build, Program } from '../../test/kit/program.ts';
import { Syncer } from '../../test/kit/syncer.ts';

/** Only keeps a run that is stuck from lasting forever. */
export const STEP_TIMEOUT_MS = 3_600_000;
const VIRTUAL_PORTS = 12;
/** The Helm chart's heap limit. */
const ENVIRONMENT = { NODE_OPTIONS: '--max-old-space-size=640' };

export interface Setup {
  readonly mode: 'replica' | 'mirror';
  readonly instances: number;
}

/** etcd-syncer as an operator sees it: its instances as `init` configures them, and its commands. */
export class Service implements AsyncDisposable {
  readonly dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-life-'));
  readonly instances: Syncer[] = [];
  #running = new AsyncDisposableStack();
  readonly #token = randomUUID();
  readonly #build: Build;
  readonly #log: (text: string) => void;
  #command: Program | undefined;

  constructor(build: Build, log: (text: string) => void) {
    this.#build = build;
    this.#log = log;
  }

  /** Of the instances, and of a command that is running. */
  get pids(): number[] {
    return [...this.instances, this.#command].flatMap(each => (each?.isRunning ? each.pid : []));
  }

  async init({ mode, instances }: Setup, source: EtcdCluster, dest: EtcdCluster): Promise<void> {
    for (let number = 0; number < instances; number += 1) {
      const port = await freePortRange(VIRTUAL_PORTS);
      await this.#addInstance(source, [
        ...[`--mode=${mode}`, `--dest-endpoints=${dest.endpoints}`],
        ...(mode === 'replica'
          ? [`--virtual-member-ports=${port}-${port + VIRTUAL_PORTS - 1}`]
          : []),
        ...(instances > 1 ? ['--ha', `--instance-name=instance-${number}`] : []),
      ]);
    }
  }

  /** Configures an archive in a folder, without a standby. */
  async initArchive(source: EtcdCluster): Promise<void> {
    await this.#addInstance(source, [`--archive=${join(this.dir, 'archive')}`]);
  }

  start(): void {
    for (const instance of this.instances) {
      instance.start();
      const stopMonitoring = monitorForCrash(() =>
        instance.isRunning ? undefined : 'etcd-syncer has exited',
      );
      this.#running.use({
        [Symbol.asyncDispose]: async () => {
          stopMonitoring();
          // The CPU profile is only written on a graceful exit.
          await instance.kill('SIGTERM');
        },
      });
    }
  }

  async stop(): Promise<void> {
    await this.#running.disposeAsync();
    this.#running = new AsyncDisposableStack();
  }

  /** Runs a command at the first instance. Throws unless it exits with 0. */
  async run(...args: string[]): Promise<void> {
    const { dataDir } = required(this.instances[0], 'an instance');
    await this.#execute([...args, `--config=${dataDir}.yaml`]);
  }

  async untilEach(condition: (status: Status) => boolean): Promise<void> {
    for (const instance of this.instances) await instance.until(condition, STEP_TIMEOUT_MS);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    rmSync(this.dir, { recursive: true, force: true });
  }

  async #addInstance(source: EtcdCluster, flags: readonly string[]): Promise<void> {
    const token = join(this.dir, 'token');
    writeFileSync(token, this.#token, { mode: 0o600 });
    const dataDir = join(this.dir, `instance-${this.instances.length}`);
    const options = { ...this.#build, dataDir, env: ENVIRONMENT };
    const instance = await Syncer.create([`--config=${dataDir}.yaml`], options);
    this.instances.push(instance);
    await this.#execute([
      ...['init', `--out=${dataDir}.yaml`, `--data-dir=${dataDir}`],
      `--source-endpoints=${source.endpoints}`,
      ...[`--http-listen=${instance.httpListen}`, `--http-token-file=${token}`],
      ...instance.peerFlags,
      ...flags,
    ]);
    useDefaultPromotion(`${dataDir}.yaml`);
  }

  async #execute(args: readonly string[]): Promise<void> {
    await using command = new Program(args, { ...ENVIRONMENT, TMPDIR: this.dir }, this.#build);
    this.#command = command;
    const code = await command.exited();
    const output = `$ etcd-syncer ${args.join(' ')}\n${command.stderr}${command.stdout}`;
    if (code !== 0) throw new Error(`the command exited with ${code}:\n${output}`);
    this.#log(output);
  }
}

/** `init` takes the leased keys for a service registry, whose failover does less work. */
function useDefaultPromotion(path: string): void {
  const omitted = { 'skip-compaction': undefined, 'lease-grace': undefined };
  writeFileSync(path, stringify({ ...parse(readFileSync(path, 'utf8')), ...omitted }));
}
