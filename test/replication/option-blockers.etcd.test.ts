// @module-tag nightly
// @module-tag variant
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { run, startPair } from './rehearsal-kit.ts';

const DRY_RUN = ['promote', '--accept-loss', '--dry-run', '--json'];

test('status and promote agree on a stored --bump-revision, before and after the user may compact', async () => {
  const flags = ['--bump-revision=10', '--dest-user=syncer:secret', '--auth=skip'];
  await using pair = await startPair(flags, 1, { programs: await binariesFor('3.7') });
  const { source, standby, syncer } = pair;
  const dryRun = async () => {
    const program = pair.start(DRY_RUN);
    await program.exited();
    return JSON.parse(program.stdout).hindrances;
  };
  await run(source, 'put a b');
  await run(
    standby,
    'user add root:secret',
    'role add root',
    'user grant-role root root',
    'user add syncer:secret',
    'role add writer',
    'user grant-role syncer writer',
  );
  await standby.etcdctl(['role', 'grant-permission', 'writer', 'readwrite', '', '--prefix']);
  await run(standby, 'auth enable');
  standby.ctlFlags = ['--user=root:secret'];
  syncer.start();
  await syncer.until(
    status => status.failover?.answer === 'no' && status.failover.code === 'DEST_PERMISSION',
  );
  const [{ code, text }] = await dryRun();
  expect((await syncer.status())?.failover).toEqual({ answer: 'no', code, reason: text });

  await run(standby, 'user grant-role syncer root');
  await syncer.until(status => status.failover?.answer === 'yes');
  expect(await dryRun()).toEqual([]);
});
