// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { REHEARSE, run, startPair, UNDO } from '../../replication/rehearsal-kit.ts';

const CONFIRM = ['rehearse', '--confirm-cleanup'];

test("a rehearsal's clients cannot write to the source until the operator confirms", async () => {
  await using pair = await startPair(['--mode=replica', '--forward-writes']);
  const { source, standby, syncer, command } = pair;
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
  await syncer.until(
    ({ verdict, replica }) =>
      verdict?.action?.includes('--confirm-cleanup') === true &&
      replica?.write_hold?.rejected_seconds !== undefined,
  );
  expect(await command(CONFIRM, 2)).toContain('add --yes');
  await command([...CONFIRM, '--yes']);
  await run(standby, 'put confirmed 1');
  expect(await source.etcdctl(['get', 'con', '--prefix', '--print-value-only'])).toBe(
    'production\n1\n',
  );
});
