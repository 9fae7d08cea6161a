import { existsSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { onTestFinished, vi } from 'vitest';

/**
 * Fails fsyncs as Linux does, until the test ends: what `writev` had left unsynced stays readable,
 * but no later fsync stores it.
 */
export class FaultyDisk {
  /** The paths of the successful fsyncs, in order. */
  readonly synced: string[] = [];
  failsSync: (path: string) => boolean = () => false;
  /** The offsets in each file that the disk does not have. */
  readonly #missing = new Map<string, Map<number, 'dirty' | 'lost'>>();

  static async install(): Promise<FaultyDisk> {
    const disk = new FaultyDisk();
    const prototype = await fileHandlePrototype();
    const { writev } = prototype;
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(prototype, 'writev').mockImplementation(async function (
      this: FileHandle,
      buffers,
      at = 0,
    ) {
      const result = await writev.call(this, buffers, at);
      const missing = disk.#missingOf(pathOf(this));
      for (let i = 0; i < result.bytesWritten; i += 1) missing.set(at + i, 'dirty');
      return result;
    });
    for (const name of ['sync', 'datasync'] as const)
      vi.spyOn(prototype, name).mockImplementation(async function (this: FileHandle) {
        disk.#sync(pathOf(this));
      });
    return disk;
  }

  /** Zeroes the bytes that never reached the disk. */
  reboot(): void {
    for (const [path, missing] of this.#missing)
      if (missing.size > 0 && existsSync(path))
        writeFileSync(
          path,
          readFileSync(path).map((byte, at) => (missing.has(at) ? 0 : byte)),
        );
    this.#missing.clear();
  }

  #sync(path: string): void {
    const fails = this.failsSync(path);
    const missing = this.#missingOf(path);
    for (const [at, state] of missing) {
      if (fails) missing.set(at, 'lost');
      else if (state === 'dirty') missing.delete(at);
    }
    if (fails) throw Object.assign(new Error('EIO: i/o error, fsync'), { code: 'EIO' });
    this.synced.push(path);
  }

  #missingOf(path: string): Map<number, 'dirty' | 'lost'> {
    const missing = this.#missing.get(path) ?? new Map();
    this.#missing.set(path, missing);
    return missing;
  }
}

export async function fileHandlePrototype(): Promise<FileHandle> {
  await using handle = await open('/dev/null');
  return Object.getPrototypeOf(handle);
}

function pathOf({ fd }: FileHandle): string {
  return readlinkSync(`/proc/self/fd/${fd}`);
}
