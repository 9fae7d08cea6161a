import { reversal } from '../world/actions.ts';
import { feature, HA_MODES } from './feature.ts';
import {
  activeOf,
  startAll,
  stopActive,
  stopAll,
  untilReplicating,
  WAIT_MS,
  wait,
} from './steps.ts';

/* Instances. */

feature('step-down', 'an instance that is cut off from the primary makes way', HA_MODES, [
  wait(15),
  async stage => {
    const { world } = stage;
    const active = await activeOf(stage);
    world.network.partition([active], world.primary.members, WAIT_MS);
    await world.sleep(WAIT_MS - 10_000);
    if ((await activeOf(stage)) === active) throw new Error('the instance is still active');
  },
]);
feature(
  'flashes',
  'short cuts between the sites cause no takeover',
  [...HA_MODES, 'watch-ha'],
  [
    wait(15),
    async stage => {
      const { world } = stage;
      const active = await activeOf(stage);
      for (const cutMs of [2_400, 3_000, 4_000, 6_000]) {
        world.network.partition(
          world.primary.members,
          [...world.standby.members, ...world.services],
          cutMs,
        );
        await world.sleep(cutMs + 10_000);
        if ((await activeOf(stage)) !== active) throw new Error(`a takeover after ${cutMs} ms`);
      }
    },
  ],
);
feature(
  'takeover-with-frozen-member',
  'a takeover does not need every member of the standby',
  ['replica-ha'],
  [
    async ({ world }) => world.standby.members[2]?.freeze(),
    stopActive,
    untilReplicating,
    async ({ world }) => world.standby.members[2]?.thaw(),
    startAll,
  ],
  { sizes: [1, 3] },
);
feature('reversed-without-directories', 'new directories find the reversed direction', HA_MODES, [
  reversal,
  stopAll,
  async ({ world, judge }) =>
    judge.destroy(undefined, () => {
      for (const service of world.services) service.replaceDisk();
    }),
  startAll,
  untilReplicating,
]);
