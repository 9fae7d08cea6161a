// @module-tag ci
// @module-tag data-safety

import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { HaPair, isActive, isWarm } from '../kit/ha-pair.ts';
import { Pair } from '../kit/pair.ts';
import { outputOf, Program } from '../kit/program.ts';
import { PromotePair, reportOf } from '../kit/promote-pair.ts';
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
const isRepaired = (status: Status) => status.self_check?.repairs === 1 && isVerified(status);

/** The snapshot takes minutes, so the doubt lasts. */
async function startDoubting(): Promise<PromotePair> {
  const setup = await PromotePair.start({
    ...releases,
    syncerOptions: { main: await wrongBuild() },
  });
  const { source, syncer } = setup.pair;
  for (let i = 0; i < 10; i += 1)
    await call(source, 'KV/Put', put('large', { value: randomBytes(1_400_000) }));
  syncer.start();
  await syncer.caughtUp();
  await syncer.kill('SIGTERM');
  syncer.start(['--snapshot-rate-limit=100KB']);
  await syncer.until(isVerified);
  await sendRejectedPut(source);
  await syncer.until(({ verdict }) => verdict?.code === 'STANDBY_DIFFERS');
  return setup;
}

const DOUBT = { code: 'STANDBY_DIFFERS', text: expect.stringContaining('may differ') };

test('a doubt blocks a planned promotion, and a failover names it and applies the held entries', async () => {
  await using setup = await startDoubting();
  const { source, destination, syncer } = setup.pair;
  expect((await setup.promote(['--dry-run'])).status.hindrances).toContainEqual(DOUBT);
  await expect.poll(() => destination.etcdctl(['get', '--prefix', '__etcd'])).toContain('"doubt"');
  const clusters = [
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${destination.endpoints}`,
  ];
  await using check = new Program([
    'check',
    '--repair',
    `--data-dir=${syncer.dataDir}`,
    ...clusters,
  ]);
  expect([await check.exited(), check.stderr]).toEqual([3, expect.stringContaining(DOUBT.code)]);
  await source.etcdctl(['put', 'during-the-repair', '1']);
  await syncer.until(({ lag }) => lag.entries > 0);
  const { code, status } = await setup.promote(['--accept-loss']);
  expect(code).toBe(0);
  expect(status.warnings).toContainEqual(DOUBT);
  expect(await destination.etcdctl(['get', 'during-the-repair'])).toContain('1');
});

test('a failover without the data directory names the doubt too', async () => {
  await using setup = await startDoubting();
  const { source, destination, syncer } = setup.pair;
  await expect.poll(() => destination.etcdctl(['get', '--prefix', '__etcd'])).toContain('"doubt"');
  await syncer.kill();
  await source.members[0]?.stop('SIGKILL');
  const flags = ['--standby-only', '--accept-loss', `--dest-endpoints=${destination.endpoints}`];
  await using promote = new Program(['promote', '--json', ...flags]);
  expect(reportOf(promote, await promote.exited()).warnings).toContainEqual(DOUBT);
});

test('a process with an empty directory repairs what its predecessor has kept', async () => {
  await using pair = await Pair.start(releases);
  const { source, destination, syncer } = pair;
  await source.etcdctl(['put', 'replicated', '1']);
  syncer.start();
  await syncer.until(isVerified);
  await syncer.kill('SIGTERM');
  rmSync(syncer.dataDir, { recursive: true });
  const [key = '', stored = ''] = (await destination.etcdctl(['get', '--prefix', '__etcd'])).split(
    '\n',
  );
  const doubted = JSON.stringify({
    ...JSON.parse(stored),
    doubt: 'an entry may have deleted data',
  });
  await destination.etcdctl(['put', 'kept', '1']);
  await destination.etcdctl(['put', key, doubted]);
  syncer.start(['--join']);
  await syncer.until(isRepaired);
  expect(await pair.settledDifferences()).toEqual([]);
});

test('a passive instance copies the repaired state', async () => {
  await using pair = await HaPair.start({ ...releases, main: await wrongBuild() });
  const [active, passive] = [await pair.startActive(), pair.at(1)];
  passive.start();
  await passive.until(isWarm);
  const copied = passive.untilLogged("installed a copy of the active instance's state");
  await sendRejectedPut(pair.source);
  await active.until(isRepaired);
  await copied;
  await passive.until(isWarm);
  await active.kill();
  await passive.until(status => isActive(status) && isVerified(status));
  expect(await pair.settledDifferences()).toEqual([]);
  expect(passive.output).not.toContain('STANDBY_DIFFERS');
});

test('the history leaves out the wrong results, and continues from the repair', async () => {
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
  await using plan = new Program([...undo, '--revisions=2'], {}, { main: await wrongBuild() });
  expect(await plan.exited(), plan.stderr).toBe(0);
  expect(plan.stderr).toContain('the self-check has found a wrong result');
  expect(plan.stdout).toContain('second-revision');
  await source.etcdctl(['put', 'later', '1']);
  const { header } = JSON.parse(await source.etcdctl(['get', 'later', '-w', 'json']));
  const out = join(syncer.dataDir, 'restored.db');
  const restore = ['restore', `--data-dir=${syncer.dataDir}`, `--revision=${header.revision}`];
  await expect.poll(() => outputOf([...restore, `--out=${out}`]).catch(String)).toContain(out);
  const keys = (await readAll(out)).rows.map(({ key }) => key);
  expect(keys).toContain('later');
  expect(keys).not.toContain('rejected');
});

test('a member that differs from its peers is reported, and not copied', async () => {
  await using pair = await Pair.start({ ...releases, sourceSize: 3 });
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.until(isVerified);
  await sendRejectedPut(source);
  await syncer.until(({ verdict }) => verdict?.code === 'STANDBY_SOURCE_DIVIDED');
  expect(await destination.etcdctl(['get', 'rejected'])).toContain('value of rejected');
  expect(syncer.output).not.toContain('STANDBY_DIFFERS');
});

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
