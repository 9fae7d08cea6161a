// @module-tag ci
// @module-tag data-safety

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { Pair } from '../kit/pair.ts';
import { searchProcessMemory } from '../kit/process-memory.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { peersOf } from '../transport/follower.ts';

vi.setConfig({ testTimeout: 120_000 });

const releases = await releasesForLongSuites(3);
const PASSWORDS = ['Plain-Alice-1', 'Plain-Alice-2', 'Plain-Root-1'];
/** The third field of an Authenticate request: a simple token. */
const TOKEN = new RegExp(`${String.fromCharCode(0x1a, 16)}[A-Za-z]{16}`);

function filesUnder(dir: string): string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
}

/** Concatenates all files under a directory, one character per byte. */
function contentsOf(dir: string): string {
  try {
    return filesUnder(dir)
      .map(path => readFileSync(path, 'latin1'))
      .join('\n');
  } catch (error) {
    // The running process has renamed a temporary file.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' && existsSync(dir))
      return contentsOf(dir);
    throw error;
  }
}

function expectNone(text: string): void {
  for (const password of PASSWORDS) expect(text).not.toContain(password);
}

describe.each(releases)('passwords of a source of $version', source => {
  test('never reach the data directory or any output', async () => {
    await using pair = await Pair.start({
      source,
      destination: source,
      syncerArgs: ['--log-level=trace', '--dest-user=syncer:ours'],
    });
    const { syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    const [alice1 = '', alice2 = '', root = ''] = PASSWORDS;
    await pair.source.etcdctl(['role', 'add', 'reader']);
    await pair.source.etcdctl(['user', 'add', `alice-user:${alice1}`]);
    await pair.source.etcdctl(
      ['user', 'passwd', 'alice-user', '--interactive=false'],
      `${alice2}\n`,
    );
    await pair.source.etcdctl(['user', 'add', `root:${root}`]);
    await pair.source.etcdctl(['user', 'grant-role', 'root', 'root']);
    await pair.source.etcdctl(['auth', 'enable']);
    pair.source.ctlFlags = [`--user=root:${root}`];
    pair.destination.ctlFlags = ['--user=syncer:ours'];
    await pair.source.etcdctl(['put', 'k', 'last-value']);
    await until(
      async () => (await pair.destination.etcdctl(['get', 'k'])).includes('last-value'),
      'the last put to arrive',
    );

    // Confirm that the search works: the secrets are in the source's log, and the user names are in
    // the local log.
    const sourceLog = contentsOf(join(pair.source.members[0]?.dataDir ?? '', 'member', 'wal'));
    expect(sourceLog).toMatch(TOKEN);
    if (source.line === '3.4') for (const word of PASSWORDS) expect(sourceLog).toContain(word);
    const log = contentsOf(join(syncer.dataDir, 'log'));
    expect(log).toContain('alice-user');
    expect(log).not.toMatch(TOKEN);

    expectNone(contentsOf(syncer.dataDir));
    expectNone(await syncer.get('/status'));
    expectNone(await syncer.get('/metrics'));
    expectNone(syncer.output);
    if (process.platform === 'linux') {
      // Search what a core dump would contain. Finding the user name shows that the search works.
      expect(searchProcessMemory(syncer.pid, ['alice-user'])).not.toEqual([]);
      // Buffers that Node.js read from a 3.4 member are overwritten only when their memory is
      // reused.
      await until(async () => {
        await pair.source.etcdctl(['put', 'k', 'x'.repeat(1_000)]);
        return searchProcessMemory(syncer.pid, PASSWORDS).length === 0;
      }, 'all passwords to leave memory');
    }
    for (const path of filesUnder(syncer.dataDir)) {
      expect(`${path} ${(statSync(path).mode & 0o077).toString(8)}`).toBe(`${path} 0`);
    }

    // Replaying the log after a restart gives the same users.
    await syncer.kill('SIGKILL');
    // The client API now requires a login.
    syncer.start([`--source-peers=${peersOf(pair.source).join(',')}`]);
    await syncer.caughtUp();
    expect(await pair.destination.etcdctl(['user', 'list'])).toContain('alice-user');
    expectNone(contentsOf(syncer.dataDir));
    expectNone(syncer.output);
  });
});
