// @module-tag ci

import { cpSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { required } from '../../src/base/util/required.ts';
import { binariesFor } from '../kit/binaries.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { until } from '../kit/until.ts';

test('reports two primaries if clients write to an old source that has returned with older data', async () => {
  const programs = await binariesFor('3.6');
  await using promotable = await PromotePair.start({
    source: programs,
    destination: programs,
    isWatched: true,
    syncerArgs: ['--after-promote'],
  });
  const { source, syncer } = promotable.pair;
  const member = required(source.members[0], 'a member');
  const backup = `${member.dataDir}-backup`;
  await member.stop('SIGTERM');
  cpSync(member.dataDir, backup, { recursive: true });
  member.start();
  const put = () => source.etcdctl(['put', 'k', 'v']);
  await until(() => put().then(Boolean, () => false), 'the source to start');
  for (let i = 0; i < 20; i += 1) await put();
  syncer.start();
  await syncer.caughtUp();
  expect((await promotable.promote(['--source=watch'])).code).toBe(0);

  await member.stop('SIGKILL');
  rmSync(member.dataDir, { recursive: true });
  cpSync(backup, member.dataDir, { recursive: true });
  member.start();
  const reached = await syncer.until(
    ({ old_source }) => old_source?.save_error?.includes('restored') === true,
  );
  expect(reached.verdict?.state).toBe('warning');
  // The watch may still be opening.
  for (let i = 0; i < 10; i += 1) await put();
  await syncer.until(({ verdict }) => verdict?.text.includes('Two primaries') === true);
});
