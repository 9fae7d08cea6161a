import { IndependentDriver } from '../../independent/independent-driver.ts';
import type { Source } from '../../source-api/source.ts';
import { checkWithEnsemble } from './check/ensemble-check.ts';
import { openOfflineEnsemble } from './offline-source.ts';
import { identifyEnsemble, openZooKeeper } from './open-zookeeper.ts';
import { zookeeperProbes } from './path-probes.ts';
import { isEnsembleAnswering, zookeeperPreflight } from './ensemble-checks.ts';
import { verifyEnsembleHistory } from './verify-history.ts';

/* --source=zookeeper: follows an ensemble as an observer, or as a client. Read zookeeper-source.ts first. */
export const zookeeperSource: Source = {
  identify: identifyEnsemble,
  preflight: zookeeperPreflight,
  isAnswering: isEnsembleAnswering,
  createDriver: context => new IndependentDriver(context, openZooKeeper),
  openOffline: openOfflineEnsemble,
  verifyHistory: verifyEnsembleHistory,
  check: checkWithEnsemble,
  pathProbes: zookeeperProbes,
};
