import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TextMatch, TextSearch } from './text-search.ts';

const CHUNK_BYTES = 4 * 1024 * 1024;

/** A directory for the core dumps of processes started through `launcher`. Linux only. */
export class CoreFolder {
  readonly #dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-core-'));

  /** Why core dumps cannot be collected on this machine; undefined if they can. */
  static get unavailableReason(): string | undefined {
    if (process.platform !== 'linux') return `core dumps are not supported on ${process.platform}`;
    const pattern = readFileSync('/proc/sys/kernel/core_pattern', 'utf8').trim();
    return /[|/]/.test(pattern)
      ? `core dumps are written elsewhere: core_pattern is ${pattern}`
      : undefined;
  }

  /** A command prefix that runs the command in this directory, with no limit on the core size. */
  get launcher(): readonly string[] {
    return ['sh', '-c', 'cd "$0" && ulimit -c unlimited && exec "$@"', this.#dir];
  }

  /** Searches the directory's only core dump for the texts, then removes it. */
  searchAndRemove(texts: readonly string[]): {
    readonly bytes: number;
    readonly places: readonly TextMatch[];
  } {
    const [name, ...more] = readdirSync(this.#dir);
    if (name === undefined) throw new Error('the process left no core dump');
    if (more.length > 0) throw new Error(`more than one core dump: ${[name, ...more].join(', ')}`);
    const path = join(this.#dir, name);
    const bytes = statSync(path).size;
    const places = search(path, texts);
    rmSync(path);
    return { bytes, places };
  }

  [Symbol.dispose](): void {
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

function search(path: string, texts: readonly string[]): TextMatch[] {
  const wanted = new TextSearch(texts);
  const found: TextMatch[] = [];
  const buffer = Buffer.alloc(CHUNK_BYTES);
  const file = openSync(path, 'r');
  try {
    for (let at = 0; ; at += CHUNK_BYTES - wanted.overlap) {
      const length = readSync(file, buffer, 0, CHUNK_BYTES, at);
      found.push(...wanted.findIn(buffer.subarray(0, length)));
      if (length < CHUNK_BYTES) return found;
    }
  } finally {
    closeSync(file);
  }
}
