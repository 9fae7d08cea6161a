import { required } from '../../../src/base/util/required.ts';
import { duration } from '../world/accidents.ts';
import { type Action, outrunLog } from '../world/actions.ts';
import type { Options, Service } from '../world/service.ts';
import type { Stage } from '../world/stage.ts';
import type { Auditor } from './auditor.ts';
import { STORE_FAULTS, type StoreFault, type Verb } from './store-server.ts';

/* What goes wrong with an archive. Each accident resolves when it is over. */

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
/** Longer than the shortest retention that a seed draws. */
const LONG_OUTAGE_MS = 90_000;
const CLOCK_ERRORS_MS = [3_000, 40_000, HOUR_MS, 40 * DAY_MS];

export const auditorOf = ({ auditor }: Stage): Auditor => required(auditor, 'an archive');

/** Fails the store's requests during an action. */
export const failingStore =
  (faultOf: (verb: Verb, name: string) => StoreFault | undefined, action: Action): Action =>
  async stage => {
    const { faults } = auditorOf(stage).store;
    faults.add(faultOf);
    await action(stage);
    faults.delete(faultOf);
  };

/** Moves every wall clock forward while the services are stopped, so that a proof is due. */
export const nextDay: Action = ({ world }) => {
  const skip = async (): Promise<void> => {
    world.network.skippedMs += DAY_MS;
  };
  return world.services.reduce((work, each) => () => each.whileStopped(work), skip)();
};

/** Runs another service with the same archive during an action. It watches, so it needs no learner. */
export const withRival =
  (changes: Options, action: (stage: Stage, rival: Service) => Promise<unknown>): Action =>
  async stage => {
    const { world } = stage;
    const rival = world.installKit();
    const { options } = required(world.services[0], 'a service');
    const kept = /^(archive|data-dir$|http-|source-user$)/;
    const own = Object.entries({ ...options, ...rival.options }).filter(([name]) =>
      kept.test(name),
    );
    for (const name of Object.keys(rival.options)) delete rival.options[name];
    const endpoints = world.primary.members.map(({ clientUrl }) => clientUrl);
    const source = { source: 'watch', 'source-endpoints': endpoints };
    Object.assign(rival.options, Object.fromEntries(own), source, changes);
    rival.start();
    await action(stage, rival);
    rival.crash();
  };

const pause: Action = ({ world }) => world.sleep(5_000 + duration(world));

function clockError({ world: { dice } }: Stage): number {
  return dice.pick([-1, 1]) * dice.pick(CLOCK_ERRORS_MS);
}

function storeOutage(stage: Stage, action: Action): Promise<unknown> {
  const fault = stage.world.dice.pick(['refusal', 'timeout'] as const);
  return failingStore(() => fault, action)(stage);
}

export const OF_THE_STORE = {
  'store outage': stage => storeOutage(stage, pause),
  'long store outage': stage => storeOutage(stage, ({ world }) => world.sleep(LONG_OUTAGE_MS)),
  'unreliable store': stage => {
    const { dice } = stage.world;
    const faultOf = () => (dice.chance(0.4) ? dice.pick(STORE_FAULTS) : undefined);
    return failingStore(faultOf, pause)(stage);
  },
  'store refuses bases': failingStore(
    (verb, name) => (verb === 'create' && name.startsWith('bases/') ? 'refusal' : undefined),
    pause,
  ),
  'slow uploads': async stage => {
    auditorOf(stage).store.uploadMs = stage.world.dice.roll(20_000);
  },
} satisfies Record<string, Action>;

export const AROUND_THE_ARCHIVE = {
  'second writer': async stage => {
    const { world } = stage;
    await withRival({}, async (_, rival) => {
      await pause(stage);
      await auditorOf(stage).poll(rival);
    })(stage);
    // Otherwise the service steps down for five minutes, which a script waits for.
    for (const service of world.services) await service.restart();
  },
  'wrong clock': async stage => {
    const service = stage.world.dice.pick(stage.world.services);
    auditorOf(stage).setClock(service, clockError(stage));
    await pause(stage);
    auditorOf(stage).setClock(service, 0);
  },
  "wrong store's clock": async stage => {
    const { store } = auditorOf(stage);
    store.clockErrorMs = clockError(stage);
    await pause(stage);
    store.clockErrorMs = 0;
  },
  'next day': nextDay,
  'log outrun': stage => stage.operator.service.outage(outrunLog(stage)),
} satisfies Record<string, Action>;
