// @module-tag nightly
// @module-tag variant

import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { servicesUnder } from '../kit/main-file.ts';
import { freePort, freePortRange } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { both } from '../replication/bad-input-helpers.ts';

const TOKEN = 'a-token-that-is-long-enough-for-the-port';
const FAIL_OVER = ['promote', '--accept-loss'];

/** A running pair that stores options of both modes, and a fence command for each cluster. */
async function setUp(mode: string) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-options-'));
  const [source, dest] = await EtcdCluster.startBoth(
    { programs: both.source },
    { programs: both.source },
  );
  const write = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text, { mode: 0o700 });
    return join(dir, name);
  };
  const log = write('fenced', '');
  const url = `http://127.0.0.1:${await freePort()}`;
  const file = write(
    'pair.yaml',
    `mode: ${mode}
source-endpoints: ${source.endpoints}
dest-endpoints: ${dest.endpoints}
join: true
listen-peer-urls: http://127.0.0.1:${await freePortRange(13)}
data-dir: ${dir}/data
http-listen: ${url}
http-token-file: ${write('token', TOKEN)}
after-promote: true
bump-revision: 7
keep-watches: true
leases-in-background: true
fence-command: ${write('a', `#!/bin/sh\nprintf a >> ${log}`)}
dest-fence-command: ${write('b', `#!/bin/sh\nprintf b >> ${log}`)}
`,
  );
  const service = new Program(['run', `--config=${file}`], servicesUnder(dir));
  onTestFinished(async () => {
    await Promise.all([service, source, dest].map(each => each[Symbol.asyncDispose]()));
    rmSync(dir, { recursive: true });
  });
  const status = async () => (await (await fetch(`${url}/status`)).json()) as Status;
  const ready = () =>
    until(async () => {
      const { phase, failover } = await status();
      return phase === 'replicating' && failover?.answer === 'yes';
    }, 'replication');
  const exec = async (args: readonly string[], code = 0): Promise<string> => {
    await using program = new Program(args, servicesUnder(dir));
    expect(await program.exited(), program.stdout + program.stderr).toBe(code);
    return program.stdout + program.stderr;
  };
  await source.etcdctl(['put', 'key', 'value']);
  await ready();
  return { dir, file, url, service, status, ready, exec, fenced: () => readFileSync(log, 'utf8') };
}

test('every way to a running service uses the stored options, and none skips the fence', async () => {
  const { dir, file, url, status, exec, fenced } = await setUp('mirror');
  expect((await status()).overview?.failover.detail).toContain('set: --bump-revision=7 --fence');

  const post = async (body: object): Promise<string> => {
    const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' };
    const request = { method: 'POST', headers, body: JSON.stringify(body) };
    return await (await fetch(`${url}/v1/promote`, request)).text();
  };
  expect(await post({ accept_loss: true })).toContain('PROMOTE_FENCE_FAILED');
  expect(await post({ dry_run: true })).toContain('"--bump-revision=7"');

  const remote = [...FAIL_OVER, `--http-url=${url}`, `--http-token-file=${dir}/token`];
  expect(await exec(remote, 3)).toContain('the service has a fence command');
  const turnedOff = ['--dry-run', '--fence-command=none', '--bump-revision=false'];
  expect(await exec([...remote, ...turnedOff])).toMatch(
    /^ {2}options +--lease-limit=1 --leases-in-background$/m,
  );

  appendFileSync(file, 'lease-grace: 3m\n');
  expect(await exec(FAIL_OVER)).toContain(
    `--bump-revision=7 --lease-grace=180 --fence-command=${dir}/a`,
  );
  expect(fenced()).toBe('a');
});

test.each([
  ['mirror', '--bump-revision=7'],
  ['replica', '--keep-watches'],
] as const)(
  '%s mode fences only for a real promotion, and only the current source',
  async (mode, option) => {
    const { dir, file, service, ready, exec, fenced } = await setUp(mode);
    expect(await exec(['rehearse', '--yes'])).toContain('--fence-command was not run');
    await exec(['promote', '--undo', '--yes']);
    await ready();
    expect(fenced()).toBe('');

    await exec(FAIL_OVER);
    await exec(['failback', '--yes']);
    await ready();
    const reversed = new RegExp(`  ${option} .*--fence-command=${dir}/b`);
    const dryRun = [...FAIL_OVER, '--dry-run', `--data-dir=${dir}/data`];
    expect(await exec(dryRun)).toMatch(reversed);
    await service.kill('SIGTERM');
    if (mode === 'mirror') expect(await exec(dryRun)).toMatch(reversed);
    expect(await exec([...FAIL_OVER, '--standby-only', `--config=${file}`])).toMatch(reversed);
    expect(fenced()).toBe('ab');
  },
);
