import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import { onTestFinished } from 'vitest';
import { bundle } from '../../scripts/bundle.mjs';

const CACHE = join(import.meta.dirname, '../../node_modules/.cache');

/**
 * Bundles a test's own entry point as the program is bundled, for a process that needs access to
 * its modules. Returns the file to run, which is deleted after the test.
 */
export async function bundleForTest(main: string | undefined, plugins?: Plugin[]): Promise<string> {
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'etcd-syncer-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}\n');
  return await bundle(folder, main, plugins);
}

/** A deliberate bug. `search` must occur exactly once in `file`, which is relative to the project. */
export interface Mutation {
  readonly file: string;
  readonly search: string;
  readonly replace: string;
}

/** Bundles the program with a bug, and leaves its source alone. */
export async function bundleMutant({ file, search, replace }: Mutation): Promise<string> {
  const path = join(import.meta.dirname, '../..', file);
  const parts = readFileSync(path, 'utf8').split(search);
  if (parts.length !== 2) throw new Error(`${file} has "${search}" ${parts.length - 1} times`);
  const mutate: Plugin['setup'] = build =>
    build.onLoad({ filter: /\.ts$/ }, loaded =>
      loaded.path === path ? { contents: parts.join(replace), loader: 'ts' } : undefined,
    );
  return await bundleForTest(undefined, [{ name: 'mutate', setup: mutate }]);
}
