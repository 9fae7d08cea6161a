// @module-tag ci
// @module-tag data-safety

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { firstRelease } from '../../kit/nightly.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { changeRootPassword } from '../../kit/root-password.ts';
import { checkSwitchover, untilSwitchable } from '../../kit/switchover.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { HaInstances } from '../kit/ha-instances.ts';
import { command, succeed } from '../kit/operator.ts';
import { startSwitchable } from '../switchover/fixture.ts';

const programs = await binariesFor('3.6');

async function untilVerdict({ syncer }: ReplicaPair, state: string, code?: string): Promise<void> {
  await syncer.until(({ verdict }) => verdict?.state === state && verdict.code === code);
}

/** Planned operations are refused with the code, and a failover only warns. */
async function expectBlocked(pair: ReplicaPair, code: string): Promise<void> {
  expect((await checkSwitchover(pair)).blockers).toEqual([expect.stringContaining(code)]);
  expect(await command(pair, 'promote')).toMatchObject({
    code: 3,
    output: expect.stringContaining(code),
  });
  expect(await succeed(pair, 'promote', '--accept-loss', '--dry-run')).toContain(code);
}

test.concurrent('a standby with other data at the same revision is flagged until it is reseeded', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const member = pair.members[0]!;
  await pair.source.etcdctl(['put', 'a', 'original']);
  pair.syncer.start();
  await untilVerdict(pair, 'good');
  await member.stop();
  const database = join(member.dataDir, 'member/snap/db');
  writeFileSync(
    database,
    readFileSync(database, 'latin1').replaceAll('original', 'tampered'),
    'latin1',
  );
  member.start();
  await pair.ctl(['get', 'a', '--dial-timeout=60s', '--command-timeout=60s']);
  await expectBlocked(pair, 'STANDBY_DIFFERS');

  await pair.syncer.kill();
  pair.syncer.start();
  await untilVerdict(pair, 'bad', 'STANDBY_DIFFERS');
  expect(await pair.syncer.get('/metrics')).toContain('\netcd_syncer_consistent 0');

  await pair.loseDisk(member);
  member.start();
  await untilVerdict(pair, 'good');
  expect(await pair.syncer.get('/metrics')).toContain('\netcd_syncer_consistent 1');
});

test.concurrent('a standby over its quota is flagged until the quota is raised', async () => {
  await using pair = await startSwitchable({
    programs,
    standbyFlags: ['--quota-backend-bytes=300000'],
  });
  for (const key of 'abcd') await pair.source.etcdctl(['put', key, 'x'.repeat(100_000)]);
  await untilVerdict(pair, 'warning', 'STANDBY_SPACE');
  expect((await checkSwitchover(pair)).blockers).toEqual([expect.stringContaining('quota')]);
  await pair.members[0]?.stop();
  pair.members[0]?.start(['--quota-backend-bytes=100000000']);
  await untilVerdict(pair, 'good');
});

test.concurrent('a missing certificate for the client port is flagged before a failover', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the standby');
  const ca = certs.write('ca.crt', authority.pem);
  const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
  const client = [
    '--client-cert-auth',
    `--trusted-ca-file=${ca}`,
    `--cert-file=${cert}`,
    `--key-file=${key}`,
  ];
  await using pair = await ReplicaPair.start({ programs, standbyTls: { client } });
  pair.syncer.start();
  await untilVerdict(pair, 'warning', 'STANDBY_CLIENT_PORT');
  expect((await pair.syncer.status()).destination.revision).toBe(0);
  await pair.syncer.kill();
  pair.syncer.start([
    `--dest-endpoints=${pair.members[0]?.clientUrl}`,
    `--dest-cacert=${ca}`,
    `--dest-cert=${cert}`,
    `--dest-key=${key}`,
  ]);
  await untilVerdict(pair, 'good');
  expect((await pair.syncer.status()).destination.revision).toBe(1);
});

test.concurrent.each(firstRelease(['3.5', '3.6', '3.7']))(
  'an idle pair on %s that is compacted at its last revision is ready',
  async line => {
    await using pair = await ReplicaPair.start({ programs: await binariesFor(line) });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    for (const args of ['put a 1', 'put b 1', 'del a', 'compact 4 --physical'])
      await pair.source.etcdctl(args.split(' '));
    await untilSwitchable(pair);
    expect((await pair.syncer.status()).replica).toMatchObject({
      problems: [],
      compared_at: expect.any(String),
    });
  },
);

test('every instance names a dead standby, a rejected login and a dead source', async () => {
  const syncerArgs = ['--source-user=root:secret'];
  await using ha = await HaInstances.create({ programs, sourceSize: 1, size: 1, syncerArgs });
  const { source, members } = ha.pair;
  await source.etcdctl(['user', 'add', 'root:secret']);
  await source.etcdctl(['auth', 'enable']);
  const { active, passive } = await ha.settle();
  const expectVerdict = (instance: Syncer, verdict: object) =>
    expect
      .poll(async () => (await instance.status()).verdict, { timeout: 30_000 })
      .toMatchObject(verdict);
  await expectVerdict(passive, { state: 'good' });

  await members[0]?.stop('SIGKILL');
  await expectVerdict(passive, { state: 'warning', code: 'STANDBY_UNREACHABLE' });
  members[0]?.start();
  const roles = await ha.settle();
  for (const instance of [active, passive]) await expectVerdict(instance, { state: 'good' });

  await changeRootPassword(source, 'secret', 'rotated');
  const rejected = { code: 'SOURCE_UNAUTHORISED', action: expect.stringContaining('restart') };
  for (const instance of [active, passive]) await expectVerdict(instance, rejected);
  await roles.active.kill();
  await expectVerdict(roles.passive, { ...rejected, state: 'bad', side: 'source' });

  await source.members[0]?.stop('SIGKILL');
  const action = expect.stringContaining('--accept-loss');
  await expectVerdict(roles.passive, { code: 'SOURCE_UNREACHABLE', side: 'source', action });
});
