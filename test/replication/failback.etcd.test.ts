// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { FailbackResult } from '../../src/cli/failback/report.ts';
import type { MirrorFailbackPlan } from '../../src/status/switchover-status.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Program } from '../kit/program.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

// Use the newest release: etcd 3.4 does not accept a hash when a password is changed.
const release = (await releasesForLongSuites(1)).at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const programs = release;

type Report = FailbackResult & { readonly plan: MirrorFailbackPlan };

const PROMOTE = ['promote', '--leases-in-background', '--bump-limit=0'];

/** Starts a cluster with its own CA and root password. `as` returns the options to reach it. */
async function secureCluster(name: string, certs: CertificateFolder) {
  const authority = await Authority.create(`the CA of ${name}`);
  const ca = certs.write(`${name}-ca.crt`, authority.pem);
  const { cert, key } = await certs.issue(authority, name, { name });
  const files = [`cacert=${ca}`, `cert=${cert}`, `key=${key}`];
  const login = `root:secret-of-${name}`;
  const cluster = await EtcdCluster.start({
    programs,
    tls: { client: [`--trusted-ca-file=${ca}`, `--cert-file=${cert}`, `--key-file=${key}`] },
    ctlFlags: files.map(file => `--${file}`),
  });
  await cluster.etcdctl(['user', 'add', login]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  cluster.ctlFlags = [...cluster.ctlFlags, `--user=${login}`];
  const options = [`endpoints=${cluster.endpoints}`, `user=${login}`, ...files];
  return Object.assign(cluster, { as: (side: string) => options.map(each => `--${side}-${each}`) });
}

/** Runs a command on the host of `syncer`. */
async function command(syncer: Syncer, args: readonly string[], exitCode = 0): Promise<Program> {
  const program = new Program([
    ...args,
    `--data-dir=${syncer.dataDir}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--http-listen=${syncer.httpAddress}`,
  ]);
  const code = await program.exited();
  const output = program.stdout + program.stderr;
  expect(code, output).toBe(exitCode);
  expect(output).not.toContain('secret-of');
  return program;
}

async function failBack(syncer: Syncer, options: readonly string[], exitCode = 0) {
  const { stdout } = await command(syncer, ['failback', '--yes', '--json', ...options], exitCode);
  return JSON.parse(stdout) as Report;
}

function savedKeys({ saved }: Report): readonly string[] {
  const lines = readFileSync(join(saved?.folder ?? '', 'changes.jsonl'), 'utf8').split('\n');
  return lines.filter(line => line !== '').map(line => JSON.parse(line).key);
}

async function keysOf(cluster: EtcdCluster): Promise<readonly string[]> {
  const keys = (await cluster.etcdctl(['get', '--prefix', '', '--keys-only'])).split('\n');
  return keys.filter(key => key !== '' && !key.startsWith('__etcd_syncer__/'));
}

async function untilKeys(cluster: EtcdCluster, keys: readonly string[]): Promise<void> {
  await until(async () => `${await keysOf(cluster)}` === `${keys}`, `the keys ${keys}`);
}

nightlyTest('drill')(
  'reverses a raft mirror with TLS and auth after a failover, and again after the next promotion',
  async () => {
    using certs = new CertificateFolder();
    await using a = await secureCluster('a', certs);
    await using b = await secureCluster('b', certs);
    await using syncer = await Syncer.create([]);
    const forward = [...a.as('source'), ...b.as('dest'), '--join'];
    const [, lease = ''] = (await a.etcdctl(['lease', 'grant', '400'])).split(' ');
    await a.etcdctl(['put', 'leased', 'a', `--lease=${lease}`]);
    await a.etcdctl(['user', 'add', 'alice:old']);
    syncer.start(forward);
    await syncer.caughtUp();
    expect((await failBack(syncer, forward, 3)).plan.blockers[0]).toContain(
      'has not been promoted',
    );

    await syncer.kill();
    await a.etcdctl(['put', 'lost', 'a']);
    await a.etcdctl(['user', 'add', 'bob:pw']);
    await a.members[0]?.stop('SIGKILL');
    syncer.start(forward);
    await syncer.until(({ phase }) => phase === 'seating');
    await command(syncer, [...PROMOTE, '--accept-loss', ...forward]);
    await syncer.kill();
    await b.etcdctl(['put', 'new', 'b']);
    await b.etcdctl(['user', 'delete', 'alice']);
    await b.etcdctl(['user', 'add', 'alice:new']);
    a.members[0]?.start();
    await a.ready();

    // Nothing changes without confirmation.
    const unconfirmed = await command(syncer, ['failback', ...forward], 2);
    expect(unconfirmed.stdout).toContain('deleted at the old primary: bob');
    const { outcome, plan } = await failBack(syncer, [...forward, '--dry-run']);
    expect(outcome).toBe('ready');
    expect(await a.etcdctl(['member', 'list'])).toContain(`${plan.stale_learners[0]},`);

    const first = await failBack(syncer, forward);
    expect(savedKeys(first)).toEqual(['lost']);
    expect(await a.etcdctl(['member', 'list'])).not.toContain(`${plan.stale_learners[0]},`);

    // A late write holds up replication until it is saved too.
    const reverse = [...b.as('source'), ...a.as('dest'), '--join'];
    await a.etcdctl(['put', 'late', 'a']);
    syncer.start(reverse);
    await syncer.untilLogged('FAILBACK_UNSAVED_WRITES');
    expect(savedKeys(await failBack(syncer, reverse))).toEqual(['lost', 'late']);
    await syncer.caughtUp();
    expect(await keysOf(a)).toEqual(['leased', 'new']);
    expect(await a.etcdctl(['lease', 'timetolive', lease])).toContain('TTL(600s)');
    expect(await a.etcdctl(['get', '--prefix', '__etcd_syncer__/'])).not.toContain(
      'saved_revision',
    );
    await expect(a.etcdctl(['get', 'x', '--user=alice:new'])).rejects.toThrow(/permission denied/);
    expect(await a.etcdctl(['user', 'list'])).not.toContain('bob');
    await command(syncer, ['check', ...reverse]);

    await using oldInstance = await Syncer.create([...forward, '--on-nonempty=prune']);
    oldInstance.start();
    expect(await oldInstance.exited()).toBe(3);
    expect(oldInstance.output).toContain('DEST_PROMOTED');

    // Both clusters now have a promotion record, and only the later one counts.
    await command(syncer, [...PROMOTE, ...reverse]);
    await a.etcdctl(['put', 'back', 'a']);
    // Either order of the options describes the pair, and the running service turns by itself.
    const { plan: again } = await failBack(syncer, [...forward, '--dry-run']);
    expect(again.old_source.cluster_id).toBe(plan.promoted.cluster_id);
    const second = await failBack(syncer, reverse);
    expect([second.reversed, savedKeys(second)]).toEqual([true, []]);
    expect(await keysOf(b)).toEqual(['back', 'leased', 'new']);
    await syncer.kill('SIGTERM');
    syncer.start(forward);
    await syncer.caughtUp();
    await untilKeys(b, ['back', 'leased', 'new']);
    expect(savedKeys(first)).toEqual(['lost']);
  },
  300_000,
);
