import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { RequestSupport } from '../../../src/etcd/client/request-support.ts';

/** A 3.5 member of a cluster that is being downgraded, and that accepts only this target. */
function duringDowngrade(validTarget: string): RequestSupport {
  return new RequestSupport({
    memberVersion: async () => '3.5.30',
    validateDowngrade: async target => {
      const etcd =
        target === validTarget
          ? 'etcdserver: cluster has a downgrade job in progress'
          : 'etcdserver: invalid downgrade target version';
      throw new SyncerError('DEST_REFUSED', etcd, { etcd });
    },
  });
}

test("a downgrade in progress still shows the cluster's version", async () => {
  expect(await duringDowngrade('3.4').has('password-hash')).toBe(true);
  expect(await duringDowngrade('3.3').has('password-hash')).toBe(false);
});
