// @module-tag ci
// @module-tag data-safety

import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { fail, run, succeed } from '../../history/commands.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { Syncer } from '../../kit/syncer.ts';
import { BUMP, backUp, restoredWith } from '../../replication/recoveries.ts';
import { type Ctl, ctlOf, dataOf, headerOf, undo, write } from './clusters.ts';

/* A is the first primary, and B is promoted. */

const programs = await binariesFor('3.6');
const LOGIN = 'root:a-secret';

const BINARY = 'bin\0\xff';
const PUT_BACK = {
  [BINARY]: 'lost',
  created: 'lost',
  updated: 'lost',
  both: 'new',
  counter: '2',
  returned: 'old',
};

interface Scene {
  readonly a: EtcdCluster;
  readonly b: Ctl;
  /** Of the keys at B. At A, it is /app/. */
  readonly prefix: string;
  readonly syncer: Syncer;
  readonly config: string;
}

/** Gives a cluster its own CA. */
async function tlsOf(name: string, certs: CertificateFolder) {
  const authority = await Authority.create(`the CA of ${name}`);
  const cacert = certs.write(`${name}-ca.crt`, authority.pem);
  const { cert, key } = await certs.issue(authority, name, { name });
  const flags = (prefix: string) =>
    Object.entries({ cacert, cert, key }).map(([flag, file]) => `--${prefix}${flag}=${file}`);
  const client = [`--trusted-ca-file=${cacert}`, `--cert-file=${cert}`, `--key-file=${key}`];
  return { tls: { client }, ctlFlags: flags(''), flags };
}

async function enableAuth(cluster: EtcdCluster): Promise<void> {
  await cluster.etcdctl(['user', 'add', LOGIN]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  cluster.ctlFlags = [...cluster.ctlFlags, `--user=${LOGIN}`];
}

function configOf(syncer: Syncer, certs: CertificateFolder, flags: readonly string[]): string {
  const own = [`--data-dir=${syncer.dataDir}`, `--http-listen=${syncer.httpAddress}`];
  const options = [...own, ...syncer.peerFlags, ...flags].map(flag => {
    const [name, value = true] = flag.slice(2).split('=');
    return [name, value];
  });
  return `--config=${certs.write('config.yaml', JSON.stringify(Object.fromEntries(options)))}`;
}

/** Loses writes in a failover, lets B's clients write, and returns the failback's report. */
async function failOverAndBack(scene: Scene, ...promoteFlags: string[]): Promise<string> {
  const { a, b, prefix, syncer, config } = scene;
  const at = (ctl: Ctl, under: string, ...changes: string[]) =>
    write(ctl, ...changes.map(change => under + change));
  const known = ['updated', 'deleted', 'both', 'counter', 'removed', 'returned'];
  await at(ctlOf(a), '/app/', ...known.map(key => `${key}=old`));
  syncer.start([config, '--after-promote']);
  await syncer.caughtUp();
  await a.members[0]?.stop('SIGKILL');
  await succeed('promote', '--accept-loss', config, ...promoteFlags);
  a.members[0]?.start();
  await a.ready();
  const lost = ['updated', 'created', 'both', 'removed', 'returned', 'brief', 'bin\\x00\\xff'];
  const changes = ['updated=first', ...lost.map(key => `${key}=lost`), 'deleted', 'counter=2'];
  await at(ctlOf(a), '/app/', ...changes);
  const [, lease] = (await a.etcdctl(['lease', 'grant', '600'])).split(' ');
  await a.etcdctl(['put', '/app/leased', 'lost', `--lease=${lease}`]);
  await at(b, prefix, 'both=new', 'counter=2', 'removed', 'brief=new', 'brief');
  await at(b, prefix, 'returned=new', 'returned=old');
  return await succeed('failback', '--yes', config);
}

/** Returns the printed command's arguments, once it has put the lost writes back. */
async function putBack({ b, prefix }: Scene, report: string): Promise<string[]> {
  const both = ['both', 'brief', 'counter', 'removed', 'returned'].map(key => prefix + key);
  expect([...report.matchAll(/^ {2}"(.*)"$/gm)].map(([, key]) => key)).toEqual(both);
  const args = /`etcd-syncer undo (--saved.*?)`/.exec(report)?.[1]?.split(' ') ?? [];
  const { written_by_both } = summaryOf(args);
  expect(written_by_both).toMatchObject({ count: 5, keys: both.map(key => ({ key })) });

  const plan = await succeed('undo', ...args);
  expect(await dataOf(b, prefix)).toMatchObject({ updated: 'old' });
  const apply = /^ {2}etcd-syncer (undo .*)$/m.exec(plan)?.[1]?.split(' ') ?? [];
  expect(await fail(...apply)).toContain('HISTORY_NOT_RESTORED');
  expect(await dataOf(b, prefix)).toEqual(PUT_BACK);

  const { revision } = await headerOf(b);
  expect((await undo(3, ...args, '--apply')).counts).toMatchObject({
    undone: 5,
    changed: 4,
    leased: 1,
  });
  expect((await headerOf(b)).revision).toBe(revision);
  return args;
}

function folderOf(args: readonly string[]): string {
  return args[0]?.replace('--saved=', '') ?? '';
}

function summaryOf(args: readonly string[]) {
  return JSON.parse(readFileSync(join(folderOf(args), 'summary.json'), 'utf8'));
}

/** Copies the save, without the fields that 0.5.0 did not write. */
function asOfEarlierRelease(args: readonly string[]): string[] {
  const folder = `${folderOf(args)}-earlier`;
  cpSync(folderOf(args), folder, { recursive: true });
  const { kind, cluster_id, primary_id, primary_revision, ...summary } = summaryOf(args);
  expect([kind, cluster_id, primary_id, primary_revision]).not.toContain(undefined);
  writeFileSync(join(folder, 'summary.json'), JSON.stringify(summary));
  return [`--saved=${folder}`, ...args.slice(1)];
}

async function withMirror(flags: readonly string[], work: (scene: Scene) => Promise<void>) {
  using certs = new CertificateFolder();
  const [ofA, ofB] = [await tlsOf('a', certs), await tlsOf('b', certs)];
  await using a = await EtcdCluster.start({ programs, tls: ofA.tls, ctlFlags: ofA.ctlFlags });
  await using b = await EtcdCluster.start({ programs, tls: ofB.tls, ctlFlags: ofB.ctlFlags });
  await Promise.all([a, b].map(enableAuth));
  await using syncer = await Syncer.create([]);
  const config = configOf(syncer, certs, [
    ...[`--source-endpoints=${a.endpoints}`, `--source-user=${LOGIN}`, ...ofA.flags('source-')],
    ...[`--dest-endpoints=${b.endpoints}`, `--dest-user=${LOGIN}`, ...ofB.flags('dest-')],
    ...['--prefix=/app/', '--dest-prefix=/copy/', ...flags],
  ]);
  await work({ a, b: ctlOf(b), prefix: '/copy/', syncer, config });
}

async function withReplica(work: (scene: Scene) => Promise<void>) {
  using certs = new CertificateFolder();
  const [ofA, ofB] = [await tlsOf('a', certs), await tlsOf('b', certs)];
  await using pair = await ReplicaPair.start({
    programs,
    tls: ofA.tls,
    ctlFlags: ofA.ctlFlags,
    standbyTls: ofB.tls,
  });
  const { source: a, syncer, members } = pair;
  await enableAuth(a);
  const endpoints = members.map(({ clientUrl }) => clientUrl);
  const config = configOf(syncer, certs, [
    ...pair.pairArgs,
    ...[`--source-user=${LOGIN}`, ...ofA.flags('source-')],
    ...[`--dest-endpoints=${endpoints}`, ...ofB.flags('dest-')],
  ]);
  const b: Ctl = (args, input) => a.etcdctl([...ofB.ctlFlags, ...args], input, endpoints);
  await work({ a, b, prefix: '/app/', syncer, config });
}

test.concurrent("a mirror's lost writes are back by the printed command, under their new names", () =>
  withMirror(['--join'], async scene => {
    const args = await putBack(scene, await failOverAndBack(scene));
    const standby = `--endpoints=${scene.a.endpoints}`;
    expect(await fail('undo', ...args, standby, '--apply')).toContain('HISTORY_OTHER_CLUSTER');
    await undo(0, ...args, '--apply', '--overwrite-changed', '--key=/copy/both');
    expect(await dataOf(scene.b, '/copy/')).toEqual({ ...PUT_BACK, both: 'lost' });
  }));

test.concurrent("a replica's lost writes are back by the printed command, although the failback rewrites their keys", () =>
  withReplica(async scene => {
    const args = await putBack(scene, await failOverAndBack(scene, '--skip-compaction'));
    await write(scene.b, '/app/created');
    await scene.syncer.kill();
    expect((await undo(3, ...args, '--apply')).actions).toMatchObject({ created: 'changed' });
  }));

const AFTER_MOVING_BACK = {
  ...{ [BINARY]: 'restore', created: 'restore', updated: 'revert', deleted: 'delete' },
  ...{ both: 'changed', removed: 'changed', counter: 'undone', leased: 'leased' },
};

test("after a watched mirror's clients have moved back, the values decide", () =>
  withMirror(['--source=watch'], async scene => {
    const { a, config, syncer } = scene;
    const args = [/--saved=\S+/.exec(await failOverAndBack(scene))?.[0] ?? '', config];
    const earlier = asOfEarlierRelease(args);
    expect((await undo(0, ...earlier)).actions).toEqual((await undo(0, ...args)).actions);
    await syncer.caughtUp();
    await succeed('promote', config);
    await write(ctlOf(a), '/app/brief=newer', '/app/brief');
    const expected = { ...AFTER_MOVING_BACK, brief: 'changed' };
    expect((await undo(0, ...earlier)).actions).toMatchObject(expected);
    await succeed('failback', '--yes', config);
    expect((await undo(3, ...args, '--apply')).actions).toMatchObject(expected);
    expect(await dataOf(ctlOf(a), '/app/')).toMatchObject({ created: 'lost', both: 'new' });
  }));

test("a replica's save works after a switchover, and warns after a compaction", () =>
  withReplica(async scene => {
    const { a, config, syncer } = scene;
    const args = [/--saved=\S+/.exec(await failOverAndBack(scene))?.[0] ?? '', config];
    await syncer.caughtUp();
    await succeed('switchover', '--yes', config);
    const exact = await undo(0, ...args);
    expect(exact.cluster_id).toBe(summaryOf(args).cluster_id);
    expect(exact.actions).toMatchObject({ ...AFTER_MOVING_BACK, brief: 'changed' });
    expect(exact.warnings).toEqual([]);
    expect((await undo(0, ...asOfEarlierRelease(args))).actions).toEqual(exact.actions);
    await a.etcdctl(['compact', String((await headerOf(ctlOf(a))).revision)]);
    const blind = await undo(3, ...args, '--apply');
    expect(blind.actions).toMatchObject({ ...AFTER_MOVING_BACK, brief: 'restore' });
    expect([blind.later_writes_unknown, ...blind.warnings]).toEqual([
      expect.any(String),
      expect.any(String),
    ]);
  }));

test.for([[], BUMP].map(flags => ({ flags })))(
  "a replica's primary that was restored with $flags gets only its new writes put back",
  async ({ flags }) => {
    using certs = new CertificateFolder();
    await using pair = await ReplicaPair.start({ programs });
    const { source: a, syncer } = pair;
    const config = configOf(syncer, certs, [...pair.pairArgs, '--after-promote']);
    await write(ctlOf(a), '/kept=old', '/updated=old', '/changed=old', '/removed=old');
    syncer.start([config]);
    await syncer.caughtUp();
    const backup = await backUp(a);
    await write(ctlOf(a), '/changed=new', '/removed');
    await pair.untilEqual();
    await a.members[0]?.stop('SIGKILL');
    await succeed('promote', '--accept-loss', config);
    await restoredWith(programs, undefined, flags)(a, backup);
    await a.ready();
    await write(ctlOf(a), '/created=lost', '/updated=lost');
    const saved = /--saved=\S+/.exec(await succeed('failback', '--yes', config))?.[0] ?? '';
    await syncer.caughtUp();
    await undo(3, saved, config, '--apply');
    expect(await dataOf(args => pair.ctl([...args]), '/')).toEqual({
      ...{ kept: 'old', changed: 'new' },
      ...{ created: 'lost', updated: 'lost' },
    });
  },
);

for (const [mode, start] of [
  ['mirror', (work: (scene: Scene) => Promise<void>) => withMirror(['--join'], work)],
  ['replica', withReplica],
] as const)
  test(`a ${mode}'s test writes are never put back, unlike those of a real promotion`, () =>
    start(async ({ a, b, prefix, syncer, config }) => {
      await write(ctlOf(a), '/app/kept=old');
      syncer.start([config, '--after-promote']);
      await syncer.caughtUp();
      await succeed('rehearse', '--yes', config);
      await write(b, `${prefix}test=1`);
      const { saved } = JSON.parse(await succeed('rehearse', '--end', '--yes', '--json', config));
      const refusal = await run('undo', `--saved=${saved.folder}`, config, '--apply');
      expect([refusal.code, refusal.stderr]).toEqual([2, expect.stringContaining('rehearsal')]);

      await syncer.caughtUp();
      await succeed('promote', config);
      await write(b, `${prefix}real=1`, `${prefix}kept=new`);
      const confirmation = `--cluster-id=${(await headerOf(b)).id}`;
      const report = await succeed('promote', '--undo', '--yes', confirmation, config);
      const args = /`etcd-syncer undo (--saved.*?)`/.exec(report)?.[1]?.split(' ') ?? [];
      await undo(0, ...args, '--apply');
      expect(await dataOf(ctlOf(a), '/app/')).toEqual({ kept: 'new', real: '1' });
    }));

test('a data directory from an earlier rehearsal lists only the writes that were lost', () =>
  withReplica(async ({ a, b, syncer, config }) => {
    using copies = new CertificateFolder();
    const run = [config, '--after-promote'];
    syncer.start(run);
    await syncer.caughtUp();
    await succeed('rehearse', '--yes', config);
    await write(b, '/app/test=1');
    await syncer.kill('SIGTERM');
    cpSync(syncer.dataDir, copies.path('data'), {
      recursive: true,
      filter: path => !path.endsWith('.sock'),
    });
    syncer.start(run);
    await syncer.until(({ rehearsal }) => rehearsal !== undefined);
    await succeed('rehearse', '--end', '--yes', config);
    await write(ctlOf(a), '/app/replicated=1');
    await syncer.caughtUp();
    await succeed('promote', config);
    await write(b, '/app/replicated');
    await write(ctlOf(a), '/app/lost=1');
    await syncer.kill('SIGTERM');
    rmSync(syncer.dataDir, { recursive: true });
    cpSync(copies.path('data'), syncer.dataDir, { recursive: true });
    syncer.start(run);
    await syncer.until(({ old_source }) => old_source !== undefined);
    const { saved } = JSON.parse(await succeed('failback', '--yes', '--json', config)).failback;
    expect((await undo(0, `--saved=${saved.folder}`, config)).actions).toEqual({ lost: 'restore' });
  }));
