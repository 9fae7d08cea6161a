// Prepares a fresh clone for the tests and the demo: installs the dependencies from the lock file
// and compiles the program. Plain JavaScript without dependencies, since it runs before any are
// installed.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

installDependencies();
await import('./build.mjs');

function installDependencies() {
  const stamp = join(root, 'node_modules', '.etcd-syncer-lock');
  const hash = createHash('sha256')
    .update(readFileSync(join(root, 'package-lock.json')))
    .digest('hex');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === hash) return;
  process.stderr.write('etcd-syncer: installing dependencies from the lock file ...\n');
  const { status, error } = spawnSync('npm', ['ci', '--no-audit', '--no-fund'], {
    cwd: root,
    stdio: ['ignore', 2, 2],
  });
  if (status !== 0) {
    const reason = error?.message ?? `exit code ${status}`;
    process.stderr.write(`etcd-syncer: installing the dependencies failed: ${reason}\n`);
    process.exit(1);
  }
  writeFileSync(stamp, hash);
}
