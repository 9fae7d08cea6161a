import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const MOUNT = '/sys/fs/cgroup/memory';

/** This process cannot create a memory cgroup on this machine. */
export class NoCgroup extends Error {}

/**
 * A container-style memory limit: a child of this process's cgroup (v1). Unlike `ulimit`, it counts
 * mapped files and the page cache, and forces the kernel to reclaim them.
 */
export class MemoryLimit implements Disposable {
  readonly #dir: string;

  /** Throws NoCgroup when the group cannot be made or limited. */
  constructor(bytes: number) {
    const groups = existsSync(MOUNT) ? readFileSync('/proc/self/cgroup', 'utf8') : '';
    const own = /^\d+:memory:(.*)$/m.exec(groups)?.[1];
    if (own === undefined) throw new NoCgroup(`there is no cgroup v1 controller at ${MOUNT}`);
    this.#dir = join(MOUNT, own, `etcd-syncer-bench-${process.pid}`);
    try {
      mkdirSync(this.#dir);
      this.#write('memory.limit_in_bytes', bytes);
      // Without swap accounting the file is missing, and the group must not swap at all.
      const withSwap = 'memory.memsw.limit_in_bytes';
      if (existsSync(join(this.#dir, withSwap))) this.#write(withSwap, bytes);
      else this.#write('memory.swappiness', 0);
    } catch (cause) {
      this[Symbol.dispose]();
      throw new NoCgroup(`cannot create a memory cgroup: ${String(cause)}`, { cause });
    }
  }

  /** A command prefix that runs the rest of the command line in the group, under the same process ID. */
  get launcher(): readonly string[] {
    return ['/bin/sh', '-c', 'echo $$ >"$0" && exec "$@"', join(this.#dir, 'cgroup.procs')];
  }

  /** The most memory that was charged to the group, in bytes. */
  get peakBytes(): number {
    return Number(readFileSync(join(this.#dir, 'memory.max_usage_in_bytes'), 'utf8'));
  }

  /** All processes in the group must have exited. */
  [Symbol.dispose](): void {
    if (existsSync(this.#dir)) rmdirSync(this.#dir);
  }

  #write(file: string, value: number): void {
    writeFileSync(join(this.#dir, file), String(value));
  }
}
