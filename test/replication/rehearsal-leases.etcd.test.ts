// @module-tag ci
// @module-tag data-safety

import { execFile } from 'node:child_process';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { expectRenewalAfter } from '../kit/lease-renewal.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { Providers } from '../kit/providers.ts';
import { until } from '../kit/until.ts';
import { programs, REHEARSE, run, startPair, UNDO } from './rehearsal-kit.ts';

const TTL = 5;

async function keysAt(cluster: EtcdCluster, prefix = 'svc/'): Promise<string[]> {
  return (await cluster.etcdctl(['get', prefix, '--prefix', '--keys-only'])).match(/\S+/g) ?? [];
}

/** Waits until a lease of the test has expired, and so would any other that is not kept. */
async function outlastTtl(standby: EtcdCluster): Promise<void> {
  const id = (await standby.etcdctl(['lease', 'grant', `${TTL + 1}`])).split(' ')[1];
  await run(standby, `put own v --lease=${id}`);
  await until(
    async () => (await keysAt(standby, 'own')).length === 0,
    "the test's lease to expire",
  );
}

async function revokeAsPrinted(plan: string, key: string): Promise<void> {
  const [find = '', revoke = ''] = plan.match(/(?<=`etcdctl )[^`]+/g) ?? [];
  const etcdctl = (args: string) =>
    promisify(execFile)('sh', ['-c', `${programs.etcdctl} ${args}`]);
  const { stdout } = await etcdctl(find.replace('KEY', key));
  await etcdctl(revoke.replace('LEASE', /"Lease" : (\d+)/.exec(stdout)?.[1] ?? ''));
}

async function expectLeasesToFollow(flag: string): Promise<void> {
  await using pair = await startPair([flag]);
  const { source, standby, syncer, command } = pair;
  using providers = await Providers.register(source, { count: 3, ttl: TTL });
  syncer.start();
  await syncer.caughtUp();
  const plan = await command([...REHEARSE, '--verbose']);
  expect(plan).toContain('3 leases from the primary');
  await revokeAsPrinted(plan, 'svc/2');
  await syncer.until(({ rehearsal }) => rehearsal?.leases !== undefined);

  await syncer.kill();
  await providers.revoke(1);
  await outlastTtl(standby);
  expect(await keysAt(standby)).toEqual(['svc/0', 'svc/1']);
  await expectRenewalAfter(() => syncer.start(), standby, providers.leaseOf(0));
  await until(async () => (await keysAt(standby)).join() === 'svc/0', 'the ended lease to go');
  await syncer.until(({ rehearsal }) => rehearsal?.leases?.kept === 1);

  await command(UNDO);
  expect(await keysAt(standby)).toEqual(['svc/0', 'svc/2']);
}

test.for(firstVariant(['--mode=mirror', '--mode=replica']))(
  "with %s, a rehearsing standby's leases follow the source's, and outlast an outage",
  flag => expectLeasesToFollow(flag),
);

// A restarted member of 3.5 forgets the extension, so that only the keepalives count.
nightlyTest('drill')(
  "a replica's leases survive the loss of each member in turn",
  async () => {
    const cluster = { programs: await binariesFor('3.5'), size: 3 };
    await using pair = await startPair(['--mode=replica', '--source-user=root:pw'], 1, cluster);
    const { source, standby, syncer, command } = pair;
    await run(source, 'user add root:pw', 'auth enable');
    source.ctlFlags = standby.ctlFlags = ['--user=root:pw'];
    const auth = { username: 'root', password: 'pw' };
    // Leaving a frozen member takes a third of the TTL, 2.5 s and a login.
    const ttl = 10;
    using _ = await Providers.register(source, { count: 1, ttl, auth });
    syncer.start();
    await syncer.caughtUp();
    await command(REHEARSE);
    await syncer.until(({ rehearsal }) => rehearsal?.leases?.kept === 1);
    for (const member of standby.members) {
      await member.stop();
      member.start();
      await standby.ready();
    }
    for (const member of standby.members) {
      member.signal('SIGSTOP');
      await setTimeout((ttl + 2) * 1_000);
      // A leader that resumes may revoke leases that its successor has renewed (etcd issue 15247).
      await member.stop('SIGKILL');
      member.start();
      await standby.ready();
    }
    expect(await keysAt(standby), syncer.output).toEqual(['svc/0']);

    await standby.etcdctl(['user', 'passwd', 'root', '--interactive=false'], 'other\n');
    await Promise.all(source.members.map(member => member.stop('SIGKILL')));
    expect(await command(['promote', '--accept-loss'])).toMatch(/not saved.*authentication failed/);
  },
  280_000,
);

for (const [mode, version] of [
  ['mirror', '3.6'],
  ['replica', '3.5'],
  ['replica', '3.7'],
] as const) {
  nightlyTest('large-size')(
    `in ${mode} mode on ${version}, 2,000 leases survive auth, a takeover and the loss of the source`,
    async () => {
      const logins = ['--source-user=root:pw', '--dest-user=root:pw'];
      const cluster = { programs: await binariesFor(version) };
      await using pair = await startPair([`--mode=${mode}`, '--ha', ...logins], 2, cluster);
      const { source, standby, instances, command } = pair;
      for (const each of [source, standby]) {
        await run(
          each,
          'user add root:pw',
          'role add root',
          'user grant-role root root',
          'auth enable',
        );
        each.ctlFlags = ['--user=root:pw'];
      }
      await run(source, 'user add stranger:pw');
      const auth = { username: 'root', password: 'pw' };
      using providers = await Providers.register(source, { count: 2_000, ttl: 10, auth });
      let [active, passive] = instances as [typeof pair.syncer, typeof pair.syncer];
      active.start();
      await active.caughtUp();
      passive.start();
      await until(async () => {
        if ((await passive.status()).ha?.role === 'writer') [active, passive] = [passive, active];
        const isWarm = (await passive.status()).ha?.passive?.warm === true;
        return isWarm && (await active.status()).phase === 'replicating';
      }, 'an active and a passive instance');
      await command(REHEARSE, 0, active);
      await active.until(({ rehearsal }) => rehearsal?.leases?.kept === 2_000);

      await active.kill();
      source.ctlFlags = ['--user=stranger:pw'];
      await expect(run(source, `lease revoke ${providers.leaseOf(0)}`)).rejects.toThrow('denied');
      await providers.revoke(1);
      await passive.until(({ rehearsal }) => rehearsal?.leases?.kept === 1_999);
      await until(async () => !(await keysAt(standby)).includes('svc/1'), 'the ended lease to go');

      await Promise.all(source.members.map(member => member.stop('SIGKILL')));
      await passive.kill();
      await outlastTtl(standby);
      await outlastTtl(standby);
      await expectRenewalAfter(() => passive.start(), standby, providers.leaseOf(0));
      expect(await keysAt(standby)).toHaveLength(1_999);
    },
    280_000,
  );
}
