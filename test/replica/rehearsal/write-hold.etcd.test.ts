// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Syncer } from '../../kit/syncer.ts';
import { REHEARSE, run, startPair, UNDO } from '../../replication/rehearsal-kit.ts';

const CONFIRM = ['promote', '--confirm-cleanup'];

test("a rehearsal's clients cannot write to the source until the operator confirms", async () => {
  await using pair = await startPair(['--mode=replica', '--forward-writes']);
  const { source, standby, syncer, command } = pair;
  const restart = async (meanwhile?: () => void): Promise<void> => {
    await syncer.kill('SIGTERM');
    meanwhile?.();
    syncer.start();
    await syncer.caughtUp();
  };
  const lease = (await source.etcdctl(['lease', 'grant', '600'])).split(' ')[1];
  await run(source, `put config production --lease=${lease}`);
  syncer.start();
  await syncer.caughtUp();
  expect(await command(REHEARSE)).toContain('--confirm-cleanup');
  await run(standby, 'put config test');
  expect(await command(UNDO)).toMatch(/clients are stopped.*has ended.*--confirm-cleanup/s);

  for (const write of ['del config', `lease revoke ${lease}`, 'compact 2', 'role add testers'])
    await expect(run(standby, write)).rejects.toThrow('permission not given');
  expect(await command(['switchover', '--dry-run'], 3)).toContain('--confirm-cleanup');

  // Without its record of the rehearsal, the instance has only the standby to tell it.
  await restart(() => rmSync(join(syncer.dataDir, 'switchover.json')));
  expect(await command(['switchover', '--dry-run'], 3)).toContain('since the undo');
  await expect(run(standby, 'put config test')).rejects.toThrow('permission not given');
  await syncer.until(
    ({ verdict, replica }) =>
      verdict?.action?.includes('--confirm-cleanup') === true &&
      replica?.write_hold?.rejected_seconds !== undefined,
  );
  expect(await command(CONFIRM, 2)).toContain('add --yes');
  await command([...CONFIRM, '--yes']);
  await run(standby, 'put confirmed 1');
  await restart();
  await run(standby, 'put continued 1');
  expect(await source.etcdctl(['get', 'con', '--prefix', '--print-value-only'])).toBe(
    'production\n1\n1\n',
  );
});

test('the hold covers keepalives, and both it and its end survive a takeover', async () => {
  await using pair = await startPair(['--mode=replica', '--forward-writes', '--ha'], 2);
  const { source, standby, instances, command } = pair;
  const [first, second] = instances as [Syncer, Syncer];
  const untilWarm = (each: Syncer) => each.until(({ ha }) => ha?.standby?.warm === true);
  const lease = (await source.etcdctl(['lease', 'grant', '600'])).split(' ')[1];
  await run(source, 'put a production');
  first.start();
  await first.caughtUp();
  second.start();
  await untilWarm(second);
  await command(REHEARSE);
  await command(UNDO);
  await untilWarm(second);

  await first.kill();
  await second.caughtUp();
  // etcdctl retries until it is served.
  const keepalive = run(standby, `lease keep-alive --once ${lease}`).catch(String);
  await second.until(({ replica }) => replica?.write_hold?.rejected_seconds !== undefined);
  await expect(run(standby, 'put a test')).rejects.toThrow('permission not given');

  rmSync(first.dataDir, { recursive: true });
  first.start();
  await untilWarm(first);
  await command([...CONFIRM, '--yes'], 0, first);
  await keepalive;
  await second.kill();
  await first.caughtUp();
  await run(standby, 'put a confirmed');
  expect(await source.etcdctl(['get', 'a'])).toBe('a\nconfirmed\n');
}, 240_000);
