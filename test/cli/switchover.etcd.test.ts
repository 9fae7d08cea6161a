// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';

const programs = await binariesFor('3.6');

async function run(...args: string[]) {
  await using command = new Program(args);
  const code = await command.exited();
  return { code, stdout: command.stdout, output: command.stdout + command.stderr };
}

test('`switchover` asks first, and other commands follow the new direction', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { syncer, source, members } = pair;
  await source.etcdctl(['put', 'a', '1']);
  await source.etcdctl(['compact', '2']);
  syncer.start();
  await syncer.caughtUp();
  const dataDir = `--data-dir=${syncer.dataDir}`;
  const destination = `--dest-endpoints=${members[0]?.clientUrl}`;

  const dryRun = await run('switchover', dataDir, '--dry-run', '--verbose');
  expect(dryRun).toMatchObject({ code: 0, stdout: expect.stringContaining('Add 2 virtual') });
  expect(dryRun.stdout).toContain('--auto-compaction-retention');
  const unconfirmed = await run('switchover', dataDir);
  expect(unconfirmed).toMatchObject({ code: 2, output: expect.stringContaining('add --yes') });
  expect((await syncer.status()).switchover).toEqual({ count: 0, reversed: false });

  const done = await run('switchover', dataDir, destination, '--yes', '--json');
  expect(done.code, done.output).toBe(0);
  const { outcome, to } = JSON.parse(done.stdout);
  expect(outcome).toBe('completed');
  await syncer.caughtUp();
  expect((await syncer.status()).source.cluster_id).toBe(to);

  const metrics = await syncer.get('/metrics');
  expect(metrics).toContain('etcd_syncer_switchovers_total 1');
  expect(metrics).toContain('etcd_syncer_switchover_reversed 1');

  const options = [...pair.pairArgs, dataDir, `--http-listen=${syncer.httpAddress}`];
  const checked = await run('check', ...options, '--json');
  expect(checked.code, checked.output).toBe(0);
  expect(checked.stdout).toContain(to);
  const preflight = await run(
    'preflight',
    '-v',
    ...options,
    `--listen-peer-urls=${syncer.peerUrl}`,
  );
  expect(preflight.code, preflight.output).toBe(0);
  expect(preflight.stdout).toMatch(/ok +direction +reversed.*ok +switchover +during/s);

  const promoted = await run('promote', '--json', dataDir, destination);
  expect(promoted.code, promoted.output).toBe(0);
  expect(JSON.parse(promoted.stdout)).toMatchObject({ cluster_id: to });
  expect(promoted.stdout).toContain('--auto-compaction-retention');
  expect((await run('status', '--verbose', dataDir)).stdout).not.toMatch(
    /^lag|away|NOT accepting/m,
  );
  await syncer.kill('SIGTERM');
  const dump = await run('log', 'dump', dataDir);
  expect(dump.code, dump.output).toBe(0);
});
