import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface, type Interface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandError, runCommand } from '../../kit/run-command.ts';
import type { CommandResult } from '../../kit/shell.ts';
import type { Host } from '../../kit/sites/host.ts';
import { until } from '../../kit/until.ts';

const SCRIPT = join(import.meta.dirname, 'server.sh');
const COMMAND_TIMEOUT_SECONDS = 300;
const POLL_MS = 2_000;
const ENVIRONMENT = {
  PATH: '/usr/local/bin:/usr/sbin:/usr/bin',
  HOME: '/root',
  LANG: 'C.UTF-8',
  KUBECONFIG: '/etc/kubernetes/admin.conf',
};

/** What a server has at first, by path. */
export interface Disk {
  readonly files: Readonly<Record<string, string>>;
  /** Files and folders of this machine, which the server can only read. */
  readonly mounts: Readonly<Record<string, string>>;
}

/** Gives a host of the two sites a root file system, systemd and a power switch. */
export class Server implements AsyncDisposable {
  readonly host: Host;
  // Images need a disk, and /tmp may be in memory.
  readonly #dir = mkdtempSync('/var/tmp/etcd-syncer-server-');
  readonly #script: ChildProcessWithoutNullStreams;
  readonly #replies: Interface;
  /** Resolves with the script's errors once it has cleaned up. */
  readonly #ended: Promise<string>;
  #pid: string | undefined;

  constructor(host: Host, { files, mounts }: Disk) {
    this.host = host;
    for (const [path, content] of Object.entries(files)) this.write(path, content);
    const pairs = Object.entries(mounts).map(([to, from]) => `${from}:${to}`);
    const args = [`--target=${host.namespace.pid}`, '--net', SCRIPT, this.#dir, ...pairs];
    // Detached, so that Ctrl-C ends only this process, and the script cleans up.
    this.#script = spawn('nsenter', args, { env: { PATH: process.env.PATH }, detached: true });
    this.#replies = createInterface({ input: this.#script.stdout });
    this.#ended = text(this.#script.stderr);
  }

  /** Translates a path on the server to one on this machine. */
  path(inside: string): string {
    return join(this.#dir, 'root', inside);
  }

  write(inside: string, content: string): void {
    mkdirSync(dirname(this.path(inside)), { recursive: true });
    writeFileSync(this.path(inside), content, { mode: content.startsWith('#!') ? 0o755 : 0o644 });
  }

  async powerOn(): Promise<void> {
    const pid = await this.#switchPower('on');
    const hasBooted = (): boolean => {
      const log = readFileSync(join(this.#dir, 'boot.log'), 'utf8');
      if (!existsSync(`/proc/${pid}`)) throw new Error(`it has halted: ${log}`);
      // Until the process is systemd, its root may still be this machine's.
      const isSystemd = readFileSync(`/proc/${pid}/comm`, 'utf8') === 'systemd\n';
      return isSystemd && existsSync(`/proc/${pid}/root/run/systemd/private`);
    };
    await until(hasBooted, `${this.host.name} to boot`, 30_000);
    this.#pid = pid;
  }

  async powerOff(): Promise<void> {
    this.#pid = undefined;
    await this.#switchPower('off');
  }

  /** Runs shell commands as root until one fails. The output includes their errors. */
  async execute(commands: string): Promise<CommandResult> {
    if (this.#pid === undefined) throw new Error(`${this.host.name} is powered off`);
    const enter = [`--target=${this.#pid}`, '--pid', '--mount', '--net', '--uts', '--ipc'];
    const timeout = ['timeout', String(COMMAND_TIMEOUT_SECONDS)];
    const shell = ['bash', '--norc', '-euo', 'pipefail', '-c', `exec 2>&1; cd\n${commands}`];
    try {
      const args = [...enter, ...timeout, ...shell];
      return { output: await runCommand('nsenter', args, { env: ENVIRONMENT }), exitCode: 0 };
    } catch (error) {
      if (!(error instanceof CommandError) || error.exitCode === undefined) throw error;
      return { output: error.stdout + error.stderr, exitCode: error.exitCode };
    }
  }

  /** Returns the output of commands that must succeed. */
  async run(commands: string): Promise<string> {
    const { output, exitCode } = await this.execute(commands);
    if (exitCode !== 0) throw new Error(`failed on ${this.host.name}: ${commands}\n${output}`);
    return output.trim();
  }

  /** Repeats commands until they succeed, and their output matches. */
  async until(commands: string, expected = /^/): Promise<void> {
    const matches = async (): Promise<boolean> => {
      await sleep(POLL_MS);
      const output = await this.run(commands);
      if (!expected.test(output)) throw new Error(output);
      return true;
    };
    await until(matches, `${expected} from ${commands}`, COMMAND_TIMEOUT_SECONDS * 1000);
  }

  /** Completes this server's `scp` commands, which only put the files into /outbox. */
  deliverTo(other: Server): void {
    cpSync(this.path(`/outbox/${other.host.name}:`), other.path('/root'), { recursive: true });
    rmSync(this.path('/outbox'), { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#script.stdin.end();
    const errors = await this.#ended;
    if (errors !== '') throw new Error(`could not remove ${this.host.name}: ${errors}`);
  }

  async #switchPower(power: 'on' | 'off'): Promise<string> {
    this.#script.stdin.write(`${power}\n`);
    const reply = await Promise.race([once(this.#replies, 'line'), this.#ended]);
    if (typeof reply === 'string') throw new Error(`could not power ${power}: ${reply}`);
    return reply[0];
  }
}
