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

// An image build installs before it copies the sources, and `npm ci --omit=dev` installs no
// compiler. Both get dist/ from elsewhere.
if (existsSync(compiler) && inputs.every(existsSync) && !isBuilt()) build();

function isBuilt() {
  return (
    existsSync(stamp) &&
    readFileSync(stamp, 'utf8') === commit &&
    statSync(stamp).mtimeMs > Math.max(...inputs.map(newestChange))
  );
}

function build() {
  process.stderr.write('etcd-syncer: compiling ...\n');
  const { status, error } = spawnSync('npm', ['run', '--silent', 'build'], {
    cwd: root,
    stdio: ['ignore', 2, 2],
  });
  if (status !== 0) {
    const reason = error?.message ?? `exit code ${status}`;
    process.stderr.write(`etcd-syncer: compiling failed: ${reason}\n`);
    process.exit(1);
  }
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, commit);
}

/** The latest modification time of a file, or of anything in a directory tree, in milliseconds. */
function newestChange(path) {
  const { mtimeMs } = statSync(path);
  if (!statSync(path).isDirectory()) return mtimeMs;
  return Math.max(mtimeMs, ...readdirSync(path).map(name => newestChange(join(path, name))));
}
