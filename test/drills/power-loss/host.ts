import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { systemCode } from '../../../src/base/errors/errors.ts';
import { runOnExit } from '../../kit/at-end.ts';
import { LOOPBACK, type Machine } from '../../kit/machine.ts';

const HELPER = fileURLToPath(new URL('host.py', import.meta.url));

export interface Outage {
  /** The share of the unsynced pages that the kernel happens to have written. */
  readonly writtenShare: number;
  /** Chooses those pages. */
  readonly seed: number;
  /** If false, the boot ID stays, as when a network disk is detached and returns. */
  readonly reboots: boolean;
}

/** A machine with an ext4 disk and a boot ID of its own, in private namespaces. See host.py. */
export class Host implements AsyncDisposable {
  readonly machine: Machine;
  /** The path works both on the host and in this process. */
  readonly disk: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'etcd-syncer-host-'));
  readonly #cancelCleanUp = runOnExit(() => this.#removeFolder());
  readonly #helper: ChildProcessWithoutNullStreams;
  readonly #replies: AsyncIterator<string>;
  /** Resolves when the helper has ended. */
  readonly #errors: Promise<string>;

  private constructor() {
    this.#helper = spawn('python3', [HELPER, this.#folder]);
    const { pid, stdout, stderr } = this.#helper;
    this.#replies = createInterface(stdout)[Symbol.asyncIterator]();
    this.#errors = text(stderr);
    this.machine = { ...LOOPBACK, launcher: ['nsenter', `--target=${pid}`, '--mount', '--uts'] };
    this.disk = join(this.#folder, 'disk');
    // On the host, a mount hides this link.
    symlinkSync(`/proc/${pid}/root${this.disk}`, this.disk);
  }

  static async start(): Promise<Host> {
    const host = new Host();
    await host.#reply();
    return host;
  }

  /** Lists all paths on the disk, which a process may be changing. */
  paths(folder = this.disk): string[] {
    try {
      return readdirSync(folder, { withFileTypes: true }).flatMap(entry => {
        const path = join(folder, entry.name);
        return entry.isDirectory() ? [path, ...this.paths(path)] : [path];
      });
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return [];
      throw error;
    }
  }

  /** Kills the host's processes, stops the disk without a flush, and mounts it again. */
  async cut({ writtenShare, seed, reboots }: Outage): Promise<void> {
    await this.#call('cut', writtenShare, seed);
    if (reboots) await this.#call('change_boot_id');
  }

  /** Until the result is disposed of, syncs of new blocks fail, and Linux drops their data. */
  async failSyncs(): Promise<AsyncDisposable> {
    await this.#call('fail_writes');
    return { [Symbol.asyncDispose]: () => this.#call('allow_writes') };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#helper.stdin.end();
    await this.#errors;
    this.#cancelCleanUp();
    this.#removeFolder();
  }

  async #call(method: string, ...args: readonly number[]): Promise<void> {
    this.#helper.stdin.write(`${JSON.stringify([method, ...args])}\n`);
    await this.#reply();
  }

  async #reply(): Promise<void> {
    const { done } = await this.#replies.next();
    if (done) throw new Error(`${HELPER} has exited: ${await this.#errors}`);
  }

  #removeFolder(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
