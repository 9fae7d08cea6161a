const EMPTY: Buffer = Buffer.alloc(0);

/** A file's buffers are never modified, so copies share them. */
export class StoredFile {
  contents = EMPTY;
  /** What a power loss leaves. */
  synced = EMPTY;
  mtimeMs = 0;

  write(bytes: Uint8Array, position: number): void {
    const length = Math.max(this.contents.length, position + bytes.length);
    this.contents = Buffer.concat([this.contents], length);
    this.contents.set(bytes, position);
  }
}

/** A file system. A change to a directory is durable at once, and one to a file when it is synced. */
export class Disk {
  readonly entries = new Map<string, StoredFile | 'directory'>([['/', 'directory']]);

  /** How much longer than usual the next durable change takes. */
  stallMs = 0;

  /** Returns the paths of everything in a directory, at any depth. */
  below(directory: string): string[] {
    const prefix = `${directory}/`;
    return [...this.entries.keys()].filter(path => path.startsWith(prefix));
  }

  text(path: string): string | undefined {
    const file = this.entries.get(path);
    return file instanceof StoredFile ? file.contents.toString() : undefined;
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
