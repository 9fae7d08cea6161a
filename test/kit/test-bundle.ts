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
  const bundled = await bundleInCache(main, plugins);
  onTestFinished(bundled.remove);
  return bundled.main;
}

async function bundleInCache(main: string | undefined, plugins?: Plugin[]) {
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'etcd-syncer-'));
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}\n');
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  return { main: (await bundle(folder, main, plugins)) as string, remove };
}

/** A deliberate bug. `search` must occur exactly once in `file`, which is relative to the project. */
export interface Mutation {
  readonly file: string;
  readonly search: string;
  readonly replace: string;
}

/** Bundles the program with a bug, and leaves its source alone. */
export async function bundleMutant(mutation: Mutation): Promise<string> {
  return await bundleForTest(undefined, [pluginFor(mutation)]);
}

/** Like `bundleMutant`, for several tests. The caller removes it. */
export async function bundleSharedMutant(mutation: Mutation) {
  return await bundleInCache(undefined, [pluginFor(mutation)]);
}

function pluginFor({ file, search, replace }: Mutation): Plugin {
  const path = join(import.meta.dirname, '../..', file);
  const parts = readFileSync(path, 'utf8').split(search);
  if (parts.length !== 2) throw new Error(`${file} has "${search}" ${parts.length - 1} times`);
  const mutate: Plugin['setup'] = build =>
    build.onLoad({ filter: /\.ts$/ }, loaded =>
      loaded.path === path ? { contents: parts.join(replace), loader: 'ts' } : undefined,
    );
  return { name: 'mutate', setup: mutate };
}
