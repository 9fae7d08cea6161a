import { mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { systemCode } from '../../base/errors/errors.ts';
import { freeBytes, makeDirectory } from '../../base/util/files.ts';
import { decodeJson } from '../../base/util/stored-json.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { type DataDir, timestampOf } from '../data-dir/data-dir.ts';
import { SUMMARY, SUMMARY_FILE, type Summary } from './summary.ts';

/** How long the saves of ordinary catch-ups stay. */
export const CATCH_UP_RETENTION_MS = 7 * 24 * 3_600_000;
/** The most space that they take together, unless the newest alone is larger. */
export const CATCH_UP_MAX_BYTES = 1024 ** 3;
/** They also leave this much of their disk's remaining space to the log and to snapshots. */
const SHARE_LEFT_FREE = 0.75;
/** Anything else in the directory is the operator's. */
const FOLDER_NAME = /^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d)(\d{3}Z)$/;

/** A folder with the data that a standby had before the service replaced it. */
export interface Save {
  readonly folder: string;
  readonly savedMs: number;
  readonly bytes: number;
  /** `missing` if nothing has been overwritten for it yet. */
  readonly summary: Summary | 'missing' | 'unreadable';
}

/**
 * The saves that the service makes before it replaces a standby's data (invariant 34). Those of
 * ordinary catch-ups expire. All others stay until the operator deletes them.
 */
export class Saves {
  readonly #dir: string;

  constructor(dataDir: Pick<DataDir, 'saves'>) {
    this.#dir = resolve(dataDir.saves);
  }

  /** Creates an empty folder. The caller completes it with `writeSummary`, or removes it. */
  async create(): Promise<string> {
    await makeDirectory(this.#dir);
    // Expiry spares the last name, and an earlier save may be from a clock that was ahead.
    const [newest] = await this.folders();
    for (let atMs = Math.max(Date.now(), newest ? timeOf(newest) : 0); ; atMs += 1) {
      const folder = join(this.#dir, timestampOf(new Date(atMs)));
      try {
        await mkdir(folder, { mode: 0o700 });
        return folder;
      } catch (error) {
        if (systemCode(error) !== 'EEXIST') throw error;
      }
    }
  }

  /** Newest first. */
  async folders(): Promise<readonly string[]> {
    const entries = (await unlessMissing(readdir(this.#dir))) ?? [];
    const names = entries.filter(name => FOLDER_NAME.test(name)).sort();
    return names.reverse().map(name => join(this.#dir, name));
  }

  /** Newest first. */
  async list(): Promise<readonly Save[]> {
    const saves: Save[] = [];
    for (const folder of await this.folders()) {
      const save = await unlessMissing(readSave(folder));
      if (save !== undefined) saves.push(save);
    }
    return saves;
  }

  /**
   * Deletes the expired saves, and returns the others.
   *
   * @param cutoffMs a catch-up's save from before this time has expired
   */
  async expire(cutoffMs: number): Promise<readonly Save[]> {
    const saves = await this.list();
    if (saves.length === 0) return saves;
    const expired = findExpired(saves, cutoffMs, await freeBytes(this.#dir));
    for (const { folder } of expired) await rm(folder, { recursive: true, force: true });
    return saves.filter(save => !expired.includes(save));
  }
}

/** @param saves newest first */
export function findExpired(
  saves: readonly Save[],
  cutoffMs: number,
  free: number,
): readonly Save[] {
  const catchUps = saves.filter(
    ({ summary }) => typeof summary === 'object' && summary.kind === 'catch-up',
  );
  const used = catchUps.reduce((sum, { bytes }) => sum + bytes, 0);
  const budget = Math.min(CATCH_UP_MAX_BYTES, (1 - SHARE_LEFT_FREE) * (free + used));
  let total = 0;
  const expired = catchUps.filter(({ bytes, savedMs }, at) => {
    total += bytes;
    return savedMs < cutoffMs || (at > 0 && total > budget);
  });
  // A crash has interrupted these. The newest may still be downloading.
  const abandoned = saves.filter(
    ({ summary, savedMs }, at) => summary === 'missing' && (at > 0 || savedMs < cutoffMs),
  );
  return [...expired, ...abandoned];
}

/** Returns 0 if the name is no valid time. */
function timeOf(folder: string): number {
  return Date.parse(basename(folder).replace(FOLDER_NAME, '$1-$2-$3:$4:$5.$6')) || 0;
}

async function readSave(folder: string): Promise<Save> {
  const names = await readdir(folder);
  const files = await Promise.all(names.map(name => unlessMissing(stat(join(folder, name)))));
  const bytes = files.reduce((sum, file) => sum + (file?.size ?? 0), 0);
  const text = await unlessMissing(readFile(join(folder, SUMMARY_FILE)));
  const summary = text === undefined ? 'missing' : (decodeJson(SUMMARY, text) ?? 'unreadable');
  return { folder, savedMs: (await stat(folder)).mtimeMs, bytes, summary };
}
