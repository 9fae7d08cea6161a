import { randomUUID } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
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
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { isDryRun, unwrittenFiles } from '../base/util/dry-run.ts';
import { restoreOwnership, syncDirectorySync } from '../base/util/files.ts';
import { SYSTEM_FOLDER } from '../config/names.ts';
import { compareTexts, differenceError } from './difference.ts';

/** The packages install a copy as the service's configuration. The container image has neither. */
const SAMPLE = new URL('../../deploy/systemd/config.yaml', import.meta.url);

/**
 * Creates private files, or in a dry run only pretends to. Disposal removes those that were not kept,
 * and the folders made for them.
 */
export class NewFiles {
  /** Each folder comes before its contents. */
  #created: { readonly path: string; readonly isFolder: boolean }[] = [];
  readonly #setAside: { readonly path: string; readonly backup: string }[] = [];

  /** Accepts a file that already has this text, as after an earlier run. Throws CONFIG_FILE. */
  write(path: string, text: string): void {
    try {
      const existing = readIfExists(path);
      if (existing === text) return;
      // An interrupted run may have left an empty file.
      if (existing === '') this.setAside(path);
      refuseExisting(path, text);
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
    unwrittenFiles()?.set(path, undefined);
    try {
      if (!isDryRun()) renameSync(path, backup);
    } catch (error) {
      throw fileError(path, error);
    }
    this.#setAside.push({ path, backup });
  }

  /** Keeps the given files with their folders, or else everything. Returns the files that were new among them. */
  keep(paths: readonly string[] = this.#created.map(({ path }) => path)): string[] {
    const written = this.#created.filter(({ path, isFolder }) => !isFolder && paths.includes(path));
    this.#created = this.#created.filter(
      ({ path }) => !paths.some(kept => kept === path || kept.startsWith(`${path}/`)),
    );
    return written.map(({ path }) => path);
  }

  /**
   * Keeps everything. What root has added to a folder of the configuration's owner becomes that
   * user's, who could not read it otherwise. A unit's drop-in is in root's folder, and stays root's.
   */
  async keepBeside(configuration: string): Promise<string[]> {
    for (const { path } of isDryRun() ? [] : this.#created)
      if (statSync(dirname(path)).uid === statSync(configuration).uid)
        await restoreOwnership(dirname(path), [basename(path)]);
    return this.keep();
  }

  #create(path: string, text: string): void {
    if (unwrittenFiles()?.set(path, text)) {
      this.#created.push({ path, isFolder: false });
      return;
    }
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
    if (isDryRun() || exists(path)) return;
    this.#makeFolder(dirname(path));
    mkdirSync(path, { mode: 0o700 });
    this.#created.push({ path, isFolder: true });
    // As the package has it, whatever the umask: dynamic users read it, and `status --all` lists it.
    if (path === SYSTEM_FOLDER) chmodSync(path, 0o755);
    syncDirectorySync(dirname(path));
  }

  [Symbol.dispose](): void {
    if (isDryRun()) {
      for (const { path } of this.#created) unwrittenFiles()?.delete(path);
      return;
    }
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
  if (unwrittenFiles()?.has(path)) return unwrittenFiles()?.get(path) !== undefined;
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
    return unwrittenFiles()?.get(path) ?? readFileSync(path, 'utf8');
  } catch (error) {
    throw fileError(path, error);
  }
}

/** Throws CONFIG_FILE. */
export function append(path: string, text: string): void {
  try {
    if (!isDryRun()) appendFileSync(path, text, { flush: true });
  } catch (error) {
    throw fileError(path, error);
  }
}

function fileError(path: string, error: unknown): SyncerError {
  return new SyncerError('CONFIG_FILE', `${path}: ${errorText(error)}`, {}, { cause: error });
}

/** Throws CONFIG_FILE with the differences from `wanted`, which is empty if there should be no file. */
export function refuseExisting(path: string, wanted = ''): void {
  const existing = readIfExists(path);
  if (existing === undefined) return;
  const advice = 'correct the command, move the file away, or choose another --name or --out';
  throw differenceError(path, compareTexts(path, existing, wanted), advice);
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
