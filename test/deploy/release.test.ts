// @module-tag ci

// The parts of a release. The `packages` drill tests the finished packages.
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { commitOf } from '../../scripts/commit.mjs';
import { sha256, unpackFromNpm, unpackFromUrl } from '../../scripts/package/fetch.ts';
import { withDependencies } from '../../scripts/package/lock-file.ts';
import { packagedUnit, UNITS } from '../../scripts/package/tree.ts';
import { VERSION } from '../../src/base/version.ts';
import { findProgram } from '../kit/find-program.ts';
import { MAIN } from '../kit/main-file.ts';
import { runCommand, runCommandBytes } from '../kit/run-command.ts';
import { ROOT, readText } from './files.ts';

const GIT = findProgram('GIT_BIN', ['git']);

function temporaryFolder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer release '));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

describe('the version', () => {
  test('`version` adds the commit of the build, and --version does not', async () => {
    const line = await runCommand(process.execPath, [MAIN, 'version']);
    expect(line).toContain(`etcd-syncer ${VERSION} (Node.js `);
    expect(line).toContain(`, commit ${readText('dist/.built')}\n`);
    expect(await runCommand(process.execPath, [MAIN, '--version'])).toBe(`${VERSION}\n`);
  });

  test.each([
    'docs/2-set-up/standby.md',
    'docs/2-set-up/helm.md',
    'deploy/Dockerfile',
    'deploy/kubernetes/README.md',
    'deploy/kubernetes/base/stateful-set.yaml',
  ])('is current in %s', path => {
    const named = readText(path).match(/(?<=etcd-syncer[-_:]|newTag: |download\/v)\d+\.\d+\.\d+/g);
    expect(new Set(named)).toEqual(new Set([VERSION]));
  });

  test('has a section in the changelog', () => {
    expect(readText('CHANGELOG.md')).toContain(`\n## ${VERSION}\n`);
  });
});

test("the commit is the checkout's own, unless BUILD_COMMIT is set", {
  tags: ['git'],
}, async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('BUILD_COMMIT', '');
  vi.stubEnv('GIT_CONFIG_GLOBAL', '/dev/null');
  const cwd = temporaryFolder();
  const git = (...args: string[]): Promise<string> =>
    runCommand(GIT!, ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], {
      cwd,
    });
  writeFileSync(join(cwd, 'file'), 'committed');
  await git('init');
  await git('add', 'file');
  await git('commit', '--message=first');
  await git('tag', '--message=release', 'v1.0.0');
  const head = (await git('rev-parse', 'HEAD')).slice(0, 8);
  expect(commitOf(cwd)).toBe(head);
  writeFileSync(join(cwd, 'file'), 'edited');
  expect(commitOf(cwd)).toBe(`${head}-dirty`);
  mkdirSync(join(cwd, 'vendored'));
  expect(commitOf(join(cwd, 'vendored'))).toBe('unknown');
  vi.stubEnv('BUILD_COMMIT', '0123abcd');
  expect(commitOf(cwd)).toBe('0123abcd');
});

describe('fetching', () => {
  test('a download is unpacked only if it has the pinned checksum', async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('no_proxy', '127.0.0.1');
    const archive = await runCommandBytes('tar', ['-czf', '-', 'LICENSE'], { cwd: ROOT });
    await using server = createServer((_, response) => response.end(archive));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const dir = temporaryFolder();
    await expect(unpackFromUrl(url, '00', dir)).rejects.toThrow('but 00 is pinned');
    expect(readdirSync(dir)).toEqual([]);
    await unpackFromUrl(url, sha256(archive), dir);
    expect(readdirSync(dir)).toEqual(['LICENSE']);
  });

  test('an npm package with another checksum is not unpacked', async () => {
    const [source, dir] = [temporaryFolder(), temporaryFolder()];
    writeFileSync(join(source, 'package.json'), '{"name":"local","version":"1.0.0"}');
    await expect(unpackFromNpm(source, 'sha512-00', dir)).rejects.toThrow('sha512-00 is pinned');
    expect(readdirSync(dir)).toEqual([]);
  }, 60_000);

  test('each dependency resolves to the nearest version in the lock file', () => {
    const lock = {
      'node_modules/a': { version: '1', integrity: 'A', dependencies: { b: '2' } },
      'node_modules/a/node_modules/b': { version: '2', integrity: 'B', dependencies: { c: '1' } },
      'node_modules/b': { version: '1' },
      'node_modules/c': { version: '1', integrity: 'C', dependencies: { a: '1' } },
    };
    expect(withDependencies(lock, ['a']).map(({ spec }) => spec)).toEqual(['a@1', 'b@2', 'c@1']);
    expect(() => withDependencies(lock, ['b'])).toThrow('no checksum for b');
  });
});

test.each(UNITS)('the packaged %s differs only in the program that it starts', name => {
  const unit = readText(`deploy/systemd/${name}`);
  expect(readText('deploy/package/nfpm.yaml')).toContain(`dst: /usr/lib/systemd/system/${name}}`);
  expect(packagedUnit(unit).split('/usr/lib/etcd-syncer/bin/etcd-syncer')).toEqual(
    unit.split('/usr/bin/node /usr/lib/etcd-syncer/dist/cli/main.js'),
  );
});

test('the launcher works through a link, and keeps arguments and the exit code', async () => {
  const [tree, link] = [temporaryFolder(), join(temporaryFolder(), 'link')];
  cpSync(join(ROOT, 'deploy/package/etcd-syncer.sh'), join(tree, 'bin/etcd-syncer'));
  mkdirSync(join(tree, 'libexec'));
  symlinkSync(process.execPath, join(tree, 'libexec/node'));
  symlinkSync(join(ROOT, 'dist'), join(tree, 'dist'));
  symlinkSync(join(tree, 'bin/etcd-syncer'), link);
  // Run by sh, because the temporary directory may be mounted with noexec.
  await expect(runCommand('sh', [link, 'explain', '--two words'])).rejects.toMatchObject({
    exitCode: 2,
    stderr: expect.stringContaining('--two words'),
  });
});
