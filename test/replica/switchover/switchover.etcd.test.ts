// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import { createEtcdPki, pairTls } from '../../kit/etcd-pki.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import {
  checkSwitchover,
  snapshotsSent,
  switchOver,
  untilAllEqual,
  untilSwitchable,
} from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';
import { succeed } from '../kit/operator.ts';
import { ClientsOnBothSides } from './clients.ts';
import { startSwitchable, untilRoles } from './fixture.ts';

const programs = await binariesFor('3.6');

function allMembers({ source, members }: ReplicaPair) {
  return [...source.members, ...members];
}

/** Writes at every member, and waits until all of them have the same data. */
async function expectOneCluster(pair: ReplicaPair): Promise<void> {
  for (const member of allMembers(pair)) {
    const put = () => pair.ctl(['put', member.name, 'x'], member);
    await until(async () => (await put()) === 'OK\n', `a write at ${member.name}`);
  }
  await untilAllEqual(pair);
}

async function thereAndBack(version: string, size: number): Promise<void> {
  const programs = await binariesFor(version);
  await using pair = await startSwitchable({ programs, size, sourceSize: size });
  const lastMembers = [...pair.source.members.slice(-1), ...pair.members.slice(-1)];
  using clients = await ClientsOnBothSides.start(lastMembers);
  const seeded = snapshotsSent(pair);
  expect(seeded).toBeGreaterThan(0);
  const { last_errors: errorsAtStart } = await pair.syncer.status();
  for (const roles of ['reversed', 'configured'] as const) {
    await switchOver(pair);
    await untilRoles(pair, roles);
    await clients.untilWriting();
    await clients.untilRenewing();
  }
  await clients.assertOneHistory(allMembers(pair));
  await untilAllEqual(pair);
  expect(clients.errors).toEqual([]);
  expect(snapshotsSent(pair)).toBe(seeded);
  expect((await pair.syncer.status()).last_errors).toMatchObject(
    errorsAtStart.map(({ at, code }) => ({ at, code })),
  );
}

const THERE_AND_BACK = 'clients on both sides work through a switchover and back: etcd %s, size %i';
// Not concurrent: on an overloaded machine, the pause exceeds etcd's request timeout.
test.each([['3.7', 3]])(THERE_AND_BACK, thereAndBack);
nightlyTest('other-release').each([
  ['3.5', 3],
  ['3.6', 3],
  ['3.6', 1],
])(THERE_AND_BACK, thereAndBack);

nightlyTest('variant').concurrent(
  'the reversed direction survives restarts with unchanged options',
  async () => {
    // etcd 3.5 rebuilds its member list differently from later versions when it restarts.
    await using pair = await startSwitchable({ programs: await binariesFor('3.5') });
    const seeded = snapshotsSent(pair);
    await switchOver(pair);
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    await pair.ctl(['put', 'meanwhile', '1']);
    pair.syncer.start();
    await untilRoles(pair, 'reversed');
    await expectOneCluster(pair);

    await pair.syncer.kill();
    for (const member of pair.source.members) {
      await member.stop('SIGKILL');
      member.start();
    }
    pair.syncer.start();
    await untilRoles(pair, 'reversed');
    await expectOneCluster(pair);

    await switchOver(pair);
    await untilRoles(pair, 'configured');
    await expectOneCluster(pair);
    expect(snapshotsSent(pair)).toBe(seeded);
  },
);

test.concurrent('clusters with auth and a CA each switch over, restart and switch back', async () => {
  using folder = new CertificateFolder();
  const tls = pairTls(await createEtcdPki(folder, 'a'), await createEtcdPki(folder, 'b'));
  await using pair = await ReplicaPair.start({ programs, ...tls });
  for (const command of ['user add root:secret', 'user grant-role root root', 'auth enable'])
    await pair.source.etcdctl(command.split(' '));
  pair.source.ctlFlags = [...tls.ctlFlags, '--user=root:secret'];
  const login = ['--source-user=root', `--source-password-file=${pair.secretFile('secret')}`];
  pair.syncer.start(login);
  await untilSwitchable(pair);
  const seeded = snapshotsSent(pair);

  expect(await checkSwitchover(pair)).toMatchObject({
    forwards_writes: false,
    extra_access: expect.stringContaining('accepts the certificate in'),
  });
  await switchOver(pair);
  await expect(pair.source.etcdctl(['put', 'through-a', 'x'])).rejects.toThrow('permission');
  await pair.syncer.kill();
  pair.syncer.start([...login, '--forward-writes']);
  await expectOneCluster(pair);
  await switchOver(pair);
  await expectOneCluster(pair);
  expect((await pair.syncer.status()).switchover).toMatchObject({ count: 2, reversed: false });
  expect(snapshotsSent(pair)).toBe(seeded);
});

nightlyTest('variant').concurrent(
  'clusters that share a CA forward writes, unless their keys for JWTs differ',
  async () => {
    using folder = new CertificateFolder();
    const pki = await createEtcdPki(folder, 'both');
    const tls = pairTls(pki, pki);
    const signing = (key: string) => [
      `--auth-token=jwt,priv-key=${folder.write(key, key)},sign-method=HS256`,
    ];
    const flags = { sourceFlags: signing('key-a'), standbyFlags: signing('key-b') };
    await using pair = await ReplicaPair.start({ programs, ...tls, ...flags });
    for (const command of ['user add root:secret', 'user grant-role root root'])
      await pair.source.etcdctl(command.split(' '));
    pair.syncer.start([
      '--source-user=root',
      `--source-password-file=${pair.secretFile('secret')}`,
    ]);
    await untilSwitchable(pair);
    expect(await checkSwitchover(pair)).toMatchObject({ forwards_writes: true });

    await pair.source.etcdctl(['auth', 'enable']);
    await pair.syncer.caughtUp();
    await succeed(pair, 'promote', '--accept-loss');
    expect(await succeed(pair, 'failback', '--yes')).toMatch(/read-only, because .* JWTs/);
    await pair.syncer.until(({ replica }) => replica?.forwards_writes === false);
  },
);

nightlyTest('variant').concurrent(
  'a standby that is newer than its source cannot switch over',
  async () => {
    const options = { programs: await binariesFor('3.5'), standbyPrograms: programs };
    await using pair = await ReplicaPair.start(options);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect((await checkSwitchover(pair)).blockers.join()).toContain('run etcd 3.5 and 3.6');
  },
);
