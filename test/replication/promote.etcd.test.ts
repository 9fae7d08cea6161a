// @module-tag ci

import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { HeldAuthFiles } from '../../src/mirror/writer/auth/held-auth.ts';
import { availableReleases } from '../kit/binaries.ts';
import { HaPair } from '../kit/ha-pair.ts';
import { nightlyTest } from '../kit/nightly.ts';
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
    const reached = await syncer.until(
      ({ promotion }) => promotion?.step === 'settling leases',
      60_000,
    );
    expect(reached.phase).toBe('promoted');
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

  nightlyTest('variant')(
    'a failover from the data directory alone requires --accept-loss, and reports the loss',
    async () => {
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
    },
  );

  test('the learner removes itself, and nothing is lost, if the source user may not remove members', async () => {
    const syncerArgs = ['--source-user=ann:secret', '--auth=skip'];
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
    await syncer.until(({ auth_held }) =>
      auth_held.some(({ subject }) => subject === 'auth:enable'),
    );
    await using settle = new Program([
      'auth',
      'settle',
      'auth:enable',
      `--data-dir=${syncer.dataDir}`,
    ]);
    expect(await settle.exited()).toBe(0);
    await destination.etcdctl(['user', 'grant-role', 'syncer', 'root']);
    const { code, status } = await setup.promote();
    expect({ code, status }).toMatchObject({ code: 0, status: { step: 'done' } });
    expect(status.warnings.filter(issue => issue.code !== undefined)).toEqual([]);
    await expect(destination.etcdctl(['get', 'key'])).rejects.toThrow('user name is empty');
    await destination.etcdctl(['put', 'key', 'v', '--user=root:old']);
  });

  nightlyTest('variant')(
    'with --ha the active instance promotes, and the others exit without adding a learner',
    async () => {
      await using haPair = await HaPair.start(common);
      const { source, destination } = haPair;
      const active = await haPair.startActive(0);
      const passive = haPair.at(1);
      passive.start();
      await passive.until(({ ha }) => ha?.role === 'passive');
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
    },
  );
});
