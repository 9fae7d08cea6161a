import assert from 'node:assert/strict';
import { inTurn } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import type { Stage } from '../world/stage.ts';
import { feature, HA_MODES } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { FAILOVER, json } from './steps/commands.ts';
import { wait } from './steps/flow.ts';
import { killProcesses, serviceOf } from './steps/machines.ts';
import { freeze, kill, startAll, thaw } from './steps/power.ts';
import { promotes } from './steps/promotions.ts';
import { instancesOf, statusOf, untilStatus } from './steps/status.ts';

/* "Can fail over", the dry run and the failover must agree. */

async function answerOf(stage: Stage, service: Service): Promise<string | undefined> {
  return (await statusOf(stage, service)).failover?.answer;
}

async function untilYes(stage: Stage, service: Service): Promise<void> {
  for (let left = 30; (await answerOf(stage, service)) !== 'yes'; left -= 1) {
    assert(left > 0, 'the answer is not "Yes"');
    await wait(1)(stage);
  }
  await promotes(`${FAILOVER} --dry-run`, {}, service)(stage);
}

async function noYesWhileFrozen(stage: Stage, service: Service): Promise<void> {
  // A check is reused for a second, at each of up to two instances.
  await inTurn(freeze('standby'), wait(2.1))(stage);
  assert.notEqual(await answerOf(stage, service), 'yes');
  await thaw('standby')(stage);
  await untilYes(stage, service);
}

feature(
  'answer-with-frozen-standby',
  'the first status after an idle standby has frozen is not "Yes"',
  ['mirror'],
  [quiet, stage => noYesWhileFrozen(stage, serviceOf(stage))],
);
feature(
  'answer-with-one-member',
  'a mirror can fail over although it reaches only one of three healthy members',
  ['mirror'],
  [
    quiet,
    async ({ world }) =>
      world.network.partition(world.services, world.standby.members.slice(1), 90_000),
    untilStatus(
      ({ overview }) =>
        overview?.destination.members.filter(({ state }) => state === 'down').length === 2,
    ),
    untilStatus(({ verdict }) => verdict?.state === 'warning'),
    stage => untilYes(stage, serviceOf(stage)),
    promotes(FAILOVER),
    async ({ world }) => {
      for (const host of [...world.services, ...world.members]) host.cutUntil.clear();
    },
  ],
  { sizes: [1, 3] },
);
feature(
  'answer-of-passive-instance',
  'a passive instance says that it can fail over, also when it is left alone',
  ['replica-ha'],
  [
    quiet,
    async stage => {
      const [active, passive] = await instancesOf(stage);
      await untilYes(stage, passive);
      await noYesWhileFrozen(stage, passive);
      await kill('primary')(stage);
      active.crash();
      await inTurn(killProcesses, wait(4))(stage);
      await untilYes(stage, passive);
      await promotes(FAILOVER, {}, passive)(stage);
    },
    startAll,
  ],
);
feature(
  'failover-repeated-at-passive',
  'a failover that a passive instance has forwarded can be repeated there',
  HA_MODES,
  [
    quiet,
    async stage => {
      const [, passive] = await instancesOf(stage);
      await untilYes(stage, passive);
      await inTurn(kill('primary'), promotes(FAILOVER, {}, passive))(stage);
      for (const seconds of [0, 40]) {
        await wait(seconds)(stage);
        assert.equal((await json(passive, FAILOVER)).changed, false);
      }
    },
    startAll,
  ],
);
