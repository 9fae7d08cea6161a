import { identifyByClientUrls } from '../../../watch/identify.ts';
import { sourceCluster } from '../../../clusters/cluster.ts';
import { watchPreflight } from '../../../watch/watch-checks.ts';
import { IndependentDriver } from '../../independent/independent-driver.ts';
import type { Source } from '../../source-api/source.ts';
import { openOfflineWatch } from './offline-source.ts';
import { openWatch, verifyWatchedHistory, watchesSameKeys } from './open-watch.ts';

/*
 * --source=watch: follows an etcd cluster using only its client API. Read watch-source.ts first.
 */
export const watchSource: Source = {
  identify: identifyByClientUrls,
  preflight: watchPreflight,
  isAnswering: context => sourceCluster(context).isReachable(),
  createDriver: context => new IndependentDriver(context, openWatch),
  openOffline: openOfflineWatch,
  verifyHistory: verifyWatchedHistory,
  canResume: watchesSameKeys,
};
