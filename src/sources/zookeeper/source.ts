import { IndependentDriver } from '../../mirror/source/independent-driver.ts';
import type { Source } from '../../mirror/source/source.ts';
import { checkWithEnsemble } from './check/ensemble-check.ts';
import { openLeftOver } from './offline-source.ts';
import { nameEnsemble, openZooKeeper } from './open-zookeeper.ts';
import { isEnsembleAnswering, lookAtEnsemble } from './preflight.ts';

/* --source=zookeeper: follows an ensemble as an observer, or as a client. Read zookeeper-source.ts first. */
export const zookeeperSource: Source = {
  identify: nameEnsemble,
  preflight: lookAtEnsemble,
  isAnswering: isEnsembleAnswering,
  createDriver: context => new IndependentDriver(context, openZooKeeper),
  openOffline: openLeftOver,
  check: checkWithEnsemble,
};
