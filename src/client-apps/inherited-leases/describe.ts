import { formatCountOf, formatSeconds } from '../../base/util/units.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import type { Config } from '../../config/options.ts';

/* The parts of a rehearsal's plan that are the same in both modes. */

/** @param watchers what is known about them, such as "2 watchers" */
export function describeReaders(watchers: string): string {
  return `the standby's readers (${watchers}) will see the test's writes, and none of the primary's until the undo`;
}

/** @param outageSeconds how long a lease lasts, at least, after its last keepalive */
export function describeLeases(
  count: number,
  outageSeconds: number,
  config: Config,
): (string | { readonly kind: 'detail'; readonly text: string })[] {
  if (count === 0) return [];
  const limit = outageSeconds > 0 ? `about ${formatSeconds(outageSeconds)}` : 'its TTL';
  const find = '`etcdctl --endpoints=DESTINATION get KEY --write-out=fields`';
  const revoke = '`etcdctl --endpoints=DESTINATION lease revoke $(printf %x LEASE)`';
  const expire = `locks that the primary's clients hold do not expire at the standby. To end one for the test, read its "Lease" with ${find}, and run ${revoke}`;
  return [
    `the standby has ${formatCountOf(count, 'lease')} from the primary. Each stays, with its keys and locks, until it ends at the primary, or etcd-syncer has been down for ${limit}`,
    { kind: 'detail', text: completeEtcdctl(expire, config, false) },
  ];
}
