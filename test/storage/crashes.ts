import { cpSync, lstatSync } from 'node:fs';
import { link, mkdir, open, rename, rm, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { Folder } from './snapshot/file.ts';

const OPERATIONS = { link, mkdir, open, rename, rm, writeFile };

type Operation = (...args: unknown[]) => Promise<unknown>;

/**
 * Runs `work`, and returns what a kill would leave of `dir` just before and just after each file
 * operation. The copies are removed when the test ends.
 *
 * The test file must call `vi.mock('node:fs/promises', { spy: true })`.
 */
export async function crashesIn(dir: string, work: () => Promise<unknown>): Promise<Folder[]> {
  const actual = await vi.importActual('node:fs/promises');
  const crashes: Folder[] = [];
  const crash = (): void => {
    const copy = new Folder();
    onTestFinished(() => copy[Symbol.dispose]());
    cpSync(dir, copy.dir, { recursive: true, filter: path => !isLock(path) });
    crashes.push(copy);
  };
  for (const [name, spy] of Object.entries(OPERATIONS)) {
    vi.mocked(spy as Operation).mockImplementation(async (...args) => {
      crash();
      const result = await (actual[name] as Operation)(...args);
      crash();
      return result;
    });
  }
  try {
    await work();
  } finally {
    for (const spy of Object.values(OPERATIONS)) vi.mocked(spy).mockReset();
  }
  if (crashes.length === 0) throw new Error('no file operation was intercepted');
  return crashes;
}

/** A socket cannot be copied, and reading LMDB's lock file would release this process's locks. */
function isLock(path: string): boolean {
  return basename(path) === 'lock.mdb' || lstatSync(path).isSocket();
}
