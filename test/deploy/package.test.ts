// @module-tag ci

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { longTest } from '../kit/long.ts';
import { ROOT } from './files.ts';

test('the package contains the program, its source maps, its status page and the licenses', () => {
  const listing = execFileSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], {
    cwd: ROOT,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const [{ files }] = JSON.parse(listing) as [{ files: { path: string; mode: number }[] }];
  const modes = new Map(files.map(({ path, mode }) => [path, mode]));
  expect((modes.get('dist/cli/main.js') ?? 0) & 0o111).toBe(0o111);
  expect([...modes.keys()]).toEqual(
    expect.arrayContaining([
      'dist/cli/main.js.map',
      'dist/page/index.html',
      'dist/THIRD-PARTY-LICENSES.txt',
      'README.md',
      'LICENSE',
      'package.json',
    ]),
  );
});

longTest(
  'a package built from a fresh clone installs and runs',
  () => {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-package-'));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const run = (program: string, args: readonly string[], cwd: string): string =>
      execFileSync(program, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    const clone = join(dir, 'clone');
    run('git', ['clone', '--quiet', ROOT, clone], dir);
    // Test the working tree, including uncommitted changes.
    for (const name of ['package.json', 'scripts', 'src']) {
      cpSync(join(ROOT, name), join(clone, name), { recursive: true });
    }
    const file = run('npm', ['pack'], clone).trim().split('\n').at(-1) ?? '';
    run('npm', ['install', '--no-audit', '--no-fund', '--prefix', dir, join(clone, file)], dir);
    const program = join(dir, 'node_modules', '.bin', 'etcd-syncer');
    expect(run(program, ['explain', 'SEAT_MISSING'], dir)).toContain('SEAT_MISSING');
  },
  600_000,
);
