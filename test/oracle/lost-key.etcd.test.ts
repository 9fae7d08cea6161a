// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { type Fields, MemberClient } from './client.ts';

const releases = await releasesForLongSuites();
const key = Buffer.from('n');

/** The number of keys, or undefined if the member does not respond. */
async function count(client: MemberClient): Promise<number | undefined> {
  return await client.call('KV/Range', { key }).then(
    answer => Number(answer.count),
    () => undefined,
  );
}

/*
 * Pins an etcd bug that the random load has to avoid. If this fails for a new release, the bug was
 * fixed there, and the load may compact at any revision.
 */
test.each(releases)(
  'compacting at the revision that deleted and put a key loses the key, except in 3.4.23: $version',
  async programs => {
    await using cluster = await EtcdCluster.start({ programs });
    const [member] = cluster.members;
    if (member === undefined) throw new Error('no member');
    const client = new MemberClient(member.clientUrl);
    try {
      await client.call('KV/Put', { key, value: Buffer.from('before') });
      const success = [
        { request_delete_range: { key: Buffer.from('k'), range_end: Buffer.from('\0') } },
        { request_put: { key, value: Buffer.from('after') } },
      ];
      const { header } = await client.call('KV/Txn', { success });
      expect(await count(client)).toBe(1);
      await client.call('KV/Compact', { revision: (header as Fields).revision, physical: true });
      // The row may be gone now. A member crashes if its index points to a missing row.
      await count(client);
      await member.stop('SIGKILL');
      member.start();
      let found: number | undefined;
      await until(async () => {
        found = await count(client);
        return found !== undefined;
      }, 'the member to respond again');
      expect(found).toBe(programs.line === '3.4' ? 1 : 0);
    } finally {
      client.close();
    }
  },
);
