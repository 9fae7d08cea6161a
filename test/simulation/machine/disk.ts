import type { Host } from './host.ts';

const EMPTY: Buffer = Buffer.alloc(0);

/** A file's buffers and tables are never modified, so copies share them. */
export class StoredFile {
  contents = EMPTY;
  /** What a power loss leaves. */
  synced = EMPTY;
  mtimeMs = 0;
  /** The committed tables, if this is an LMDB file. */
  tables: unknown;

  write(bytes: Uint8Array, position: number): void {
    const length = Math.max(this.contents.length, position + bytes.length);
    this.contents = Buffer.concat([this.contents], length);
    this.contents.set(bytes, position);
  }
}

/** A file system. A change to a directory is durable at once, and one to a file when it is synced. */
export class Disk {
  readonly entries = new Map<string, StoredFile | 'directory'>([['/', 'directory']]);
  /** The Unix sockets, by path. Each ends with the run of the program that has it. */
  readonly #held = new Map<string, { readonly host: Host; readonly incarnation: number }>();

  /** How much longer than usual the next durable change takes. */
  stallMs = 0;
  /** What `statfs` reports. Writes succeed regardless. */
  freeBytes = 2 ** 40;

  /** Returns the paths of everything in a directory, at any depth. */
  below(directory: string): string[] {
    const prefix = directory.endsWith('/') ? directory : `${directory}/`;
    return [...this.entries.keys()].filter(path => path.startsWith(prefix) && path !== prefix);
  }

  text(path: string): string | undefined {
    const file = this.entries.get(path);
    return file instanceof StoredFile ? file.contents.toString() : undefined;
  }

  /** Creates or replaces a file, durably. */
  put(path: string, contents: string | Uint8Array): StoredFile {
    const file = new StoredFile();
    file.contents = file.synced = Buffer.from(contents);
    this.entries.set(path, file);
    return file;
  }

  remove(path: string): void {
    for (const each of [path, ...this.below(path)]) this.entries.delete(each);
  }

  hold(path: string, host: Host): void {
    this.put(path, '');
    this.#held.set(path, { host, incarnation: host.incarnation });
  }

  holderOf(path: string): Host | undefined {
    const { host, incarnation } = this.#held.get(path) ?? {};
    return this.entries.has(path) && host?.incarnation === incarnation ? host : undefined;
  }

  copy(): Disk {
    const copy = new Disk();
    for (const [path, entry] of this.entries)
      copy.entries.set(
        path,
        entry === 'directory' ? entry : Object.assign(new StoredFile(), entry),
      );
    return copy;
  }

  losePower(): void {
    for (const entry of this.entries.values())
      if (entry !== 'directory') entry.contents = entry.synced;
  }
}
