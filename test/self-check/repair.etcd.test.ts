// @module-tag ci
// @module-tag data-safety

import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { outputOf, Program } from '../kit/program.ts';
import { bundleMutant } from '../kit/test-bundle.ts';
import { type Fields, MemberClient, refusalOf } from '../oracle/client.ts';
import { readAll } from '../storage/snapshot/file.ts';
import { BUGS } from './mistakes.ts';
import { bytes, PASSWORD, Primary, put, range } from './primary.ts';

const release = await binariesFor('3.6.14');
const releases = { source: release, destination: release };

/** This build applies a transaction that etcd rejects, so its revision gets ahead. */
const wrongBuild = () => bundleMutant(BUGS['the reads of a transaction are not checked']!.mutation);

async function call({ endpoints }: EtcdCluster, method: string, request: Fields): Promise<string> {
  const client = new MemberClient(endpoints[0] ?? '');
  return await client
    .call(method, request)
    .then(() => 'ok', refusalOf)
    .finally(() => client.close());
}

/** Up to 3.6, members other than the one that is asked apply the put. */
async function sendRejectedPut(cluster: EtcdCluster): Promise<void> {
  const read = { request_range: { key: bytes('a'), revision: '999999' } };
  const success = [{ request_put: put('rejected') }, read];
  expect(await call(cluster, 'KV/Txn', { success })).toContain('future revision');
}

const isVerified = ({ self_check }: Status) => self_check?.seconds !== undefined;

nightlyTest('variant')(
  'the history leaves out the wrong results, and continues from the repair',
  async () => {
    await using pair = await Pair.start({
      ...releases,
      syncerArgs: ['--history-retention=1h'],
      syncerOptions: { main: await wrongBuild() },
    });
    const { source, syncer } = pair;
    syncer.start();
    await syncer.until(isVerified);
    const added = syncer.untilLogged('added a base to the history');
    await sendRejectedPut(source);
    await source.etcdctl(['put', 'second-revision', '1']);
    await added;
    // The wrong build takes revision 2 for the rejected put.
    const undo = ['undo', `--data-dir=${syncer.dataDir}`, `--endpoints=${source.endpoints}`];
    await using refused = new Program([...undo, '--revisions=2'], {}, { main: await wrongBuild() });
    expect(await refused.exited()).toBe(3);
    expect(refused.stderr).toMatch(/the self-check has found a wrong result.*--from-cluster/s);
    const plan = await outputOf([...undo, '--revisions=2', '--from-cluster']);
    expect(plan).toContain('second-revision');
    await source.etcdctl(['put', 'later', '1']);
    const { header } = JSON.parse(await source.etcdctl(['get', 'later', '-w', 'json']));
    const out = join(syncer.dataDir, 'restored.db');
    const restore = ['restore', `--data-dir=${syncer.dataDir}`, `--revision=${header.revision}`];
    await expect.poll(() => outputOf([...restore, `--out=${out}`]).catch(String)).toContain(out);
    const keys = (await readAll(out)).rows.map(({ key }) => key);
    expect(keys).toContain('later');
    expect(keys).not.toContain('rejected');
  },
);

test('nothing is deleted for an ambiguous entry that the primary has refused', async () => {
  const old = await binariesFor('3.5.30');
  await using pair = await Pair.start({
    source: old,
    destination: old,
    sourceFlags: ['--bcrypt-cost=4'],
    syncerArgs: ['--source-user=root', '--auth=skip'],
    syncerOptions: { env: { ETCD_SYNCER_SOURCE_PASSWORD: PASSWORD } },
  });
  const { source, destination, syncer } = pair;
  await using primary = new Primary(source.endpoints[0] ?? '');
  await primary.setUp();
  await primary.root('Lease/LeaseGrant', { ID: '7', TTL: 600 });
  await primary.root('KV/Put', put('y', { lease: '7' }));
  syncer.start();
  await syncer.until(isVerified);
  // An alarm turns this release's permission checks off, until the member restarts.
  await primary.alarm('Activate', 'Nospace');
  expect(await primary.as('tenant', 'KV/DeleteRange', { key: bytes('x0') })).toBe('ok');
  await expect.poll(() => destination.etcdctl(['get', 'x0'])).toBe('');
  await source.members[0]?.stop();
  source.members[0]?.start();
  await expect.poll(() => primary.logIn('root').catch(() => '')).not.toBe('');
  await syncer.until(({ self_check }) => (self_check?.seconds ?? 9) < 1);
  const denied = expect.stringContaining('permission denied');
  expect(await primary.as('tenant', 'KV/DeleteRange', range('x/', 'x0'))).toEqual(denied);
  expect(await primary.as('tenant', 'Lease/LeaseRevoke', { ID: '7' })).toEqual(denied);
  await primary.alarm('Deactivate', 'Nospace');
  await primary.root('KV/Put', put('z'));
  await expect.poll(() => destination.etcdctl(['get', 'z'])).not.toBe('');
  const { kvs } = JSON.parse(await destination.etcdctl(['get', 'x/', 'z', '-w', 'json']));
  expect(kvs.map(({ key }: { key: string }) => atob(key))).toEqual(['x/1', 'x/2', 'y']);
  expect(syncer.output).not.toContain('STANDBY_DIFFERS');
});
