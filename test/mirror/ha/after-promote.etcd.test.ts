import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { Program } from '../../kit/program.ts';
import { isWarm, Replicas } from '../../kit/replicas.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

test('with --after-promote, a passive instance finishes the promotion if the active one dies', async () => {
  await using replicas = await Replicas.start({
    source: release,
    destination: release,
    syncerArgs: ['--after-promote'],
  });
  const writer = await replicas.startWriter(0);
  const standby = replicas.at(1);
  const owner = new Etcd3({ hosts: replicas.source.endpoints });
  await owner.leaseClient.leaseGrant({ ID: '71', TTL: 40 });
  await owner.put('dead').value('v').lease('71');
  owner.close();
  standby.start();
  await standby.until(isWarm);
  const asked = [`--http-url=${writer.httpAddress}`, `--http-token-file=${replicas.tokenFile}`];
  const program = new Program(['promote', '--leases-in-background', ...asked]);
  expect(await program.exited(), program.stderr).toBe(0);
  // The passive instance has noticed that there is nothing left to follow.
  await standby.until(({ ha }) => ha?.standby?.warm === false);
  expect(await standby.status()).toMatchObject({
    phase: 'standby',
    ha: { writer: { name: 'r0' } },
  });
  expect((await writer.status()).promotion?.step).toBe('settling leases');
  await writer.kill('SIGKILL');
  await standby.until(({ promotion }) => promotion?.step === 'done', 90_000);
  const { promotion } = await standby.status();
  expect(promotion).toMatchObject({ complete: true, leases: { watched: 1, gone: 1 } });
  expect(await replicas.destination.etcdctl(['get', 'dead'])).toBe('');
  expect(await replicas.seats()).toEqual([]);
  const token = `--http-token-file=${replicas.tokenFile}`;
  const rehearsal = new Program([
    'promote',
    '--dry-run',
    `--http-url=${standby.httpAddress}`,
    token,
  ]);
  expect(await rehearsal.exited(), rehearsal.stderr).toBe(3);
  expect(rehearsal.stdout).toContain('nothing has been replicated since then');
  // After a restart there is nothing left to do.
  await standby.kill('SIGTERM');
  standby.start();
  await standby.until(({ phase }) => phase === 'promoted', 60_000);
  const { last_errors } = await standby.status();
  expect(last_errors.map(({ code }) => code)).toContain('DEST_PROMOTED');
}, 180_000);
