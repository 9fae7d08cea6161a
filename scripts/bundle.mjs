// Bundles the program and its dependencies into a few files. Unbundled, most of its start is spent
// on resolving and reading 700 modules. Run it to write dist/. Plain JavaScript.
import { chmodSync, cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { commitOf } from './commit.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** The bundled CommonJS packages load Node.js modules with `require`. */
const REQUIRE =
  "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url);";

export const LICENSE_SEPARATOR = `\n\n${'-'.repeat(80)}\n\n`;

/**
 * Writes the program to `folder`/cli, and returns the path of its entry point. The folder must be
 * inside the project, so that the packages left out of the bundle can be resolved.
 *
 * @param main a test's replacement for the entry point
 * @param plugins a test's esbuild plugins
 */
export async function bundle(folder, main = join(root, 'src/cli/main.ts'), plugins = []) {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: {
      main,
      'base-process': 'src/history/record/base-process.ts',
      'hash-passwords-process': 'src/learner/node/hash-passwords-process.ts',
    },
    outdir: join(folder, 'cli'),
    bundle: true,
    // Each command loads only its own code.
    splitting: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    external: ['lmdb'],
    alias: { '@noble/ciphers/chacha.js': './src/history/archive/format/native-chacha.ts' },
    plugins,
    define: { BUILD_COMMIT: JSON.stringify(commitOf(root)) },
    banner: { js: REQUIRE },
    sourcemap: true,
    sourcesContent: false,
    metafile: true,
    logLevel: 'warning',
  });
  cpSync(join(root, 'src/server/page'), join(folder, 'page'), { recursive: true });
  writeFileSync(join(folder, 'THIRD-PARTY-LICENSES.txt'), licensesOf(Object.keys(metafile.inputs)));
  const program = join(folder, 'cli', 'main.js');
  chmodSync(program, 0o755);
  return program;
}

/** Returns the license texts of the packages that the given files belong to. */
function licensesOf(files) {
  const folders = files.flatMap(file => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
  return [...new Set(folders)]
    .sort()
    .map(folder => licenseOf(join(root, folder)))
    .join(LICENSE_SEPARATOR);
}

/** Returns the name, version and license texts of the npm package in `folder`. */
export function licenseOf(folder) {
  const read = name => readFileSync(join(folder, name), 'utf8').trim();
  const { name, version, license } = JSON.parse(read('package.json'));
  const texts = readdirSync(folder).filter(file => /^(licen[cs]e|notice)/i.test(file));
  return [`${name} ${version} (${license})`, ...texts.map(read)].join('\n\n');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  rmSync(join(root, 'dist'), { recursive: true, force: true });
  await bundle(join(root, 'dist'));
}
