// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { run, startPair } from './rehearsal-kit.ts';

test('status and the dry run name the same alarm at a mirror that cannot write', async () => {
  await using pair = await startPair(['--mode=mirror', '--after-promote']);
  const { source, standby, syncer, command } = pair;
  await run(source, 'put a 1', 'put b 1');
  syncer.start();
  await syncer.caughtUp();
  await standby.members[0]?.stop();
  standby.members[0]?.start(['--quota-backend-bytes=1']);
  await run(source, 'put c 1');
  await syncer.until(
    ({ failover }) => failover?.answer === 'no' && failover.code === 'DEST_NOSPACE',
  );
  expect(await command(['promote', '--accept-loss', '--dry-run'], 3)).toContain('DEST_NOSPACE');
});
