// @module-tag ci

import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readdirSync, rmSync, utimesSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { HeldAuthFiles } from '../../src/mirror/writer/auth/held-auth.ts';
import { availableReleases } from '../kit/binaries.ts';
import { forEachKey } from '../kit/bulk.ts';
import { HaPair } from '../kit/ha-pair.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { PromotePair, reportOf } from '../kit/promote-pair.ts';
import { until } from '../kit/until.ts';

const releases = await availableReleases();
const [release] = releases;
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

const common = { source: release, destination: release };
/** etcd 3.4 does not accept password hashes. */
const newer = releases.find(({ line }) => line !== '3.4') ?? release;

// These tests run concurrently because they mostly wait, for leases to expire or for the source to
// respond.
describe.concurrent('promote', () => {
  test("a switchover by the running instance loses nothing, removes the learner and restores the leases' TTLs", async ({
    onTestFinished,
  }) => {
    await using setup = await PromotePair.start(common);
    const { source, destination, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    const owner = new Etcd3({ hosts: source.endpoints });
    await owner.leaseClient.leaseGrant({ ID: '71', TTL: 10 });
    await owner.leaseClient.leaseGrant({ ID: '72', TTL: 10 });
    const keepalives = await owner.leaseClient.leaseKeepAlive();
    const keepaliveTimer = setInterval(
      () => ['71', '72'].map(ID => keepalives.write({ ID })),
      1_000,
    );
    await owner.put('alive').value('v').lease('71');
    await owner.put('dead').value('v').lease('72');
    for (let i = 0; i < 50; i += 1) await owner.put(`key/${i}`).value(`v${i}`);
    const dry = await setup.promote(['--dry-run']);
    expect(dry).toMatchObject({
      code: 0,
      status: { ready: true, dry_run: true, source_answers: true },
    });
    const wrongDestination = `--dest-endpoints=${source.endpoints.join(',')}`;
    await using other = new Program([
      'promote',
      `--http-listen=${syncer.httpAddress}`,
      wrongDestination,
    ]);
    expect(await other.exited()).toBe(2);
    expect(other.stderr).toContain('but --dest-endpoints is cluster');
    expect((await syncer.status()).phase).toBe('replicating');

    const program = setup.startPromote([]);
    await syncer.until(({ promotion }) => promotion?.step === 'settling leases', 60_000);
    expect((await syncer.status()).phase).toBe('promoted');
    clearInterval(keepaliveTimer);
    keepalives.cancel();
    owner.close();
    const client = new Etcd3({ hosts: destination.endpoints });
    const moved = await client.leaseClient.leaseKeepAlive();
    const refreshing = setInterval(() => moved.write({ ID: '71' }), 500);
    onTestFinished(() => clearInterval(refreshing));
    expect(await program.exited()).toBe(0);
    const status = reportOf(program, 0);
    expect(status).toMatchObject({
      step: 'done',
      complete: true,
      unapplied: 0,
      leases: { watched: 2, alive: 1, revoked: 1, gone: 0, unknown: 0 },
    });
    expect(await client.get('alive').string()).toBe('v');
    expect(await client.get('dead').string()).toBeNull();
    expect(await client.getAll().prefix('key/').count()).toBe(50);
    expect((await client.leaseClient.leaseLeases()).leases.map(({ ID }) => ID)).toEqual(['71']);
    clearInterval(refreshing);
    moved.cancel();
    client.close();
    expect(await source.etcdctl(['member', 'list'])).not.toContain(syncer.peerUrl);
    // Later writes at the source must not be replicated.
    await source.etcdctl(['put', 'key/late', 'late']);
    expect(await syncer.kill('SIGTERM')).toBe(0);
    syncer.start();
    expect(await syncer.exited()).toBe(3);
    expect(syncer.output).toContain('DEST_PROMOTED');
    expect(await destination.etcdctl(['get', 'key/late'])).toBe('');
  });

  test('reports writes that arrive until the learner is removed, without source endpoints and on a second run', async () => {
    await using setup = await PromotePair.start(common);
    const { source, syncer } = setup.pair;
    const peers = source.members.map(({ peerUrl }) => peerUrl).join(',');
    syncer.start(['--source-endpoints=', `--source-peers=${peers}`]);
    await syncer.caughtUp();
    const client = new Etcd3({ hosts: source.endpoints });
    // No client writes during the check. Measuring such a large bump first gives the writes time to
    // start.
    const program = setup.startPromote(['--bump-revision=10000', '--bump-limit=600']);
    const earlySteps = [undefined, 'asking the source', 'draining'];
    await syncer.until(({ promotion }) => !earlySteps.includes(promotion?.step), 60_000);
    const isOpen = syncer.until(({ promotion }) => promotion?.complete !== undefined, 180_000);
    let isWritten = true;
    const ended = isOpen.finally(() => {
      isWritten = false;
    });
    while (isWritten) await client.put('late').value('v');
    await ended;
    client.close();
    expect(await program.exited()).toBe(0);
    const status = reportOf(program, 0);
    expect(status).toMatchObject({ step: 'done', complete: false });
    expect(status.seat).toContain('was removed');
    expect(status.warnings.map(({ text }) => text).join()).toContain('more writes');
    await syncer.kill('SIGTERM');
    expect((await setup.promote()).status).toMatchObject({ step: 'done', complete: false });
  });

  test('the learner removes itself, and nothing is lost, if the source user may not remove members', async () => {
    const syncerArgs = ['--source-user=ann:secret'];
    await using setup = await PromotePair.start({ ...common, syncerArgs });
    const { source, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    for (const args of ['add root:old', 'add ann:secret', 'grant-role root root']) {
      await source.etcdctl(['user', ...args.split(' ')]);
    }
    await source.etcdctl(['auth', 'enable']);
    const { status } = await setup.promote();
    expect(syncer.output).toContain('SOURCE_PERMISSION');
    expect(status).toMatchObject({ step: 'done', complete: true });
    expect(status.seat).toContain('was removed');
  });

  test('applies the held auth changes that have become possible', async () => {
    const syncerArgs = ['--source-user=root:old', '--dest-user=syncer:ours'];
    await using setup = await PromotePair.start({ source: newer, destination: newer, syncerArgs });
    const { source, destination, syncer } = setup.pair;
    await destination.etcdctl(['user', 'add', 'syncer:ours']);
    syncer.start();
    await syncer.caughtUp();
    for (const args of ['user add root:old', 'user grant-role root root', 'auth enable']) {
      await source.etcdctl(args.split(' '));
    }
    // Enabling auth would have locked etcd-syncer out.
    await syncer.until(({ auth_held }) => auth_held.some(({ subject }) => subject === 'auth'));
    await destination.etcdctl(['user', 'grant-role', 'syncer', 'root']);
    const { code, status } = await setup.promote();
    expect({ code, status }).toMatchObject({ code: 0, status: { step: 'done' } });
    expect(status.warnings.filter(issue => issue.code !== undefined)).toEqual([]);
    await expect(destination.etcdctl(['get', 'key'])).rejects.toThrow('user name is empty');
    await destination.etcdctl(['put', 'key', 'v', '--user=root:old']);
  });

  test.for([false, true])(
    'a service without data refuses a failover, and keeps running (--ha: %s)',
    async ha => {
      await using setup = await PromotePair.start(common);
      const { source, syncer } = setup.pair;
      await source.members[0]?.stop('SIGKILL');
      syncer.start(ha ? ['--ha', '--join', `--source-endpoints=${source.endpoints}`] : []);
      await syncer.untilLogged('could not identify the primary');
      const error = { code: 'DATA_DIR', message: expect.stringContaining('--standby-only') };
      expect(await setup.promote(['--accept-loss'])).toMatchObject({
        code: 3,
        status: { step: 'refused', error },
      });
      source.members[0]?.start();
      await syncer.caughtUp();
    },
  );

  test("a promotion on another host does not take over the running instance's learner", async ({
    onTestFinished,
  }) => {
    await using setup = await PromotePair.start(common);
    const { source, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    await source.etcdctl(['put', 'key', 'v']);
    expect(await setup.pair.settledDifferences()).toEqual([]);
    const dataDir = `${syncer.dataDir}-elsewhere`;
    onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
    await using program = setup.startPromote([
      `--data-dir=${dataDir}`,
      `--http-listen=127.0.0.1:${await freePort()}`,
    ]);
    expect(await program.exited(), program.stdout).toBe(3);
    expect(program.stderr).toContain('DATA_DIR');
    expect(program.stderr).not.toContain('joined the primary as a learner');
    await source.etcdctl(['put', 'key', 'later']);
    expect(await setup.pair.settledDifferences()).toEqual([]);
    expect((await syncer.status()).phase).toBe('replicating');
  });

  test('a failover from the data directory alone requires --accept-loss, and reports the loss', async () => {
    await using setup = await PromotePair.start(common);
    const { source, destination, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    for (let i = 0; i < 50; i += 1) await source.etcdctl(['put', `key/${i}`, `v${i}`]);
    await syncer.kill('SIGKILL');
    await source.members[0]?.stop('SIGKILL');
    const dry = await setup.promote(['--dry-run']);
    expect(dry.code).toBe(3);
    expect(dry.status.hindrances.map(({ code }) => code)).toEqual(['PROMOTE_SOURCE_SILENT']);
    const done = await setup.promote(['--accept-loss']);
    expect(done).toMatchObject({ code: 0, status: { step: 'done', complete: false } });
    expect(done.status.seat).toContain('etcdctl member remove');
    const client = new Etcd3({ hosts: destination.endpoints });
    const count = await client.getAll().prefix('key/').count();
    client.close();
    // The destination matches the source at the reported revision.
    source.members[0]?.start();
    await source.ready();
    const from = new Etcd3({ hosts: source.endpoints });
    expect(await from.getAll().prefix('key/').revision(done.status.revision).count()).toBe(count);
    from.close();
    // A second promotion has nothing to do, and replication does not restart.
    expect(await setup.promote([])).toMatchObject({ code: 0, status: { step: 'done' } });
    syncer.start();
    await until(async () => !syncer.isRunning, 'etcd-syncer to exit');
    expect(syncer.output).toContain('DEST_PROMOTED');
  });

  nightlyTest('further-case')(
    'a failover from a frozen source warns about locks, and leaves the learner to the operator',
    async () => {
      await using setup = await PromotePair.start(common);
      const { source, syncer } = setup.pair;
      const post = (path: string, body: object) =>
        fetch(`${source.endpoints[0]}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) });
      await post('lease/grant', { ID: 0xabc, TTL: 3_600 });
      await post('lock/lock', { name: btoa('jobs'), lease: 0xabc });
      syncer.start();
      await syncer.caughtUp();
      const locks = expect.objectContaining({
        kind: 'locks',
        clients: expect.stringContaining('jobs/'),
      });
      expect((await setup.promote(['--dry-run'])).status.restarts).toContainEqual(locks);
      source.members[0]?.signal('SIGSTOP');
      const { status } = await setup.promote(['--accept-loss']);
      await source.members[0]?.stop('SIGKILL');
      expect(status).toMatchObject({ step: 'done', source_answers: false, complete: false });
      expect(status.restarts).toContainEqual(locks);
      expect(status.warnings).toContainEqual(
        expect.objectContaining({ kind: 'locks', text: expect.stringContaining('jobs') }),
      );
      expect(status.seat).toContain('etcdctl member remove');
    },
  );

  test('a failover from a recreated source is reported as incomplete', async () => {
    await using setup = await PromotePair.start(common);
    const { source, syncer } = setup.pair;
    const [member] = source.members;
    if (member === undefined) throw new Error('no member');
    syncer.start();
    await syncer.caughtUp();
    await source.etcdctl(['put', 'key', 'v']);
    expect(await setup.pair.settledDifferences()).toEqual([]);
    await syncer.kill('SIGKILL');
    await member.stop('SIGKILL');
    rmSync(member.dataDir, { recursive: true });
    member.start();
    await source.ready();
    expect(await setup.promote(['--accept-loss'])).toMatchObject({
      code: 0,
      status: { step: 'done', complete: false },
    });
  });

  test('a data directory that is slow to open does not make a live source look dead', async () => {
    await using setup = await PromotePair.start(common);
    const { source, destination, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    expect(await syncer.kill('SIGTERM')).toBe(0);
    await source.etcdctl(['put', 'late', 'v']);
    const file = join(syncer.dataDir, 'settled-readings.json');
    execFileSync('mkfifo', [file]);
    const program = setup.startPromote(['--accept-loss']);
    // Longer than the timeout for the source.
    await sleep(8_000);
    const pipe = openSync(file, 'w');
    rmSync(file);
    writeSync(pipe, '[]');
    closeSync(pipe);
    const status = reportOf(program, await program.exited());
    expect(status).toMatchObject({ step: 'done', complete: true });
    expect(await destination.etcdctl(['get', 'late', '--print-value-only'])).toBe('v\n');
  });

  test("opening the data directory does not reset the duration of the source's silence", async () => {
    await using setup = await PromotePair.start(common);
    const { source, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill('SIGKILL');
    await source.members[0]?.stop('SIGKILL');
    // Backdate all files by an hour.
    const then = new Date(Date.now() - 3_600_000);
    for (const file of readdirSync(syncer.dataDir, { recursive: true, encoding: 'utf8' })) {
      utimesSync(join(syncer.dataDir, file), then, then);
    }
    for (let i = 0; i < 2; i += 1) {
      const { status } = await setup.promote(['--dry-run']);
      expect(status.source_silent_seconds).toBeGreaterThan(3_500);
    }
  });

  test('is refused if the source dies during the drain, and --accept-loss promotes what has arrived', async () => {
    await using setup = await PromotePair.start({ ...common, syncerArgs: ['--log-max-size=2MiB'] });
    const { source, destination, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    await destination.members[0]?.stop('SIGKILL');
    const client = new Etcd3({ hosts: source.endpoints });
    const value = Buffer.alloc(512 * 1024, 'v');
    for (let i = 0; i < 9; i += 1) await client.put(`key/${i}`).value(value);
    client.close();
    // The remaining entries are only at the source.
    await syncer.until(({ last_errors }) => last_errors.some(({ code }) => code === 'LOG_FULL'));
    const planned = setup.startPromote();
    await syncer.until(({ promotion }) => promotion?.step === 'draining');
    await source.members[0]?.stop('SIGKILL');
    destination.members[0]?.start();
    await destination.ready();
    const code = await planned.exited();
    expect({ code, status: reportOf(planned, code) }).toMatchObject({
      code: 3,
      status: { step: 'refused', hindrances: [{ code: 'PROMOTE_SOURCE_SILENT' }] },
    });
    expect(await setup.promote(['--accept-loss'])).toMatchObject({
      code: 0,
      status: { step: 'done', complete: false },
    });
    expect(await destination.etcdctl(['get', 'key/0', '--keys-only'])).toContain('key/0');
  });

  test('a promotion that is cancelled while the destination is down does not run when it is back', async () => {
    await using setup = await PromotePair.start(common);
    const { source, destination, syncer } = setup.pair;
    syncer.start();
    await syncer.caughtUp();
    await destination.members[0]?.stop('SIGKILL');

    await syncer.until(status => status.source.leader !== '0');
    const program = setup.startPromote(['--accept-loss']);
    // Otherwise the request without --accept-loss could arrive first, and wait.
    await syncer.until(({ promotion }) => promotion !== undefined);
    // A later request joins a running promotion only if it has the same options.
    await until(async () => {
      const withoutLoss = setup.startPromote();
      await withoutLoss.exited();
      return /PROMOTE_UNDER_WAY.* promote --accept-loss$/m.test(withoutLoss.stderr);
    }, 'the promotion to be in progress');
    const code = await program.kill('SIGINT');
    expect({ code, status: reportOf(program, code) }).toMatchObject({
      code: 3,
      status: { step: 'refused', error: { code: 'PROMOTE_CALLED_OFF' } },
    });
    destination.members[0]?.start();
    await destination.ready();
    await source.etcdctl(['put', 'late', 'v']);
    const late = ['get', 'late', '--print-value-only'];
    await until(async () => (await destination.etcdctl(late)) === 'v\n', 'replication to resume');
    expect((await syncer.status()).phase).toBe('replicating');
  });

  test('after a kill before the promotion completes, a dry run changes nothing and the same command finishes it', async () => {
    await using setup = await PromotePair.start(common);
    const { source, destination, syncer } = setup.pair;
    await source.etcdctl(['lease', 'grant', '25']);
    syncer.start();
    await syncer.caughtUp();
    // A lease that keeps its raised TTL gets no keepalives for two seconds before clients may
    // switch.
    const first = setup.startPromote(['--lease-limit=0']);
    await syncer.until(({ promotion }) => promotion?.step === 'ending our keepalives');
    await syncer.kill('SIGKILL');
    await first.exited();
    const mark = ['get', '__etcd_syncer__/', '--prefix', '--print-value-only'];
    const before = await destination.etcdctl(mark);
    expect(before).toContain('promoted');
    const dry = await setup.promote(['--dry-run']);
    expect(dry).toMatchObject({ code: 0, status: { step: 'done', dry_run: true, ready: true } });
    expect(await destination.etcdctl(mark)).toBe(before);
    await using second = setup.startPromote();
    expect(reportOf(second, await second.exited())).toMatchObject({
      complete: true,
      step: 'done',
    });
    // --lease-limit=0 still applies to the resumed promotion.
    expect(second.stderr).not.toContain('restored the original TTLs of leases');
  });

  test.each(['raft', 'watch'])(
    'a resumed promotion raises the revision above the writes that the source received since the kill (%s)',
    async kind => {
      await using setup = await PromotePair.start({ ...common, isWatched: kind === 'watch' });
      const { source, syncer } = setup.pair;
      await source.etcdctl(['lease', 'grant', '25']);
      syncer.start();
      await syncer.caughtUp();
      const first = setup.startPromote([`--source=${kind}`, '--bump-revision', '--lease-limit=0']);
      await syncer.until(({ promotion }) => promotion?.step === 'ending our keepalives');
      await syncer.kill('SIGKILL');
      await first.exited();
      // A large fill would block this process, and delay a concurrent test's kill.
      await forEachKey({ endpoints: source.endpoints, from: 0, to: 300 }, (client, i) =>
        client.put(`late/${i}`).value('v').exec(),
      );
      const { status } = await setup.promote([`--source=${kind}`]);
      expect(status).toMatchObject({ step: 'done', complete: false });
      expect(status.destination_revision).toBeGreaterThan(status.revision + 300);
    },
  );

  test('with --ha the active instance promotes, and the others exit without adding a learner', async () => {
    await using haPair = await HaPair.start(common);
    const { source, destination } = haPair;
    const active = await haPair.startActive(0);
    const passive = haPair.at(1);
    passive.start();
    await passive.until(({ ha }) => ha?.role === 'standby');
    await source.etcdctl(['put', 'key', 'v']);
    // Through the admin socket, without a token.
    const atPassive = async (...args: string[]): Promise<Program> => {
      const program = new Program([...args, `--data-dir=${passive.dataDir}`]);
      expect(await program.exited(), program.stdout + program.stderr).toBe(0);
      return program;
    };
    const held = new HeldAuthFiles(`${active.dataDir}/auth-held`);
    held.hold({ code: 'AUTH_HELD', subject: 'alice', what: 'a change' });
    await atPassive('auth', 'settle', 'alice');
    expect(held.items).toEqual([]);
    await destination.etcdctl(['put', 'key', 'wrong']);
    const clusters = [
      `--source-endpoints=${source.endpoints}`,
      `--dest-endpoints=${destination.endpoints}`,
    ];
    await atPassive('check', '--repair', '--yes', ...clusters);
    const promoted = await atPassive('promote', '--fence-command=true', '--json');
    expect(reportOf(promoted, 0)).toMatchObject({ complete: true });
    expect(await destination.etcdctl(['get', 'key', '--print-value-only'])).toBe('v\n');
    expect(await passive.exited()).toBe(3);
    expect(passive.output).toContain('DEST_PROMOTED');
    expect(await active.kill('SIGTERM')).toBe(0);
    passive.start();
    expect(await passive.exited()).toBe(3);
    expect(await haPair.learners()).toEqual([]);
  });
});
