import { expect, test } from 'vitest';
import { checkNestedRights } from '../../src/standby/versions.ts';
import { availableReleases } from '../kit/binaries.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';
import { runHostile } from './hostile-run.ts';

/** The load has transactions of users, which are refused with older releases: see the last test. */
const releases = (await releasesForLongSuites()).filter(
  ({ line, version }) => line !== '3.4' && checkNestedRights([version]),
);
const older = (await availableReleases()).filter(({ version }) => version === '3.5.16');

test.each(releases)(
  '$version: after hostile requests and kills the databases are equal row by row',
  async programs => {
    const result = await runHostile({ programs, seed: 1, operations: 2_100, kills: 2 });
    expect(result.differences).toEqual([]);
    expect(result.killed).toEqual([1, 1, 0]);
  },
);

test.each(older)(
  '$version: a transaction that was refused for its read stops us, and is not applied',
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
    expect(await syncer.exited()).toBe(3);
    expect(syncer.output).toContain('STANDBY_VERSION');
    const metrics = await (await fetch(`${pair.members[0]?.clientUrl}/metrics`)).text();
    expect(metrics).toContain('etcd_debugging_mvcc_current_revision 1\n');
  },
);
