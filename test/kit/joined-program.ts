import { chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const DIST = join(ROOT, 'dist');
/** Inside node_modules/, so that the packages left out of the bundle can be resolved. */
const CACHE = join(ROOT, 'node_modules', '.cache');

/**
 * Bundles the compiled program and its dependencies into a few files for this test run. Start-up
 * time is dominated by resolving and reading 700 modules. Bundling halves its CPU time, and the
 * tests start the program hundreds of times. `mirror/ha/graceful-takeover.etcd.test.ts` and
 * `deploy/package.test.ts` run the unbundled files that users get.
 */
export default async function bundleProgram(): Promise<() => void> {
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'etcd-syncer-'));
  // Some tests run the program as an unprivileged user.
  chmodSync(folder, 0o755);
  // The program loads the status page from ../page.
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
