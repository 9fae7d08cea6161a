import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A size-limited tmpfs, for tests of a full disk. */
export class SmallDisk {
  readonly #path: string;

  private constructor(path: string) {
    this.#path = path;
  }

  get dataDir(): string {
    return join(this.#path, 'data');
  }

  /** Why a tmpfs cannot be mounted here; undefined if it can. */
  static unavailableReason(): string | undefined {
    try {
      SmallDisk.mount(1)[Symbol.dispose]();
      return undefined;
    } catch {
      return 'a tmpfs cannot be mounted';
    }
  }

  static mount(mebibytes: number): SmallDisk {
    const path = mkdtempSync(join(tmpdir(), 'etcd-syncer-disk-'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mebibytes}m`, 'tmpfs', path]);
    return new SmallDisk(path);
  }

  resize(mebibytes: number): void {
    execFileSync('mount', ['-o', `remount,size=${mebibytes}m`, this.#path]);
  }

  [Symbol.dispose](): void {
    execFileSync('umount', ['-l', this.#path]);
    rmSync(this.#path, { recursive: true, force: true });
  }
}
