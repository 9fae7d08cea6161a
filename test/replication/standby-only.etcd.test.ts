// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { HaPair } from '../kit/ha-pair.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { type Promoted, reportOf } from '../kit/promote-pair.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.5');
const common = { source: programs, destination: programs };
const SERVED = { code: 3, status: { error: { code: 'PROMOTE_STANDBY_SERVED' } } };
const PROMOTED = { code: 0, status: { step: 'done', complete: false } };

function start({ endpoints }: EtcdCluster, ...args: string[]): Program {
  return new Program([
    'promote',
    '--accept-loss',
    '--standby-only',
    `--dest-endpoints=${endpoints}`,
    ...args,
  ]);
}

async function promote(destination: EtcdCluster, ...args: string[]): Promise<Promoted> {
  const program = start(destination, '--json', ...args);
  const code = await program.exited();
  return { code, status: reportOf(program, code) };
}

async function read(
  cluster: EtcdCluster,
  key: string,
): Promise<{ mod_revision: number; lease?: number }> {
  return JSON.parse(await cluster.etcdctl(['get', key, '-w', 'json'])).kvs[0];
}

/** Includes the cluster's revision, so that any write shows. */
function dump(cluster: EtcdCluster): Promise<string> {
  return cluster.etcdctl(['get', '', '--prefix', '-w', 'json']);
}

test('an idle instance prevents the promotion; a frozen one does not, and later changes nothing', async () => {
  await using pair = await Pair.start(common);
  const { source, destination, syncer } = pair;
  syncer.start();
  await syncer.caughtUp();
  const [, lease = ''] = (await source.etcdctl(['lease', 'grant', '900'])).split(' ');
  await source.etcdctl(['put', 'key', 'v', `--lease=${lease}`]);
  const [, session = ''] = (await source.etcdctl(['lease', 'grant', '900'])).split(' ');
  await source.etcdctl(['put', `lock/${session.replace(/^0+/, '')}`, 'v', `--lease=${session}`]);
  expect(await pair.settledDifferences()).toEqual([]);
  expect(await promote(destination, '--fence-command=false')).toMatchObject(SERVED);

  syncer.signal('SIGSTOP');
  const unfenced = start(destination, '--fence-command=false');
  expect(await unfenced.exited()).toBe(3);
  expect(unfenced.stderr).toContain('PROMOTE_FENCE_FAILED');
  expect(await destination.etcdctl(['get', '__', '--prefix'])).not.toContain('promoted');

  // Of two concurrent commands, the one that has the lock stalls, and the other takes over.
  await using first = start(destination, '--json');
  await using second = start(destination, '--json');
  const hasLock = ({ stderr }: Program): boolean => /raising the revision|"done"/.test(stderr);
  await until(() => [first, second].some(hasLock), 'a command with the lock');
  const [stalled, other] = hasLock(first) ? [first, second] : [second, first];
  if (stalled.isRunning) process.kill(stalled.pid, 'SIGSTOP');
  expect(await other.exited(), other.stdout).toBe(0);
  expect(await stalled.kill('SIGCONT'), stalled.stdout).toBe(0);
  expect((await read(destination, 'key')).mod_revision).toBeGreaterThan(1_002);
  expect(await destination.etcdctl(['lease', 'timetolive', lease, '--keys'])).toContain('[key]');
  await expect(destination.etcdctl(['get', 'key', '--rev=1000'])).rejects.toThrow('compacted');

  const promoted = await dump(destination);
  syncer.signal('SIGCONT');
  expect(await syncer.exited()).toBe(3);
  await source.etcdctl(['put', 'key', 'late']);
  syncer.start(['--after-promote']);
  await syncer.until(({ promotion }) => promotion?.step === 'done');
  expect(await promote(destination)).toMatchObject({ code: 0, status: { promoted_before: true } });
  expect(await dump(destination)).toBe(promoted);
});

test('under --ha, a killed promotion locks the instances out, and is resumed', async () => {
  await using pair = await HaPair.start({ ...common, count: 1, syncerArgs: ['--after-promote'] });
  const { source, destination } = pair;
  const syncer = await pair.startActive();
  await source.members[0]?.stop('SIGKILL');
  await syncer.kill();
  syncer.start();
  await syncer.until(({ ha }) => ha?.role === 'writer');
  expect(await promote(destination, '--dry-run')).toMatchObject(SERVED);

  await syncer.kill();
  await using killed = start(destination, '--bump-revision=20000', '--bump-limit=3600');
  await until(() => killed.stderr.includes('raising the revision'), 'the promotion record');
  await killed.kill();
  syncer.start();
  expect(await syncer.exited()).toBe(3);
  expect(syncer.output).toContain('unfinished `promote --standby-only`');
  const resumed = await promote(destination);
  expect(resumed).toMatchObject(PROMOTED);
  expect(resumed.status.destination_revision).toBeGreaterThan(20_000);
});

test("a watch source with a prefix is promoted without touching other writers' keys", async () => {
  const destination = await binariesFor('3.6');
  await using pair = await Pair.start({
    ...common,
    destination,
    isWatched: true,
    syncerArgs: ['--prefix=a/'],
  });
  await pair.source.etcdctl(['put', 'a/key', 'v']);
  await pair.destination.etcdctl(['put', 'b/key', 'v']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  expect(await promote(pair.destination)).toMatchObject(SERVED);
  await pair.syncer.kill();
  const dryRun = start(pair.destination, '--dry-run');
  expect(await dryRun.exited()).toBe(0);
  expect(dryRun.stdout).toContain('its keys are not rewritten');
  expect(await promote(pair.destination, '--prefix=a/')).toMatchObject(PROMOTED);
  expect((await read(pair.destination, 'a/key')).mod_revision).toBeGreaterThan(1_000);
  expect((await read(pair.destination, 'b/key')).mod_revision).toBe(2);
});

test('with TLS and auth, one of several sources is chosen, and an incomplete copy needs consent', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const ca = certs.write('ca.crt', authority.pem);
  const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
  await using destination = await EtcdCluster.start({
    programs: await binariesFor('3.7'),
    tls: { client: [`--cert-file=${cert}`, `--key-file=${key}`] },
    ctlFlags: [`--cacert=${ca}`],
  });
  const put = (key: string, value: object) =>
    destination.etcdctl(['put', `__etcd_syncer__/${key}`, JSON.stringify(value)]);
  const position = { index: 9, term: 1, revision: 5, writer: 'w1' };
  await put('a', { format: 4, cluster_id: 'a', source: 'zookeeper', ...position, parts_done: 1 });
  await put('b', { damaged: true });
  // An ordinary promotion that died while a key was detached from its lease.
  const promoted = {
    at_ms: 1,
    complete: false,
    highest_revision: 7,
    lease_grace: 0,
    leases_settled: false,
  };
  await put('c', { format: 2, cluster_id: 'c', ...position, promoted });
  await put('c/unbound/7', { format: 1, leases: [{ id: '7', ttl: 900, keys: [btoa('key')] }] });
  await destination.etcdctl(['put', 'key', 'v']);
  await destination.etcdctl(['user', 'add', 'root:secret']);
  await destination.etcdctl(['auth', 'enable']);
  destination.ctlFlags = [...destination.ctlFlags, '--user=root:secret'];
  const access = [
    `--dest-cacert=${ca}`,
    '--dest-user=root',
    `--dest-password-file=${certs.write('password', 'secret')}`,
  ];
  const promoteOne = (id: string, ...args: string[]) =>
    promote(destination, ...access, `--cluster-id=${id}`, ...args);

  const ambiguous = start(destination, ...access);
  expect(await ambiguous.exited()).toBe(2);
  expect(ambiguous.stderr).toContain('--cluster-id=b');
  const refused = { code: 3, status: { error: { code: 'PROMOTE_INCONSISTENT' } } };
  expect(await Promise.all(['a', 'b', 'c'].map(id => promoteOne(id)))).toMatchObject([
    refused,
    refused,
    PROMOTED,
  ]);
  expect((await read(destination, 'key')).lease).toBe(7);
  const accepted = await Promise.all(['a', 'b'].map(id => promoteOne(id, '--accept-incomplete')));
  expect(accepted).toMatchObject([PROMOTED, PROMOTED]);
});
