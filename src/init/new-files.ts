import { randomUUID } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { syncDirectorySync } from '../base/util/files.ts';

/** The packages install a copy as the service's configuration. The container image has neither. */
const SAMPLE = new URL('../../deploy/systemd/config.yaml', import.meta.url);

/** Creates private files. Disposal removes those that were not kept, and the folders made for them. */
export class NewFiles {
  /** Each folder comes before its contents. */
  #created: { readonly path: string; readonly isFolder: boolean }[] = [];
  readonly #setAside: { readonly path: string; readonly backup: string }[] = [];

  /** Accepts a file that already has this text, as after an earlier run. Throws CONFIG_FILE. */
  write(path: string, text: string): void {
    try {
      if (readIfExists(path) === text) return;
      refuseExisting(path);
      this.#makeFolder(dirname(path));
      this.#create(path, text);
    } catch (error) {
      if (error instanceof SyncerError) throw error;
      throw fileError(path, error);
    }
  }

  /** Accepts a folder that exists. Throws CONFIG_FILE. */
  makeFolder(path: string): void {
    try {
      this.#makeFolder(path);
    } catch (error) {
      throw fileError(path, error);
    }
  }

  /** For a file that is derived from the configuration, and so holds nothing of the operator's. */
  replace(path: string, text: string): void {
    if ((readIfExists(path) ?? text) !== text) this.setAside(path);
    this.write(path, text);
  }

  /** Makes way for a new file. Disposal puts the old one back, unless the new one was kept. */
  setAside(path: string): void {
    const backup = `${path}.${randomUUID()}`;
    try {
      renameSync(path, backup);
    } catch (error) {
      throw fileError(path, error);
    }
    this.#setAside.push({ path, backup });
  }

  /** Keeps the given files with their folders, or else everything. */
  keep(paths: readonly string[] = this.#created.map(({ path }) => path)): void {
    this.#created = this.#created.filter(
      ({ path }) => !paths.some(kept => kept === path || kept.startsWith(`${path}/`)),
    );
  }

  #create(path: string, text: string): void {
    const file = openSync(path, 'wx', 0o600);
    // Listed before it is written, or else the next run could accept a file that was never synced.
    this.#created.push({ path, isFolder: false });
    try {
      writeFileSync(file, text);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    syncDirectorySync(dirname(path));
  }

  #makeFolder(path: string): void {
    if (exists(path)) return;
    this.#makeFolder(dirname(path));
    mkdirSync(path, { mode: 0o700 });
    this.#created.push({ path, isFolder: true });
    syncDirectorySync(dirname(path));
  }

  [Symbol.dispose](): void {
    for (const { path, isFolder } of this.#created.toReversed())
      (isFolder ? removeEmpty : rmSync)(path);
    for (const { path, backup } of this.#setAside) {
      if (exists(path)) rmSync(backup);
      else renameSync(backup, path);
    }
  }
}

/** The test of an archive's store leaves empty folders in it. */
function removeEmpty(folder: string): void {
  for (const name of readdirSync(folder)) rmdirSync(join(folder, name));
  rmdirSync(folder);
}

/** Also true for a dangling symbolic link. Throws CONFIG_FILE if the folder cannot be read. */
export function exists(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch (error) {
    throw fileError(path, error);
  }
}

/** Throws CONFIG_FILE. */
export function readIfExists(path: string): string | undefined {
  if (!exists(path)) return undefined;
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    throw fileError(path, error);
  }
}

function fileError(path: string, error: unknown): SyncerError {
  return new SyncerError('CONFIG_FILE', `${path}: ${errorText(error)}`, {}, { cause: error });
}

export function refuseExisting(path: string): void {
  if (!exists(path)) return;
  const text = `${path} exists, and init overwrites no file: move it away, or choose another --out`;
  throw new SyncerError('CONFIG_FILE', text);
}

/** Returns true if replacing the file loses nothing. Throws CONFIG_FILE. */
export function isUntouchedSample(path: string): boolean {
  if (!(exists(path) && existsSync(SAMPLE))) return false;
  try {
    const [file, sample] = [lstatSync(path), readFileSync(SAMPLE)];
    return file.isFile() && file.size === sample.length && readFileSync(path).equals(sample);
  } catch (error) {
    throw fileError(path, error);
  }
}
