import { chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const DIST = join(ROOT, 'dist');
/** Below node_modules/, so that the packages are found which stay outside. */
const CACHE = join(ROOT, 'node_modules', '.cache');

/**
 * Joins the compiled program and its packages into a few files for this run. Most of what a start of the program costs is
 * the finding and reading of 700 modules: joined it takes half of the processor time, and tests start it some hundred times.
 * `mirror/ha/graceful-takeover.etcd.test.ts` and `deploy/package.test.ts` run the files that users get.
 */
export default async function joinProgram(): Promise<() => void> {
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'etcd-syncer-'));
  // Some tests start it without privileges.
  chmodSync(folder, 0o755);
  // The page is looked up at ../page.
  const program = join(folder, 'cli');
  await build({
    entryPoints: [
      join(DIST, 'cli', 'main.js'),
      join(DIST, 'sources/raft/hash-passwords-process.js'),
    ],
    outdir: program,
    entryNames: '[name]',
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    external: ['lmdb'],
    banner: {
      js: "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url);",
    },
    logLevel: 'warning',
  });
  cpSync(join(DIST, 'server/page'), join(folder, 'page'), { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}\n');
  process.env.JOINED_PROGRAM = join(program, 'main.js');
  return () => rmSync(folder, { recursive: true, force: true });
}
