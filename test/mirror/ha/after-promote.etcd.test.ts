// @module-tag nightly

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { HaPair, isWarm } from '../../kit/ha-pair.ts';
import { Program } from '../../kit/program.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

test('with --after-promote, a passive instance finishes the promotion if the active one dies', async () => {
  await using instances = await HaPair.start({
    source: release,
    destination: release,
    syncerArgs: ['--after-promote'],
  });
  const writer = await instances.startActive(0);
  const passive = instances.at(1);
  const owner = new Etcd3({ hosts: instances.source.endpoints });
  await owner.leaseClient.leaseGrant({ ID: '71', TTL: 40 });
  await owner.put('dead').value('v').lease('71');
  owner.close();
  passive.start();
  await passive.until(isWarm);
  const httpArgs = [`--http-url=${writer.httpAddress}`, `--http-token-file=${instances.tokenFile}`];
  const program = new Program(['promote', '--leases-in-background', ...httpArgs]);
  expect(await program.exited(), program.stderr).toBe(0);
  // The passive instance has noticed that there is nothing left to follow.
  await passive.until(({ ha }) => ha?.standby?.warm === false);
  expect(await passive.status()).toMatchObject({
    phase: 'standby',
    ha: { writer: { name: 'r0' } },
  });
  expect((await writer.status()).promotion?.step).toBe('settling leases');
  for (const { httpAddress } of [writer, passive]) {
    const statusOf = async (path: string) => (await fetch(`http://${httpAddress}${path}`)).status;
    await expect.poll(() => statusOf('/readyz?promoted=ok')).toBe(200);
    expect(await statusOf('/readyz')).toBe(503);
  }
  await writer.kill('SIGKILL');
  await passive.until(({ promotion }) => promotion?.step === 'done', 90_000);
  const { promotion } = await passive.status();
  expect(promotion).toMatchObject({ complete: true, leases: { watched: 1, gone: 1 } });
  expect(await instances.destination.etcdctl(['get', 'dead'])).toBe('');
  expect(await instances.learners()).toEqual([]);
  const token = `--http-token-file=${instances.tokenFile}`;
  const rehearsal = new Program([
    'promote',
    '--dry-run',
    `--http-url=${passive.httpAddress}`,
    token,
  ]);
  expect(await rehearsal.exited(), rehearsal.stderr).toBe(3);
  expect(rehearsal.stdout).toContain('nothing has been replicated since then');
  // After a restart there is nothing left to do.
  await passive.kill('SIGTERM');
  passive.start();
  await passive.until(({ phase }) => phase === 'promoted', 60_000);
  const { last_errors } = await passive.status();
  expect(last_errors.map(({ code }) => code)).toContain('DEST_PROMOTED');
}, 180_000);
