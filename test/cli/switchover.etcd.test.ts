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
  syncer.start();
  await syncer.caughtUp();
  const dataDir = `--data-dir=${syncer.dataDir}`;
  const destination = `--dest-endpoints=${members[0]?.clientUrl}`;

  const dryRun = await run('switchover', dataDir, '--dry-run');
  expect(dryRun).toMatchObject({ code: 0, stdout: expect.stringContaining('Add 2 virtual') });
  const unconfirmed = await run('switchover', dataDir);
  expect(unconfirmed).toMatchObject({ code: 2, output: expect.stringContaining('add --yes') });
  expect((await syncer.status()).switchover).toEqual({ count: 0, reversed: false });

  const done = await run('switchover', dataDir, destination, '--yes', '--json');
  expect(done.code, done.output).toBe(0);
  const { outcome, to } = JSON.parse(done.stdout);
  expect(outcome).toBe('completed');
  await syncer.caughtUp();
  expect((await syncer.status()).source.cluster_id).toBe(to);

  const promoted = await run('promote', dataDir, destination);
  expect(promoted.code, promoted.output).toBe(0);
  expect(promoted.stdout).toContain(`cluster ${to}`);
});
