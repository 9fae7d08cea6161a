import type { StoredFile } from '../machine/disk.ts';
import { systemError } from '../machine/socket.ts';
import { call, commit, later, type Stats, statsOf } from './disk-calls.ts';
import type { Sink } from './stream.ts';

/** An open file. It is also its own descriptor, for the synchronous functions. */
export class FileHandle {
  readonly fd = this;
  readonly #path: string;
  #opened: StoredFile | undefined;
  #position: number;

  constructor(path: string, file: StoredFile, flags: string | number = 'r') {
    this.#path = path;
    this.#opened = file;
    this.#position = String(flags).startsWith('a') ? file.contents.length : 0;
  }

  get #file(): StoredFile {
    if (this.#opened === undefined) throw systemError('EBADF', this.#path);
    return this.#opened;
  }

  /** @param at null for the current position */
  readSync(buffer: Uint8Array, at: number | null = null): number {
    const bytesRead = this.#file.contents.subarray(at ?? this.#position).copy(buffer);
    if (at === null) this.#position += bytesRead;
    return bytesRead;
  }

  writeSync(data: string | Uint8Array, at: number | null = null): number {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    this.#file.write(bytes, at ?? this.#position);
    this.#file.mtimeMs = Date.now();
    if (at === null) this.#position += bytes.length;
    return bytes.length;
  }

  syncNow(): void {
    this.#file.synced = this.#file.contents;
  }

  async read(buffer: Uint8Array, offset = 0, length = buffer.length, at: number | null = null) {
    return { buffer, ...(await this.readv([buffer.subarray(offset, offset + length)], at)) };
  }

  readv(buffers: readonly Uint8Array[], at: number | null): Promise<{ bytesRead: number }> {
    return call('read', this.#path, () => {
      let bytesRead = 0;
      for (const buffer of buffers)
        bytesRead += this.readSync(buffer, at === null ? null : at + bytesRead);
      return { bytesRead };
    });
  }

  readFile(encoding?: 'utf8'): Promise<string | Buffer> {
    return call('read', this.#path, () => decode(this.#file, encoding));
  }

  write(data: string | Uint8Array, offset = 0, length?: number, at: number | null = null) {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    return this.writev([bytes.subarray(offset, offset + (length ?? bytes.length))], at);
  }

  writev(buffers: readonly Uint8Array[], at: number | null): Promise<{ bytesWritten: number }> {
    return call('write', this.#path, () => ({
      bytesWritten: this.writeSync(Buffer.concat(buffers), at),
    }));
  }

  async writeFile(data: string | Uint8Array): Promise<void> {
    await this.write(data);
  }

  appendFile(data: string | Uint8Array): Promise<void> {
    return this.writeFile(data);
  }

  createWriteStream(): Sink {
    const chunks: Uint8Array[] = [];
    return { write: chunk => chunks.push(chunk), end: () => this.write(Buffer.concat(chunks)) };
  }

  async truncate(length = 0): Promise<void> {
    this.#file.contents = Buffer.concat([this.#file.contents], length);
  }

  async stat(): Promise<Stats> {
    return statsOf(this.#file);
  }

  /** Not a crash point: these files take effect when they are renamed. */
  sync(): Promise<void> {
    return call('sync', this.#path, () => this.syncNow());
  }

  datasync(): Promise<void> {
    const file = this.#file;
    const { contents } = file;
    return commit('sync', this.#path, contents, () => {
      file.synced = contents;
    });
  }

  close(): Promise<void> {
    return later(() => {
      this.#opened = undefined;
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export function decode({ contents }: StoredFile, encoding: unknown): string | Buffer {
  return encoding === undefined ? Buffer.from(contents) : contents.toString();
}
