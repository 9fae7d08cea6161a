// @module-tag ci

import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { adaptManual } from '../../scripts/packaged-manual.mjs';
import { shellQuote } from '../../src/base/util/shell-quote.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { ROOT } from './files.ts';

const INTERNAL = /^docs\/(internals|reference\/states\.md)/;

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
  expect([...modes.keys()].filter(path => INTERNAL.test(path))).toEqual([]);
});

test('the packaged manual has the files that it names, and no link to an internal page', () => {
  const copy = mkdtempSync(join(tmpdir(), 'etcd-syncer-manual-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  for (const name of ['package.json', 'docs', 'deploy'])
    cpSync(join(ROOT, name), join(copy, name), { recursive: true, verbatimSymlinks: true });
  adaptManual(copy);
  const paths = readdirSync(copy, { recursive: true, encoding: 'utf8' });
  expect(paths.filter(path => INTERNAL.test(path))).toEqual([]);
  const pages = paths.filter(path => path.endsWith('.md'));
  const text = pages.map(path => readFileSync(join(copy, path), 'utf8')).join('');
  expect(text.match(/\]\([^)]*(internals\/|states\.md)/g)).toBeNull();
  expect(text).toMatch(/\]\([^)]*failback\.md/);
  expect(lstatSync(join(copy, 'deploy/prometheus/alerts.yaml')).isFile()).toBe(true);
});

/** Returns a temporary folder whose `clone` has the working tree's changes as a commit. */
function cloneProject(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-package-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  succeed(`git clone --quiet ${shellQuote(ROOT)} clone`, dir);
  for (const name of ['package.json', 'scripts', 'src'])
    cpSync(join(ROOT, name), join(dir, 'clone', name), { recursive: true });
  const commit = 'git -c user.name=test -c user.email=test@localhost commit --allow-empty -m test';
  succeed(`git add --all && ${commit}`, join(dir, 'clone'));
  return dir;
}

/** Global packages go to `cwd`. npm 12 fetches from Git only if that is allowed. */
function run(command: string, cwd: string) {
  const env = { ...process.env, npm_config_prefix: cwd, npm_config_allow_git: 'all' };
  return spawnSync(command, { cwd, env, shell: true, encoding: 'utf8' });
}

function succeed(command: string, cwd: string): string {
  const { status, stdout, stderr } = run(command, cwd);
  expect(status, stderr).toBe(0);
  return stdout;
}

function expectInstalled(dir: string): void {
  expect(succeed('bin/etcd-syncer explain EtcdSyncerDown', dir)).toContain('Prometheus');
  expect(succeed('bin/etcd-syncer run --help', dir)).toContain('--source-endpoints');
}

nightlyTest('foreign-program')(
  'a package built from a fresh clone installs and runs',
  () => {
    const dir = cloneProject();
    succeed('npm install -g "./clone/$(cd clone && npm pack --silent)"', dir);
    expectInstalled(dir);
  },
  600_000,
);

nightlyTest('foreign-program')(
  'a Git URL installs globally, or npm stops with a command that does',
  () => {
    const dir = cloneProject();
    const { status, stderr } = run(`npm install -g git+file://${dir}/clone`, dir);
    if (status !== 0) {
      const [suggested] = /npm install -g "\$\(npm pack .*/.exec(stderr) ?? [];
      expect(suggested, stderr).toBeDefined();
      succeed(suggested ?? '', dir);
    }
    expectInstalled(dir);
    const installed = join(dir, 'lib/node_modules/etcd-syncer');
    expect(existsSync(join(installed, 'deploy/prometheus/alerts.yaml'))).toBe(true);
  },
  600_000,
);

nightlyTest('foreign-program')(
  'a Git URL installs globally with --install-links',
  () => {
    const dir = cloneProject();
    succeed(`npm install -g --install-links git+file://${dir}/clone`, dir);
    expectInstalled(dir);
  },
  600_000,
);
