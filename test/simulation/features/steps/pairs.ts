import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  rebuild,
  withoutDirectory,
} from '../../world/actions.ts';
import type { Options } from '../../world/service.ts';
import { CHANGE_PREFIX, replicatesFrom } from './changes.ts';
import { quiet, stopClients } from './clients.ts';
import { removeLearner } from './members.ts';
import { kill, start, startAll } from './power.ts';
import { isGood, isWarm, untilStatus } from './status.ts';

/* A script begins with a pair that replicates. These steps go back to before its first start. */

export const SWAPPED = {
  'source-endpoints': ['http://b1:2379'],
  'dest-endpoints': ['http://a1:2379'],
};
export const RENAMED = { prefix: [CHANGE_PREFIX], 'dest-prefix': '/copy/' };

/** Leaves an empty standby, and a machine that is off and has never run etcd-syncer. */
export const beforeFirstStart = inTurn(
  quiet,
  powerOff,
  loseDirectory,
  removeLearner,
  rebuild('standby', 'new ID'),
);

/** Starts the service with an empty standby and directory, after the actions. The learner stays. */
export const firstStartAfter = (...actions: Action[]): Action =>
  withoutDirectory(rebuild('standby', 'same ID'), ...actions);

/** Erases both clusters and the data directories, and leaves the services stopped. */
const eraseAll: Action = async stage => {
  const { world, judge } = stage;
  await inTurn(stopClients, kill('instances'))(stage);
  for (const cluster of world.clusters) judge.destroy(cluster, () => cluster.wipe());
  for (const service of world.services) judge.destroy(undefined, () => service.replaceDisk());
  [world.primary] = world.clusters;
  await world.sleep(3_000);
};

/** Runs the actions on a new pair with other options, whose services are not started yet. */
export const withNewPair = (changes: Options, ...actions: Action[]): Action => {
  const set = (isOn: boolean) =>
    Object.entries(changes).map(([name, value]) => option(name, isOn ? value : undefined));
  return inTurn(eraseAll, ...set(true), ...actions, eraseAll, ...set(false), startAll);
};

/** Runs the actions on a new pair, in which s0 is active and s1 is warm. */
export const withNewInstances = (...actions: Action[]): Action =>
  withNewPair(
    {},
    start('s0'),
    replicatesFrom('a'),
    start('s1'),
    untilStatus(status => isWarm(status) && isGood(status)),
    ...actions,
  );
