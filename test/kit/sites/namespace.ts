import { closeSync, ftruncateSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '../run-command.ts';
import { helperProgram, Job } from './helper.ts';

const ETC_FILES = ['hosts', 'resolv.conf', 'nsswitch.conf'] as const;
type EtcFile = (typeof ETC_FILES)[number];

/**
 * A network namespace with resolver files of its own. It has no name in the file system, so the
 * kernel removes it, with its devices, rules and mounts, when its last process ends.
 */
export class Namespace implements AsyncDisposable {
  readonly pid: number;
  /** Precedes a command to run it here. The command keeps the PID, and dies with this process. */
  readonly launcher: readonly string[];
  readonly #jobs: Job[];
  readonly #files: Map<EtcFile, number>;

  private constructor(holder: Job, files: Map<EtcFile, number>) {
    this.pid = holder.pid;
    this.launcher = [
      ...['nsenter', `--target=${holder.pid}`, '--net', '--mount', `--wd=${process.cwd()}`],
      ...['setpriv', '--pdeathsig=KILL'],
    ];
    this.#jobs = [holder];
    this.#files = files;
  }

  static async create(): Promise<Namespace> {
    const hold = [await helperProgram(), 'hold'];
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-etc-'));
    try {
      // The mounts and these descriptors keep the files after their directory is removed.
      const files = new Map(ETC_FILES.map(name => [name, openSync(join(dir, name), 'w', 0o600)]));
      const mounts = ETC_FILES.map(name => `mount --bind "$0/${name}" /etc/${name}`);
      const script = [...mounts, 'ip link set lo up', 'exec "$@"'].join(' && ');
      const unshare = ['unshare', '--net', '--mount', '--propagation=slave'];
      const holder = await Job.start([...unshare, 'sh', '-c', script, dir, ...hold]);
      const namespace = new Namespace(holder, files);
      // Other modules would ask a daemon outside the namespace.
      namespace.writeEtc('nsswitch.conf', ['hosts: files dns']);
      return namespace;
    } finally {
      rmSync(dir, { recursive: true });
    }
  }

  /** Replaces a file of /etc, as this namespace sees it. */
  writeEtc(name: EtcFile, lines: readonly string[]): void {
    const file = this.#files.get(name) as number;
    ftruncateSync(file, writeSync(file, lines.map(line => `${line}\n`).join(''), 0));
  }

  /** Runs a command to its end, and returns its output. */
  async run(command: readonly string[], input = ''): Promise<string> {
    const [program = '', ...args] = [...this.launcher, ...command];
    return await runCommand(program, args, { input });
  }

  async ip(...commands: readonly string[]): Promise<void> {
    await this.run(['ip', '-batch', '-'], commands.join('\n'));
  }

  /** Applies the commands in one transaction. */
  async nft(...commands: readonly string[]): Promise<void> {
    await this.run(['nft', commands.join('\n')]);
  }

  /** Starts a job of the helper program, which runs until the namespace is disposed of. */
  async startJob(args: readonly string[], outerLauncher: readonly string[] = []): Promise<void> {
    const command = [...outerLauncher, ...this.launcher, await helperProgram(), ...args];
    this.#jobs.push(await Job.start(command));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#jobs.splice(0).map(job => job[Symbol.asyncDispose]()));
    for (const file of this.#files.values()) closeSync(file);
    this.#files.clear();
  }
}
