// Compiles the program if a source or the commit changed since the last build. npm runs this as
// `prepare`: after an install in the project, and before packing, since a package without dist/
// cannot run. Plain JavaScript.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { commitOf } from './commit.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const stamp = join(root, 'dist', '.built');
const commit = commitOf(root);
const compiler = join(root, 'node_modules', 'esbuild');
const inputs = ['src', 'tsconfig.json', 'package-lock.json', 'scripts/bundle.mjs'].map(name =>
  join(root, name),
);

/** npm installs or packs a Git URL from a temporary clone, where it runs this script several times. */
const isNpmClone = /[\\/]_cacache[\\/]tmp[\\/]git-clone[^\\/]*$/.test(root);

if (isNpmClone) {
  if (!existsSync(join(root, 'dist'))) await prepareClone();
} else if (existsSync(compiler) && inputs.every(existsSync) && !isBuilt()) {
  // An image build installs before it copies the sources, and `npm ci --omit=dev` installs no
  // compiler. Both get dist/ from elsewhere.
  build();
}

/**
 * Before version 12, npm passes --global on to the `npm install` that should give the clone its
 * dependencies. That installs the clone itself instead: with --install-links as a copy, and otherwise
 * as a link, which replaces the directory that npm is filling, and dangles once the clone is deleted.
 */
async function prepareClone() {
  if (!existsSync(compiler)) {
    if (process.env.npm_config_install_links !== 'true') {
      const url = process.env._PACOTE_NO_PREPARE_?.split('\n').at(-1) ?? 'git+URL';
      fail(
        `this npm cannot install a Git URL globally. Run this instead:\n  npm install -g "$(npm pack --silent '${url}')"`,
      );
    }
    const local = ['--global=false', '--location=project', `--prefix=${root}`];
    npm('installing the dependencies', ['ci', ...local, '--include=dev', '--ignore-scripts']);
  }
  build();
  (await import('./packaged-manual.mjs')).adaptManual(root);
}

function isBuilt() {
  return (
    existsSync(stamp) &&
    readFileSync(stamp, 'utf8') === commit &&
    statSync(stamp).mtimeMs > Math.max(...inputs.map(newestChange))
  );
}

function build() {
  npm('compiling', ['run', '--silent', 'build']);
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, commit);
}

function npm(step, args) {
  process.stderr.write(`etcd-syncer: ${step} ...\n`);
  const { status, error } = spawnSync('npm', args, { cwd: root, stdio: ['ignore', 2, 2] });
  if (status !== 0) fail(`${step} failed: ${error?.message ?? `exit code ${status}`}`);
}

function fail(text) {
  process.stderr.write(`etcd-syncer: ${text}\n`);
  process.exit(1);
}

/** The latest modification time of a file, or of anything in a directory tree, in milliseconds. */
function newestChange(path) {
  const { mtimeMs } = statSync(path);
  if (!statSync(path).isDirectory()) return mtimeMs;
  return Math.max(mtimeMs, ...readdirSync(path).map(name => newestChange(join(path, name))));
}
