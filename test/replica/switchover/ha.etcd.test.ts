// @module-tag nightly

import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { longTest } from '../../kit/long.ts';
import { checkSwitchover, switchOver, untilAllEqual } from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';
import { HaInstances } from '../kit/ha-instances.ts';
import { ClientsOnBothSides } from './clients.ts';
import { untilRoles } from './fixture.ts';
import { runTakeover } from './takeover.ts';

const programs = await binariesFor('3.6');
const SMALL = { programs, sourceSize: 1, size: 1 };

test.concurrent('all instances follow a switchover, and take over in either direction', async () => {
  await using ha = await HaInstances.create(SMALL);
  const { pair } = ha;
  let { active, passive } = await ha.settle();
  const members = [...pair.source.members, ...pair.members];
  using clients = await ClientsOnBothSides.start(members);
  const seeded = ha.snapshotsSent;

  for (const roles of ['reversed', 'configured'] as const) {
    if (roles === 'configured') await switchOver({ syncer: active });
    else expect(await ha.run(passive, ['switchover', '--yes'])).toMatchObject({ code: 0 });
    await passive.until(({ switchover }) => switchover?.reversed === (roles === 'reversed'));
    expect((await ha.settle()).active).toBe(active);
    await active.kill();
    await untilRoles(pair, roles, passive);
    await clients.untilWriting();
    const { blockers } = await checkSwitchover({ syncer: passive });
    expect(blockers).toEqual([expect.stringContaining(`${active.httpAddress} does not respond`)]);
    ({ active, passive } = await ha.settle());
  }
  await clients.assertOneHistory(members);
  await untilAllEqual(pair);
  expect(ha.snapshotsSent).toBe(seeded);
});

test.concurrent('after a failback, an instance with a new data directory learns the direction', async () => {
  await using ha = await HaInstances.create(SMALL);
  const { pair } = ha;
  const { active, passive } = await ha.settle();
  await pair.source.etcdctl(['put', 'shared', '1']);
  await pair.untilEqual();
  await Promise.all(pair.source.members.map(member => member.stop('SIGKILL')));
  expect(await ha.run(active, ['promote', '--accept-loss'])).toMatchObject({ code: 0 });
  await passive.until(({ phase }) => phase === 'promoted');
  for (const member of pair.source.members) member.start();
  await pair.source.leader();
  await pair.source.etcdctl(['put', 'only-old', '1']);

  // The old source still lists the other instance's learner.
  const failback = await ha.run(passive, ['failback', '--yes']);
  expect(failback.code, failback.output).toBe(0);
  expect((await ha.settle()).passive).toBe(active);

  await active.kill();
  rmSync(active.dataDir, { recursive: true });
  expect((await ha.settle()).passive).toBe(active);
  await passive.kill();
  await untilRoles(pair, 'reversed', active);
  await pair.source.etcdctl(['put', 'forwarded', '1']);
  await untilAllEqual(pair);
  expect(await pair.source.etcdctl(['get', 'only-old'])).toBe('');
});

test.concurrent('an instance that missed the promotion idles, and stores the failback before it completes', async () => {
  await using ha = await HaInstances.create(SMALL);
  const { pair } = ha;
  const { active: absent, passive: survivor } = await ha.settle();
  await Promise.all([absent.kill(), pair.source.members[0]?.stop('SIGKILL')]);
  await survivor.until(status => status.ha?.role === 'candidate');
  expect(await ha.run(survivor, ['promote', '--accept-loss'])).toMatchObject({ code: 0 });
  for (const member of pair.source.members) member.start();
  await pair.source.leader();
  ha.start(absent, ['--after-promote']);
  await absent.until(({ phase }) => phase === 'promoted');

  const failback = ha.run(survivor, ['failback', '--yes']);
  await until(() => survivor.output.includes('failback complete'), 'the failback');
  await absent.kill();
  expect(await failback).toMatchObject({ code: 0 });
  await survivor.kill();
  ha.start(absent);
  await untilRoles(pair, 'reversed', absent);
  expect(absent.output).not.toMatch(/STANDBY_REMOVED|STANDBY_MEMBERS/);
});

longTest.concurrent(
  'the instance that switched over can fail over after losing its role',
  async () => {
    await using ha = await HaInstances.create(SMALL);
    const { pair } = ha;
    const { active: first, passive: second } = await ha.settle();
    await switchOver({ syncer: first });
    await ha.settle();
    first.signal('SIGSTOP');
    await second.until(({ phase }) => phase === 'replicating');
    first.signal('SIGCONT');
    await first.until(status => status.ha?.role === 'standby');
    await ha.settle();
    await Promise.all([second.kill(), pair.members[0]?.stop('SIGKILL')]);
    await first.until(status => status.ha?.role === 'candidate');

    const failover = await ha.run(first, ['promote', '--accept-loss']);
    expect(failover.code, failover.output).toBe(0);
    expect(await pair.source.etcdctl(['put', 'a', '1'])).toBe('OK\n');
  },
);

/* A sample of the drill `switchover-takeovers`, whose runs assert. */

const ENDED = 'the other instance ends a switchover after a %s while %s';
test.concurrent.each([['SIGKILL', 'claiming']] as const)(ENDED, async (signal, step) => {
  await runTakeover(signal, { ...SMALL, step });
});
longTest.concurrent.each([
  ['SIGKILL', 'fencing'],
  ['SIGKILL', 'promoting'],
  ['SIGSTOP', 'claiming'],
] as const)(ENDED, async (signal, step) => {
  await runTakeover(signal, { ...SMALL, step });
});
