// @module-tag ci
// @module-tag previous-release

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { switchOver, untilAllEqual } from '../kit/switchover.ts';
import { HaInstances } from '../replica/kit/ha-instances.ts';
import { ClientsOnBothSides } from '../replica/switchover/clients.ts';
import { untilRoles } from '../replica/switchover/fixture.ts';

/* During a rolling upgrade, this build and the previous release serve one pair under --ha. */

const released = process.env.RELEASED_PROGRAM ?? '';

/** Returns the instances with `first` active. */
async function startBoth(first: string, main: string): Promise<HaInstances> {
  const options = { programs: await binariesFor('3.6'), sourceSize: 1, size: 1 };
  const ha = await HaInstances.create(options, { main });
  const leader = ha.instances[first === 'the release' ? 1 : 0];
  ha.start(leader);
  await leader.until(({ phase }) => phase === 'replicating');
  return ha;
}

const each = test.concurrent.each(['this build', 'the release']);

each('%s switches over, and the other takes over without a snapshot', async first => {
  await using ha = await startBoth(first, released);
  const { pair } = ha;
  const { active, passive } = await ha.settle();
  const members = [...pair.source.members, ...pair.members];
  using clients = await ClientsOnBothSides.start(members);
  const seeded = ha.snapshotsSent;

  await switchOver({ syncer: active });
  await passive.until(({ switchover }) => switchover?.reversed === true);
  await ha.settle();
  await active.kill();
  await untilRoles(pair, 'reversed', passive);
  expect((await ha.settle()).active).toBe(passive);
  await clients.untilWriting();
  await clients.assertOneHistory(members);
  await untilAllEqual(pair);
  expect(ha.snapshotsSent).toBe(seeded);
});

each('%s fails over, and the other fails back', async first => {
  await using ha = await startBoth(first, released);
  const { pair } = ha;
  const { active, passive } = await ha.settle();
  await pair.source.etcdctl(['put', 'shared', '1']);
  await pair.untilEqual();

  await pair.source.members[0]?.stop('SIGKILL');
  expect(await ha.run(active, ['promote', '--accept-loss'])).toMatchObject({ code: 0 });
  await passive.until(({ phase }) => phase === 'promoted');
  pair.source.members[0]?.start();
  await pair.source.leader();
  const failback = await ha.run(passive, ['failback', '--yes']);
  expect(failback.code, failback.output).toBe(0);
  await untilRoles(pair, 'reversed', (await ha.settle()).active);
  await untilAllEqual(pair);
  expect(await pair.source.etcdctl(['get', 'shared'])).toBe('shared\n1\n');
});
