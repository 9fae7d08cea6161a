// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';
import { runHostile } from './kit/hostile-run.ts';

const releases = (await releasesForLongSuites(1)).filter(({ line }) => line !== '3.4');
/** A release that does not check permissions inside nested transactions. */
const older = (await availableReleases()).filter(({ version }) => version === '3.5.16');

test.each(releases)(
  '$version: after hostile requests and kills the databases are equal row by row',
  async programs => {
    const result = await runHostile({ programs, seed: 1, operations: 2_100, kills: 2 });
    expect(result.differences).toEqual([]);
    expect(result.compared).toBe(1);
    expect(result.compactions).toBeGreaterThan(0);
    expect(result.killed).toEqual([1, 1, 0]);
  },
);

test.each(older)(
  '$version: transactions that were rejected because of their reads are not applied',
  async programs => {
    await using pair = await ReplicaPair.start({ programs });
    const { source, syncer } = pair;
    syncer.start();
    await until(async () => (await pair.ctl(['get', 'a'])) === '', 'the standby to answer');
    for (const change of [
      'role add r',
      'role grant-permission r write a',
      'user add u:p',
      'user grant-role u r',
      'user add root:p',
      'user grant-role root root',
      'auth enable',
    ]) {
      await source.etcdctl(change.split(' '));
    }
    const refused = source.etcdctl(['--user=u:p', 'txn'], '\nget secret\nput a 1\n\n\n');
    await expect(refused).rejects.toThrow('permission denied');
    // Without a login the read is rejected, and the nested write's permissions are not checked.
    const client = new Etcd3({ hosts: [...source.endpoints] });
    const write = { request_put: { key: Buffer.from('b') } };
    const success = [
      { request_range: { key: Buffer.from('secret') } },
      { request_txn: { success: [write] } },
    ];
    await expect(client.kv.txn({ success })).rejects.toThrow('user name is empty');
    client.close();
    await source.etcdctl(['--user=root:p', 'put', 'last', '1']);
    const keys = () => pair.ctl(['--user=root:p', 'get', '', '--from-key', '--keys-only']);
    await until(async () => (await keys()).includes('last'), 'the last write');
    expect((await keys()).trim()).toBe('last');
  },
);
