// Plain JavaScript without dependencies, since the build uses it.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Names the commit that is checked out in `root`, or returns `unknown` if Git cannot tell.
 * BUILD_COMMIT takes precedence, for builds without the repository, such as that of the image.
 *
 * @param {string} root
 * @returns {string}
 */
export function commitOf(root) {
  if (process.env.BUILD_COMMIT) return process.env.BUILD_COMMIT;
  // Git would otherwise describe an unrelated repository in a parent directory.
  if (!existsSync(join(root, '.git'))) return 'unknown';
  const args = ['describe', '--always', '--abbrev=8', '--dirty', '--exclude=*'];
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : 'unknown';
}
