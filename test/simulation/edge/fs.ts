import { dirname } from 'node:path';
import { type Disk, StoredFile } from '../machine/disk.ts';
import { currentHost } from '../machine/scheduler.ts';
import { systemError } from '../machine/socket.ts';
import type { Sink } from './stream.ts';

/* The parts of node:fs and node:fs/promises that replica mode uses, on the current host's disk. */

export const constants = { O_RDONLY: 0, O_NONBLOCK: 0 };

interface Stats {
  readonly size: number;
  readonly mtimeMs: number;
  isFile(): boolean;
}

/** Runs a system call as an event of its own. */
function call<T>(action: (disk: Disk) => T, delayMs = 0): Promise<T> {
  const host = currentHost();
  return new Promise((resolve, reject) => {
    host.after(delayMs, () => {
      try {
        resolve(action(host.disk));
      } catch (error) {
        reject(error);
      }
    });
  });
}

/** Makes a durable change. The host may crash or freeze just before or after it. */
async function commit(
  path: string,
  contents: Buffer | undefined,
  change: (disk: Disk) => void,
): Promise<void> {
  const host = currentHost();
  host.after(0, () => host.onWrite('before', path, contents));
  const { stallMs } = await call(disk => disk);
  host.disk.stallMs = 0;
  await call(change, stallMs + 1 + host.network.dice.roll(4));
  host.after(0, () => host.onWrite('after', path, contents));
  await call(() => undefined);
}

function fileAt({ entries }: Disk, path: string): StoredFile {
  const entry = entries.get(path);
  if (entry === undefined) throw systemError('ENOENT', path);
  return entry === 'directory' ? new StoredFile() : entry;
}

function statsOf({ contents, mtimeMs }: StoredFile): Stats {
  return { size: contents.length, mtimeMs, isFile: () => true };
}

class FileHandle {
  readonly #path: string;
  #opened: StoredFile | undefined;
  #position = 0;

  constructor(path: string, file: StoredFile) {
    this.#path = path;
    this.#opened = file;
  }

  get #file(): StoredFile {
    if (this.#opened === undefined) throw systemError('EBADF', this.#path);
    return this.#opened;
  }

  read(buffer: Buffer, offset: number, length: number, at: number): Promise<{ bytesRead: number }> {
    return this.readv([buffer.subarray(offset, offset + length)], at);
  }

  readv(buffers: readonly Buffer[], at: number): Promise<{ bytesRead: number }> {
    return call(() => {
      let bytesRead = 0;
      for (const buffer of buffers)
        bytesRead += this.#file.contents.subarray(at + bytesRead).copy(buffer);
      return { bytesRead };
    });
  }

  async write(buffer: Buffer, offset: number, length: number, at: number): Promise<void> {
    await this.writev([buffer.subarray(offset, offset + length)], at);
  }

  writev(buffers: readonly Uint8Array[], at: number): Promise<{ bytesWritten: number }> {
    return call(() => {
      const bytes = Buffer.concat(buffers);
      this.#file.write(bytes, at);
      return { bytesWritten: bytes.length };
    });
  }

  async writeFile(data: string | Uint8Array): Promise<void> {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    this.#position += (await this.writev([bytes], this.#position)).bytesWritten;
  }

  async truncate(length: number): Promise<void> {
    this.#file.contents = this.#file.contents.subarray(0, length);
  }

  async stat(): Promise<Stats> {
    return statsOf(this.#file);
  }

  /** Not a crash point: these files take effect when they are renamed. */
  async sync(): Promise<void> {
    this.#file.synced = this.#file.contents;
  }

  datasync(): Promise<void> {
    const file = this.#file;
    const { contents } = file;
    return commit(this.#path, contents, () => {
      file.synced = contents;
    });
  }

  close(): Promise<void> {
    return call(() => {
      this.#opened = undefined;
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export function open(path: string, flags: string | number): Promise<FileHandle> {
  return call(disk => {
    if (typeof flags === 'string' && flags.startsWith('w')) {
      fileAt(disk, dirname(path));
      if (!disk.entries.has(path)) disk.entries.set(path, new StoredFile());
      else if (flags.includes('x')) throw systemError('EEXIST', path);
      else fileAt(disk, path).contents = Buffer.alloc(0);
    }
    return new FileHandle(path, fileAt(disk, path));
  });
}

export function readFile(path: string, encoding?: 'utf8'): Promise<string | Buffer> {
  return call(disk => {
    const { contents } = fileAt(disk, path);
    return encoding === undefined ? Buffer.from(contents) : contents.toString();
  });
}

export async function writeFile(path: string, data: string | Uint8Array): Promise<void> {
  await (await open(path, 'w')).writeFile(data);
}

export async function* createReadStream(
  path: string,
  encoding: 'utf8',
): AsyncGenerator<string | Buffer> {
  yield await readFile(path, encoding);
}

export function createWriteStream(path: string): Sink {
  const chunks: Uint8Array[] = [];
  return { write: chunk => chunks.push(chunk), end: () => writeFile(path, Buffer.concat(chunks)) };
}

export async function rename(from: string, to: string): Promise<void> {
  await commit(to, fileAt(currentHost().disk, from).contents, disk => {
    const file = fileAt(disk, from);
    disk.entries.delete(from);
    disk.entries.set(to, file);
  });
}

export async function rm(path: string, options?: { readonly force?: boolean }): Promise<void> {
  if (options?.force && !currentHost().disk.entries.has(path)) return;
  fileAt(currentHost().disk, path);
  await commit(path, undefined, disk => {
    for (const each of [path, ...disk.below(path)]) disk.entries.delete(each);
  });
}

export function mkdir(path: string): Promise<void> {
  return call(({ entries }) => {
    for (let each = path; !entries.has(each); each = dirname(each)) entries.set(each, 'directory');
  });
}

export async function mkdtemp(prefix: string): Promise<string> {
  await mkdir(prefix);
  return prefix;
}

export function readdir(path: string): Promise<string[]> {
  return call(disk => {
    fileAt(disk, path);
    const names = disk.below(path).map(each => each.slice(path.length + 1));
    return names.filter(name => !name.includes('/')).sort();
  });
}

export function stat(path: string): Promise<Stats> {
  return call(disk => statsOf(fileAt(disk, path)));
}

export async function access(path: string): Promise<void> {
  await stat(path);
}

/** File modes are not modelled. */
export async function chmod(path: string): Promise<void> {
  await access(path);
}

export function utimes(path: string, _accessed: Date, modified: Date): Promise<void> {
  return call(disk => {
    fileAt(disk, path).mtimeMs = modified.getTime();
  });
}

export function statfs(path: string): Promise<{ bavail: number; bsize: number }> {
  return call(disk => {
    fileAt(disk, path);
    return { bavail: 2 ** 28, bsize: 4_096 };
  });
}

export function existsSync(path: string): boolean {
  return currentHost().disk.entries.has(path);
}
