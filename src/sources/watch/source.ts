import { isEtcdAnswering } from '../../config/source-client.ts';
import { IndependentDriver } from '../../mirror/source/independent-driver.ts';
import type { Source } from '../../mirror/source/source.ts';
import { openLeftOver } from './offline-source.ts';
import { meetByClientUrls, openWatch, watchesSameKeys } from './open-watch.ts';
import { withOwnPrefixes } from './own-prefixes.ts';
import { lookAtWatch } from './preflight.ts';

/*
 * --source=watch: follows an etcd cluster using only its client API. Read watch-source.ts first.
 */
export const watchSource: Source = {
  identify: meetByClientUrls,
  preflight: lookAtWatch,
  isAnswering: isEtcdAnswering,
  createDriver: context => new IndependentDriver(context, openWatch),
  openOffline: openLeftOver,
  complete: withOwnPrefixes,
  canResume: watchesSameKeys,
};
