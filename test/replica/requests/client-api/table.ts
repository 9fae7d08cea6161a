import type { Difference, Row } from './row.ts';
import { AUTH_ROWS } from './table-auth.ts';
import { CLUSTER_ROWS } from './table-cluster.ts';
import { KV_ROWS } from './table-kv.ts';
import { LEASE_ROWS } from './table-lease.ts';
import { WATCH_ROWS } from './table-watch.ts';

export const TABLE: readonly Row[] = [
  ...KV_ROWS,
  ...WATCH_ROWS,
  ...LEASE_ROWS,
  ...AUTH_ROWS,
  ...CLUSTER_ROWS,
];

const REFUSALS = {
  root: 'INVALID_ARGUMENT: etcdserver: permission not given',
  app: 'PERMISSION_DENIED: etcdserver: permission denied',
  anonymous: 'INVALID_ARGUMENT: etcdserver: user name is empty',
};

/** The answer to a row marked `write` when etcd-syncer runs without --forward-writes. */
export function refusalOf({ rpc, user = 'root' }: Row): Difference {
  // These services call KV inside the member, and lose the status code of "permission denied".
  const losesCode = user === 'app' && /^(Lock|Election)\./.test(rpc);
  return {
    kind: 'intended',
    reason: 'the standby is read-only without --forward-writes',
    answer: losesCode ? REFUSALS[user].replace(/^\w+/, 'UNKNOWN') : REFUSALS[user],
  };
}
