// @module-tag nightly
// @module-tag drill

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { post, switchOver, untilAllEqual, untilOutcome } from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';
import { ClientsOnBothSides } from './clients.ts';
import { runUntilStep, startSwitchable, untilRoles } from './fixture.ts';
import { runKill } from './kills.ts';
import { runRecovery } from './recovery.ts';

/* A sample of the drills `switchover-kills` and `switchover-recovery`, whose runs assert. */

const programs = await binariesFor('3.6');
const SMALL = { programs, sourceSize: 1, size: 1 };

test.concurrent("a switchover ends by itself after the source's leader is killed", async () => {
  await runKill("the source's leader", { ...SMALL, sourceSize: 3, step: 'fencing' });
});

test.concurrent('a fenced source is recovered by hand without losing a write', async () => {
  await runRecovery({ ...SMALL, step: 'claiming' });
});

// The kill has to arrive before the source commits the claim, which a busy machine may prevent.
test.concurrent('a switchover is forced after the fenced source has died', {
  retry: 2,
}, async () => {
  await using pair = await startSwitchable(SMALL);
  const members = [...pair.source.members, ...pair.members];
  const [source, standby] = members;
  if (source === undefined || standby === undefined) throw new Error('a cluster has no member');
  using clients = await ClientsOnBothSides.start(members);
  await runUntilStep(pair, 'claiming');
  await source.stop('SIGKILL');
  await expect(post(pair, '/v1/switchover/abort')).rejects.toThrow('point of no return');
  await expect(pair.ctl(['put', 'early', '1', '--command-timeout=2s'])).rejects.toThrow();
  expect((await pair.syncer.status()).switchover?.attempt?.step).toBe('claiming');

  await post(pair, '/v1/switchover/force');
  expect((await untilOutcome(pair)).step).toBe('completed');
  await until(async () => (await pair.ctl(['put', 'a', '1'])) === 'OK\n', 'a write');
  await clients.stopWriting();
  await clients.assertKeptAt(standby);

  source.start();
  await untilAllEqual(pair);
  await clients.assertKeptAt(source);
  const listMembers = () => pair.ctl(['member', 'list', '-w', 'json'], source);
  await until(async () => !(await listMembers()).includes('isLearner'), "the learner's removal");
  await switchOver(pair);
  await untilRoles(pair, 'configured');
});
